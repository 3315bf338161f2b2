//! When a planned switch may go on: the source has to be quiet, and then the copy has to be whole.

use crate::status::listed;
use ottla_client::TopicPartition;
use ottla_host::CollectTree;
use ottla_host::planted::{self, Bug};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// The setting that closes a topic of the source.
pub const FENCE_SETTING: &str = "max.message.bytes";
/// Its value. A transaction marker has exactly this size and passes, so that open transactions can end.
pub const FENCE_BYTES: &str = "78";
/// The lag from which a switch is not safe.
pub const LAG_MAX: Duration = Duration::from_secs(5);
/// The time for which the source has to be unchanged before it is closed.
const QUIET: Duration = Duration::from_secs(5);
/// The time for which the closed source has to be unchanged, so that writes which passed before the fence have landed.
const SETTLED: Duration = Duration::from_secs(2);

/// The samples that a switch takes after the source's last client has stopped, with the requests between them.
const SAMPLES: u32 = 6;

/// Returns how long applications wait after the last of them has left the source, from the times of a comparison and a sample.
///
/// One comparison runs while the source is watched for quiet, and one while its closed topics settle.
#[must_use]
pub fn expected_wait(comparison: Duration, sample: Duration) -> Duration {
    QUIET.max(comparison) + SETTLED.max(comparison) + sample * SAMPLES
}

/// The end of a partition on the source.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct End {
    /// The high watermark.
    pub high_watermark: i64,
    /// The last stable offset.
    pub stable: i64,
}

/// A group of the source that reads the topics of the switch.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Reader {
    /// Its members, each as client id and host.
    pub members: Vec<String>,
    /// Its offsets in these topics.
    pub offsets: BTreeMap<TopicPartition, i64>,
    /// Whether an open transaction has offsets of it.
    pub has_pending_offsets: bool,
}

/// The source at one moment.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Sample {
    /// The end of each partition.
    pub ends: BTreeMap<TopicPartition, End>,
    /// The groups by name.
    pub readers: BTreeMap<String, Reader>,
}

/// Something that a switch waits for.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Activity {
    /// A topic has got records a moment ago.
    Records(String),
    /// A topic has an open transaction.
    Transaction(String),
    /// A group has these members.
    Members(String, Vec<String>),
    /// A group has committed a moment ago, or has offsets in an open transaction.
    Commits(String),
    /// A topic does not end here where it ends on the source.
    Behind(String),
}

/// The samples of the source so far. Times count from any fixed moment.
#[derive(Debug)]
pub struct Watch {
    last: Sample,
    /// When the watch began.
    since: Duration,
    /// When each activity was last seen.
    seen: BTreeMap<Activity, Duration>,
}

impl Watch {
    /// Begins with a sample that was complete at `now`.
    #[must_use]
    pub fn new(now: Duration, first: Sample) -> Watch {
        Watch { last: first, since: now, seen: BTreeMap::new() }
    }

    /// Returns the last sample.
    #[must_use]
    pub fn last(&self) -> &Sample {
        &self.last
    }

    /// Takes in a sample that was complete at `now`.
    pub fn observe(&mut self, now: Duration, sample: Sample) {
        for (place, end) in &sample.ends {
            if self.last.ends.get(place).map(|last| last.high_watermark) != Some(end.high_watermark) {
                self.seen.insert(Activity::Records(place.topic.clone()), now);
            }
        }
        for (name, reader) in sample.readers.iter().filter(|(_, reader)| !reader.offsets.is_empty()) {
            if self.last.readers.get(name).map(|last| &last.offsets) != Some(&reader.offsets) {
                self.seen.insert(Activity::Commits(name.clone()), now);
            }
        }
        self.last = sample;
    }

    /// Returns Ok if the source is quiet, and else what is active. `now` is when the last sample was begun.
    ///
    /// # Errors
    /// The list is empty if nothing is active, but the source has not been watched for long enough.
    pub fn quiet(&self, now: Duration) -> Result<(), BTreeSet<Activity>> {
        let mut active = self.recent(now, QUIET);
        active.extend(self.transactions());
        for (name, reader) in self.last.readers.iter().filter(|(_, reader)| !reader.members.is_empty()) {
            active.remove(&Activity::Commits(name.clone()));
            active.insert(Activity::Members(name.clone(), reader.members.clone()));
        }
        if active.is_empty() && now >= self.since + QUIET { Ok(()) } else { Err(active) }
    }

    /// Returns whether only time is missing until the source is quiet: it has no readers and no open transactions.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.quiet(Duration::MAX).is_ok()
    }

    /// Returns Ok if the source's records have not changed for a while and `ours` are its high watermarks. Groups that
    /// still read do not count, because only `--force` gets here with them.
    ///
    /// # Errors
    /// As for [`Watch::quiet`].
    pub fn settled(&self, now: Duration, ours: &BTreeMap<TopicPartition, i64>) -> Result<(), BTreeSet<Activity>> {
        let mut active = self.recent(now, SETTLED);
        active.retain(|activity| matches!(activity, Activity::Records(_)));
        active.extend(self.transactions());
        let behind = self.last.ends.iter().filter(|(place, end)| ours.get(place) != Some(&end.high_watermark));
        active.extend(behind.map(|(place, _)| Activity::Behind(place.topic.clone())));
        if active.is_empty() && now >= self.since + SETTLED { Ok(()) } else { Err(active) }
    }

    fn recent(&self, now: Duration, time: Duration) -> BTreeSet<Activity> {
        self.seen.iter().filter(|(_, at)| now < **at + time).map(|(activity, _)| activity.clone()).collect_tree()
    }

    fn transactions(&self) -> impl Iterator<Item = Activity> {
        let open = self.last.ends.iter().filter(|(_, end)| end.stable < end.high_watermark);
        let open = open.filter(|_| !planted::active(Bug::HastySwitch));
        let pending = self.last.readers.iter().filter(|(_, reader)| reader.has_pending_offsets);
        let open = open.map(|(place, _)| Activity::Transaction(place.topic.clone()));
        open.chain(pending.map(|(name, _)| Activity::Commits(name.clone())))
    }
}

impl fmt::Display for Activity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Activity::Records(topic) => write!(f, "Topic {topic} still gets records on the source."),
            Activity::Transaction(topic) => write!(f, "Topic {topic} has an open transaction on the source."),
            Activity::Members(group, members) => {
                write!(f, "Group {group} still has members on the source: {}.", listed(members))
            }
            Activity::Commits(group) => write!(f, "Group {group} still commits offsets on the source."),
            Activity::Behind(topic) => write!(f, "Topic {topic} does not end here where it ends on the source."),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place() -> TopicPartition {
        TopicPartition::new("t", 0)
    }

    fn sample(stable: i64, high_watermark: i64) -> Sample {
        Sample { ends: [(place(), End { high_watermark, stable })].into(), readers: BTreeMap::new() }
    }

    fn s(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn source_is_quiet_five_seconds_after_its_last_record() {
        let mut watch = Watch::new(s(0), sample(5, 5));
        assert_eq!(watch.quiet(s(4)), Err([].into()));
        watch.observe(s(4), sample(6, 6));
        assert_eq!(watch.quiet(s(8)), Err([Activity::Records("t".into())].into()));
        assert_eq!(watch.quiet(s(9)), Ok(()));
    }

    #[test]
    fn open_transaction_holds_up_both_waits() {
        let watch = Watch::new(s(0), sample(3, 5));
        let open = Err([Activity::Transaction("t".into())].into());
        assert_eq!(watch.quiet(s(60)), open);
        assert_eq!(watch.settled(s(60), &[(place(), 5)].into()), open);
        let _planted = planted::plant(Bug::HastySwitch);
        assert_eq!(watch.quiet(s(60)), Ok(()), "the checks above catch the planted bug");
    }

    #[test]
    fn members_and_commits_without_members_are_activity() {
        let reading = |members: &[&str], offset| {
            let members = members.iter().map(|member| (*member).to_owned()).collect();
            let reader = Reader { members, offsets: [(place(), offset)].into(), has_pending_offsets: false };
            Sample { readers: [("g".to_owned(), reader)].into(), ..sample(5, 5) }
        };
        let mut watch = Watch::new(s(0), reading(&["app"], 1));
        assert_eq!(watch.quiet(s(9)), Err([Activity::Members("g".into(), vec!["app".into()])].into()));
        watch.observe(s(10), reading(&[], 2));
        assert_eq!(watch.quiet(s(14)), Err([Activity::Commits("g".into())].into()));
        assert_eq!(watch.quiet(s(15)), Ok(()));
    }

    #[test]
    fn copy_is_whole_only_if_it_ends_exactly_where_the_source_ends() {
        let watch = Watch::new(s(0), sample(5, 5));
        let is_settled = |now, end| watch.settled(s(now), &[(place(), end)].into()).is_ok();
        assert_eq!(
            [is_settled(1, 5), is_settled(2, 4), is_settled(2, 6), is_settled(2, 5)],
            [false, false, false, true]
        );
        assert!(watch.settled(s(2), &BTreeMap::new()).is_err());
    }
}
