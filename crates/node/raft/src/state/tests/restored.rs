//! A controller starts from an older copy of its files.

use crate::state::event::{Answer, Body, Breach, Effect, Event, Found, Refusal};
use crate::state::ids::{ReplicaKey, VoterSet};
use crate::state::{LogFacts, Start, State, Timing, VoterHistory};
use ottla_host::Monotonic;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};

#[test]
fn node_that_has_forgotten_its_own_epoch_stops_without_recording_it() {
    let me = ReplicaKey { id: BrokerId(1), directory: None };
    let start = Start {
        me,
        timing: Timing::default(),
        election: None,
        log: LogFacts::default(),
        voters: VoterHistory::new(VoterSet::default()),
        own: None,
        bootstrap: vec![BrokerId(-2)],
        jitter: 0,
    };
    let mut effects = Vec::new();
    let mut state = State::start(start, Monotonic(0), &mut effects);
    let Some(Effect::Send { call, .. }) = effects.pop() else { panic!("it looks for the leader") };
    let body = Body::Fetch { high_watermark: None, found: Found::Records { from: Offset(0) } };
    let epoch = LeaderEpoch(4);
    let answer =
        Answer { refusal: Some(Refusal::FencedEpoch), epoch, leader: Some(me.id), endpoints: Vec::new(), body };
    effects.clear();
    state.step(Monotonic(1), Event::Response { call, answer }, &mut effects);
    assert_eq!(effects, [Effect::Fatal(Breach::OlderCopy(epoch))]);
}
