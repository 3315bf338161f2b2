//! Requests whose content depends on the version. That is only known once a connection has been chosen.

use ottla_messages::api::Request;
use ottla_wire::version::Capability;
use ottla_wire::{ApiVersion, EncodeError, Encoder};

/// A request that older brokers get in another form.
pub(crate) struct Layouts<R> {
    /// The first version that gets `newer`.
    pub(crate) since: Capability,
    pub(crate) newer: R,
    pub(crate) older: R,
}

impl<R: Request + Clone> Layouts<R> {
    /// Returns a request whose older form is `newer` after `downgrade`.
    pub(crate) fn of(since: Capability, newer: R, downgrade: impl FnOnce(&mut R)) -> Layouts<R> {
        let mut older = newer.clone();
        downgrade(&mut older);
        Layouts { since, newer, older }
    }
}

impl<R: Request> Request for Layouts<R> {
    type Api = R::Api;

    fn encode(&self, out: &mut Encoder, version: ApiVersion) -> Result<(), EncodeError> {
        if version.can(self.since) { self.newer.encode(out, version) } else { self.older.encode(out, version) }
    }
}

/// A request with a value that older versions can carry, but that their brokers would misread. It is not sent to them.
pub(crate) struct Since<R> {
    /// The first version in which the value has its meaning; None if it has in all.
    pub(crate) since: Option<Capability>,
    /// Names the value in the error.
    pub(crate) field: &'static str,
    pub(crate) request: R,
}

impl<R: Request> Request for Since<R> {
    type Api = R::Api;

    fn encode(&self, out: &mut Encoder, version: ApiVersion) -> Result<(), EncodeError> {
        if self.since.is_some_and(|since| !version.can(since)) {
            return Err(EncodeError::Unsupported { field: self.field, version: version.0 });
        }
        self.request.encode(out, version)
    }
}
