//! The web console for people, and the routes of Confluent's REST Proxy for programs.
//!
//! The console is a Kafka client. A request passes `server`, which finds its row in the routes of `pages`. A page loads its data
//! through a `visit` and renders it with `parts`. Lists come from the survey in `cluster`.
#![forbid(unsafe_code)]

mod access;
mod cluster;
mod display;
mod login;
mod pages;
mod parts;
mod rest;
mod search;
mod server;
mod services;
mod settings;
pub mod timings;
mod visit;

pub use login::{Logins, ScramUsers, StoredUsers};
pub use rest::{RestConfig, RestProxy};
pub use server::Console;
pub use settings::{ConsoleConfig, ConsoleError};
