//! What follows from two rounds: rates, lag, and the list of changes.

use crate::facts::{BrokerFacts, Change, Facts, Gap, GroupFacts, GroupKind, Pace, Position, Subject, TopicFacts};
use crate::words::counted;
use ottla_host::{CollectTree, WallClock};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A rate is the mean over at least this time, so that the interval of commits does not show in it.
const RATE_MS: i64 = 15_000;
/// The same for the free space of a disk, which jumps when segments are deleted.
const FILL_MS: i64 = 900_000;
/// Rounds that are closer, as after an action, give no new rate.
const APART_MS: i64 = 2000;
/// The longest time between two commits of a reader without membership. Flink gives a checkpoint 10 min.
const COMMIT_GAP_MAX_MS: i64 = 900_000;
const CHANGES_MAX: usize = 100;

/// Fills in what `facts` has by comparison with the round before.
pub(super) fn with(before: &Facts, facts: &mut Facts) {
    let now = facts.at.0;
    facts.has_rates = before.has_rates || !before.brokers.is_empty() && now - before.at.0 >= APART_MS;
    for topic in &mut facts.topics {
        let known = before.topic(&topic.name).filter(|known| known.id == topic.id);
        let topic = Arc::make_mut(topic);
        topic.is_transactional |= topic.partitions.iter().filter_map(|it| it.log).any(|log| log.stable < log.end);
        for (number, partition) in topic.partitions.iter_mut().enumerate() {
            let Some(log) = partition.log else { continue };
            let known = known.and_then(|known| known.partitions.get(number)).filter(|known| known.log.is_some());
            let (pace, rate) = Pace::next(known.map(|known| known.pace), (now, log.end), RATE_MS);
            (partition.pace, partition.rate) = (pace, rate);
            let unshrunk = known.filter(|known| known.bytes <= partition.bytes);
            partition.growth_start = unshrunk.and_then(|known| known.growth_start).or(partition.extent());
        }
    }
    let mut groups = std::mem::take(&mut facts.groups);
    for group in &mut groups {
        let group = Arc::make_mut(group);
        positions(before.group(&group.name).map(|known| &**known), group, facts);
        group.uncommitted = uncommitted(group, facts);
    }
    facts.groups = groups;
    disks(before, facts);
    returns(before, facts);
    facts.changes = if before.brokers.is_empty() { Vec::new() } else { changes(before, facts) };
}

fn positions(known: Option<&GroupFacts>, group: &mut GroupFacts, facts: &Facts) {
    for position in &mut group.positions {
        if group.is_unknown {
            (position.lag, position.rate) = (None, None);
            continue;
        }
        let log = facts.partition(&position.topic, position.partition).and_then(|partition| partition.log);
        let unread = log.map(|log| log.end - position.next.clamp(log.start, log.end));
        let unfinished = position.lag.filter(|_| group.kind == GroupKind::Share);
        // The coordinator of a share group knows the finished records behind its start, but returns at most their count. Reading
        // its state would count as a leader's read. So a loss is certain only for the lag beyond the length of the log.
        if let Some(log) = log.filter(|_| group.kind == GroupKind::Share) {
            let next = log.start.min(log.end.saturating_sub(unfinished.unwrap_or(0)));
            position.is_estimated = next > position.next;
            position.next = position.next.max(next);
        }
        position.lag = unfinished.or(unread).min(unread);
        let known = known.and_then(|known| known.position(&position.topic, position.partition));
        (position.pace, position.rate) =
            Pace::next(known.map(|known| known.pace), (facts.at.0, position.next), RATE_MS);
        if let Some(known) = known.filter(|_| group.members == Some(0)) {
            follow_commits(known, position, facts.at);
        }
    }
}

/// A reader without membership may commit minutes apart, so its rate is measured from commit to commit.
fn follow_commits(known: &Position, position: &mut Position, now: WallClock) {
    if position.next > known.next {
        position.committed_at = Some(now);
    } else if position.next == known.next
        && let Some(at) = known.committed_at.filter(|at| now.0 - at.0 <= COMMIT_GAP_MAX_MS)
    {
        let is_overdue = now.0 - at.0 > 2 * (at.0 - known.pace.older.0 + RATE_MS);
        position.rate = if is_overdue { Some(0.0) } else { known.rate };
        position.pace = known.pace;
        position.committed_at = Some(at);
    }
}

/// Counts the partitions with records but without an offset. `group.uncommitted` names the topics of its members.
fn uncommitted(group: &GroupFacts, facts: &Facts) -> Vec<(Arc<str>, usize)> {
    let committed = group.by_topic().filter(|positions| !positions[0].is_left).map(|positions| &positions[0].topic);
    let names: BTreeSet<&Arc<str>> = committed.chain(group.uncommitted.iter().map(|(name, _)| name)).collect_tree();
    let count = |topic: &Arc<TopicFacts>| {
        let filled = (0..).zip(&topic.partitions).filter(|(_, partition)| partition.offsets() != Some(0));
        (topic.name.clone(), filled.filter(|(number, _)| group.position(&topic.name, *number).is_none()).count())
    };
    names.into_iter().filter_map(|name| facts.topic(name)).map(count).filter(|(_, count)| *count > 0).collect()
}

fn disks(before: &Facts, facts: &mut Facts) {
    let now = facts.at.0;
    for broker in &mut facts.brokers {
        let known = before.broker(broker.id).map_or(&[][..], |known| &known.disks);
        for disk in &mut broker.disks {
            let Some(free) = disk.free_bytes else { continue };
            let known = known.iter().find(|known| known.path == disk.path && known.free_bytes.is_some());
            let (pace, rate) = Pace::next(known.map(|known| known.pace), (now, -free), FILL_MS);
            // A short burst of writes says little about the next hours.
            (disk.pace, disk.fill_rate) = (pace, rate.filter(|_| now - pace.older.0 >= FILL_MS / 3).map(f64::from));
        }
    }
}

fn returns(before: &Facts, facts: &mut Facts) {
    for broker in &mut facts.brokers {
        let Some(known) = before.broker(broker.id) else { continue };
        let is_back = known.response_ms.is_none() && broker.response_ms.is_some();
        broker.back_at = if is_back { Some(facts.at) } else { known.back_at };
    }
}

impl Pace {
    /// Adds the reading of a counter. Returns its growth per second over the last one to two times `span_ms`.
    fn next(known: Option<Pace>, reading: (i64, i64), span_ms: i64) -> (Pace, Option<f32>) {
        // A counter that went back belongs to a reset group, a new log, or a disk that was cleared.
        let Some(known) = known.filter(|known| known.older.1 <= reading.1 && known.newer.0 <= reading.0) else {
            return (Pace { older: reading, newer: reading }, None);
        };
        let is_due = reading.0 - known.newer.0 >= span_ms;
        let pace = if is_due { Pace { older: known.newer, newer: reading } } else { known };
        let (ms, grown) = (reading.0 - pace.older.0, reading.1.saturating_sub(pace.older.1).max(0));
        (pace, (ms >= APART_MS).then(|| grown as f32 * 1000.0 / ms as f32))
    }
}

fn changes(before: &Facts, facts: &Facts) -> Vec<Change> {
    let of_quorum =
        quorum_change(before, facts).map(|what| Change { at: facts.at, subject: None, what: what.to_owned() });
    let mut changes = Vec::from_iter(of_quorum);
    let mut add = |subject: Subject, what: Option<String>| {
        let subject = Some(subject);
        changes.extend(what.filter(|_| changes.len() < CHANGES_MAX).map(|what| Change { at: facts.at, subject, what }));
    };
    for broker in &facts.brokers {
        add(Subject::Broker(broker.id), broker_change(before.broker(broker.id), broker).map(str::to_owned));
    }
    for broker in before.brokers.iter().filter(|broker| facts.broker(broker.id).is_none()) {
        add(Subject::Broker(broker.id), Some("left the cluster".to_owned()));
    }
    for topic in facts.user_topics() {
        add(Subject::Topic(topic.name.clone()), topic_change(before.topic(&topic.name).map(|known| &**known), topic));
    }
    for topic in before.topics.iter().filter(|topic| facts.topic(&topic.name).is_none()) {
        add(Subject::Topic(topic.name.clone()), Some("was deleted".to_owned()));
    }
    for group in facts.groups.iter().filter(|_| !before.gaps.contains(&Gap::Groups)) {
        add(Subject::Group(group.name.clone()), group_change(before.group(&group.name).map(|known| &**known), group));
    }
    changes.extend(before.changes.iter().take(CHANGES_MAX - changes.len()).cloned());
    changes
}

fn quorum_change(before: &Facts, facts: &Facts) -> Option<&'static str> {
    match (&before.quorum_fault, &facts.quorum_fault) {
        (None, Some(_)) => Some("stopped responding"),
        (Some(_), None) if facts.quorum.is_some() => Some("responds again"),
        _ => None,
    }
}

/// Without a quorum, nothing fences a dead broker. Only its silence shows the change then.
fn broker_change(known: Option<&BrokerFacts>, broker: &BrokerFacts) -> Option<&'static str> {
    let Some(known) = known else { return (!broker.is_down).then_some("joined the cluster") };
    match (known.is_down, broker.is_down) {
        (true, false) => Some("is back"),
        (false, true) => Some("went down"),
        _ if known.is_outdated() == broker.is_outdated() => None,
        _ => Some(if broker.is_outdated() { "stopped responding" } else { "responds again" }),
    }
}

fn topic_change(known: Option<&TopicFacts>, topic: &TopicFacts) -> Option<String> {
    let partitions = || counted(topic.partitions.len(), "partition");
    match known.filter(|known| known.id == topic.id) {
        None => Some(format!("was created with {}", partitions())),
        Some(known) if known.partitions.len() < topic.partitions.len() => Some(format!("grew to {}", partitions())),
        Some(known) => (known.settings? != topic.settings?).then(|| "has a changed configuration".to_owned()),
    }
}

fn group_change(known: Option<&GroupFacts>, group: &GroupFacts) -> Option<String> {
    let Some(known) = known else { return Some("was created as a group".to_owned()) };
    match (known.members?, group.members?) {
        (had, has) if had == has => None,
        (_, 0) => Some("has no members any more".to_owned()),
        (had, has) => Some(format!("has {} instead of {had}", counted(has, "member"))),
    }
}

#[cfg(test)]
mod tests {
    use super::with;
    use crate::facts::Facts;
    use crate::facts::Total;
    use crate::sample::facts;

    /// Returns the last of some rounds, each with its second and its text.
    fn rounds(rounds: &[(i64, &str)]) -> Facts {
        rounds.iter().fold(Facts::default(), |before, (second, text)| {
            let mut next = facts(&format!("broker 1\n{text}"));
            next.at.0 += second * 1000;
            with(&before, &mut next);
            next
        })
    }

    fn reading(end: i64, next: i64) -> String {
        format!("topic t\npartition log=100..{end}\ngroup g\nat t 0 next={next}")
    }

    #[test]
    fn rates_are_means_over_the_last_rounds() {
        let facts = rounds(&[(0, &reading(1000, 500)), (5, &reading(1500, 500)), (10, &reading(2000, 700))]);
        let position = &facts.groups[0].positions[0];
        assert_eq!(
            (facts.topics[0].rate(), position.rate, position.lag),
            (Total::Exactly(100.0), Some(20.0), Some(1300))
        );
    }

    #[test]
    fn rate_of_a_reader_without_membership_lasts_from_commit_to_commit() {
        let rate_at = |last: i64| {
            let next = |second: i64| 100 + 180 * (second / 180).min(3);
            let texts = Vec::from_iter((0..=last).step_by(20).map(|second| (second, reading(9000, next(second)))));
            rounds(&Vec::from_iter(texts.iter().map(|(second, text)| (*second, &**text)))).groups[0].positions[0].rate
        };
        assert_eq!([360, 520, 540, 900, 960].map(rate_at), [1.0, 1.0, 1.0, 1.0, 0.0].map(Some));
    }

    #[test]
    fn growth_does_not_depend_on_deleted_records_in_a_kept_segment() {
        let purged = |end: i64| format!("topic t\npartition log={}..{end} bytes={}", end - 1, end * 100);
        let facts = rounds(&[(0, &purged(1000)), (5, &purged(1050)), (10, &purged(1100))]);
        assert_eq!(facts.topics[0].partitions[0].growth(), Some(crate::facts::Extent { bytes: 10_000, offsets: 100 }));
    }

    #[test]
    fn rate_is_zero_half_a_minute_after_the_last_record() {
        let (first, later) = (reading(1000, 0), reading(2000, 0));
        assert_eq!(rounds(&[(0, &first), (15, &later), (30, &later)]).topics[0].rate(), Total::Exactly(0.0));
    }

    #[test]
    fn reset_group_has_no_rate_and_deleted_records_are_no_lag() {
        let facts = rounds(&[(0, &reading(1000, 900)), (5, &reading(1000, 20))]);
        let progress = facts.groups[0].progress();
        assert_eq!((progress.rate(), progress.lag()), (Total::Unknown, Total::Exactly(900)));
    }

    #[test]
    fn loss_of_a_share_group_is_its_lag_beyond_the_log() {
        let lost = |lag: Option<i64>| {
            let mut facts = facts("broker 1\ntopic t\npartition log=100..110\ngroup g kind=share\nat t 0 next=90");
            std::sync::Arc::make_mut(&mut facts.groups[0]).positions[0].lag = lag;
            with(&Facts::default(), &mut facts);
            let position = &facts.groups[0].positions[0];
            (100 - position.next, position.is_estimated)
        };
        assert_eq!([1, 10, 13, 20].map(Some).map(lost), [(0, true), (0, true), (3, true), (10, false)]);
        assert_eq!(lost(None), (0, true));
    }

    #[test]
    fn first_round_and_a_partition_without_a_leader_have_no_rate() {
        assert_eq!(rounds(&[(0, &reading(1000, 0))]).topics[0].rate(), Total::Unknown);
        let facts = rounds(&[(0, &reading(1000, 0)), (5, "topic t\npartition leaderless")]);
        assert_eq!((facts.topics[0].rate(), facts.topics[0].records()), (Total::Unknown, Total::Unknown));
    }

    #[test]
    fn lag_is_not_exact_without_a_commit_or_a_coordinator() {
        let lag = |text| rounds(&[(0, text)]).groups[0].progress().lag();
        assert_eq!(lag("topic t\npartition log=0..9\npartition\ngroup g\nat t 0 next=9"), Total::Exactly(0));
        assert_eq!(lag("topic t\npartition log=0..9 times=2\ngroup g\nat t 0 next=9"), Total::Unknown);
        assert_eq!(lag("topic t\npartition log=0..9 times=2\ngroup g\nat t 0 next=5"), Total::AtLeast(4));
        assert_eq!(lag("topic t\npartition log=0..9\ngroup g state=unknown\nat t 0 next=9"), Total::Unknown);
    }

    #[test]
    fn outage_without_a_quorum_is_among_the_changes() {
        let well = "broker 2\nquorum voters=1,2";
        let facts = rounds(&[(0, well), (5, "broker 2 silent\ncontrollers are silent"), (10, well)]);
        let changes: Vec<String> = facts.changes.iter().map(|it| format!("{:?} {}", it.subject, it.what)).collect();
        assert_eq!(
            changes,
            [
                "None responds again",
                "Some(Broker(2)) responds again",
                "None stopped responding",
                "Some(Broker(2)) stopped responding"
            ]
        );
    }

    #[test]
    fn waits_for_a_dead_broker_are_no_finding_after_its_return() {
        let waits = "timings request Produce 50 10 0 0 9000 1800000 0; wait 2 10 1800000\nbroker 2";
        let found = |second| {
            let facts = rounds(&[(0, "broker 2 silent"), (5, "broker 2"), (second, waits)]);
            Vec::from_iter(crate::findings::find(&facts).into_iter().map(|finding| finding.sentence))
        };
        assert_eq!(found(30), [""; 0]);
        assert_eq!(found(70), ["Broker 2 is slow to copy"]);
    }

    #[test]
    fn changes_come_newest_first() {
        let facts = rounds(&[
            (0, "topic a\npartition"),
            (5, "topic b\npartition"),
            (10, "broker 2\ntopic b\npartition times=2"),
        ]);
        let changes: Vec<&str> = facts.changes.iter().map(|change| change.what.as_str()).collect();
        assert_eq!(
            changes,
            ["joined the cluster", "grew to 2 partitions", "was created with 1 partition", "was deleted"]
        );
    }
}
