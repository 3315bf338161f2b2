//! Facts that this release does not act on and yet never loses: credentials, tokens, quotas.

use std::sync::Arc;

use ottla_messages::records::metadata::{
    ClientQuotaRecord, DelegationTokenRecord, EntityData, MetadataRecord, RemoveUserScramCredentialRecord,
    UserScramCredentialRecord,
};
use ottla_wire::sasl::scram::{Credential, ScramMechanism};

use crate::shared_map::SharedMap;

/// Type and name of each part of a quota's entity, sorted by type.
pub type Entity = Vec<(String, Option<String>)>;

/// The kept facts, as the records that state them.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Kept {
    scram: SharedMap<(Arc<str>, i8), Arc<UserScramCredentialRecord<'static>>>,
    tokens: SharedMap<String, DelegationTokenRecord<'static>>,
    quotas: SharedMap<(Entity, String), f64>,
}

impl Kept {
    pub(super) fn len(&self) -> usize {
        self.scram.len() + self.tokens.len() + self.quotas.len()
    }

    pub(super) fn quota_count(&self) -> usize {
        self.quotas.len()
    }

    pub(super) fn quota(&self, entity: Entity, key: &str) -> Option<f64> {
        self.quotas.get(&(entity, key.to_owned())).copied()
    }

    pub(super) fn scram(&self) -> impl Iterator<Item = (&str, i8, i32)> {
        self.scram.iter().map(|((user, mechanism), record)| (&**user, *mechanism, record.iterations))
    }

    pub(super) fn scram_of<'a>(&'a self, user: &'a str) -> impl Iterator<Item = (i8, i32)> {
        let onward = self.scram.after(move |(other, _)| **other < *user);
        let own = onward.take_while(move |((other, _), _)| **other == *user);
        own.map(|((_, mechanism), record)| (*mechanism, record.iterations))
    }

    pub(super) fn credential(&self, mechanism: ScramMechanism, user: &str) -> Option<Credential> {
        let record = self.scram.get(&(Arc::from(user), mechanism.number()))?;
        Some(Credential {
            salt: record.salt.to_vec(),
            stored_key: record.stored_key.to_vec(),
            server_key: record.server_key.to_vec(),
            iterations: record.iterations,
        })
    }

    pub(super) fn quotas(&self) -> impl Iterator<Item = (&Entity, &str, f64)> {
        self.quotas.iter().map(|((entity, key), value)| (entity, key.as_str(), *value))
    }

    pub(super) fn quotas_of_type<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = (&'a Entity, &'a str, f64)> {
        let order = move |entity: &Entity| entity.first().map(|(first, _)| first.as_str()).cmp(&Some(kind));
        let onward = self.quotas.after(move |(entity, _)| order(entity).is_lt());
        let own = onward.take_while(move |((entity, _), _)| order(entity).is_eq());
        own.map(|((entity, key), value)| (entity, key.as_str(), *value))
    }

    pub(super) fn add_scram(&mut self, record: UserScramCredentialRecord<'static>) {
        self.scram.insert((Arc::from(&*record.name), record.mechanism), Arc::new(record));
    }

    pub(super) fn remove_scram(&mut self, record: &RemoveUserScramCredentialRecord<'_>) {
        self.scram.remove(&(Arc::from(&*record.name), record.mechanism));
    }

    pub(super) fn tokens(&self) -> impl Iterator<Item = &DelegationTokenRecord<'static>> {
        self.tokens.values()
    }

    pub(super) fn token(&self, id: &str) -> Option<&DelegationTokenRecord<'static>> {
        self.tokens.get(id)
    }

    pub(super) fn add_token(&mut self, record: DelegationTokenRecord<'static>) {
        self.tokens.insert(record.token_id.to_string(), record);
    }

    pub(super) fn remove_token(&mut self, id: &str) {
        self.tokens.remove(id);
    }

    pub(super) fn change_quota(&mut self, record: &ClientQuotaRecord<'_>) {
        let name = |part: &EntityData<'_>| part.entity_name.as_deref().map(str::to_owned);
        let mut entity: Entity = record.entity.iter().map(|part| (part.entity_type.to_string(), name(part))).collect();
        entity.sort();
        let key = (entity, record.key.to_string());
        if record.remove {
            self.quotas.remove(&key);
        } else {
            self.quotas.insert(key, record.value);
        }
    }

    pub(super) fn quota_records(&self) -> impl Iterator<Item = MetadataRecord<'static>> {
        self.quotas.iter().map(|((entity, key), value)| {
            let part = |(kind, name): &(String, Option<String>)| EntityData {
                entity_type: kind.clone().into(),
                entity_name: name.clone().map(Into::into),
            };
            MetadataRecord::ClientQuota(ClientQuotaRecord {
                entity: entity.iter().map(part).collect(),
                key: key.clone().into(),
                value: *value,
                remove: false,
            })
        })
    }

    pub(super) fn credential_records(&self) -> impl Iterator<Item = MetadataRecord<'static>> {
        let scram = self.scram.values().map(|record| MetadataRecord::UserScramCredential((**record).clone()));
        let tokens = self.tokens.values().cloned().map(MetadataRecord::DelegationToken);
        scram.chain(tokens)
    }
}
