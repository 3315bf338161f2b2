//! Checks the tokens of an identity provider.

#[doc(hidden)]
pub mod kerberos;

pub use ottla_auth::identity::{Expected, KeySet, Pace, Provider, Signature, check, key_id, unchecked_claims};
