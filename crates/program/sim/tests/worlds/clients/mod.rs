//! The Rust client against whole brokers that die and whose leaders move, on a network that delays and breaks connections: no
//! acknowledged record is lost, doubled or reordered, none is committed before its work is done, and none of an aborted
//! transaction is seen.

mod checker;
mod cluster;
mod copier;
mod member;
mod queue;
mod returning;
mod story;
mod writer;

pub(crate) use queue::run_queue;
pub(crate) use story::run;
