//! Encrypted connections: a stream inside another, with certificates and keys as Kafka's `ssl.*` settings name them.

mod authority;
mod encoding;
mod endpoint;
mod error;
mod name;
mod p521;
mod renewed;
mod settings;
mod stores;
mod stream;
mod verify;

pub use authority::{Authority, Certified, certified_hosts};
pub use endpoint::{ClientTls, ServerTls};
pub use error::{TlsError, is_untrusted, refusal};
pub use p521::is_signed_by_es512;
pub use renewed::Renewed;
pub use settings::{Lookup, TlsSettings};
pub use stores::Credentials;
pub use stream::TlsStream;
