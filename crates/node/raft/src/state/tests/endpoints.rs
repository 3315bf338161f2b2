use crate::state::facts::LogFacts;
use crate::state::ids::{Endpoint, ReplicaKey, Voter, VoterHistory, VoterSet};
use crate::state::peers::Timing;
use crate::state::{Start, State};
use ottla_host::Monotonic;
use ottla_wire::ids::{BrokerId, Uuid};

fn voter(id: u8) -> Voter {
    let endpoint = Endpoint { listener: "CONTROLLER".to_owned(), host: id.to_string(), port: 9093 };
    Voter {
        key: ReplicaKey::new(BrokerId(id.into()), Uuid([id; 16])),
        endpoints: vec![endpoint],
        kraft_versions: (0, 1),
    }
}

#[test]
fn controller_that_the_voter_set_lacks_knows_its_own_endpoints() {
    let start = Start {
        me: voter(3).key,
        timing: Timing::default(),
        election: None,
        log: LogFacts::default(),
        voters: VoterHistory::new(VoterSet::new([voter(1), voter(2)])),
        own: Some(voter(3)),
        bootstrap: Vec::new(),
        jitter: 0,
    };
    assert_eq!(State::start(start, Monotonic(1), &mut Vec::new()).endpoints(BrokerId(3)), voter(3).endpoints);
}
