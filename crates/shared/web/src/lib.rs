//! What the HTTP servers share: listeners, route tables, origins, passwords, logins and rights.
//!
//! A request passes [`Port`], [`Sites`] or [`Access`], and [`Routes`]. Its handler checks [`Rights`], and gives long work
//! to [`Parsers`].
#![forbid(unsafe_code)]

mod access;
pub mod audit;
pub mod confluent;
pub mod json;
pub mod login;
mod offers;
mod parsers;
mod passwords;
mod ports;
mod rights;
mod routes;
mod sites;

pub use access::{Access, Credentials, KAFKA_LOGINS, NODE_SECRET, NODE_USER, Refusal, challenge};
pub use offers::{PortOffer, PortRequest};
pub use ottla_net::http::ALLOWED_HOSTS;
pub use parsers::{ParseError, Parsers, threads_on_first_use};
pub use passwords::{PasswordError, Passwords};
pub use ports::{Limits, ListenError, Port, Ports, check_client_auth, opening_order};
pub use rights::{Right, Rights, has_authorizer, state_rights, topic_of_subject};
pub use routes::{Matched, NoRoute, Parameters, Route, Routes};
pub use sites::{Foreign, Origins, Sites, forwarded, is_preflight};
