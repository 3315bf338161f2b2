//! Restores what belongs to the records: schemas, the offsets and settings of groups, quotas and ACLs.

use super::offsets::offset_lines;
use super::plan::{Restore, schemas_unusable};
use crate::error::BackupError;
use crate::format::role::Role;
use crate::status::time_text;
use ottla_client::{Admin, NewRecord, RequestError, Topic, pipelined};
use ottla_metadata::internal::OFFSETS;
use ottla_mirror::copy;
use ottla_mirror::inventory::{Group, WithoutAcl};
use ottla_mirror::plan::offsets::limited;
use ottla_mirror::plan::settings::Changes;
use ottla_mirror::status::listed;
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;

impl Restore {
    /// ACLs and quotas go only to a cluster that takes the place of the original. There they would undo revocations.
    pub(super) fn replaces_cluster(&self) -> bool {
        self.wish.topic.is_none() && !self.topics.is_empty() && !self.is_same_cluster
    }

    /// Returns whether the target has one of the original topics. Brokers never delete `__consumer_offsets`, so its id
    /// remains if an operator has deleted all others.
    pub(super) async fn find_same_cluster(&self) -> Result<bool, BackupError> {
        if self.point.topics.keys().any(|name| self.is_original(name)) {
            return Ok(true);
        }
        let has_same_id = self.here.cluster_id == self.point.inventory.cluster_id;
        let Some(saved) = self.point.offsets_topic_id.as_ref().filter(|_| has_same_id) else { return Ok(false) };
        match self.client.admin().describe(Topic::named(OFFSETS.name)).await {
            Ok(found) => Ok(found.id.to_string() == *saved),
            Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => Ok(false),
            Err(error) if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => Ok(true),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the groups with their offsets in the topics that come back under their own names.
    pub(super) fn groups(&self) -> BTreeMap<String, Group> {
        let mut groups = self.point.inventory.groups.clone();
        for group in groups.values_mut() {
            group.offsets.retain(|place, committed| {
                let topic = self
                    .topics
                    .get(&place.topic)
                    .filter(|it| it.original == place.topic && it.state.is_none_or(|state| state.is_copy()));
                let span = topic.and_then(|topic| topic.saved.spans.get(usize::try_from(place.partition).ok()?));
                span.map(|span| *committed = limited(committed, span.end)).is_some()
            });
        }
        let replaces = self.replaces_cluster();
        groups.retain(|_, group| !group.offsets.is_empty() || (replaces && !group.settings.overrides.is_empty()));
        groups.extend(self.missed_groups.clone());
        groups
    }

    /// Returns the time before which all commits come back. A point is named after its end, which an outage or a long copy
    /// can put much later.
    fn whole_until_ms(&self) -> i64 {
        let spans = self.topics.values().flat_map(|topic| &topic.saved.spans);
        spans.filter_map(|span| span.behind_since_ms).fold(self.point.positions_ms(), i64::min)
    }

    /// Adds the notes on what does not come back.
    pub(super) fn note_omissions(&mut self) {
        let time = time_text(self.whole_until_ms());
        self.notes.insert(0, format!("Records and offsets that were committed after {time} may be missing."));
        self.notes.extend(self.point.lacks.iter().chain(&self.point.notes).cloned());
        for name in
            self.groups().keys().filter(|name| self.here.groups.get(*name).is_some_and(|group| group.has_members))
        {
            self.notes.push(format!("The group {name} has members. It gets its offsets only if they are stopped before the records are back."));
        }
        self.notes.extend(self.advanced_readers());
        if self.is_same_cluster && self.wish.topic.is_none() && !self.point.inventory.acls.is_subset(&self.here.acls) {
            self.notes.push("ACLs that were removed since this point stay removed.".to_owned());
        }
        if !self.replaces_cluster() {
            return;
        }
        let saved = &self.point.inventory;
        let users: Vec<&String> = saved.users.difference(&self.here.users).collect();
        self.notes.extend(
            (!users.is_empty())
                .then(|| format!("No client can read SCRAM passwords. Set them anew for {}.", listed(&users))),
        );
        if !saved.acls.is_empty() && self.here.without_acl == WithoutAcl::NoAuthorizer {
            self.notes.push(
                "The ACLs are left out, because the cluster has no authorizer. Everyone can read the restored topics."
                    .to_owned(),
            );
        }
        if saved.schemas.is_none() && self.point.topics.values().all(|topic| topic.role != Role::Schemas) {
            self.notes.push(
                "The backup has no schemas, because it has neither the topic of a registry nor ottla.backup.schema.registry.url.".to_owned(),
            );
        }
        self.notes.push(
            "Delegation tokens, mirrors and the dynamic settings of brokers are not part of a backup.".to_owned(),
        );
    }

    pub(super) async fn write_schemas(&self) -> Result<(), BackupError> {
        let mut records = Vec::new();
        for (topic, entries) in self.schema_additions().await? {
            records.extend(
                entries.into_iter().map(|entry| NewRecord::to(topic).partition(0).key(entry.key).value(entry.value)),
            );
        }
        if !records.is_empty() {
            let producer = self.client.producer().start().await.map_err(|error| schemas_unusable(&error))?;
            producer.send_all(&records).await.map_err(|error| schemas_unusable(&error))?;
            // The registry may have given one of the ids away at the same moment.
            self.schema_additions().await?;
        }
        Ok(())
    }

    /// Returns a sentence for each group that is left as it is. A coordinator refuses the offsets of one with members.
    pub(super) async fn write_groups(&self) -> Result<Vec<String>, BackupError> {
        let admin = self.client.admin();
        let mut notes = Vec::new();
        let groups = self.groups();
        let writes =
            pipelined(groups.iter().map(|(name, group)| Box::pin(self.write_group(&admin, name, group)))).await;
        for ((name, group), written) in groups.into_iter().zip(writes) {
            match written.map_err(BackupError::from) {
                Ok(()) => {}
                Err(error) if error.is_retriable() => return Err(error),
                Err(error) => {
                    let has_members = self.here.groups.get(&name).is_some_and(|group| group.has_members);
                    let why = if has_members { "it has members".to_owned() } else { error.to_string() };
                    notes.push(format!("The group {name} is not restored ({why}). It had:\n{}", offset_lines(&group)));
                }
            }
        }
        Ok(notes)
    }

    async fn write_group(&self, admin: &Admin, name: &str, group: &Group) -> Result<(), RequestError> {
        if !self.here.groups.contains_key(name) && !group.settings.overrides.is_empty() {
            copy::group_settings(admin, name, &Changes { set: group.settings.overrides.clone(), unset: Vec::new() })
                .await?;
        }
        copy::offsets(admin, name, group, "").await
    }

    /// The ACLs come before the topics open, so that no topic is readable without them.
    pub(super) async fn write_access(&self) -> Result<(), BackupError> {
        if !self.replaces_cluster() {
            return Ok(());
        }
        let admin = self.client.admin();
        let saved = &self.point.inventory;
        let missing = saved.quotas.iter().filter(|(name, _)| !self.here.quotas.contains_key(*name));
        let writes = pipelined(Vec::from_iter(missing.map(|(_, limit)| Box::pin(copy::quota(&admin, limit))))).await;
        writes.into_iter().collect::<Result<(), RequestError>>()?;
        if self.here.without_acl == WithoutAcl::NoAuthorizer {
            return Ok(());
        }
        let refused = Box::pin(copy::acls(&admin, saved.acls.difference(&self.here.acls).cloned().collect())).await?;
        refused.into_iter().next().map_or(Ok(()), |error| Err(error.into()))
    }
}
