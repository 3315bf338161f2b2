//! The readers of a backup's objects, for the fuzzer.

use crate::archive::catalog::{Catalog, Piece};
use crate::format::bounds::are_in_bounds;
use crate::format::envelope::Envelope;
use crate::format::marker::withdraw;
use crate::format::pack::{Extent, History};
use crate::format::role::Role;
use crate::format::state::{Span, State};
use crate::status::Summary;
use bytes::Bytes;
use ottla_objects::Key;
use ottla_wire::batch::crc;

/// Reads bytes as an envelope without its checksum, a state, an index and a chunk, and uses each as a restore does. Returns
/// whether they are one of the first three.
#[must_use]
pub fn is_backup_object(bytes: &[u8]) -> bool {
    let _ = Role::of_batch(bytes);
    drop(withdraw(Bytes::copy_from_slice(bytes), &(0..4).collect()));
    let sealed = Bytes::from([bytes, &crc(bytes).to_be_bytes()].concat());
    let is_envelope = Key::new("object").is_some_and(|key| Envelope::read(&key, &sealed).is_ok());
    let state = serde_json::from_slice(bytes).ok().filter(State::is_in_bounds);
    let index = serde_json::from_slice::<Vec<Extent>>(bytes).ok().filter(|extents| are_in_bounds(extents));
    is_envelope || state.map(use_state).is_some() || index.map(use_index).is_some()
}

fn use_state(mut state: State) {
    drop(Summary::of(&state));
    drop(state.needs(state.point.as_ref()));
    let _ = (state.run_at(state.oldest_ms), state.kept_ms().and_then(|kept| state.expiry(kept)));
    state.set_time(state.next_time_ms(0));
    if let Some(point) = state.point.clone() {
        let _ = point.has_own_records();
        state.publish(point);
    }
}

fn use_index(extents: Vec<Extent>) {
    let mut catalog = Catalog::default();
    extents.into_iter().for_each(|extent| catalog.add(Piece { pack: 0, extent }));
    let spans =
        [1, 2].map(|id| Span { history: History(id), start: 1, copied: 50, end: 50, epoch: 0, behind_since_ms: None });
    for read in catalog.reads(&spans) {
        assert!(read.extents.is_sorted_by_key(|extent| extent.at), "a read asks for one range");
    }
    assert!(spans.iter().flat_map(|span| catalog.holes(span)).all(|hole| hole.start < hole.end));
}
