//! A timer that runs out between two steps is not forgotten.

use crate::state::event::{Effect, Event};
use crate::state::ids::{ReplicaKey, VoterSet};
use crate::state::{LogFacts, Start, State, Timing, VoterHistory};
use ottla_host::Monotonic;
use ottla_wire::ids::{BrokerId, Offset};
use std::collections::BTreeSet;
use std::time::Duration;

#[test]
fn an_observer_whose_request_has_failed_is_woken_to_ask_again() {
    let at = |millis| Monotonic::default() + Duration::from_millis(millis);
    let log = LogFacts { start: Offset(0), end: Offset(0), epochs: Vec::new(), snapshots: BTreeSet::new() };
    let start = Start {
        me: ReplicaKey { id: BrokerId(7), directory: None },
        timing: Timing::default(),
        election: None,
        log,
        voters: VoterHistory::new(VoterSet::default()),
        own: None,
        bootstrap: vec![BrokerId(-2)],
        jitter: 0,
    };
    let mut effects = Vec::new();
    let mut state = State::start(start, at(0), &mut effects);
    let calls = |effects: &[Effect]| -> Vec<_> {
        effects
            .iter()
            .filter_map(|effect| if let Effect::Send { call, .. } = effect { Some(*call) } else { None })
            .collect()
    };
    let first = calls(&effects)[0];
    effects.clear();
    state.step(at(10), Event::NoResponse { call: first, refused: true }, &mut effects);
    assert!(calls(&effects).is_empty());
    // The caller may ask long after that time.
    assert_eq!(state.deadline(), Some(at(30)));
    state.step(at(500), Event::Tick, &mut effects);
    assert_eq!(calls(&effects).len(), 1);
}
