//! Makes the state of a view and its topic agree, if the topic may have lost or gained records.

use super::published::{KEY_BYTES_MAX, published_key};
use super::state::{DeferredMap, RowChange, StateCursor, StateMap, ViewState};
use ottla_connector::Done;

/// Passes each record of the result topic to its argument, in the order of each partition.
pub(crate) type TopicReader<'a> = &'a mut dyn FnMut(&mut dyn FnMut(RowChange<'_>) -> Done) -> Done;

/// Takes the records of the topic for the published ones. Readers keep those rows until a publication replaces them.
pub(super) fn adopt_topic(read: TopicReader<'_>, state: &mut ViewState) -> Done {
    let mut rows = StateCursor::within(StateMap::PUBLISHED.prefix());
    while let Some((key, _)) = rows.next(state)? {
        state.set(&key, None)?;
    }
    state.forget_order(StateMap::PUBLISHED);
    read(&mut |(key, value)| if key.len() <= KEY_BYTES_MAX { state.set(&published_key(key), value) } else { Ok(()) })
}

/// Writes what the topic lacks of the published records in the state. Returns the number of records that it has written.
pub(super) fn mend_topic(read: TopicReader<'_>, state: &mut ViewState) -> Done<u64> {
    let mut found = DeferredMap::new(StateMap::FOUND_IN_TOPIC);
    read(&mut |(key, value)| {
        if key.len() <= KEY_BYTES_MAX {
            found.insert(key.to_vec(), value.map(<[u8]>::to_vec));
        }
        if found.bytes() > state.held_bytes_max() { found.store(state) } else { Ok(()) }
    })?;
    let mut written = 0;
    let prefix = StateMap::PUBLISHED.prefix();
    let mut rows = StateCursor::within(prefix);
    while let Some((key, value)) = rows.next(state)? {
        if found.get(&key[prefix.len()..], state)?.as_ref() != Some(&value) {
            state.store.publish(&key[prefix.len()..], Some(&value))?;
            written += 1;
        }
    }
    state.forget_order(StateMap::PUBLISHED);
    found.drain(state, |key, value, state| {
        let is_surplus = value.is_some() && state.get(&published_key(key))?.is_none();
        written += u64::from(is_surplus);
        if is_surplus { state.store.publish(key, None) } else { Ok(()) }
    })?;
    Ok(written)
}
