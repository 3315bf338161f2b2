//! Copies tables in chunks while the stream goes on.

mod seen;

pub(crate) use seen::{Seen, Transaction};
