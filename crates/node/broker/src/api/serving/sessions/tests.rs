//! Sessions as a fetch sees them, over partitions of a simulated disk.

use super::{Audience, Item, NO_SESSION, Seen, Sessions, Told, Turn};
use bytes::Bytes;
use ottla_host::Monotonic;
use ottla_log::{Log, LogConfig, LogDir, Origin, PartitionName};
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic, ForgottenTopic};
use ottla_replica::state::Assignment;
use ottla_replica::{BrokerContext, Identity, Partition, RequiredAcks};
use ottla_sim::{Node, Sim};
use ottla_wire::batch::{BatchBuilder, NewRecord, SharedBatch, ValidBatch};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};
use ottla_wire::{ErrorCode, Uuid};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};

const NOW: Monotonic = Monotonic(1);
const LATER: Monotonic = Monotonic(121_000_000_001);
static NEXT_ID: AtomicI32 = AtomicI32::new(1);
const TOLD: Told = Told { watermark: 5, log_start: 0 };
const CONSUMER: (bool, Audience) = (false, Audience::Consumers);
const FOLLOWER: (bool, Audience) = (false, Audience::Followers);

fn request(session_id: i32, session_epoch: i32, partitions: &[i32]) -> FetchRequest<'static> {
    let partitions = partitions.iter().map(|index| FetchPartition { partition: *index, ..FetchPartition::default() });
    let topic = FetchTopic { topic: "t".into(), partitions: partitions.collect(), ..FetchTopic::default() };
    let topics = if topic.partitions.is_empty() { vec![] } else { vec![topic] };
    FetchRequest { session_id, session_epoch, topics, ..FetchRequest::default() }
}

/// Led partitions without records.
async fn partitions(node: &Node, count: i32) -> Vec<Arc<Partition>> {
    let host = node.host();
    let dir = LogDir::open(&host, Path::new("/data"), 8).expect("a disk that works");
    let me = BrokerId(1);
    let context = BrokerContext::alone(me, false);
    let mut made = Vec::new();
    for index in (0..count).map(PartitionIndex) {
        let name = PartitionName::new("t", index);
        let log = Log::create(&dir, &name, None, Arc::new(LogConfig::default()), host.clock.wall()).expect("a new log");
        let identity = Identity { topic: "t".into(), topic_id: Uuid::ZERO, index };
        let partition = Partition::new(identity, &context, &host, log, Offset(0));
        let assignment = Assignment {
            leader: Some(me),
            leader_epoch: LeaderEpoch(0),
            partition_epoch: 0,
            replicas: vec![me],
            isr: [me].into(),
            min_insync: 1,
            intake: Default::default(),
            full: Vec::new(),
        };
        partition.assign(&assignment).await;
        made.push(partition);
    }
    made
}

async fn append(partition: &Partition) {
    let mut builder = BatchBuilder::new(Offset(0));
    builder.append(&NewRecord { value: Some(b"news"), ..NewRecord::default() }).expect("a small record");
    let bytes = Bytes::from(builder.finish());
    let batch = SharedBatch::new(&bytes, &ValidBatch::trusted(&bytes).expect("a batch that was just built"));
    let ticket = partition.submit(batch, Origin::Client, RequiredAcks::Leader).await;
    partition.write_queued();
    ticket.await.expect("an answer").expect("it is written");
}

/// Result of a read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shows {
    Nothing,
    Error,
    Data,
    /// The response has no room for it.
    Unsent,
}

/// A partition that was looked at.
struct Shown {
    item: Item,
    partition: Arc<Partition>,
    shows: Shows,
}

impl Shown {
    fn seen(&self) -> Seen<'_> {
        Seen {
            item: &self.item,
            told: (self.shows != Shows::Error).then_some(TOLD),
            has_data: self.shows == Shows::Data,
            is_at_end: self.shows == Shows::Nothing,
            partition: Some(&self.partition),
        }
    }
}

/// Reads the partitions of a request.
fn look(turn: &Turn, partitions: &[Arc<Partition>], shows: impl Fn(i32) -> Shows) -> Vec<Shown> {
    let shown = |item: Item| {
        let index = item.wanted.spec.index;
        Shown { item, partition: partitions[index as usize].clone(), shows: shows(index) }
    };
    turn.take(shown)
}

fn indexes(shown: &[Shown]) -> Vec<i32> {
    shown.iter().map(|one| one.item.wanted.spec.index).collect()
}

/// Reads and completes a request. Returns the partitions in the response.
fn answer(turn: &Turn, partitions: &[Arc<Partition>], shows: impl Fn(i32) -> Shows) -> Vec<i32> {
    let mut shown = look(turn, partitions, shows);
    turn.settle(&mut shown, Shown::seen);
    indexes(&shown)
}

fn quiet(_: i32) -> Shows {
    Shows::Nothing
}

fn open(sessions: &Sessions, wanted: &[i32], kind: (bool, Audience), now: Monotonic) -> Turn {
    let mut turn = sessions.begin(&request(0, 0, wanted), kind, now).expect("a session can be opened");
    sessions.keep(&mut turn, || NEXT_ID.fetch_add(1, Ordering::Relaxed), kind, now);
    turn
}

/// Opens a session in which all `partitions` are idle.
fn at_rest(sessions: &Sessions, partitions: &[Arc<Partition>], kind: (bool, Audience)) -> i32 {
    let wanted: Vec<i32> = (0..partitions.len() as i32).collect();
    let turn = open(sessions, &wanted, kind, NOW);
    assert_eq!(answer(&turn, partitions, quiet), wanted, "the first answer has all");
    let next = sessions.begin(&request(turn.id(), 1, &[]), kind, NOW).expect("epoch 1 is next");
    assert!(answer(&next, partitions, quiet).is_empty(), "nothing is new");
    turn.id()
}

#[test]
fn a_fetch_looks_only_at_what_has_changed_or_is_named() {
    Sim::run(1, async |sim: Sim| {
        let partitions = partitions(&sim.node("a"), 4).await;
        let sessions = Sessions::new(10, usize::MAX);
        let id = at_rest(&sessions, &partitions, CONSUMER);
        append(&partitions[2]).await;
        let turn = sessions.begin(&request(id, 2, &[1]), CONSUMER, NOW).expect("next");
        assert_eq!(indexes(&look(&turn, &partitions, quiet)), [2, 1]);
    });
}

#[test]
fn a_new_watermark_is_told_and_an_error_each_time() {
    Sim::run(1, async |sim: Sim| {
        let partitions = partitions(&sim.node("a"), 3).await;
        let sessions = Sessions::new(10, usize::MAX);
        let id = at_rest(&sessions, &partitions, CONSUMER);
        for partition in &partitions {
            partition.ring();
        }
        let next = |epoch| sessions.begin(&request(id, epoch, &[]), CONSUMER, NOW).expect("next");
        let shows = |index| if index == 1 { Shows::Error } else { Shows::Nothing };
        assert_eq!(answer(&next(2), &partitions, shows), [1]);
        assert_eq!(answer(&next(3), &partitions, shows), [1], "the error lasts");
        assert_eq!(answer(&next(4), &partitions, quiet), [1], "and its end is news");
        assert!(answer(&next(5), &partitions, quiet).is_empty());
    });
}

#[test]
fn a_partition_with_data_goes_to_the_end_of_the_turn_order() {
    Sim::run(1, async |sim: Sim| {
        let partitions = partitions(&sim.node("a"), 3).await;
        let sessions = Sessions::new(10, usize::MAX);
        let id = at_rest(&sessions, &partitions, CONSUMER);
        for partition in &partitions {
            append(partition).await;
        }
        let turn = sessions.begin(&request(id, 2, &[]), CONSUMER, NOW).expect("next");
        // The response has room for the first alone.
        let first = |index| if index == 0 { Shows::Data } else { Shows::Unsent };
        let mut shown = look(&turn, &partitions, first);
        assert_eq!(indexes(&shown), [0, 1, 2]);
        turn.settle(&mut shown, Shown::seen);
        assert_eq!(indexes(&shown), [0]);
        assert_eq!(indexes(&look(&turn, &partitions, quiet)), [1, 2, 0]);
    });
}

#[test]
fn partitions_are_added_and_forgotten() {
    Sim::run(1, async |sim: Sim| {
        let partitions = partitions(&sim.node("a"), 4).await;
        let sessions = Sessions::new(10, usize::MAX);
        let id = at_rest(&sessions, &partitions[..2], CONSUMER);
        let mut changed = request(id, 2, &[3]);
        let forgotten = ForgottenTopic { topic: "t".into(), partitions: vec![0], ..ForgottenTopic::default() };
        changed.forgotten_topics_data = vec![forgotten];
        let turn = sessions.begin(&changed, CONSUMER, NOW).expect("next");
        append(&partitions[0]).await;
        assert_eq!(answer(&turn, &partitions, quiet), [3], "it is new to the client");
        assert_eq!(sessions.count(), (1, 2));
    });
}

#[test]
fn a_wait_ends_with_records_that_the_reader_may_have() {
    Sim::run(1, async |sim: Sim| {
        let partitions = partitions(&sim.node("a"), 2).await;
        let sessions = Sessions::new(10, usize::MAX);
        for kind in [CONSUMER, FOLLOWER] {
            let id = at_rest(&sessions, &partitions, kind);
            let turn = sessions.begin(&request(id, 2, &[0]), kind, NOW).expect("next");
            let shown = look(&turn, &partitions, quiet);
            assert!(!turn.rest(&shown, Shown::seen), "it was watched before");
            tokio::join!(biased; turn.changed(), append(&partitions[1]));
            assert_eq!(indexes(&look(&turn, &partitions, quiet)), [1]);
        }
    });
}

#[test]
fn a_change_ends_one_wait_also_without_a_session() {
    Sim::run(1, async |sim: Sim| {
        let partitions = partitions(&sim.node("a"), 1).await;
        let turn = Sessions::new(10, usize::MAX)
            .begin(&request(0, -1, &[0]), CONSUMER, NOW)
            .expect("a fetch needs no session");
        assert!(turn.rest(&look(&turn, &partitions, quiet), Shown::seen), "it is watched from now on");
        tokio::join!(biased; turn.changed(), append(&partitions[0]));
        // The new data is too little for a response.
        assert!(!turn.rest(&look(&turn, &partitions, quiet), Shown::seen));
        tokio::select! {
            biased;
            () = turn.changed() => panic!("nothing has changed since"),
            () = std::future::ready(()) => {}
        }
    });
}

#[test]
fn a_partition_that_was_not_watched_is_looked_at_again_before_a_wait() {
    Sim::run(1, async |sim: Sim| {
        let partitions = partitions(&sim.node("a"), 1).await;
        let sessions = Sessions::new(10, usize::MAX);
        let turn = open(&sessions, &[0], CONSUMER, NOW);
        let turn = sessions.begin(&request(turn.id(), 1, &[0]), CONSUMER, NOW).expect("next");
        let shown = look(&turn, &partitions, quiet);
        // This append triggers no notification, because it happens between the read and the subscription.
        append(&partitions[0]).await;
        assert!(turn.rest(&shown, Shown::seen));
        assert_eq!(indexes(&look(&turn, &partitions, quiet)), [0]);
    });
}

#[test]
fn wrong_ids_epochs_and_naming_are_refused() {
    let sessions = Sessions::new(10, usize::MAX);
    let id = open(&sessions, &[0], CONSUMER, NOW).id();
    let refused = |request, by_id| sessions.begin(&request, (by_id, Audience::Consumers), NOW).err();
    assert_eq!(refused(request(id + 1, 1, &[]), false), Some(ErrorCode::FETCH_SESSION_ID_NOT_FOUND));
    assert_eq!(refused(request(id, 2, &[]), false), Some(ErrorCode::INVALID_FETCH_SESSION_EPOCH));
    assert_eq!(refused(request(id, 1, &[]), true), Some(ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR));
    assert!(sessions.begin(&request(id, -1, &[0]), CONSUMER, NOW).is_ok());
    assert_eq!(refused(request(id, 1, &[]), false), Some(ErrorCode::FETCH_SESSION_ID_NOT_FOUND), "it was ended");
}

#[test]
fn a_full_cache_takes_sessions_worth_more() {
    let sessions = Sessions::new(1, usize::MAX);
    let mut id = open(&sessions, &[0, 1], CONSUMER, NOW).id();
    let mut opens = |wanted: &[i32], kind, now| {
        let opened = open(&sessions, wanted, kind, now).id();
        let is_open = opened != NO_SESSION;
        if is_open {
            id = opened;
        }
        is_open
    };
    assert!(!opens(&[0, 1, 2], CONSUMER, NOW), "a young session stays");
    assert!(opens(&[0], FOLLOWER, NOW), "but for a follower's");
    assert!(!opens(&[0, 1], FOLLOWER, NOW), "which stays among its like");
    assert!(opens(&[0], CONSUMER, LATER), "until it is not used any more");
    assert_eq!(sessions.evicted(), 2);
    let used = Monotonic(LATER.0 + 100_000_000_000);
    assert!(sessions.begin(&request(id, 1, &[]), CONSUMER, used).is_ok());
    let old = Monotonic(LATER.0 + 121_000_000_000);
    assert!(!opens_now(&sessions, &[1], old), "an old session gives way only to a larger one");
    assert!(opens_now(&sessions, &[1, 2], old));
    assert_eq!(sessions.count(), (1, 2));
}

fn opens_now(sessions: &Sessions, wanted: &[i32], now: Monotonic) -> bool {
    open(sessions, wanted, CONSUMER, now).id() != NO_SESSION
}

#[test]
fn a_failed_search_is_repeated_after_a_pause_and_a_free_slot_is_taken_at_once() {
    let sessions = Sessions::new(1, usize::MAX);
    open(&sessions, &[0], CONSUMER, NOW);
    let at = |ms: u64| Monotonic(ms * 1_000_000);
    assert!(!opens_now(&sessions, &[0], at(119_990)));
    assert!(!opens_now(&sessions, &[0], at(120_010)), "the session is idle by now, but there is no search");
    let id = open(&sessions, &[0], CONSUMER, at(120_100)).id();
    assert!(id != NO_SESSION && !opens_now(&sessions, &[0], at(120_101)));
    assert!(sessions.begin(&request(id, -1, &[]), CONSUMER, at(120_102)).is_ok());
    assert!(opens_now(&sessions, &[0], at(120_103)));
}

#[test]
fn threads_that_open_and_evict_together_fill_exactly_the_slots() {
    let sessions = Sessions::new(100, usize::MAX);
    std::thread::scope(|scope| {
        for kind in [CONSUMER, FOLLOWER].repeat(16) {
            let sessions = &sessions;
            scope.spawn(move || (0..20).for_each(|_| drop(open(sessions, &[0, 1], kind, NOW))));
        }
    });
    assert_eq!(sessions.count(), (100, 200));
}

#[test]
fn sessions_of_consumers_stay_within_their_memory_and_followers_are_exempt() {
    let sessions = Sessions::new(10, 1000);
    let open_three = |kind| {
        let mut turn = sessions.begin(&request(NO_SESSION, 0, &[0, 1, 2]), kind, NOW).unwrap();
        sessions.keep(&mut turn, || NEXT_ID.fetch_add(1, Ordering::Relaxed), kind, NOW);
        turn.id()
    };
    let ids = [CONSUMER, CONSUMER, FOLLOWER].map(open_three);
    assert_eq!(ids.map(|id| id != NO_SESSION), [true, false, true]);
    assert!(sessions.begin(&request(ids[0], 1, &[2]), CONSUMER, NOW).is_ok());
    let grown = sessions.begin(&request(ids[0], 2, &[3]), CONSUMER, NOW);
    assert_eq!(grown.err(), Some(ErrorCode::FETCH_SESSION_ID_NOT_FOUND));
    assert_ne!(open_three(CONSUMER), NO_SESSION);
}
