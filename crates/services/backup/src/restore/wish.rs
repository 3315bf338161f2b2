//! What an operator asks a restore for, and the point that this means.

use crate::archive::states::Loaded;
use crate::archive::{Archive, Backups};
use crate::error::BackupError;
use crate::format::state::State;
use crate::hosted::HostedRegistry;
use crate::status::time_text;
use ottla_metadata::mirror::{self, RESTORE_PREFIX};
use ottla_mirror::inventory::{self, Inventory};

/// The options of a restore.
#[derive(Clone, Default, Debug)]
pub struct Wish {
    /// The cluster whose backup is read, if the location has several.
    pub cluster_id: Option<String>,
    /// One topic, or None for everything.
    pub topic: Option<String>,
    /// Another name for that topic.
    pub new_name: Option<String>,
    /// The last point that was complete at this time is taken; None for the newest.
    pub until_ms: Option<i64>,
    /// Whether the records of damaged objects are left out. Otherwise they end the restore.
    pub skips_damage: bool,
    /// Whether topics are left out whose names other topics have taken. Otherwise they end a restore of everything.
    pub skips_existing: bool,
    /// Whether the schemas are neither compared nor added.
    pub skips_schemas: bool,
    /// The registry that gets the schemas of a hosted one.
    pub registry: Option<HostedRegistry>,
}

/// Returns the state that an interrupted run of the same command has begun with.
pub(super) fn unfinished(here: &Inventory, family: &str) -> Option<u64> {
    let mut copies =
        here.topics.values().filter_map(inventory::Topic::mirror).filter(|own| own.state != mirror::State::Stopped);
    copies.find_map(|own| own.mirror.strip_prefix(family)?.parse().ok())
}

impl Wish {
    /// Returns the name of the one topic in the target cluster.
    pub(super) fn target_name(&self) -> Option<&String> {
        self.new_name.as_ref().or(self.topic.as_ref())
    }

    /// Returns how the names of the mirrors begin that restore this from a backup.
    pub(super) fn family(&self, archive: &Archive) -> String {
        let text = format!("{} {:?} {:?}", archive.cluster_id(), self.topic, self.new_name);
        format!("{RESTORE_PREFIX}{:08x}-", ottla_wire::batch::crc(text.as_bytes()))
    }

    /// Returns the only backup of a location that has something to restore, or the one of an interrupted run.
    pub(super) async fn archive(&self, backups: &Backups, here: &Inventory) -> Result<Archive, BackupError> {
        let mut all = backups.find(self.cluster_id.as_deref()).await?;
        let is_chosen = |archive: &Archive| all.len() == 1 || unfinished(here, &self.family(archive)).is_some();
        if let Some(at) = all.iter().position(is_chosen) {
            return Ok(all.remove(at));
        }
        let mut fitting = Vec::new();
        let mut choices = Vec::new();
        let mut changes_nothing = self.topic.is_none() && self.until_ms.is_none();
        for archive in all {
            let state = archive.newest().await?.state;
            let Some(point) = &state.point else { continue };
            choices.push(format!(
                "{} ({} topics, newest point {})",
                archive.cluster_id(),
                point.topics.len(),
                time_text(point.completed_ms)
            ));
            let is_wanted = |name: &String| self.topic.as_ref().is_none_or(|topic| topic == name);
            let is_present =
                point.topics.keys().filter(|name| is_wanted(name)).all(|name| here.topics.contains_key(name));
            changes_nothing &= is_present;
            // A new cluster with the settings of the lost one has begun its own backup, with the topics of its servers.
            let is_just_begun = self.topic.is_none()
                && archive.cluster_id() == here.cluster_id
                && is_present
                && state.deleted.is_empty()
                && !point.has_own_records();
            if !is_just_begun && point.topics.keys().chain(state.deleted.iter().map(|topic| &topic.name)).any(is_wanted)
            {
                fitting.push(archive);
            }
        }
        // A finished restore can be repeated after the new cluster has backed up the same topics.
        if changes_nothing && fitting.len() > 1 {
            fitting.retain(|archive| archive.cluster_id() != here.cluster_id);
        }
        fitting.pop().filter(|_| fitting.is_empty()).ok_or_else(|| {
            BackupError::Refused(format!(
                "{} has the backups of several clusters; name one with --cluster: {}",
                backups.location(),
                choices.join(", ")
            ))
        })
    }

    /// Returns the state with the last point that was complete at the time; for one topic, the last that has it.
    pub(super) async fn state(&self, archive: &Archive, newest: &Loaded) -> Result<Loaded, BackupError> {
        let State { oldest, oldest_ms, deleted, .. } = &newest.state;
        let until_ms = self.until_ms.unwrap_or(i64::MAX);
        let run = newest.state.run_at(until_ms).ok_or_else(|| {
            BackupError::Refused(format!("no point is that old; the oldest is from {}", time_text(*oldest_ms)))
        })?;
        let number = archive.number_at(run, until_ms).await?;
        let mut loaded = archive.at_or_before(number, *oldest).await?;
        // The next state may have been the one that is meant.
        if number == newest.state.number {
            loaded.damage.clone_from(&newest.damage);
        } else if let Err(error @ BackupError::Damaged { .. }) = archive.envelope(&archive.state_key(number + 1)).await
        {
            loaded.damage.push(error);
        }
        let lacks = |name: &&String| loaded.state.point.as_ref().is_none_or(|point| !point.topics.contains_key(*name));
        let Some(name) = self.topic.as_ref().filter(lacks) else { return Ok(loaded) };
        match deleted.iter().rfind(|topic| topic.name == *name && topic.last_state <= number) {
            Some(topic) => archive.at_or_before(topic.last_state, *oldest).await,
            None => Err(BackupError::Refused(format!(
                "no point up to {} has the topic {name}; `ottla backup --list` shows the topics",
                time_text(loaded.state.time_ms)
            ))),
        }
    }
}
