//! Opens one log, or marks a log as stray if no partition of the cluster owns it.

use crate::partitions::TopicReplicas;
use ottla_host::Host;
use ottla_log::dir::names::DirKind;
use ottla_log::log::{OpenError, Opening};
use ottla_log::stray::unique;
use ottla_log::{Claim, Log, LogConfig, LogDir, PartitionName};
use ottla_replica::state::Assignment;
use ottla_wire::Uuid;
use ottla_wire::ids::PartitionIndex;
use std::io;
use std::sync::Arc;

/// The blocks of a new log: its directory and its `partition.metadata`.
const NEW_LOG_BYTES: u64 = 8 << 10;

/// Parameters of a log that is yet to be opened or created.
pub(crate) struct Pending {
    /// The topic, with an empty slot for the partition.
    pub(super) hosted: Arc<TopicReplicas>,
    pub(super) index: PartitionIndex,
    /// The directory of an existing log.
    pub(super) dir_name: Option<String>,
    pub(super) config: Arc<LogConfig>,
    pub(super) assignment: Assignment,
    /// The log directory that the image has for it.
    pub(super) told: Option<Uuid>,
    /// See [`Opening::can_refetch`].
    pub(super) can_refetch: bool,
}

impl Pending {
    pub(super) fn name(&self) -> PartitionName {
        PartitionName::new(&self.hosted.name, self.index)
    }
}

/// Opens or creates a log. Returns None if it has set the log of a deleted topic of the same name aside instead.
pub(super) fn open_log(dir: &Arc<LogDir>, pending: &Pending, host: &Host) -> io::Result<Option<Log>> {
    let (name, topic_id, now) = (pending.name(), pending.hosted.id, host.clock.wall());
    let Some(dir_name) = &pending.dir_name else {
        dir.admit(Claim::of_topic(&name.topic).max(Claim::Copies), NEW_LOG_BYTES)?;
        let made = Log::create(dir, &name, Some(topic_id), pending.config.clone(), now);
        return made.map(Some).inspect_err(|error| dir.fail_unless_full("make the directory of a partition", error));
    };
    let opening = Opening { can_refetch: pending.can_refetch, ..Opening::of(dir, &name) };
    let opened = Log::open(dir, (&name, dir_name), opening, pending.config.clone(), now);
    let mut log = opened
        .map_err(|error| if let OpenError::Io { error, .. } = error { error } else { io::Error::other(error) })?;
    match log.topic_id() {
        Some(id) if id != topic_id => {
            drop(log);
            set_aside(host, dir, &name, dir_name).map(|()| None)
        }
        Some(_) => Ok(Some(log)),
        None => log.assign_topic_id(topic_id).map(|()| Some(log)),
    }
}

/// Renames the directory of a log that no partition of the cluster owns, as Kafka does; nothing is deleted.
pub(super) fn set_aside(host: &Host, dir: &LogDir, name: &PartitionName, dir_name: &str) -> io::Result<()> {
    let to = name.dir_name(DirKind::Stray, &unique(host));
    tracing::warn!(partition = %name, dir = %dir.path().display(), to, "a log that the cluster does not know is set aside");
    dir.host().disk.rename(&dir.path().join(dir_name), &dir.path().join(to))?;
    dir.forget_log(name);
    Ok(())
}
