//! Transactions of old and new clients against a whole broker that dies, on a network that delays requests: no record is
//! lost, repeated or reordered, none of an aborted transaction is shown, and no transaction is half there.

mod checker;
mod client;
mod link;
mod producer;
mod reader;
mod story;

pub(crate) use story::run;
