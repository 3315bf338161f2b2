//! Decisions on what to copy beside the records, and on when a switch may go on. They take facts and do no I/O.

pub(crate) mod access;
pub(crate) mod offsets;
pub(crate) mod schemas;
pub(crate) mod settings;
pub mod switch;
pub(crate) mod topics;
