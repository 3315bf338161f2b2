//! Connections: decode requests and send responses, in order and within limits.

mod authenticate;
pub(crate) mod bind;
mod connection;
mod end;
mod guests;
pub(crate) mod http;
mod inbox;
pub(crate) mod limits;
pub(crate) mod listener;
mod memory;
pub(crate) mod outbox;
mod refusals;
pub(crate) mod server;
pub(crate) mod sockets;

pub use limits::Bounds;
