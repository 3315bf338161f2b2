//! What an operator asks a restore for, and the point that this means.

use crate::archive::states::Loaded;
use crate::archive::{Archive, Backups};
use crate::error::BackupError;
use crate::format::state::State;
use crate::status::time_text;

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
}

impl Wish {
    /// Returns the name of the one topic in the target cluster.
    pub(super) fn target_name(&self) -> Option<&String> {
        self.new_name.as_ref().or(self.topic.as_ref())
    }

    /// Chooses among the backups of a location. A new cluster with the settings of the lost one has begun its own by now.
    pub(super) async fn archive(&self, backups: &Backups, target_id: &str) -> Result<Archive, BackupError> {
        let mut all = backups.find(self.cluster_id.as_deref()).await?;
        if all.len() == 1 {
            return Ok(all.remove(0));
        }
        let own = backups.of(target_id);
        let mut fitting = Vec::new();
        let mut choices = Vec::new();
        for archive in all {
            let state = archive.newest().await?.state;
            let Some(point) = &state.point else { continue };
            choices.push(format!(
                "{} ({} topics, newest point {})",
                archive.cluster_id(),
                point.topics.len(),
                time_text(point.completed_ms)
            ));
            let has_topic =
                |name: &String| point.topics.contains_key(name) || state.deleted.iter().any(|it| it.name == *name);
            let is_own = archive.cluster_id() == own.cluster_id();
            // The backup of the target itself has something to restore only if it knows the topic, or a deleted one.
            if is_own && self.topic.as_ref().map_or(!state.deleted.is_empty(), has_topic) {
                if self.topic.is_some() {
                    return Ok(archive);
                }
                fitting.push(archive);
            } else if !is_own && self.topic.as_ref().map_or(!point.topics.is_empty(), has_topic) {
                fitting.push(archive);
            }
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
        let number = archive.number_at(&newest.state, self.until_ms.unwrap_or(i64::MAX)).await?;
        let number = number.ok_or_else(|| {
            BackupError::Refused(format!("no point is that old; the oldest is from {}", time_text(*oldest_ms)))
        })?;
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
