//! A map that is usually emptied before the commit, and so stays out of the state.

use super::cursor::StateCursor;
use super::keys::StateMap;
use super::rows::ViewState;
use super::sorting::sorted_by_key;
use crate::view::planted::ViewBug;
use foldhash::HashMap;
use ottla_connector::Done;

/// The memory of a key in a hash table, beside its bytes.
const ENTRY_BYTES: usize = 128;

/// A scan of an empty range would pass all keys that it once had. So the state has the bare prefix while it has any other key.
pub(in crate::view) struct DeferredMap {
    map: StateMap,
    /// These replace the values in the state.
    recent: HashMap<Vec<u8>, Option<Vec<u8>>>,
    bytes: usize,
}

impl DeferredMap {
    pub(in crate::view) fn new(map: StateMap) -> DeferredMap {
        DeferredMap { map, recent: HashMap::default(), bytes: 0 }
    }

    pub(in crate::view) fn bytes(&self) -> usize {
        self.bytes
    }

    fn state_key(&self, key: &[u8]) -> Vec<u8> {
        [self.map.prefix(), &[0], key].concat()
    }

    fn is_in_state(&self, state: &mut ViewState) -> Done<bool> {
        Ok(state.get(self.map.prefix())?.is_some())
    }

    pub(in crate::view) fn insert(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        let key_bytes = ENTRY_BYTES + key.capacity();
        self.bytes += key_bytes + value.as_ref().map_or(0, Vec::capacity);
        if let Some(old) = self.recent.insert(key, value) {
            self.bytes = self.bytes.saturating_sub(key_bytes + old.as_ref().map_or(0, Vec::capacity));
        }
    }

    /// Returns the last value of a key, unless that was None.
    pub(in crate::view) fn get(&self, key: &[u8], state: &mut ViewState) -> Done<Option<Vec<u8>>> {
        match self.recent.get(key) {
            Some(value) => Ok(value.clone()),
            None if self.is_in_state(state)? => Ok(state.get(&self.state_key(key))?.and_then(untagged)),
            None => Ok(None),
        }
    }

    /// Moves all entries from memory into the state.
    pub(in crate::view) fn store(&mut self, state: &mut ViewState) -> Done {
        if !self.recent.is_empty() && !ViewBug::LostSpill.is_planted() {
            state.set(self.map.prefix(), Some(&[]))?;
        }
        self.bytes = 0;
        for (key, value) in std::mem::take(&mut self.recent) {
            state.set(&self.state_key(&key), Some(&value.map_or(Vec::new(), |value| [&[1], &value[..]].concat())))?;
        }
        Ok(())
    }

    /// Removes all entries, and passes them to `take` in the order of their keys.
    pub(in crate::view) fn drain(
        &mut self,
        state: &mut ViewState,
        mut take: impl FnMut(&[u8], Option<&[u8]>, &mut ViewState) -> Done,
    ) -> Done {
        if !self.is_in_state(state)? {
            self.bytes = 0;
            let recent = std::mem::take(&mut self.recent);
            let entries = sorted_by_key(recent.iter(), |(key, _)| key);
            return entries.into_iter().try_for_each(|(key, value)| take(key, value.as_deref(), state));
        }
        self.store(state)?;
        let prefix = self.state_key(&[]);
        let mut rows = StateCursor::within(&prefix);
        while let Some((key, value)) = rows.next(state)? {
            state.set(&key, None)?;
            take(&key[prefix.len()..], value.get(1..), state)?;
        }
        state.forget_order(self.map);
        state.set(self.map.prefix(), None)
    }
}

fn untagged(value: &[u8]) -> Option<Vec<u8>> {
    value.get(1..).map(<[u8]>::to_vec)
}
