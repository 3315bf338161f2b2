//! The servers beside the broker that are down, for `ottla health`.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The reason by the title of each server. Like the log, it belongs to the process.
static OUTAGES: Mutex<BTreeMap<&str, String>> = Mutex::new(BTreeMap::new());

fn outages() -> MutexGuard<'static, BTreeMap<&'static str, String>> {
    OUTAGES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns false if the server was down already.
pub(super) fn begin(server: &'static str, reason: String) -> bool {
    outages().insert(server, reason).is_none()
}

pub(super) fn end(server: &str) {
    outages().remove(server);
}

/// Returns `NAME: REASON` for each server that is down.
pub(super) fn list() -> Vec<String> {
    outages().iter().map(|(server, reason)| format!("{server}: {reason}")).collect()
}
