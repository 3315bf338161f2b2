//! The routes of Confluent's REST Proxy, v2 and v3, a search of records, and SQL, also in PostgreSQL's protocol. Each request reaches the brokers as its user.
//!
//! Imports go down: `proxy`, `postgresql`, `port`, `openapi`, `sql`, `v2` and `v3`, `request`, `state`, `format`, `settings` and `error`.
#![forbid(unsafe_code)]

mod error;
mod format;
mod openapi;
mod port;
mod postgresql;
mod proxy;
mod request;
mod settings;
mod sql;
mod state;
mod v2;
mod v3;

pub use openapi::description as openapi_description;
pub use postgresql::{PostgresListener, is_postgres_message};
pub use proxy::RestProxy;
pub use settings::{POSTGRES_LISTENER, RestConfig};
pub use state::WorkerPresence;
