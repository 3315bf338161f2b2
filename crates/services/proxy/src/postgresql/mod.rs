//! A listener for PostgreSQL's protocol. It is one more entrance to the SQL session, with the logins of the REST proxy.
//!
//! ```text
//! listener ─► startup ─► connection ─► running ─► a thread of the gate
//! ```
//! `requests` and `replies` are the messages, and `state` is what a connection remembers. None of these three waits for anything.

mod connection;
mod listener;
mod prepared;
mod replies;
mod requests;
mod running;
mod socket;
mod startup;
mod state;

pub use listener::PostgresListener;
pub use requests::is_postgres_message;
