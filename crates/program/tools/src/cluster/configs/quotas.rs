//! Quotas of users, clients and IP addresses.

use super::Ended;
use super::changes::Changes;
use super::entity::{Entity, Kind};
use crate::failure::Failure;
use crate::output::{self, json};
use ottla_client::admin::{Quota, QuotaEntity, QuotaFilter};
use ottla_client::{Admin, RequestError, Wait};
use ottla_java::float;
use serde_json::json;
use std::collections::BTreeMap;

/// Quotas of users and clients.
pub(super) const OF_CLIENTS: [&str; 4] =
    ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"];
/// Quotas of IP addresses.
const OF_IPS: [&str; 1] = ["connection_creation_rate"];

/// The name that requests about quotas have for a kind, and Kafka's tool in its lines.
const NAMES: [(Kind, &str, &str); 3] =
    [(Kind::Users, "user", "user-principal"), (Kind::Clients, "client-id", "client-id"), (Kind::Ips, "ip", "ip")];

/// Prints a line for each entity that has quotas.
pub(super) fn describe(admin: &Admin, entities: &[Entity]) -> Result<(), Ended> {
    for (entity, quotas) in find(admin, entities)? {
        json::item(|| json!({ "entity": entity, "quotas": quotas }));
        let of: Vec<String> = NAMES.iter().filter_map(|(_, kind, shown)| part(&entity, kind, shown)).collect();
        let quotas: Vec<String> =
            quotas.iter().map(|(name, value)| format!("{name}={}", float::text(*value))).collect();
        output::line(format_args!("Quota configs for {} are {}", of.join(", "), quotas.join(", ")));
    }
    Ok(())
}

/// What a line says of one kind: `user-principal 'alice'`, or the default.
fn part(entity: &QuotaEntity, kind: &str, shown: &str) -> Option<String> {
    Some(match entity.get(kind)?.as_deref().filter(|name| !name.is_empty()) {
        Some(name) => format!("{shown} '{name}'"),
        None => format!("the default {shown}"),
    })
}

/// Quotas by their names.
type Quotas = BTreeMap<String, f64>;

/// The quotas of exactly these entities.
fn find(admin: &Admin, entities: &[Entity]) -> Result<Vec<(QuotaEntity, Quotas)>, RequestError> {
    let of = |filter: QuotaFilter, entity: &Entity| match entity.name.as_deref() {
        None => filter.of_any(requested(entity.kind)),
        Some(name) => filter.of(requested(entity.kind), Some(name).filter(|name| !name.is_empty())),
    };
    admin.list(entities.iter().fold(QuotaFilter::all(), of).strict()).wait()
}

fn requested(kind: Kind) -> &'static str {
    NAMES.iter().find(|(known, _, _)| *known == kind).map_or("", |(_, name, _)| name)
}

/// Sets and removes quotas.
pub(super) fn alter(admin: &Admin, entities: &[Entity], changes: &Changes) -> Result<(), Ended> {
    if entities[0].kind == Kind::Ips {
        let unknown: Vec<&str> = changes.names().filter(|name| !OF_IPS.contains(name)).collect();
        if !unknown.is_empty() {
            let text = "Only connection quota configs can be added for 'ips' using --bootstrap-server. Unexpected config names";
            return Err(Failure::new(format!("{text}: {}", unknown.join(", "))).into());
        }
    }
    let present = find(admin, entities)?;
    let has = |name: &&String| present.iter().any(|(_, quotas)| quotas.contains_key(*name));
    let missing: Vec<&str> = changes.removed.iter().filter(|name| !has(name)).map(String::as_str).collect();
    if !missing.is_empty() {
        return Err(Failure::new(format!("Invalid config(s): {}", missing.join(","))).into());
    }
    let named = |entity: &'_ Entity| entity.name.clone().filter(|name| !name.is_empty());
    let mut quota = entities
        .iter()
        .fold(Quota::default(), |quota, entity| quota.and(requested(entity.kind), named(entity).as_deref()));
    for (name, value) in &changes.added {
        let parsed = value
            .parse()
            .map_err(|_| Failure::new(format!("Cannot parse quota configuration value for {name}: {value}")))?;
        quota = quota.set(name, parsed);
    }
    Ok(admin.alter(changes.removed.iter().fold(quota, |quota, name| quota.unset(name))).wait()?)
}
