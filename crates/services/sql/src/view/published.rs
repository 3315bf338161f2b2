//! Writes records to the topic of a view, and keeps what the state knows about them.

use super::operators::count_failure;
use super::state::{StateMap, ViewState};
use crate::types::bad;
use ottla_connector::Done;

/// The longest key that fits into a key of the state.
pub(super) const KEY_BYTES_MAX: usize = 60_000;

pub(super) fn published_key(key: &[u8]) -> Vec<u8> {
    [StateMap::PUBLISHED.prefix(), key].concat()
}

/// Stops counting the row of a key as too large. Returns whether it was counted.
///
/// The limit can change before the row is retracted. So the state names the keys that were counted.
pub(super) fn forget_oversized(key: &[u8], state: &mut ViewState) -> Done<bool> {
    if state.get(StateMap::FAILURES.prefix())?.is_none() {
        return Ok(false);
    }
    let state_key = [StateMap::OVERSIZED.prefix(), key].concat();
    let Some(why) = state.get(&state_key)?.map(|reason| bad(String::from_utf8_lossy(reason))) else { return Ok(false) };
    count_failure(&why, -1, state)?;
    state.set(&state_key, None).map(|()| true)
}

/// Returns None in place of a value that is too large for the topic, and counts its row as failed.
fn admitted<'v>(key: &[u8], value: Option<&'v [u8]>, state: &mut ViewState) -> Done<Option<&'v [u8]>> {
    let bytes = value.map_or(0, |value| key.len() + value.len());
    let bytes_max = state.store.record_bytes_max(bytes)?;
    if bytes <= bytes_max {
        return Ok(value);
    }
    let why = bad(format!(
        "it has more than the {bytes_max} bytes of a record; select less, or raise max.message.bytes of the view's topic and REFRESH the view"
    ));
    count_failure(&why, 1, state)?;
    state.set(&[StateMap::OVERSIZED.prefix(), key].concat(), Some(why.0.as_bytes())).map(|()| None)
}

/// Writes a changed row of a derived result. The topic has the former value, if the key had one that was not too large.
pub(super) fn publish_derived(key: &[u8], had_value: bool, value: Option<&[u8]>, state: &mut ViewState) -> Done {
    let is_in_topic = had_value && !forget_oversized(key, state)?;
    let value = admitted(key, value, state)?;
    if is_in_topic || value.is_some() { state.store.publish(key, value) } else { Ok(()) }
}

/// Writes a row unless the state shows that the topic has it. The state keeps a copy of the record.
pub(super) fn publish_copied(key: &[u8], value: Option<&[u8]>, state: &mut ViewState) -> Done {
    forget_oversized(key, state)?;
    let value = admitted(key, value, state)?;
    let state_key = published_key(key);
    if state.get(&state_key)? == value {
        return Ok(());
    }
    state.store.publish(key, value)?;
    state.set(&state_key, value)
}
