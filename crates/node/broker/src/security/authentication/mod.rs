//! Authentication: a listener's requirements, the exchange with the client, and the resulting identity.

mod bearer;
mod encryption;
mod error;
mod java;
mod kerberos;
mod known;
mod login;
mod names;
mod settings;

pub(crate) use encryption::Encryption;
pub use error::SecurityError;
pub(crate) use java::add_system_properties;
pub(crate) use login::{Answer, Login};
use ottla_metadata::acl::Principal;
pub(crate) use settings::Demand;

/// The authenticated identity of a peer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Identity {
    /// The principal used for authorization.
    pub(crate) principal: Principal,
    /// The client authenticated with a delegation token, so it must not create more tokens (KIP-48).
    pub(crate) is_by_token: bool,
}

impl Identity {
    /// Identity of an unauthenticated client.
    pub(crate) const ANONYMOUS: Identity = Identity { principal: Principal::ANONYMOUS, is_by_token: false };

    /// Returns a user by name.
    fn user(name: &str, is_by_token: bool) -> Identity {
        Identity { principal: Principal::user(name), is_by_token }
    }
}
