//! What a client can tell about tiered partitions: what is in the store, and whether the copies keep up.

mod ledger;
mod standing;
#[cfg(test)]
mod tests;

pub use ledger::{Ledger, LedgerError, METADATA_TOPIC};
pub use standing::{Log, RemoteSegment, Rules, Standing, seconds_until_full, time_at};

/// What to do about copies that lag.
pub const REMEDY: &str = "Segments stay on the disks until they are copied. Look for the cause in the leaders' logs, \
    try the store with ottla tier check server.properties, and see whether remote.log.manager.copy.max.bytes.per.second is too low.";
