//! The web console for people.
//!
//! The console is a Kafka client. A request passes `server`, which finds its row in the routes of `pages`. A page loads its data
//! through a `visit` and renders it with `parts`. Lists come from the survey in `cluster`.
#![forbid(unsafe_code)]

mod access;
mod cluster;
mod pages;
mod parts;
mod server;
mod services;
mod settings;
mod visit;

pub use server::Console;
pub use services::{Neighbour, Presence};
pub use settings::{ConsoleConfig, ConsoleError};
