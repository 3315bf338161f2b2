//! Whose settings are meant: the kinds of entity and their names.

use crate::failure::Failure;

/// A kind of entity that has settings.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    Topics,
    Clients,
    Users,
    Brokers,
    Ips,
    ClientMetrics,
    Groups,
    BrokerLoggers,
}

/// Every kind, in the order in which Kafka's tool lists them.
const KINDS: [Kind; 8] = [
    Kind::Topics,
    Kind::Clients,
    Kind::Users,
    Kind::Brokers,
    Kind::Ips,
    Kind::ClientMetrics,
    Kind::Groups,
    Kind::BrokerLoggers,
];

/// One entity, or all of a kind.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Entity {
    pub(super) kind: Kind,
    /// None for all of the kind; empty for the default of the kind.
    pub(super) name: Option<String>,
}

impl Kind {
    /// The name that options have for it.
    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Topics => "topics",
            Kind::Clients => "clients",
            Kind::Users => "users",
            Kind::Brokers => "brokers",
            Kind::Ips => "ips",
            Kind::ClientMetrics => "client-metrics",
            Kind::Groups => "groups",
            Kind::BrokerLoggers => "broker-loggers",
        }
    }

    /// The name less its last letter, as Kafka's tool prints it: `topic`, and also `client-metric`.
    pub(super) fn singular(self) -> &'static str {
        let name = self.name();
        &name[..name.len() - 1]
    }

    /// Whether there are settings for all entities of the kind that have none of their own.
    pub(super) fn has_default(self) -> bool {
        match self {
            Kind::Clients | Kind::Users | Kind::Brokers | Kind::Ips => true,
            Kind::Topics | Kind::ClientMetrics | Kind::Groups | Kind::BrokerLoggers => false,
        }
    }
}

/// The names of kinds, with commas.
pub(super) fn list(kinds: &[Kind]) -> String {
    kinds.iter().map(|kind| kind.name()).collect::<Vec<_>>().join(",")
}

/// The kinds that these names stand for. Only users and clients can be meant together.
pub(super) fn kinds(names: &[String]) -> Result<Vec<Kind>, Failure> {
    let mut kinds = Vec::new();
    for name in names {
        let Some(kind) = KINDS.iter().find(|kind| kind.name() == name) else {
            let known: Vec<&str> = KINDS.iter().map(|kind| kind.name()).collect();
            return Err(Failure::new(format!(
                "Invalid entity type {name}, the entity type must be one of {} with a --bootstrap-server or \
                 --bootstrap-controller argument",
                known.join(", ")
            )));
        };
        if kinds.contains(kind) {
            return Err(Failure::new(format!("Duplicate entity type(s) specified: {name}")));
        }
        kinds.push(*kind);
    }
    if kinds.is_empty() {
        return Err(Failure::new("At least one entity type must be specified"));
    }
    if kinds.len() > 1 && !kinds.iter().all(|kind| [Kind::Users, Kind::Clients].contains(kind)) {
        return Err(Failure::new("Only 'users' and 'clients' entity types may be specified together"));
    }
    Ok(kinds)
}

/// Gives each kind its name, in order.
pub(super) fn pair(kinds: &[Kind], names: &[String]) -> Result<Vec<Entity>, Failure> {
    if names.len() > kinds.len() {
        return Err(Failure::new("More entity names specified than entity types"));
    }
    let mut entities = Vec::new();
    for (at, kind) in kinds.iter().enumerate() {
        let name = names.get(at);
        let numbered = [Kind::Brokers, Kind::BrokerLoggers].contains(kind);
        if let Some(name) = name.filter(|name| numbered && !name.is_empty() && name.parse::<i32>().is_err()) {
            return Err(Failure::new(format!(
                "The entity name for {} must be a valid integer broker id, but it is: {name}",
                kind.name()
            )));
        }
        entities.push(Entity { kind: *kind, name: name.cloned() });
    }
    Ok(entities)
}
