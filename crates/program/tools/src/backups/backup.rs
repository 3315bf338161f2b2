//! `ottla backup`: writes the backup of any Kafka cluster, lists it, and checks it.

use super::store::{Opened, StoreOptions, bytes, bytes_done, client_settings};
use crate::connection::{self, Bootstrap};
use crate::failure::{Failure, While};
use crate::output::json;
use crate::output::progress::{Amount, Progress};
use crate::{output, when};
use ottla_backup::settings::{LOCATION, Schedule, TOPICS};
use ottla_backup::status::{ConditionSupport, Listing, Report, Summary, UNCONDITIONAL, listing, time_text};
use ottla_backup::verify::verify;
use ottla_backup::writer::{Board, Coverage, Writer};
use ottla_backup::{Archive, KeyNeed};
use ottla_client::config::client::DEFAULT_API_TIMEOUT_MS;
use ottla_guard::Place;
use ottla_health::words::{count, counted, span_ms};
use serde_json::{Value, json};
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Keep a running cluster of Ottla or Apache Kafka in a bucket or a directory, with a point every 10 seconds. It can be
/// interrupted and repeated. Brokers of Ottla do the same by themselves if they have ottla.backup.location.
#[derive(clap::Args, Debug)]
#[command(group = clap::ArgGroup::new("reading").args(["list", "verify"]).conflicts_with_all(["to", "once", "topics"]))]
pub struct Arguments {
    /// Where to write: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or a directory.
    #[arg(long, value_name = "LOCATION")]
    to: Option<String>,
    /// End after one complete point; with 1 if it lacks something. It changes neither the topics nor the retention of a
    /// backup that a continuous writer has used.
    #[arg(long)]
    once: bool,
    /// With --once, copy all records again, so that later points need no damaged object.
    #[arg(long, requires = "once")]
    anew: bool,
    /// Regular expressions of the topics, separated by commas. The backup remembers them; a new one has all topics.
    #[arg(long, value_name = "REGEX")]
    topics: Option<String>,
    /// The location for --list and --verify.
    #[arg(long, value_name = "LOCATION", requires = "reading")]
    from: Option<String>,
    /// Print the points, the topics, and the deleted topics that can be restored.
    #[arg(long)]
    list: bool,
    /// Read every object, and end with 1 if one is damaged or missing.
    #[arg(long)]
    verify: bool,
    /// With --list or --verify, only the backup of the cluster with this id.
    #[arg(long, value_name = "ID", requires = "reading", allow_hyphen_values = true)]
    cluster: Option<String>,
    #[command(flatten)]
    store: StoreOptions,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

/// Prints each line about a writer when it begins to hold.
struct Display {
    progress: Progress,
    began_ms: i64,
    shown: Vec<String>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let flags = [(LOCATION, arguments.to.as_ref().or(arguments.from.as_ref())), (TOPICS, arguments.topics.as_ref())];
    let opened = arguments.store.open(&arguments.bootstrap, &flags)?;
    if !arguments.list && !arguments.verify {
        return write(arguments, &opened);
    }
    let mut is_sound = true;
    for archive in opened.runtime.block_on(opened.backups.find(arguments.cluster.as_deref())).map_err(Failure::of)? {
        output::line(format_args!("Cluster {}", archive.cluster_id()));
        if arguments.verify {
            is_sound &= check(&opened, &archive)?;
            continue;
        }
        let listing = opened.runtime.block_on(listing(&archive)).map_err(Failure::of)?;
        json::item(|| json!({ "cluster_id": archive.cluster_id(), "points": listing.as_ref().map(as_json) }));
        match listing {
            Some(listing) => print_listing(&listing),
            None => output::line("Its first point is not complete."),
        }
    }
    if is_sound { Ok(()) } else { Err(Failure::silent()) }
}

fn write(arguments: &Arguments, opened: &Opened) -> Result<(), Failure> {
    let host = opened.runtime.host();
    let client = client_settings(&arguments.bootstrap)?;
    // A wrong address or login ends the command, whereas the writer would wait for ever.
    connection::client(&client, connection::timeout(&client, &DEFAULT_API_TIMEOUT_MS))?;
    opened.config.make_directory(&*host.disk).map_err(Failure::of)?;
    let writer = Writer {
        backups: opened.backups.clone(),
        schedule: opened.config.schedule.clone(),
        name: format!("{}-{:08x}", ottla_host::real::host_name(), ottla_java::hash::code(opened.backups.location())),
        place: Place::of_client(host.disk.boot_id(), connection::named_brokers(&client).unwrap_or_default()),
        client,
        is_in_broker: false,
        board: Board::new(&host),
    };
    let describe = |amount: Amount| {
        format!("{} of {} offsets copied", count(amount.done.cast_signed()), count(amount.total.cast_signed()))
    };
    let mut display = Display { progress: Progress::new(describe), began_ms: when::now_ms(), shown: Vec::new() };
    let coverage = if arguments.anew { Coverage::Everything } else { Coverage::NewRecords };
    opened.runtime.block_on(async {
        let mut stop = Box::pin(ottla_host::real::stop_signal().during(|| "listen for signals".to_owned())?);
        let mut work =
            Box::pin(async { if arguments.once { writer.once(coverage).await } else { match writer.run().await {} } });
        loop {
            let ended = host.within(LOOK_EVERY, &mut work).await;
            let report = writer.board.report();
            display.show(&report)?;
            if let Some(ended) = ended {
                return ended.map_err(Failure::of).and_then(|()| conclude(&report, &writer.schedule));
            }
            if host.within(Duration::ZERO, &mut stop).await.is_some() {
                return if arguments.once {
                    Err(Failure::new("the point is not complete; the same command continues it"))
                } else {
                    Ok(())
                };
            }
        }
    })
}

impl Display {
    /// Fails if the writer needs a person before it has ever worked.
    fn show(&mut self, report: &Report) -> Result<(), Failure> {
        let current = report.summary.as_ref().filter(|summary| summary.current_ms >= self.began_ms);
        let mut lines = Vec::from_iter(match &report.problem {
            Some(problem) if !problem.is_retriable && current.is_none() => return Err(Failure::new(&problem.text)),
            Some(problem) => Some(format!("Waiting: {}", problem.text)),
            None => current
                .filter(|it| it.lacks.is_empty())
                .map(|_| format!("The backup in {} is current.", report.location)),
        });
        if let Some(summary) = current {
            let incidents = summary.incidents.iter().filter(|incident| incident.time_ms >= self.began_ms);
            lines.extend(incidents.map(|incident| &incident.sentence).chain(&summary.lacks).cloned());
        }
        lines.extend((report.conditions == ConditionSupport::Ignored).then(|| UNCONDITIONAL.to_owned()));
        lines.extend(report.undeleted.iter().map(|why| format!("Expired objects stay: {why}")));
        lines.extend(report.unreported.iter().map(|why| format!("`ottla health` does not watch this backup: {why}")));
        lines.iter().filter(|line| !self.shown.contains(line)).for_each(|line| self.progress.line(line));
        self.shown = lines;
        self.progress.show(Amount { done: report.offsets_done, total: report.offsets_due });
        Ok(())
    }
}

fn conclude(report: &Report, schedule: &Schedule) -> Result<(), Failure> {
    let summary = report.summary.clone().unwrap_or_default();
    let topics = counted(summary.topics, "topic");
    output::line(format_args!(
        "Copied {}. The point of {} has {topics}.",
        bytes(report.copied_bytes),
        time_text(summary.newest_ms)
    ));
    if schedule.selection.is_some() && schedule.selection != summary.selection {
        let stored = summary.selection.as_deref().unwrap_or(".*");
        output::line(format_args!(
            "The backup goes on with the topics {stored}. Only a writer without --once changes that."
        ));
    }
    if schedule.retention_ms.is_some_and(|given| given != summary.retention_ms) {
        output::line(format_args!(
            "The backup keeps its points {}. Only a writer without --once changes that.",
            kept(&summary)
        ));
    }
    if summary.lacks.is_empty() { Ok(()) } else { Err(Failure::new("the point lacks what is named above")) }
}

fn kept(summary: &Summary) -> String {
    if summary.retention_ms < 0 { "for ever".to_owned() } else { format!("for {}", span_ms(summary.retention_ms)) }
}

fn print_listing(Listing { summary, topics, damage }: &Listing) {
    output::line(format_args!(
        "Points from {} to {}, kept {}; {}.",
        time_text(summary.oldest_ms),
        time_text(summary.newest_ms),
        kept(summary),
        bytes(summary.bytes)
    ));
    summary
        .selection
        .iter()
        .for_each(|selection| output::line(format_args!("It has only the topics that match {selection}.")));
    let rows: Vec<_> =
        topics.iter().map(|it| [it.name.clone(), it.partitions.to_string(), it.offsets.to_string()]).collect();
    output::table(&["TOPIC", "PARTITIONS", "OFFSETS"], &rows);
    let rows: Vec<_> = summary
        .deleted
        .iter()
        .map(|it| [it.name.clone(), time_text(it.last_point_ms), time_text(it.missed_ms)])
        .collect();
    if !rows.is_empty() {
        output::table(&["DELETED TOPIC", "LAST POINT", "GONE BY"], &rows);
    }
    for (pair, need) in &summary.key_pairs {
        output::line(match need {
            KeyNeed::NewestPoint => format!("The newest point needs the key pair {pair}."),
            KeyNeed::EarlierPoints => format!("Only earlier points need the key pair {pair}."),
            KeyNeed::Free => format!("No point needs the key pair {pair} any more."),
        });
    }
    summary.lacks.iter().for_each(output::line);
    summary.incidents.iter().for_each(|it| output::line(format_args!("{}: {}", time_text(it.time_ms), it.sentence)));
    damage.iter().for_each(|error| output::line(format_args!("A later point cannot be read, because {error}.")));
}

/// Returns whether the backup is whole.
fn check(opened: &Opened, archive: &Archive) -> Result<bool, Failure> {
    let progress = Progress::new(bytes_done);
    let verdict = opened
        .runtime
        .block_on(verify(archive, &|done, total| progress.show(Amount { done, total })))
        .map_err(Failure::of)?;
    verdict.faults.iter().for_each(|fault| progress.line(fault));
    progress.line(match verdict.faults.is_empty() {
        true => format!("All points are whole; {} were read.", bytes(verdict.bytes)),
        false if verdict.is_newest_whole => "The newest readable point is whole.".to_owned(),
        false => "`ottla backup --once --anew` makes a whole point of what the cluster has now.".to_owned(),
    });
    Ok(verdict.faults.is_empty())
}

fn as_json(Listing { summary, topics, damage }: &Listing) -> Value {
    let topics =
        topics.iter().map(|it| json!({ "topic": it.name, "partitions": it.partitions, "offsets": it.offsets }));
    let deleted = summary.deleted.iter().map(|it| json!({ "topic": it.name, "last_point_ms": it.last_point_ms }));
    let incidents = summary.incidents.iter().map(|it| json!({ "time_ms": it.time_ms, "summary": it.sentence }));
    json!({
        "oldest_ms": summary.oldest_ms,
        "newest_ms": summary.newest_ms,
        "retention_ms": summary.retention_ms,
        "bytes": summary.bytes,
        "selection": summary.selection,
        "topics": topics.collect::<Value>(),
        "deleted_topics": deleted.collect::<Value>(),
        "key_pairs": summary.key_pairs,
        "lacks": summary.lacks,
        "incidents": incidents.collect::<Value>(),
        "damage": damage.iter().map(ToString::to_string).collect::<Value>(),
    })
}
