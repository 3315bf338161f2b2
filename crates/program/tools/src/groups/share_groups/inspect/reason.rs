//! Why the first unfinished record of a partition is not finished, from facts alone.

use crate::connection::Properties;
use crate::output::counted;
use ottla_client::admin::{DeliveryState, ShareRange};
use std::ops::Range;

/// Stretches of finished records from which on a partition is near the broker's limit of about 5,000.
const STRETCHES_CROWDED: usize = 4500;

/// The settings of a group that bear on a stuck queue. Those that the broker does not show are absent.
#[derive(Default)]
pub(super) struct Rules {
    delivery_limit: Option<i64>,
    lock_ms: Option<i64>,
    reads_committed: bool,
    dead_letter_topic: Option<String>,
    orders_by_key: bool,
    backoff_ms: i64,
    backoff_max_ms: i64,
    delay_ms: Option<i64>,
}

/// What is known of a group in one partition.
#[derive(Default)]
pub(super) struct Queue {
    /// Members of the group.
    pub(super) members: usize,
    /// Those of them that the partition is assigned to.
    pub(super) readers: usize,
    pub(super) has_start: bool,
    /// The offset of the first open transaction, or the end of the log.
    pub(super) stable_end: i64,
    /// The stored state; None without the right to read it.
    pub(super) ranges: Option<Vec<ShareRange>>,
    pub(super) first: Option<First>,
    /// The offsets from the group's start to the start of the log.
    pub(super) deleted: Range<i64>,
}

/// The first unfinished record.
pub(super) struct First {
    pub(super) offset: i64,
    pub(super) timestamp: i64,
    pub(super) key: Option<String>,
    pub(super) stored: Option<ShareRange>,
}

impl Rules {
    pub(super) fn read(settings: &Properties) -> Rules {
        let number = |name: &str| settings.get(name).and_then(|text| text.parse::<i64>().ok());
        let is = |name: &str, value: &str| settings.get(name).is_some_and(|text| text == value);
        Rules {
            delivery_limit: number("share.delivery.count.limit"),
            lock_ms: number("share.record.lock.duration.ms"),
            reads_committed: is("share.isolation.level", "read_committed"),
            dead_letter_topic: settings.get("errors.deadletterqueue.topic.name").cloned(),
            orders_by_key: is("ottla.share.ordering", "key"),
            backoff_ms: number("ottla.share.retry.backoff.ms").unwrap_or(0),
            backoff_max_ms: number("ottla.share.retry.backoff.max.ms").unwrap_or(60_000),
            delay_ms: number("ottla.share.delay.ms").filter(|delay| *delay >= 0),
        }
    }
}

impl First {
    fn deliveries(&self) -> i16 {
        self.stored.map_or(0, |range| range.delivery_count)
    }
}

impl Queue {
    /// Returns the table's cell of the first unfinished record.
    pub(super) fn cell(&self, rules: &Rules) -> String {
        let Some(first) = &self.first else { return "-".to_owned() };
        let key = first.key.as_ref().map(|key| format!(", key {key}")).unwrap_or_default();
        let deliveries = match (first.deliveries(), rules.delivery_limit) {
            (0, _) => String::new(),
            (count, Some(limit)) => format!(", delivered {count} of {limit} times"),
            (count, None) => format!(", delivered {}", counted(count, "time")),
        };
        format!("offset {}{key}{deliveries}", first.offset)
    }

    /// Returns why the partition has unfinished records; None if it has none.
    pub(super) fn reason(&self, rules: &Rules, now: i64) -> Option<String> {
        match (self.wait(rules, now), self.loss()) {
            (Some(wait), Some(loss)) => Some(format!("{wait} Also, {loss}")),
            (wait, loss) => wait.or(loss),
        }
    }

    /// Returns how many unfinished offsets the log has deleted; None if there are none.
    fn loss(&self) -> Option<String> {
        let Range { start, end } = self.deleted;
        let finished = self.ranges.iter().flatten().filter(|range| is_finished(range));
        let overlap = |range: &ShareRange| (range.last.min(end - 1) + 1).saturating_sub(range.first.max(start)).max(0);
        let lost = finished.map(overlap).fold(end - start, i64::saturating_sub);
        let state = if self.ranges.is_some() {
            "had not finished"
        } else {
            "may not have finished; CLUSTER_ACTION is needed to tell"
        };
        (lost > 0).then(|| format!("the log has deleted {} that the group {state}.", counted(lost, "offset")))
    }

    /// Returns what the first unfinished record of the log waits for.
    fn wait(&self, rules: &Rules, now: i64) -> Option<String> {
        if !self.has_start {
            let why =
                if self.members == 0 { "the group has no members" } else { "the first acknowledgement stores it" };
            return Some(format!("it has no start offset yet; {why}."));
        }
        let first = self.first.as_ref()?;
        let offset = first.offset;
        let due_in = rules
            .delay_ms
            .map(|delay| first.timestamp.saturating_add(delay).saturating_sub(now))
            .filter(|wait| *wait > 0);
        Some(if self.members == 0 {
            "the group has no members, so nothing is delivered until a worker starts.".to_owned()
        } else if self.readers == 0 {
            "no member subscribes to this topic any more; start one that does, or use --delete-offsets.".to_owned()
        } else if first.stored.is_some_and(|range| range.state == DeliveryState::Archiving) {
            let topic = rules.dead_letter_topic.as_deref().unwrap_or("the dead letter topic");
            format!(
                "offset {offset} waits for its dead letter to be written; check that {topic} has a leader and enough replicas."
            )
        } else if rules.reads_committed && offset >= self.stable_end {
            format!(
                "an open transaction at offset {} holds it back; `ottla transactions find-hanging` finds stuck ones.",
                self.stable_end
            )
        } else if let Some(wait) = due_in {
            format!("offset {offset} is due in {} (ottla.share.delay.ms).", age(wait))
        } else if first.deliveries() > 0 {
            failing(first, rules) + &self.crowding(first, rules).unwrap_or_default()
        } else {
            self.undelivered(first, rules) + &self.crowding(first, rules).unwrap_or_default()
        })
    }

    /// Returns a further sentence if the waiting records of one key hold up other keys, or soon will.
    fn crowding(&self, first: &First, rules: &Rules) -> Option<String> {
        let stretches = self.finished_behind(first).count();
        (rules.orders_by_key && stretches >= STRETCHES_CROWDED).then(|| {
            format!(
                " {stretches} stretches of finished records lie behind it; from about 5000 on, other keys move only as fast as this one."
            )
        })
    }

    fn finished_behind(&self, first: &First) -> impl Iterator<Item = &ShareRange> {
        let offset = first.offset;
        self.ranges.iter().flatten().filter(move |range| range.first > offset && is_finished(range))
    }

    /// Locks are not stored, so a held record looks like one that was never delivered. Finished records behind it tell them apart,
    /// except with order by key, where other keys overtake a busy one.
    fn undelivered(&self, first: &First, rules: &Rules) -> String {
        let offset = first.offset;
        if self.ranges.is_none() {
            return format!(
                "offset {offset} is unfinished; its deliveries are shown only with the right CLUSTER_ACTION."
            );
        }
        let later = self.finished_behind(first);
        let lock = rules.lock_ms.map(|ms| format!(" of {}", age(ms))).unwrap_or_default();
        match later
            .fold(0_i64, |sum, range| sum.saturating_add(range.last.saturating_sub(range.first)).saturating_add(1))
        {
            0 => format!(
                "offset {offset} has not failed; if its age keeps growing, the workers are too slow or do not poll."
            ),
            finished if rules.orders_by_key && first.key.is_some() => format!(
                "offset {offset} has not failed, and the group has finished {} behind it. If the offset rises, its key is busy and \
                 moves one record at a time; if it stays, a member holds it and renews or outwaits its lock{lock}.",
                counted(finished, "record")
            ),
            finished => format!(
                "a member holds offset {offset} and renews or outwaits its lock{lock}, although the group has finished {} behind it.",
                counted(finished, "record")
            ),
        }
    }
}

fn failing(first: &First, rules: &Rules) -> String {
    let count = first.deliveries();
    let mut text = format!("offset {} was released or timed out {}", first.offset, counted(count, "time"));
    if rules.backoff_ms > 0 {
        let wait = rules.backoff_ms.saturating_mul(1 << (count - 1).clamp(0, 32)).min(rules.backoff_max_ms);
        text += &format!(" and waits up to {} for its next delivery", age(wait));
    }
    if let Some(key) = first.key.as_ref().filter(|_| rules.orders_by_key) {
        text += &format!(", which holds up the later records of key {key}");
    }
    let end =
        rules.dead_letter_topic.as_ref().map_or_else(|| "is dropped".to_owned(), |topic| format!("goes to {topic}"));
    match rules.delivery_limit {
        Some(limit) => {
            format!("{text}; after {} it {end}.", counted((limit - i64::from(count)).max(1), "more failure"))
        }
        None => format!("{text}."),
    }
}

pub(super) fn is_finished(range: &ShareRange) -> bool {
    matches!(range.state, DeliveryState::Acknowledged | DeliveryState::Archived)
}

/// Returns a time in ms in its largest unit that has at least two.
pub(super) fn age(ms: i64) -> String {
    let units = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "min"), (1000, "s")];
    let (size, unit) = units.into_iter().find(|(size, _)| ms >= 2 * size).unwrap_or((1, "ms"));
    format!("{} {unit}", ms.max(0) / size)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(text: &str) -> Rules {
        let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
        Rules::read(&pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }

    /// Offset 7 is the first unfinished record.
    fn queue(ranges: &[(i64, i64, DeliveryState, i16)]) -> Queue {
        let range = |&(first, last, state, delivery_count)| ShareRange { first, last, state, delivery_count };
        let ranges: Vec<ShareRange> = ranges.iter().map(range).collect();
        let stored = ranges.iter().find(|range| range.first == 7).copied();
        let first = Some(First { offset: 7, timestamp: 0, key: Some("ann".to_owned()), stored });
        Queue { members: 1, readers: 1, has_start: true, stable_end: 7, ranges: Some(ranges), first, deleted: 0..0 }
    }

    #[test]
    fn failing_record_is_explained_with_its_wait_its_key_and_its_end() {
        let rules = rules(
            "share.delivery.count.limit=5 ottla.share.ordering=key ottla.share.retry.backoff.ms=1000 \
             errors.deadletterqueue.topic.name=dlq.jobs",
        );
        let queue = queue(&[(7, 7, DeliveryState::Available, 4)]);
        assert_eq!(queue.cell(&rules), "offset 7, key ann, delivered 4 of 5 times");
        assert_eq!(
            queue.reason(&rules, 0).unwrap(),
            "offset 7 was released or timed out 4 times and waits up to 8 s for its next delivery, which holds up the later \
             records of key ann; after 1 more failure it goes to dlq.jobs."
        );
    }

    #[test]
    fn busy_key_is_not_blamed_on_a_member() {
        let queue = queue(&[(8, 17, DeliveryState::Acknowledged, 1)]);
        let reason = queue.reason(&rules("ottla.share.ordering=key"), 0).unwrap();
        assert!(reason.contains("If the offset rises, its key is busy"), "{reason}");
        assert!(!reason.contains("stretches"), "{reason}");
    }

    #[test]
    fn key_that_holds_up_other_keys_is_named_as_the_cause() {
        let finished = (0..5000).map(|at| (8 + 2 * at, 8 + 2 * at, DeliveryState::Acknowledged, 1));
        for deliveries in [0, 1] {
            let ranges: Vec<_> =
                [(7, 7, DeliveryState::Available, deliveries)].into_iter().chain(finished.clone()).collect();
            let reason = queue(&ranges).reason(&rules("ottla.share.ordering=key"), 0).unwrap();
            assert!(reason.contains("5000 stretches of finished records lie behind it"), "{reason}");
        }
    }

    #[test]
    fn deleted_offsets_are_lost_unless_they_are_finished() {
        let ranges = [(0, 4, DeliveryState::Available, 1), (5, 19, DeliveryState::Acknowledged, 1)];
        let reason = |deleted| Queue { first: None, deleted, ..queue(&ranges) }.reason(&Rules::default(), 0);
        let lost = |count| Some(format!("the log has deleted {count} offsets that the group had not finished."));
        assert_eq!([0..3, 0..9, 0..22, 5..20].map(reason), [lost(3), lost(5), lost(7), None]);
    }

    #[test]
    fn each_cause_has_its_own_sentence() {
        let causes = [
            (Queue { members: 0, ..queue(&[]) }, "", "the group has no members"),
            (Queue { readers: 0, ..queue(&[]) }, "", "no member subscribes"),
            (Queue { ranges: None, ..queue(&[]) }, "", "CLUSTER_ACTION"),
            (Queue { ranges: None, deleted: 2..7, ..queue(&[]) }, "", "5 offsets that the group may not have finished"),
            (queue(&[(7, 7, DeliveryState::Archiving, 5)]), "", "waits for its dead letter"),
            (queue(&[]), "share.isolation.level=read_committed", "an open transaction at offset 7"),
            (queue(&[]), "ottla.share.delay.ms=600000", "is due in 10 min"),
            (queue(&[(8, 17, DeliveryState::Acknowledged, 1)]), "", "has finished 10 records behind it"),
            (queue(&[]), "", "has not failed"),
        ];
        for (queue, settings, wanted) in causes {
            let reason = queue.reason(&rules(settings), 0).unwrap();
            assert!(reason.contains(wanted), "{reason}");
        }
        assert_eq!(Queue { first: None, ..queue(&[]) }.reason(&Rules::default(), 0), None);
    }
}
