//! Kerberos 5 (RFC 4120) as SASL's mechanism GSSAPI (RFC 4752): the exchanges with a KDC and with a broker, and the files.

mod acceptor;
mod cipher;
mod der;
pub mod files;
mod gss;
mod initiator;
pub mod kdc;
mod messages;
mod options;
mod principal;
mod replays;
#[cfg(test)]
mod tests;

pub use acceptor::{Acceptor, Refusal, Service};
pub use cipher::{Cipher, Key};
pub use initiator::{Initiator, Unproven};
pub use messages::{Moment, Ticket};
pub use options::{LoginOptions, OptionError};
pub use principal::Principal;
pub use replays::Replays;
