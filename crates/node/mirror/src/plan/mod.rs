//! Decisions on what to copy beside the records, and on when a switch may go on. They take facts and do no I/O.

pub(crate) mod access;
pub mod offsets;
pub(crate) mod points;
pub(crate) mod schemas;
pub mod settings;
pub mod switch;
pub(crate) mod topics;
