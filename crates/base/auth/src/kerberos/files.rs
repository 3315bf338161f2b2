//! The formats of Kerberos' files: keytabs, ticket caches and `krb5.conf`.

mod cache;
mod keytab;
mod profile;

pub use cache::Cache;
pub use keytab::Keytab;
pub use profile::{Include, Profile, ProfileError};
