//! Long-running work in one shape: it runs, waits for something, has stopped, or differs from its source.

mod backups;
mod connectors;
mod figures;
mod mirrors;
mod tables;
mod tiers;

pub use backups::backup as backup_job;
pub use figures::{
    ConnectorFigures, cause_in_trace, dead_letter_topic, misspelling, offset_change, offset_in_words, placeholder,
    sink_group,
};
pub use mirrors::BEHIND_MS as MIRROR_BEHIND_MS;

use crate::facts::Facts;
use ottla_host::WallClock;
use std::sync::Arc;

/// Work that copies records from one place to another.
#[derive(Clone, Debug)]
pub struct Job {
    /// What it copies to.
    pub kind: JobKind,
    /// The name of the mirror or the connector, or the topic of the table.
    pub name: String,
    /// Whether the operator has turned it off.
    pub is_paused: bool,
    /// Empty if it runs as it should.
    pub troubles: Vec<Trouble>,
    /// The command that shows its details.
    pub command: String,
}

/// The kinds of jobs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum JobKind {
    /// The copies of all tiered topics, which share one store.
    Tier,
    /// The copies from another cluster.
    Mirror,
    /// The Iceberg table of a topic.
    Table,
    /// A connector with its tasks.
    Connector,
    /// The backup at one location.
    Backup,
    /// Topics on their way back from a backup.
    Restore,
}

/// The states of a job, the worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum JobState {
    /// It needs the operator to go on.
    Stopped,
    /// It goes on by itself when the cause ends.
    Waiting,
    /// Its copy lacks something of the source.
    Differs,
    /// It has not reported.
    Unknown,
    /// The operator has turned it off.
    Paused,
    /// It keeps up.
    Running,
}

/// One reason for which a job does not run as it should.
#[derive(Clone, Debug)]
pub struct Trouble {
    /// One of [`JobState::TROUBLED`].
    pub state: JobState,
    /// The time up to which the job has done its work, if it reports one.
    pub since: Option<WallClock>,
    /// The topics that it concerns, if the job reports them.
    pub topics: Vec<Arc<str>>,
    /// What holds, without a full stop.
    pub sentence: String,
    /// The cause, the consequence and the remedy.
    pub reason: String,
}

/// Returns all jobs of a cluster.
pub fn all(facts: &Facts) -> Vec<Job> {
    let mut jobs = Vec::from_iter(tiers::job(facts));
    jobs.extend(facts.mirrors.iter().filter(|view| !view.mirror.is_restore()).map(|view| mirrors::job(view, facts.at)));
    jobs.extend(facts.mirrors.iter().filter_map(backups::restore));
    jobs.extend(facts.backups.chunk_by(|one, other| one.location == other.location).map(|it| backup_job(it, facts.at)));
    jobs.extend(facts.tables.iter().map(|(topic, table)| tables::job(topic, table, facts.at)));
    jobs.extend(connectors::jobs(facts));
    jobs
}

impl Job {
    /// Returns its worst trouble.
    pub fn worst(&self) -> Option<&Trouble> {
        self.troubles.iter().min_by_key(|trouble| trouble.state)
    }

    /// Returns the state of its worst trouble, or else whether it runs.
    pub fn state(&self) -> JobState {
        self.worst().map_or(if self.is_paused { JobState::Paused } else { JobState::Running }, |trouble| trouble.state)
    }
}

impl JobKind {
    pub(crate) const ALL: [JobKind; 6] =
        [JobKind::Tier, JobKind::Mirror, JobKind::Table, JobKind::Connector, JobKind::Backup, JobKind::Restore];

    /// Returns the first part of the names of its findings.
    pub fn name(self) -> &'static str {
        match self {
            JobKind::Tier => "tier",
            JobKind::Mirror => "mirror",
            JobKind::Table => "table",
            JobKind::Connector => "connector",
            JobKind::Backup => "backup",
            JobKind::Restore => "restore",
        }
    }
}

impl JobState {
    /// The states that are findings.
    pub const TROUBLED: [JobState; 4] = [JobState::Stopped, JobState::Waiting, JobState::Differs, JobState::Unknown];

    /// Returns the second part of the names of findings.
    pub fn name(self) -> &'static str {
        match self {
            JobState::Stopped => "stopped",
            JobState::Waiting => "waiting",
            JobState::Differs => "differs",
            JobState::Unknown => "unknown",
            JobState::Paused => "paused",
            JobState::Running => "running",
        }
    }
}

impl Trouble {
    fn new(state: JobState, sentence: String, reason: String) -> Trouble {
        Trouble { state, since: None, topics: Vec::new(), sentence, reason }
    }
}
