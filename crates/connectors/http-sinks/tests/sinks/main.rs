//! The sinks against scripted servers on loopback.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod http;
mod log;
mod mock;
mod search;
mod search_warnings;
mod task;
