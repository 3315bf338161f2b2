//! A row of the table of APIs, and how a request finds its row.

use crate::api::audit::change::Audited;
use crate::api::call::{Outcome, Work};
use crate::api::session::ListenerKind;
use crate::security::access::Requested;
use ottla_host::BoxFuture;
use ottla_messages::api::ApiKey;
use ottla_metadata::acl::Operation;
use ottla_wire::ApiVersion;

/// Rows sorted by key. The table imports every handler, so code below it gets the table as a value.
pub(crate) type Table = &'static [Row];

/// A supported API.
pub(crate) struct Row {
    /// Key; versions and layout come from its definition.
    pub(crate) key: ApiKey,
    /// The listeners that serve the API.
    pub(crate) on: On,
    /// The ACL operation required on each resource in a request.
    pub(crate) operation: Operation,
    /// None if no request of the API is a change for the audit.
    pub(crate) audited: Option<Audited>,
    /// Decodes, handles, encodes.
    pub(super) serve: fn(Work, &'static Row, ApiVersion) -> BoxFuture<'static, Outcome>,
}

/// Listeners that serve an API.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum On {
    /// Broker listeners.
    Broker,
    /// Controller listeners.
    Controller,
    /// Broker and controller listeners.
    Both,
    /// Broker and controller listeners. Brokers forward the request, because only the active controller can decide it.
    Decided,
}

impl Row {
    /// Returns whether brokers forward it to the active controller.
    pub(crate) fn is_forwarded(&self) -> bool {
        self.on == On::Decided
    }

    /// Returns a request of this API as the checks of rights know it.
    pub(crate) fn requested<'a>(&self, client_id: &'a str) -> Requested<'a> {
        Requested { api: self.key, client_id, is_audited_whole: self.audited.is_some_and(|audited| audited.is_whole) }
    }

    /// Serves a request here.
    pub(crate) fn serve(&'static self, work: Work, version: ApiVersion) -> BoxFuture<'static, Outcome> {
        (self.serve)(work, self, version)
    }

    /// Returns whether a listener of `kind` serves it.
    pub(crate) fn is_on(&self, kind: ListenerKind) -> bool {
        match (self.on, kind) {
            (On::Both | On::Decided, _)
            | (On::Broker, ListenerKind::Broker)
            | (On::Controller, ListenerKind::Controller) => true,
            (On::Broker, ListenerKind::Controller) | (On::Controller, ListenerKind::Broker) => false,
        }
    }
}

/// Finds the row of a request, its place, and the version.
pub(crate) fn route(table: Table, work: &Work) -> Result<(usize, &'static Row, ApiVersion), String> {
    let Some((key, rest)) = work.frame.split_first_chunk::<2>() else {
        return Err("a request is too short for its header".to_owned());
    };
    let Some((version, _)) = rest.split_first_chunk::<2>() else {
        return Err("a request is too short for its header".to_owned());
    };
    let key = i16::from_be_bytes(*key);
    let Some((at, row)) = find(table, key, work.peer.kind) else {
        let name = ApiKey::try_from(key).map_or("an unknown API", |key| key.info().name);
        return Err(format!("API {key} ({name}) is not served by listener {}", work.peer.listener));
    };
    Ok((at, row, ApiVersion(i16::from_be_bytes(*version))))
}

/// Returns the API's row for listeners of `kind`, and the index of the API's first row, under which all its requests
/// are counted.
fn find(table: Table, key: i16, kind: ListenerKind) -> Option<(usize, &'static Row)> {
    let first = table.partition_point(|row| i16::from(row.key) < key);
    let of_key = table.iter().skip(first).take_while(|row| i16::from(row.key) == key);
    Some((first, of_key.into_iter().find(|row| row.is_on(kind))?))
}
