//! Encrypted connections: a stream inside another, with certificates and keys as Kafka's `ssl.*` settings name them.

mod authority;
mod encoding;
mod endpoint;
mod error;
mod keyring;
mod mutual;
mod name;
mod policy;
mod renewed;
mod settings;
mod stores;
mod stream;
mod verify;

pub use authority::{Authority, Certified, certified_hosts};
pub use endpoint::{ClientTls, ServerTls};
pub use error::{TlsError, explained, is_expired, is_untrusted, refusal};
#[doc(hidden)]
pub use policy::judge_chain;
pub use policy::{Untrusted, check_database_host};
pub use renewed::Renewed;
pub use settings::{BETWEEN_NODES, Lookup, NodeChecks, TlsSettings};
pub use stores::Credentials;
pub use stream::TlsStream;
