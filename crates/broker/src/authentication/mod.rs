//! Who connects: what a listener demands, the exchange by which a client proves itself, and whom it has proven to be.

mod bearer;
mod encryption;
mod error;
mod java;
mod known;
mod login;
mod names;
mod settings;

use crate::cx::rights::Principal;
pub(crate) use encryption::{Encryption, check_changed};
pub use error::SecurityError;
pub(crate) use java::add_system_properties;
pub(crate) use login::{Answer, Login};
pub(crate) use settings::Demand;

/// Whom authentication has found at the other end.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Identity {
    /// Whose rights count.
    pub(crate) principal: Principal,
    /// It was proven by a delegation token, which must not beget others (KIP-48).
    pub(crate) is_by_token: bool,
}

impl Identity {
    /// A client that did not have to prove who it is.
    pub(crate) const ANONYMOUS: Identity = Identity { principal: Principal::ANONYMOUS, is_by_token: false };

    /// A user by name.
    fn user(name: &str, is_by_token: bool) -> Identity {
        Identity { principal: Principal::user(name), is_by_token }
    }
}
