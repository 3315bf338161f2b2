//! The groups of one partition of `__consumer_offsets` as one machine: each command goes to the group that it names.

mod classic;
mod consumer;
mod histories;
mod memory;
mod offsets;
mod share;
mod streams;
mod survey;

pub use histories::GroupReading;

use super::classic::ClassicGroup;
use super::consumer::ConsumerGroup;
use super::offsets::{self as committing, Claims, Connections, Offsets};
use super::share::{Command as ShareCommand, ShareGroup};
use super::streams::StreamsGroup;
use super::timers::{Timer, Timers};
use super::{
    Answer, Change, ChangeList, Command, DecisionContext, Fault, Found, GroupKind, GroupSettings, Record, TopicChanges,
};
use crate::machine::{Awaits, Decision, Machine, Now, Origin, Refused, Stored, Ticket};
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_metadata::Image;
use ottla_wire::DecodeError;
use ottla_wire::ids::ProducerId;
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The groups of one partition of `__consumer_offsets`.
pub struct Groups {
    settings: Arc<GroupSettings>,
    image: Arc<Image>,
    /// Whether an image has arrived since the groups were loaded.
    has_followed: bool,
    groups: BTreeMap<Arc<str>, Box<dyn GroupKind>>,
    offsets: Offsets,
    histories: BTreeMap<Arc<str>, Arc<str>>,
    claims: Claims,
    connections: Connections,
    timers: Timers,
}

impl Groups {
    /// No groups.
    #[must_use]
    pub fn new(settings: Arc<GroupSettings>, image: Arc<Image>) -> Groups {
        Groups {
            settings,
            image,
            has_followed: false,
            groups: BTreeMap::new(),
            offsets: Offsets::default(),
            histories: BTreeMap::new(),
            claims: Claims::default(),
            connections: Connections::default(),
            timers: Timers::default(),
        }
    }

    /// Returns the committed offsets.
    #[must_use]
    pub fn offsets(&self) -> &Offsets {
        &self.offsets
    }

    fn context<'a>(&'a self, group: &'a Arc<str>, now: Now) -> DecisionContext<'a> {
        DecisionContext { group, settings: &self.settings, image: &self.image, now }
    }

    /// Returns the group of any kind that has this id.
    fn any(&self, id: &str) -> Option<&dyn GroupKind> {
        self.groups.get(id).map(|group| &**group)
    }

    /// Returns what an id refers to, for a request to a group of kind `K`.
    fn find<K: GroupKind>(&self, id: &str) -> Found<'_, K> {
        let Some(group) = self.any(id) else { return Found::Nothing };
        (group as &dyn Any).downcast_ref().map_or(Found::OtherKind, Found::Group)
    }

    /// Returns the group of this id if it is of kind `K`.
    pub(super) fn get<K: GroupKind>(&self, id: &str) -> Option<&K> {
        (self.any(id)? as &dyn Any).downcast_ref()
    }

    fn get_mut<K: GroupKind>(&mut self, id: &str) -> Option<&mut K> {
        (&mut **self.groups.get_mut(id)? as &mut dyn Any).downcast_mut()
    }

    /// Returns the group that a record with a value belongs to, and creates it if needed. It replaces a group of another
    /// kind: after compaction, offsets may precede the group's own records and have created a classic group.
    fn get_or_replace<K: GroupKind + Default>(&mut self, id: &str) -> &mut K {
        if self.get::<K>(id).is_none() {
            self.groups.insert(id.into(), Box::new(K::default()));
        }
        self.get_mut(id).expect("the group was found or inserted with this kind")
    }

    /// Replays a record of a group whose coordinator assigns. Each kind ignores the records of the others.
    fn replay_group(&mut self, record: &Record<'_>) {
        self.replay_consumer(record);
        self.replay_share(record);
        self.replay_streams(record);
    }

    /// Stores a new image, and lets the groups note which of their topics have changed.
    fn replay_image(&mut self, image: Arc<Image>) {
        let before = std::mem::replace(&mut self.image, image);
        let changes = TopicChanges::between(&before, &self.image);
        if !changes.is_empty() {
            self.groups.values_mut().for_each(|group| group.on_topics(&changes));
        }
        self.has_followed = true;
    }
}

impl<K> From<ChangeList<K>> for Decision<Groups> {
    fn from(list: ChangeList<K>) -> Decision<Groups> {
        Decision { changes: list.changes, answers: list.answers }
    }
}

impl Machine for Groups {
    type Command = Command;
    type Answer = Answer;
    type Refusal = Fault;
    type Change = Change;
    type Fault = DecodeError;

    fn is_light(&self, command: &Command) -> bool {
        match command {
            Command::Classic(command) => self.is_light_classic(command),
            Command::Share(group, command) => self.is_light_share(group, command),
            Command::Consumer(command) => self.is_light_consumer(command),
            Command::Streams(beat) => self.is_light_streams(beat),
            Command::Offsets(command) => {
                matches!(command, committing::Command::Claim(..) | committing::Command::HasTransactions(_))
            }
            Command::DescribeClassic(_)
            | Command::DescribeConsumer(_)
            | Command::DescribeStreams(_)
            | Command::List { .. }
            | Command::Survey(_)
            | Command::StoreHistory(..)
            | Command::Delete(_)
            | Command::Image(_)
            | Command::Due(_) => false,
        }
    }

    fn awaits<'a>(&self, command: &'a Command) -> Awaits<'a> {
        match command {
            Command::Share(_, ShareCommand::Describe | ShareCommand::ListPartitions) => Awaits::Nothing,
            Command::DescribeClassic(_)
            | Command::DescribeConsumer(_)
            | Command::DescribeStreams(_)
            | Command::List { .. }
            | Command::Survey(_)
            | Command::Offsets(committing::Command::HasTransactions(_)) => Awaits::Nothing,
            // An uncommitted marker need not be awaited: the transaction coordinator has committed the outcome already.
            Command::Offsets(committing::Command::Fetch(fetch)) => Awaits::Subject(&fetch.group),
            Command::Classic(_)
            | Command::Share(..)
            | Command::Consumer(_)
            | Command::Streams(_)
            | Command::Offsets(_)
            | Command::StoreHistory(..)
            | Command::Delete(_)
            | Command::Image(_)
            | Command::Due(_) => Awaits::Everything,
        }
    }

    fn subject<'a>(&self, change: &'a Change) -> Option<&'a str> {
        let (Change::Record(Record::Offset(key, _)) | Change::Transactional(_, _, Record::Offset(key, _))) = change
        else {
            return None;
        };
        Some(&key.group)
    }

    fn decide(&self, command: Command, ticket: Ticket, now: Now) -> Decision<Groups> {
        match command {
            Command::Image(image) => {
                let check = self.plan_topics(&image, now);
                let changes = std::iter::once(Change::Image(image)).chain(check).collect();
                Decision { changes, answers: vec![(ticket, Ok(Answer::Done))] }
            }
            Command::Classic(command) => self.decide_classic(command, ticket, now),
            Command::Share(group, command) => self.decide_share(&group, command, ticket, now),
            Command::Consumer(command) => self.decide_consumer(command, ticket, now),
            Command::Streams(beat) => self.decide_streams(&beat, ticket, now),
            Command::Offsets(command) => self.decide_offsets(&command, ticket, now),
            Command::Due(timer @ (Timer::Classic(..) | Timer::Consumer(..))) if planted::active(Bug::DeafSession) => {
                Decision { changes: vec![Change::Timer(timer, None)], answers: Vec::new() }
            }
            Command::Due(Timer::Classic(group, timer)) => self.classic_due(&group, timer, now),
            Command::Due(Timer::Share(group, timer)) => self.share_due(&group, &timer, now),
            Command::Due(Timer::Consumer(group, timer)) => self.consumer_due(&group, timer, now),
            Command::Due(Timer::Streams(group, timer)) => self.streams_due(&group, &timer, now),
            Command::Due(Timer::Offsets(from)) => self.offsets_due(from, now),
            Command::Due(Timer::Topics) => self.topics_due(now),
            Command::DescribeClassic(groups) => Decision::answer(ticket, Ok(self.describe_classic(&groups))),
            Command::List { states, types } => Decision::answer(ticket, Ok(self.list(&states, &types))),
            Command::Survey(after) => Decision::answer(ticket, Ok(self.survey(after.as_ref()))),
            Command::StoreHistory(group, text) => self.store_history(group, text, ticket),
            Command::Delete(group) => {
                self.delete_share_state(&group, ticket, now).unwrap_or_else(|| self.delete(&group, ticket))
            }
            Command::DescribeConsumer(groups) => Decision::answer(ticket, Ok(self.describe_consumer(&groups))),
            Command::DescribeStreams(groups) => Decision::answer(ticket, Ok(self.describe_streams(&groups))),
        }
    }

    fn done() -> Answer {
        Answer::Done
    }

    fn origin(&self, change: &Change) -> Origin {
        match change {
            Change::Transactional(producer, epoch, _) => Origin::Transaction(*producer, *epoch),
            Change::Record(_)
            | Change::History(..)
            | Change::Loaded
            | Change::Classic(..)
            | Change::Share(..)
            | Change::Consumer(..)
            | Change::Streams(..)
            | Change::Claim(..)
            | Change::Arrived(_)
            | Change::Image(_)
            | Change::Timer(..) => Origin::Plain,
        }
    }

    fn replay(&mut self, change: Change) {
        match change {
            Change::History(group, text) => self.replay_history(group, text),
            Change::Loaded => self.mark_missing_histories(),
            Change::Claim(producer, claim) => self.claims.put(producer, claim),
            Change::Arrived(commit) => self.connections.note(&commit),
            Change::Transactional(producer, epoch, Record::Offset(key, value)) => {
                self.replay_offset(&key, value.as_ref(), Origin::Transaction(producer, epoch));
            }
            Change::Transactional(_, _, record) => self.replay(Change::Record(record)),
            Change::Image(image) => self.replay_image(image),
            Change::Timer(timer, deadline) => self.timers.set(timer, deadline),
            Change::Record(Record::Offset(key, value)) => self.replay_offset(&key, value.as_ref(), Origin::Plain),
            Change::Record(Record::Classic(key, value)) => self.replay_classic(&key, value.as_ref()),
            Change::Record(record) => self.replay_group(&record),
            Change::Classic(id, change) => self.get_mut::<ClassicGroup>(&id).map_or((), |group| group.apply(change)),
            Change::Streams(id, change) => self.get_mut::<StreamsGroup>(&id).map_or((), |group| group.note(change)),
            Change::Share(id, change) => self.get_mut::<ShareGroup>(&id).map_or((), |group| group.note(change)),
            Change::Consumer(id, change) => self.get_mut::<ConsumerGroup>(&id).map_or((), |group| group.note(change)),
        }
    }

    fn load(&mut self, key: &[u8], value: Option<&[u8]>, origin: Origin) -> Result<(), DecodeError> {
        match Record::decode(key, value)? {
            Some(Record::Offset(key, value)) => self.replay_offset(&key, value.as_ref(), origin),
            Some(Record::Classic(key, Some(value))) => self.load_classic(&key, &value),
            Some(Record::Classic(key, None)) => self.replay_classic(&key, None),
            Some(record) => self.replay_group(&record),
            None => self.load_history(key, value),
        }
        Ok(())
    }

    fn end_transaction(&mut self, producer: ProducerId, committed: bool) {
        self.claims.end(producer);
        self.offsets.end_transaction(producer, committed);
    }

    fn begin(&self, now: Now) -> Decision<Groups> {
        let groups = self.groups.iter().flat_map(|(id, group)| group.begin(self.context(id, now)));
        Decision {
            changes: groups.chain(self.begin_offsets(now)).chain([Change::Loaded]).collect(),
            answers: Vec::new(),
        }
    }

    fn encode(&self, change: &Change) -> Result<Option<Stored>, Refused> {
        match change {
            Change::Record(record) | Change::Transactional(_, _, record) => {
                record.encode().map(Some).map_err(|_| Refused::TooLarge)
            }
            Change::History(group, text) => Ok(Some(histories::encode(group, text.as_deref()))),
            Change::Image(_)
            | Change::Loaded
            | Change::Classic(..)
            | Change::Share(..)
            | Change::Consumer(..)
            | Change::Streams(..)
            | Change::Claim(..)
            | Change::Arrived(_)
            | Change::Timer(..) => Ok(None),
        }
    }

    fn due(&self, now: Now) -> Option<Command> {
        self.timers
            .first()
            .filter(|(deadline, _)| *deadline <= now.monotonic)
            .map(|(_, timer)| Command::Due(timer.clone()))
    }

    fn put_off(&mut self, until: Monotonic) {
        if let Some((_, timer)) = self.timers.first().cloned() {
            self.timers.set(timer, Some(until));
        }
    }

    fn deadline(&self) -> Option<Monotonic> {
        self.timers.first().map(|(deadline, _)| *deadline)
    }
}
