//! Checks the tokens of an identity provider. Brokers do so for OAUTHBEARER, and the console for OpenID Connect.

mod group_claim;
pub mod groups;
mod keys;
mod provider;
mod token;

pub use group_claim::{GroupClaim, UnknownGroups, UnsupportedPath};
pub use keys::KeySet;
pub use provider::{Pace, Provider};
pub use token::{Expected, Signature, Verified, check, key_id, unchecked_claims, verify};
