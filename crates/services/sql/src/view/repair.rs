//! Makes the state of a view and its topic agree again, after the topic has lost or gained records.

use super::published::{KEY_BYTES_MAX, published_key};
use super::state::{DeferredMap, StateCursor, StateMap, ViewState};
use ottla_connector::Done;

/// Compares the records of the result topic with the state, and writes what the topic lacks.
pub(crate) struct ResultRepair<'a> {
    state: &'a mut ViewState,
    found: DeferredMap,
}

impl<'a> ResultRepair<'a> {
    pub(super) fn new(state: &'a mut ViewState) -> ResultRepair<'a> {
        ResultRepair { state, found: DeferredMap::new(StateMap::FOUND_IN_TOPIC) }
    }

    /// Takes the next record of the topic.
    pub(crate) fn add(&mut self, key: &[u8], value: Option<&[u8]>) -> Done {
        if key.len() <= KEY_BYTES_MAX {
            self.found.insert(key.to_vec(), value.map(<[u8]>::to_vec));
        }
        if self.found.bytes() > self.state.held_bytes_max() { self.found.store(self.state) } else { Ok(()) }
    }

    /// Takes the topic for what was published, because the state does not have that. Readers keep those rows until they are replaced.
    pub(crate) fn adopt(mut self) -> Done {
        let mut rows = StateCursor::within(StateMap::PUBLISHED.prefix());
        while let Some((key, _)) = rows.next(self.state)? {
            self.state.set(&key, None)?;
        }
        self.found.drain(self.state, |key, value, state| state.set(&published_key(key), value))
    }

    /// Returns the number of records that it has written.
    pub(crate) fn mend(mut self) -> Done<u64> {
        let mut written = 0;
        let prefix = StateMap::PUBLISHED.prefix();
        let mut rows = StateCursor::within(prefix);
        while let Some((key, value)) = rows.next(self.state)? {
            if self.found.get(&key[prefix.len()..], self.state)?.as_ref() != Some(&value) {
                self.state.store.publish(&key[prefix.len()..], Some(&value))?;
                written += 1;
            }
        }
        self.found.drain(self.state, |key, value, state| {
            let is_surplus = value.is_some() && state.get(&published_key(key))?.is_none();
            written += u64::from(is_surplus);
            if is_surplus { state.store.publish(key, None) } else { Ok(()) }
        })?;
        Ok(written)
    }
}
