//! Client quotas that are set and removed (KIP-546).

use core::net::IpAddr;
use std::collections::{BTreeMap, BTreeSet};

use ottla_messages::records::metadata::{ClientQuotaRecord, EntityData, MetadataRecord};
use ottla_wire::error::ErrorCode;

use crate::controller::{Answer, Decision, Refusal};
use crate::image::{Image, QuotaEntity};

/// Quotas of one entity that change together: each gets a value, or is removed.
#[derive(Clone, PartialEq, Debug)]
pub struct QuotaChange {
    /// Type and name of each part of the entity; no name for the default.
    pub entity: QuotaEntity,
    /// Names and values.
    pub quotas: Vec<(String, Option<f64>)>,
}

/// What a value of a quota must be.
#[derive(Clone, Copy)]
enum Value {
    Real,
    Whole(f64),
}

const OF_CLIENTS: [(&str, Value); 4] = [
    ("producer_byte_rate", Value::Whole(i64::MAX as f64)),
    ("consumer_byte_rate", Value::Whole(i64::MAX as f64)),
    ("request_percentage", Value::Real),
    ("controller_mutation_rate", Value::Real),
];
const OF_ADDRESSES: [(&str, Value); 1] = [("connection_creation_rate", Value::Whole(i32::MAX as f64))];

/// Sets and removes quotas, entity by entity.
pub(in crate::controller) fn alter(image: &Image, changes: &[QuotaChange]) -> Decision {
    let mut seen = BTreeSet::new();
    let mut records = Vec::new();
    let mut alter_one = |change: &QuotaChange| {
        let mut entity = change.entity.clone();
        entity.sort();
        if !seen.insert(entity.clone()) {
            return Err(invalid(format!("Ignoring duplicate entity {}", shown(&entity))));
        }
        records.extend(checked(image, &entity, &change.quotas)?);
        Ok(())
    };
    let outcomes = changes.iter().map(&mut alter_one).collect();
    Decision { records, answer: Answer::Quotas(outcomes) }
}

/// Returns the records of one entity's changes.
fn checked(
    image: &Image,
    entity: &QuotaEntity,
    quotas: &[(String, Option<f64>)],
) -> Result<Vec<MetadataRecord<'static>>, Refusal> {
    let known = known_quotas(entity)?;
    let mut wanted = BTreeMap::new();
    for (key, value) in quotas {
        if wanted.insert(key.as_str(), *value).is_some() {
            let text = format!("Duplicate quota key {key} not updating quota for this entity {}", shown(entity));
            return Err(invalid(text));
        }
    }
    let mut records = Vec::new();
    for (key, value) in wanted {
        if let Some(value) = value {
            check_value(known, key, value)?;
        }
        let present = image.quota(entity.clone(), key);
        if present != value {
            records.push(MetadataRecord::ClientQuota(ClientQuotaRecord {
                entity: entity.iter().map(part).collect(),
                key: key.to_owned().into(),
                value: value.unwrap_or_default(),
                remove: value.is_none(),
            }));
        }
    }
    Ok(records)
}

/// Returns the quotas that an entity can have.
fn known_quotas(entity: &QuotaEntity) -> Result<&'static [(&'static str, Value)], Refusal> {
    for (at, (kind, name)) in entity.iter().enumerate() {
        if entity[..at].iter().any(|(other, _)| other == kind) {
            return Err(invalid(format!("Invalid client quota entity, duplicate entity entry {kind}")));
        }
        if !["user", "client-id", "ip"].contains(&kind.as_str()) {
            return Err(invalid(format!("Unhandled client quota entity type: {kind}")));
        }
        if name.as_deref() == Some("") {
            return Err(invalid(format!("Empty {kind} not supported")));
        }
    }
    let address = entity.iter().find(|(kind, _)| kind == "ip").map(|(_, name)| name.as_deref());
    match address {
        _ if entity.is_empty() => Err(invalid("Invalid empty client quota entity")),
        None => Ok(&OF_CLIENTS),
        Some(_) if entity.len() > 1 => {
            Err(invalid("Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId"))
        }
        Some(Some(name)) if name.parse::<IpAddr>().is_err() => {
            Err(invalid(format!("{name} is not a valid IP or resolvable host.")))
        }
        Some(_) => Ok(&OF_ADDRESSES),
    }
}

fn check_value(known: &[(&str, Value)], key: &str, value: f64) -> Result<(), Refusal> {
    let Some((_, kind)) = known.iter().find(|(name, _)| *name == key) else {
        return Err(invalid(format!("Invalid configuration key {key}")));
    };
    if value.is_nan() || value <= 0.0 {
        return Err(invalid(format!("Quota {key} must be greater than 0")));
    }
    match *kind {
        Value::Whole(max) if value > max => {
            let kind = if max > f64::from(i32::MAX) { "a LONG" } else { "an INT" };
            Err(invalid(format!("Proposed value for {key} is too large for {kind}.")))
        }
        Value::Whole(_) if value % 1.0 > 1e-6 => Err(invalid(format!("{key} cannot be a fractional value."))),
        Value::Whole(_) | Value::Real => Ok(()),
    }
}

fn part((kind, name): &(String, Option<String>)) -> EntityData<'static> {
    EntityData { entity_type: kind.clone().into(), entity_name: name.clone().map(Into::into) }
}

/// Returns the entity as Kafka writes it into errors.
fn shown(entity: &QuotaEntity) -> String {
    let part = |(kind, name): &(String, Option<String>)| format!("{kind}={}", name.as_deref().unwrap_or("null"));
    format!("ClientQuotaEntity(entries={{{}}})", entity.iter().map(part).collect::<Vec<_>>().join(", "))
}

fn invalid(text: impl Into<String>) -> Refusal {
    Refusal::new(ErrorCode::INVALID_REQUEST, text)
}
