//! One run of `migrate`: both clusters, the mirror between them, and the output.

use crate::clients::Stop;
use crate::connection::{self, Properties};
use crate::failure::Failure;
use crate::mirrors::target::{Target, refused};
use crate::output::progress::{Amount, Progress};
use ottla_client::admin::ClusterId;
use ottla_client::config::Given;
use ottla_client::{Admin, RequestError, Wait};
use ottla_metadata::mirror::{BOOTSTRAP_SERVERS, Mirror, SOURCE_CLUSTER_ID, is_valid_name};
use ottla_mirror::overview::MirrorView;
use ottla_mirror::settings::Patterns;
use std::fmt::Display;
use std::ops::Range;
use std::time::{Duration, Instant};

/// The name of a new mirror without `--mirror`.
const NAME: &str = "source";
/// The timeout of a call to the source, unless its settings have another.
const TIMEOUT: Duration = Duration::from_secs(20);

/// What a user can do without the source.
const UNREACHED: &str = "--from-config takes its TLS and SASL settings. If it is gone for good, `ottla cluster-mirrors --stop` \
    makes the copies writable, also during a switch.";

/// What every step needs.
pub(super) struct Job {
    pub(super) target: Target,
    pub(super) source: Admin,
    /// The value of `--from`.
    pub(super) from: String,
    pub(super) source_id: String,
    /// The name of the mirror.
    pub(super) name: String,
    /// Whether the mirror existed at the start.
    pub(super) has_mirror: bool,
    pub(super) selected: Patterns,
    pub(super) progress: Progress,
    /// Present once an interrupt has something to explain.
    pub(super) stop: Option<Stop>,
    /// From when to when the last round without obstacles ran, unless it is too old to count.
    pub(super) compared: Option<Range<Instant>>,
    /// The notes that were printed.
    noted: Vec<String>,
    begun: Instant,
    timeout: Option<Duration>,
}

impl Job {
    /// Connects to the source, and finds the mirror that copies it.
    pub(super) fn open(
        target: Target,
        settings: &Properties,
        name: Option<&str>,
        selected: Patterns,
        timeout: Option<Duration>,
    ) -> Result<Job, Failure> {
        let from = settings.get(BOOTSTRAP_SERVERS).cloned().unwrap_or_default();
        let mut properties = Properties::from([("client.id".to_owned(), "ottla-migrate".to_owned())]);
        properties.insert("default.api.timeout.ms".to_owned(), TIMEOUT.as_millis().to_string());
        properties.extend(settings.clone().into_iter().filter(|(name, _)| Given::is_known(name)));
        let source = connection::client(&properties, TIMEOUT).map_err(|failure| {
            Failure::new(format!("could not connect to the source {from}: {failure}\n{UNREACHED}"))
        })?;
        let source = source.admin();
        let source_id = source.describe(ClusterId).wait().map_err(|error| of_source(&error))?;
        if source_id == target.admin.describe(ClusterId).wait().map_err(refused)? {
            return Err(Failure::new(format!(
                "--from and --bootstrap-server name the same cluster, {source_id}, or two with that id.\n{}",
                ottla_mirror::source::SHARED_ID
            )));
        }
        let mirrors = target.mirrors()?;
        let name = choose(&mirrors, &source_id, name)?;
        Ok(Job {
            has_mirror: mirrors.iter().any(|mirror| mirror.name == name),
            progress: Progress::new(|Amount { done, total }| format!("{done} of {total} records copied")),
            begun: Instant::now(),
            stop: None,
            compared: None,
            noted: Vec::new(),
            target,
            source,
            from,
            source_id,
            name,
            selected,
            timeout,
        })
    }

    /// Prints a line. A closed output does not end the command.
    pub(super) fn say(&self, line: impl Display) {
        self.progress.line(line);
    }

    /// Prints those notes that are new.
    pub(super) fn note_once(&mut self, mut notes: Vec<String>) {
        notes.retain(|note| !self.noted.contains(note));
        notes.iter().for_each(|note| self.say(format_args!("Note: {note}")));
        self.noted.extend(notes);
    }

    /// Returns the mirror with the selected topics.
    pub(super) fn view(&mut self) -> Result<MirrorView, Failure> {
        self.target.view(&self.name, &self.selected)
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }

    /// Waits, and fails if the user has interrupted or `--timeout` is over.
    pub(super) fn pause(&self, time: Duration) -> Result<(), Failure> {
        match &self.stop {
            Some(stop) if stop.is_asked_within(time) => return Err(Failure::new("interrupted.")),
            Some(_) => {}
            None => std::thread::sleep(time),
        }
        match self.timeout {
            Some(timeout) if self.elapsed() > timeout => Err(Failure::new(format!("--timeout {timeout:?} is over."))),
            Some(_) | None => Ok(()),
        }
    }

    /// Prints obstacles, and returns the failure that goes with them. It is Ok without any.
    pub(super) fn refuse(&self, obstacles: &[String]) -> Result<(), Failure> {
        if obstacles.is_empty() {
            return Ok(());
        }
        self.say("Obstacles:");
        obstacles.iter().for_each(|obstacle| self.say(format_args!("- {obstacle}")));
        Err(Failure::new("not safe to switch."))
    }
}

/// Returns the name of the mirror that copies the source, or of the one that is to.
fn choose(mirrors: &[Mirror], source_id: &str, name: Option<&str>) -> Result<String, Failure> {
    let copying: Vec<&Mirror> =
        mirrors.iter().filter(|mirror| mirror.get(SOURCE_CLUSTER_ID) == Some(source_id)).collect();
    let name = match (name, copying.as_slice()) {
        (Some(name), _) => name,
        (None, []) => NAME,
        (None, [only]) => &only.name,
        (None, [..]) => return Err(Failure::new("several mirrors copy this source: choose one with --mirror")),
    };
    let other = mirrors.iter().find(|mirror| mirror.name == name).and_then(|mirror| mirror.get(SOURCE_CLUSTER_ID));
    match other.filter(|id| *id != source_id) {
        Some(id) => Err(Failure::new(format!(
            "mirror {name} copies the cluster {id}, but --from is {source_id}: give another name with --mirror"
        ))),
        None if is_valid_name(name) => Ok(name.to_owned()),
        None => Err(Failure::new("the name of a mirror has 1 to 100 ASCII letters, digits, _ and -")),
    }
}

/// Explains a failed request of this command to the source.
pub(super) fn of_source(error: &RequestError) -> Failure {
    Failure::new(format!("the source fails a request: {error}."))
}
