//! Decides all that a restore will do. It changes nothing, so a dry run and every refusal leave the cluster as it was.

use super::choice::{chosen, resumed};
use super::import::SchemaImport;
use super::schemas;
use super::settings::{self, Content, Restored};
use super::wish::{Wish, unfinished};
use crate::archive::catalog::{Catalog, offsets_of};
use crate::archive::entries::{self, Entry};
use crate::archive::{Archive, Backups};
use crate::error::BackupError;
use crate::format::role::Role;
use crate::format::state::{Point, SavedTopic, Span};
use ottla_client::admin::{Authorized, Brokers, Operation};
use ottla_client::{Client, RequestError, Topic};
use ottla_host::CollectTree;
use ottla_metadata::mirror::{self, RESTORE_PREFIX};
use ottla_metadata::settings::describe::Configs;
use ottla_mirror::inventory::{self, Group, Inventory, Scope};
use ottla_mirror::settings::Rules;
use ottla_mirror::status::listed;
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;

const SCHEMA_RIGHTS: &str = "Read and Write on the topic of the schema registry";

/// A restore that is ready to run.
pub struct Restore {
    pub(super) archive: Archive,
    pub(super) client: Client,
    pub(super) wish: Wish,
    pub(super) point: Point,
    /// The target cluster before the restore.
    pub(super) here: Inventory,
    /// The name of its mirror, which has the number of its state. So a repeated command goes on with the same point.
    pub(super) mirror: String,
    pub(super) catalog: Catalog,
    /// The topics to restore, by their names in the target cluster.
    pub(super) topics: BTreeMap<String, NewTopic>,
    /// The content of each registry's topic that the target has too.
    pub(super) schemas: BTreeMap<String, Vec<Entry>>,
    /// The topics of a Connect worker without connectors in the target, each with the entries that it gets.
    pub(super) worker_topics: Vec<(String, Vec<Entry>)>,
    /// None unless a registry that the operator has named lacks schemas of the point.
    pub(super) import: Option<SchemaImport>,
    /// Whether the target is the very cluster that was backed up, or has taken its place in an earlier restore.
    pub(super) is_same_cluster: bool,
    /// The offsets that an earlier run has not given to their groups, although it has brought their topics back.
    pub(super) missed_groups: BTreeMap<String, Group>,
    /// What differs from the original, and what does not come back.
    pub notes: Vec<String>,
}

/// A topic to restore.
pub(super) struct NewTopic {
    pub(super) original: String,
    pub(super) saved: SavedTopic,
    pub(super) settings: Restored,
    /// None until it is created.
    pub(super) state: Option<mirror::State>,
    /// Records that follow the restored ones in its first partition.
    pub(super) additions: Vec<Entry>,
}

pub(super) async fn prepare(backups: &Backups, client: &Client, wish: Wish) -> Result<Restore, BackupError> {
    let admin = client.admin();
    if !admin.describe(Authorized::cluster()).await?.allows(Operation::AlterConfigs) {
        return Err(BackupError::Refused(
            "a restore needs the rights Describe and AlterConfigs on the cluster".to_owned(),
        ));
    }
    let rules = Rules::read(&Configs::new()).expect("the defaults are valid");
    let here = inventory::take(&admin, None, Scope { rules: &rules, topics: &|_| true, position_topics: &[] }).await?;
    let archive = wish.archive(backups, &here).await?;
    let newest = archive.newest().await?;
    let incomplete =
        || BackupError::Refused(format!("the first point of the backup in {} is not complete", archive.location()));
    newest.state.point.as_ref().ok_or_else(incomplete)?;
    let family = wish.family(&archive);
    let mut notes = Vec::new();
    let state = match unfinished(&here, &family) {
        Some(number) => resumed(&archive, &newest.state, number, &wish, &mut notes).await?,
        None => chosen(&archive, &newest, &wish, &mut notes).await?,
    };
    let mut point = state.point.ok_or_else(incomplete)?;
    if point.offsets_topic_id.is_none() {
        point.offsets_topic_id = newest.state.point.and_then(|newest| newest.offsets_topic_id);
    }
    // The first restore into a cluster has brought the ACLs, which may have been revoked since.
    let is_restored = |topic: &inventory::Topic| topic.mirror().is_some_and(|own| own.mirror.starts_with(&family));
    let was_restored = unfinished(&here, &family).is_none() && here.topics.values().any(is_restored);
    let mirror = format!("{family}{}", state.number);
    let mut restore = Restore {
        archive,
        client: client.clone(),
        wish,
        point,
        here,
        mirror,
        catalog: Catalog::default(),
        topics: BTreeMap::new(),
        schemas: BTreeMap::new(),
        worker_topics: Vec::new(),
        import: None,
        is_same_cluster: false,
        missed_groups: BTreeMap::new(),
        notes,
    };
    restore.find_idle_workers().await?;
    restore.choose_topics(&family)?;
    if restore.topics.is_empty() {
        restore.find_missed_groups(&family, newest.state.oldest).await?;
    } else {
        restore.is_same_cluster = was_restored || restore.find_same_cluster().await?;
        restore.check_visible().await?;
        restore.load_catalog().await?;
        restore.check_holes()?;
        restore.read_platform().await?;
        restore.read_worker_entries().await?;
        restore.choose_settings(admin.list(Brokers::all()).await?.len());
        restore.schema_additions().await?;
    }
    Box::pin(restore.plan_import()).await?;
    Ok(restore)
}

impl Restore {
    fn choose_topics(&mut self, family: &str) -> Result<(), BackupError> {
        let mut existing = Vec::new();
        for (original, saved) in &self.point.topics {
            let is_named = self.wish.topic.as_ref() == Some(original);
            let is_registry = saved.role == Role::Schemas && !is_named;
            if if is_registry { self.wish.skips_schemas } else { self.wish.topic.is_some() && !is_named } {
                continue;
            }
            let name = self.wish.target_name().filter(|_| is_named).unwrap_or(original);
            let present = self.here.topics.get(name);
            let own = present.and_then(inventory::Topic::mirror).filter(|own| own.mirror.starts_with(family));
            let state = own.as_ref().map(|own| own.state).filter(|state| *state != mirror::State::Stopped);
            if present.is_none() || state.is_some() {
                let topic = NewTopic {
                    original: original.clone(),
                    saved: saved.clone(),
                    settings: Restored::default(),
                    state,
                    additions: Vec::new(),
                };
                self.topics.insert(name.clone(), topic);
            } else if is_registry {
                self.schemas.insert(name.clone(), Vec::new());
            } else if is_named && own.is_none_or(|own| own.mirror != self.mirror && self.wish.until_ms.is_some()) {
                return Err(BackupError::Refused(format!(
                    "the topic {name} exists, and a restore never changes a topic; name another one with --as, or stop its clients and delete it. {}",
                    self.notes.join(" ")
                )));
            } else if self.worker_topics.iter().all(|(own, _)| own != name) {
                existing.push(name);
            }
        }
        self.check_existing(&existing)?;
        self.notes.extend(existing.into_iter().map(|name| format!("{name} exists, and stays as it is.")));
        Ok(())
    }

    /// A client that has outlived its cluster creates its topic anew, and that must not pass for a restored one.
    fn check_existing(&self, existing: &[&String]) -> Result<(), BackupError> {
        let others: Vec<_> =
            existing.iter().filter(|name| !self.is_original(name) && !self.is_restored(name)).collect();
        if others.is_empty() || self.wish.skips_existing {
            return Ok(());
        }
        Err(BackupError::Refused(format!(
            "the cluster has other topics under names of the backup: {}. A running client or Connect worker may have created them. \
             Stop it and delete them, or leave them out with --skip-existing",
            listed(others)
        )))
    }

    /// A topic that the login may not describe looks like a missing one.
    async fn check_visible(&self) -> Result<(), BackupError> {
        let wanted: Vec<Topic> = self.topics.keys().map(Topic::named).collect();
        let found = self.topics.keys().zip(self.client.admin().describe(wanted).await?);
        let is_denied = |error: &RequestError| error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
        let hidden: Vec<_> =
            found.filter(|(_, found)| found.as_ref().is_err_and(is_denied)).map(|(name, _)| name).collect();
        if hidden.is_empty() {
            return Ok(());
        }
        Err(BackupError::Refused(format!(
            "the login has no rights on {}; it needs All on a restored topic, and {SCHEMA_RIGHTS}",
            listed(hidden)
        )))
    }

    /// Reads the indexes of the newest packs, which replace those that the writer has merged.
    pub(super) async fn load_catalog(&mut self) -> Result<(), BackupError> {
        let merged = self.schemas.keys().chain(self.worker_topics.iter().map(|(name, _)| name));
        let merged = merged.map(|name| &self.point.topics[name]);
        let spans = self.topics.values().map(|topic| &topic.saved).chain(merged).flat_map(|topic| &topic.spans);
        let spans: Vec<Span> = spans.copied().collect();
        let histories = spans.iter().map(|span| span.history).collect_tree();
        let mut packs = self.archive.newest().await?.state.packs;
        loop {
            self.catalog = Catalog::load(&self.archive, &packs, &histories).await?;
            self.catalog.require_keys(spans.iter())?;
            if self.catalog.damage.is_empty() {
                return Ok(());
            }
            let former = std::mem::replace(&mut packs, self.archive.newest().await?.state.packs);
            if packs.starts_with(&former) {
                return Ok(());
            }
        }
    }

    fn check_holes(&self) -> Result<(), BackupError> {
        let mut holes = Vec::new();
        for topic in self.topics.values() {
            for (index, span) in topic.saved.spans.iter().enumerate() {
                holes.extend(
                    self.catalog.holes(span).iter().map(|hole| offsets_of(format!("{}-{index}", topic.original), hole)),
                );
            }
        }
        if holes.is_empty() || self.wish.skips_damage {
            Ok(())
        } else {
            Err(costing(self.catalog.damage.first(), &listed(holes)))
        }
    }

    /// Reads the connectors to stop, and the schemas to compare.
    async fn read_platform(&mut self) -> Result<(), BackupError> {
        let mut unreadable = Vec::new();
        for (name, topic) in self.topics.iter_mut().filter(|(_, topic)| topic.saved.role == Role::Connectors) {
            match entries::read(&self.archive, &self.catalog, name, &topic.saved.spans[0]).await {
                Err(error @ BackupError::Damaged { .. }) if self.wish.skips_damage => {
                    self.notes
                        .push(format!("{name} is left out, because its connectors could not be stopped: {error}."));
                    unreadable.push(name.clone());
                }
                entries => {
                    let entries = entries?;
                    topic.additions = entries::connectors(&entries).iter().map(|it| entries::stop(it)).collect();
                    self.notes.extend(super::workers::connector_notes(&entries));
                }
            }
        }
        self.topics.retain(|name, _| !unreadable.contains(name));
        for (name, saved) in &mut self.schemas {
            *saved = match entries::read(&self.archive, &self.catalog, name, &self.point.topics[name].spans[0]).await {
                Err(error @ BackupError::Damaged { .. }) => return Err(schemas_refused(&error)),
                entries => entries?,
            };
        }
        Ok(())
    }

    fn choose_settings(&mut self, brokers: usize) {
        let now_ms = self.archive.host().clock.wall().0;
        let fewer: Vec<&String> =
            self.topics.iter().filter(|(_, topic)| topic.saved.replicas > brokers).map(|(name, _)| name).collect();
        self.notes.extend(
            (!fewer.is_empty())
                .then(|| format!("The cluster has too few brokers for all replicas of {}.", listed(&fewer))),
        );
        for (name, topic) in &mut self.topics {
            topic.saved.replicas = topic.saved.replicas.min(brokers);
            let pieces = topic.saved.spans.iter().flat_map(|span| self.catalog.of(span));
            let content = Content {
                age_ms: pieces.map(|piece| now_ms.saturating_sub(piece.extent.stretch.oldest_ms)).max(),
                bytes: topic.saved.spans.iter().map(|span| self.catalog.bytes(span)).max().unwrap_or(0).cast_signed(),
                replicas: topic.saved.replicas,
            };
            let saved = self.point.inventory.topics.get(&topic.original).and_then(|topic| topic.settings.as_ref());
            topic.settings = settings::restored(name, saved, content);
            self.notes.append(&mut topic.settings.notes);
        }
    }

    /// Returns whether a topic of the target comes from a restore.
    pub(super) fn is_restored(&self, name: &str) -> bool {
        self.here
            .topics
            .get(name)
            .and_then(inventory::Topic::mirror)
            .is_some_and(|own| own.mirror.starts_with(RESTORE_PREFIX))
    }

    /// Returns whether a topic of the target is the very one that was backed up.
    pub(super) fn is_original(&self, name: &str) -> bool {
        self.here
            .topics
            .get(name)
            .zip(self.point.topics.get(name))
            .is_some_and(|(here, saved)| here.id.to_string() == saved.id)
    }

    /// Returns the records that each registry of the target lacks at this moment.
    pub(super) async fn schema_additions(&self) -> Result<BTreeMap<&str, Vec<Entry>>, BackupError> {
        let mut all = BTreeMap::new();
        for (name, saved) in &self.schemas {
            let table = Box::pin(self.client.table(name)).await.map_err(|error| schemas_unusable(&error))?;
            let rows = table.rows::<Vec<u8>, Vec<u8>>().map_err(|error| schemas_refused(&error))?;
            let present: Vec<Entry> = rows.into_iter().map(|(key, value)| Entry { key, value: Some(value) }).collect();
            // The original registry lacks only what was deleted on purpose.
            let is_other = !self.is_original(name);
            let is_wanted = |subject: &str| match schemas::topic_of(subject) {
                Some(topic) => {
                    (is_other && self.wish.topic.is_none()) || self.topics.values().any(|it| it.original == topic)
                }
                None => is_other,
            };
            all.insert(
                name.as_str(),
                schemas::additions(saved, &present, &is_wanted).map_err(|why| schemas_refused(&why))?,
            );
        }
        Ok(all)
    }
}

pub(super) fn schemas_unusable(why: &dyn std::fmt::Display) -> BackupError {
    BackupError::Refused(format!("the schemas cannot be restored, which needs {SCHEMA_RIGHTS}: {why}"))
}

pub(super) fn schemas_refused(why: &dyn std::fmt::Display) -> BackupError {
    BackupError::Refused(format!(
        "the schemas cannot be restored: {why}. Restore into a cluster with an empty registry, or use --skip-schemas if the records need none"
    ))
}

/// Returns the error for offsets that cannot be read.
pub(super) fn costing(cause: Option<&BackupError>, offsets: &str) -> BackupError {
    match cause {
        Some(BackupError::Damaged { object, fault }) => {
            BackupError::damaged(object, format!("{fault}, and the backup lacks {offsets}"))
        }
        Some(_) | None => {
            BackupError::damaged(format!("with {offsets}"), "was damaged, or has expired during the restore")
        }
    }
}
