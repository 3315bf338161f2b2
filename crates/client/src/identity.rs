//! Checks the tokens of an identity provider.

pub use ottla_auth::identity::{Expected, KeySet, Pace, Provider, Signature, check, key_id, unchecked_claims};
