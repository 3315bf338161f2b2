//! One table of APIs and one file per API.

mod audit;
pub(crate) mod call;
mod cluster;
pub(crate) mod context;
mod draining;
mod forwarded;
mod groups;
pub(crate) mod meters;
pub(crate) mod own;
mod quorum;
pub(crate) mod records;
mod row;
mod security;
pub(crate) mod serving;
pub(crate) mod session;
mod share;
mod share_groups;
mod share_state;
mod streams;
pub(crate) mod table;
mod telemetry;
pub(crate) mod throttle;
mod topics;
mod transactions;
