//! The keys of AWS, found as its SDKs find them, and signatures of version 4.

mod chain;
mod issuers;
mod keys;
mod process;
mod profiles;
mod signature;
mod source;
#[cfg(test)]
mod tests;

pub use chain::{Credentials, Provider};
pub use issuers::{domain, is_loopback};
pub use keys::{KeyError, Keys, Role};
pub use signature::Scope;
pub use source::KeySource;
