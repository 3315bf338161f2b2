//! `ottla restore`: brings a topic or a whole cluster back from a backup.

use super::store::{StoreOptions, bytes, bytes_done, client_settings};
use crate::connection::{self, Bootstrap};
use crate::failure::Failure;
use crate::output::progress::{Amount, Progress};
use crate::{output, when};
use ottla_backup::BackupError;
use ottla_backup::restore::{CLIENT_ID, Event, Outline, Restore, Wish};
use ottla_backup::settings::{LOCATION, TARGET_REGISTRY_URL};
use ottla_backup::status::{parse_time, time_text};
use ottla_client::config::client::DEFAULT_API_TIMEOUT_MS;
use ottla_health::words::{counted, span_ms};

/// Bring a topic, or all topics with their groups, schemas, connectors and ACLs, back into a running cluster at the same
/// offsets. It changes no existing topic, only reads the backup, and can be interrupted and repeated.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    /// The backup: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or a directory.
    #[arg(long, value_name = "LOCATION")]
    from: Option<String>,
    /// Restore only this topic, from the last point that has it.
    #[arg(long)]
    topic: Option<String>,
    /// Give that topic another name. No group gets offsets for it.
    #[arg(long = "as", value_name = "NAME", requires = "topic", value_parser = topic_name)]
    new_name: Option<String>,
    /// Take the last point that was complete at this time, such as 2026-12-24T18:00:00Z or -2h.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = |text: &str| parse_time(text, when::now_ms()))]
    until: Option<i64>,
    /// Print what would come back, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// The id of the cluster that was backed up, if the location has several with topics to restore.
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    cluster: Option<String>,
    /// Leave out the records of damaged objects, and name them.
    #[arg(long)]
    skip_damaged: bool,
    /// Leave out the topics whose names other topics have taken.
    #[arg(long, conflicts_with = "topic")]
    skip_existing: bool,
    /// Neither compare nor add schemas.
    #[arg(long)]
    skip_schemas: bool,
    /// The registry that gets the schemas of a hosted one, with their ids.
    #[arg(long, value_name = "URL", conflicts_with = "skip_schemas")]
    schema_registry_url: Option<String>,
    #[command(flatten)]
    store: StoreOptions,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

fn topic_name(name: &str) -> Result<String, String> {
    ottla_metadata::controller::check_topic_name(name).map(|()| name.to_owned())
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let flags = [(LOCATION, arguments.from.as_ref()), (TARGET_REGISTRY_URL, arguments.schema_registry_url.as_ref())];
    let opened = arguments.store.open(&arguments.bootstrap, &flags)?;
    let mut settings = client_settings(&arguments.bootstrap)?;
    settings.insert("client.id".to_owned(), CLIENT_ID.to_owned());
    let client = connection::client(&settings, connection::timeout(&settings, &DEFAULT_API_TIMEOUT_MS))?;
    let wish = Wish {
        cluster_id: arguments.cluster.clone(),
        topic: arguments.topic.clone(),
        new_name: arguments.new_name.clone(),
        until_ms: arguments.until,
        skips_damage: arguments.skip_damaged,
        skips_existing: arguments.skip_existing,
        skips_schemas: arguments.skip_schemas,
        registry: opened.config.target_registry.clone(),
    };
    output::line(format_args!("Reading the backup in {}.", opened.backups.location()));
    let restore = opened.runtime.block_on(Restore::prepare(&opened.backups, &client, wish)).map_err(explained)?;
    let outline = restore.outline();
    print_outline(&outline);
    restore.notes.iter().for_each(output::line);
    if arguments.dry_run {
        output::line("Nothing was changed.");
        return Ok(());
    }
    let progress = Progress::new(bytes_done);
    let report = |event| match event {
        Event::Progress { done, total } => progress.show(Amount { done, total }),
        Event::Note(sentence) => progress.line(sentence),
    };
    opened.runtime.block_on(restore.run(&report)).map_err(explained)?;
    progress.line(match (outline.topics.len(), outline.groups) {
        (0, 0) if outline.imports_schemas => "Restored the schemas.".to_owned(),
        (0, 0) => "Nothing was changed.".to_owned(),
        (0, groups) => format!("Restored the offsets of {}. Clients can start.", counted(groups, "group")),
        (topics, _) => format!("Restored {}. Clients can start.", counted(topics, "topic")),
    });
    Ok(())
}

fn print_outline(outline: &Outline) {
    let Outline { cluster_id, point_ms, topics, groups, acls, .. } = outline;
    let age = span_ms(when::now_ms().saturating_sub(*point_ms).max(0));
    let counts = [counted(topics.len(), "topic"), counted(*groups, "group"), counted(*acls, "ACL")].join(", ");
    output::line(format_args!(
        "The point of {} ({age} ago) of the cluster {cluster_id} brings {counts}.",
        time_text(*point_ms)
    ));
    let rows: Vec<_> = topics
        .iter()
        .map(|it| [it.name.clone(), it.partitions.to_string(), it.offsets.to_string(), bytes(it.bytes)])
        .collect();
    if !rows.is_empty() {
        output::table(&["TOPIC", "PARTITIONS", "OFFSETS", "SIZE"], &rows);
    }
}

fn explained(error: BackupError) -> Failure {
    match error {
        BackupError::Damaged { .. } => {
            Failure::new(format!("{error}. Put the object back, or restore the rest with --skip-damaged"))
        }
        BackupError::Store(_) | BackupError::Cluster(_) | BackupError::Superseded | BackupError::Refused(_) => {
            Failure::of(error)
        }
    }
}
