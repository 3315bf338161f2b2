//! The real share coordinator with its log. It decides and commits in one step.

use ottla_coordinator::machine::{Machine, Now, Origin, Stored, Ticket};
use ottla_coordinator::share::{
    Answer, Command, Operation, ShareKey, ShareStates, StateBatch, StateError, StateWrite, StoredState,
};
use ottla_messages::records::metadata::{MetadataRecord, PartitionRecord, TopicRecord};
use ottla_metadata::Image;
use ottla_share::{StateUpdate, StoredRange};
use ottla_wire::Uuid;
use std::sync::Arc;

const TOPIC: Uuid = Uuid([7; 16]);
const UPDATES_PER_SNAPSHOT: usize = 7;

/// An update, with the state epoch that its leader has read.
pub(super) struct Write {
    pub(super) state_epoch: i32,
    pub(super) update: StateUpdate,
}

pub(super) struct Coordinator {
    pub(super) state_epoch: i32,
    machine: ShareStates,
    image: Arc<Image>,
    log: Vec<Stored>,
    key: ShareKey,
}

impl Coordinator {
    /// Returns a coordinator with one share partition, whose start is not resolved.
    pub(super) fn new() -> Coordinator {
        let topic = MetadataRecord::Topic(TopicRecord { name: "jobs".into(), topic_id: TOPIC });
        let partition = MetadataRecord::Partition(PartitionRecord {
            partition_id: 0,
            topic_id: TOPIC,
            ..PartitionRecord::default()
        });
        let mut image = Image::default();
        image.apply(&[topic, partition]).unwrap();
        let (image, key) = (Arc::new(image), ShareKey { group: "workers".into(), topic: TOPIC, partition: 0 });
        let machine = ShareStates::new(UPDATES_PER_SNAPSHOT, image.clone());
        let mut coordinator = Coordinator { state_epoch: 1, machine, image, log: Vec::new(), key };
        coordinator.apply(Operation::Initialize { state_epoch: 1, start: -1 }).unwrap();
        coordinator
    }

    pub(super) fn read(&mut self, leader_epoch: i32) -> Result<StoredState, StateError> {
        self.apply(Operation::Read { leader_epoch }).map(state_of)
    }

    /// Returns the stored leader epoch.
    pub(super) fn reader(&mut self) -> i32 {
        let Ok(Answer::Summary(summary)) = self.apply(Operation::Summarize) else { panic!("there is no summary") };
        summary.leader_epoch
    }

    /// Replaces the state with an empty one in the next state epoch.
    pub(super) fn replace(&mut self, start: i64) {
        self.state_epoch += 1;
        self.apply(Operation::Initialize { state_epoch: self.state_epoch, start }).unwrap();
    }

    pub(super) fn delete_and_create(&mut self) {
        self.apply(Operation::Delete).unwrap();
        self.state_epoch = 0;
        self.replace(-1);
    }

    pub(super) fn write(&mut self, leader_epoch: i32, write: &Write) -> Result<(), StateError> {
        let Write { state_epoch, ref update } = *write;
        let batch = |range: &StoredRange| StateBatch {
            first: range.first.0,
            last: range.last.0,
            state: range.state,
            deliveries: range.deliveries,
        };
        let (start, complete_count) = (update.start.0, update.complete_count);
        let batches = update.ranges.iter().map(batch).collect();
        self.apply(Operation::Write(StateWrite { state_epoch, leader_epoch, start, complete_count, batches })).map(drop)
    }

    /// Returns what a new leader would read, without fencing anybody.
    pub(super) fn peek(&self) -> StoredState {
        let command = Command::Apply(self.key.clone(), Operation::Read { leader_epoch: i32::MAX });
        state_of(self.machine.decide(command, Ticket(1), Now::default()).answers.pop().unwrap().1.unwrap())
    }

    /// Another broker loads the log.
    pub(super) fn move_away(&mut self) {
        self.machine = ShareStates::new(UPDATES_PER_SNAPSHOT, self.image.clone());
        for (key, value) in &self.log {
            self.machine.load(key, value.as_deref(), Origin::Plain).unwrap();
        }
    }

    /// Writes a snapshot and deletes the records before it.
    pub(super) fn prune(&mut self) {
        let noted = self.log.len();
        self.ask(Command::Checkpoint(None)).unwrap();
        self.log.drain(..noted);
    }

    fn apply(&mut self, operation: Operation) -> Result<Answer, StateError> {
        self.ask(Command::Apply(self.key.clone(), operation))
    }

    fn ask(&mut self, command: Command) -> Result<Answer, StateError> {
        let mut decision = self.machine.decide(command, Ticket(1), Now::default());
        for change in decision.changes {
            self.log.extend(self.machine.encode(&change).unwrap());
            self.machine.replay(change);
        }
        decision.answers.pop().unwrap().1
    }
}

fn state_of(answer: Answer) -> StoredState {
    let Answer::State(state) = answer else { panic!("{answer:?} is not a state") };
    state
}

/// Returns the stored batch that has `offset`.
pub(super) fn batch_at(state: &StoredState, offset: i64) -> Option<&StateBatch> {
    state.batches.iter().find(|batch| (batch.first..=batch.last).contains(&offset))
}
