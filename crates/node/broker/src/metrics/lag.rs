//! Consumer lag under kafka_exporter's metric names. Committed offsets come from the coordinators; end offsets and
//! timestamps come from whichever brokers have the partitions.
//!
//! Only the coordinator reports a group, so that sums over brokers are correct.

use super::times::time_in_cluster;
use crate::api::context::RequestContext;
use crate::api::context::groups::{Answer, Command, Surveyed};
use crate::coordinators::end_offsets::End;
use ottla_host::CollectTree;
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_wire::Uuid;
use ottla_wire::ids::Offset;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Maximum offsets with series of their own. Further groups have only their sums by topic.
const OFFSETS_MAX: usize = 100_000;
/// Maximum timestamp lookups per scrape. The remaining offsets get their time lag in a later scrape.
const LOOKS_MAX: usize = 2000;
/// Time that one scrape takes for look-ups.
const LOOKS_TIME_MAX: Duration = Duration::from_secs(1);
/// Time that a leader has for a response. One that is silent must not cost the lag in the partitions of the others.
const LEADER_TIME_MAX: Duration = Duration::from_secs(1);
/// Time limit of a refresh, so that a coordinator with a stalled disk cannot block the scrape.
const REFRESH_TIME_MAX: Duration = Duration::from_secs(5);

const fn of_partition(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::gauge(name, unit, doc).with_labels(&["consumergroup", "topic", "partition"])
}

const fn of_topic(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::gauge(name, unit, doc).with_labels(&["consumergroup", "topic"])
}

const CURRENT: Metric =
    of_partition("kafka_consumergroup_current_offset", Unit::Offsets, "Next offset that the group reads");
const LAG: Metric =
    of_partition("kafka_consumergroup_lag", Unit::Offsets, "Offsets from the group's to the end of the partition");
const LAG_SECONDS: Metric = of_partition(
    "kafka_consumergroup_lag_seconds",
    Unit::Seconds,
    "Age of the first record that the group has not read; 0 when it has read all",
);
const CURRENT_SUM: Metric =
    of_topic("kafka_consumergroup_current_offset_sum", Unit::Offsets, "Sum of the group's offsets over partitions");
const LAG_SUM: Metric =
    of_topic("kafka_consumergroup_lag_sum", Unit::Offsets, "Sum of the group's lag over partitions");
const MEMBERS: Metric =
    Metric::gauge("kafka_consumergroup_members", Unit::Count, "Members of the group").with_labels(&["consumergroup"]);
const SUMMED_ONLY: Metric = Metric::gauge(
    "ottla_consumergroups_without_partition_series",
    Unit::Count,
    "Groups whose lag is shown only by topic, because the broker shows at most 100,000 offsets by partition",
);

/// A partition of which a group has an offset.
type Place = (Arc<str>, i32);

/// Consumer lag from the last refresh.
#[derive(Default)]
pub(crate) struct Lags {
    /// Lock order: a leaf.
    found: Mutex<Arc<Found>>,
}

#[derive(Default)]
struct Found {
    groups: Vec<Group>,
    /// Time of the record at an offset, ms since 1970: it never changes, so that it is looked up once.
    times: BTreeMap<(Place, i64), i64>,
}

struct Group {
    id: Arc<str>,
    members: usize,
    /// Sorted by topic and partition.
    offsets: Vec<Behind>,
    /// Whether each offset has series of its own.
    is_detailed: bool,
}

struct Behind {
    place: Place,
    offset: i64,
    /// None if no leader has reported the partition's end.
    lag: Option<i64>,
    /// The first offset that the group has not read and the partition still has.
    unread: Option<i64>,
    /// None if it has not been looked up yet.
    lag_ms: Option<i64>,
}

impl Lags {
    /// Recomputes consumer lag. On timeout, the previous values are kept.
    pub(crate) async fn refresh(&self, cx: &RequestContext) {
        if cx.host.within(REFRESH_TIME_MAX, self.find(cx)).await.is_none() {
            tracing::warn!("the lag of groups is not known in time: the metrics show it as it was");
        }
    }

    async fn find(&self, cx: &RequestContext) {
        let before = self.found.lock().clone();
        let mut found = Found { groups: survey(cx).await, times: BTreeMap::new() };
        measure(cx, &mut found.groups).await;
        let deadline = cx.host.clock.monotonic() + LOOKS_TIME_MAX;
        let now = cx.host.clock.wall().0;
        let mut looks = LOOKS_MAX;
        for behind in found.groups.iter_mut().filter(|group| group.is_detailed).flat_map(|group| &mut group.offsets) {
            let Some(unread) = behind.unread else { continue };
            let key = (behind.place.clone(), unread);
            let known = found.times.get(&key).or_else(|| before.times.get(&key)).copied();
            let time = match known {
                None if looks > 0 && cx.host.clock.monotonic() < deadline => {
                    looks -= 1;
                    time_in_cluster(
                        cx,
                        (&behind.place.0, behind.place.1),
                        Offset(unread),
                        cx.host.clock.monotonic() + LEADER_TIME_MAX,
                    )
                    .await
                }
                known => known,
            };
            if let Some(time) = time {
                found.times.insert(key, time);
                // A record may have no timestamp, as in format 0.
                behind.lag_ms = (time >= 0).then(|| (now - time).max(0));
            }
        }
        *self.found.lock() = Arc::new(found);
    }

    /// Exports the results of the last refresh.
    pub(crate) fn collect(&self, scrape: &mut Scrape<'_>) {
        let found = self.found.lock().clone();
        scrape.put(&SUMMED_ONLY, &[], found.groups.iter().filter(|group| !group.is_detailed).count() as f64);
        for group in &found.groups {
            scrape.put(&MEMBERS, &[&group.id], group.members as f64);
            let mut sums: BTreeMap<&str, (i64, Option<i64>)> = BTreeMap::new();
            for behind in &group.offsets {
                let sum = sums.entry(&behind.place.0).or_default();
                sum.0 += behind.offset;
                if let Some(lag) = behind.lag {
                    *sum.1.get_or_insert(0) += lag;
                }
                if group.is_detailed {
                    behind.collect(&group.id, scrape);
                }
            }
            for (topic, (offset, lag)) in sums {
                scrape.put(&CURRENT_SUM, &[&group.id, topic], offset as f64);
                if let Some(lag) = lag {
                    scrape.put(&LAG_SUM, &[&group.id, topic], lag as f64);
                }
            }
        }
    }
}

impl Behind {
    fn collect(&self, group: &str, scrape: &mut Scrape<'_>) {
        let (topic, index) = &self.place;
        let index = index.to_string();
        let labels = [group, topic, &index];
        scrape.put(&CURRENT, &labels, self.offset as f64);
        if let Some(lag) = self.lag {
            scrape.put(&LAG, &labels, lag as f64);
        }
        if let Some(ms) = self.lag_ms {
            scrape.put(&LAG_SECONDS, &labels, ms as f64 / 1000.0);
        }
    }
}

/// Compares each offset with the ends of its partition.
async fn measure(cx: &RequestContext, groups: &mut [Group]) {
    let image = cx.cluster.image().clone();
    let mut offsets: Vec<((Uuid, i32), &mut Behind)> = (groups.iter_mut().flat_map(|group| &mut group.offsets))
        .filter_map(|behind| Some(((image.topic(&behind.place.0)?.id, behind.place.1), behind)))
        .collect();
    let all: BTreeSet<_> = offsets.iter().map(|(partition, _)| *partition).collect_tree();
    let (ends, mut lagging) = (
        cx.coordinators.end_offsets(&all, End::HighWatermark, cx.host.clock.monotonic() + LEADER_TIME_MAX).await,
        BTreeSet::new(),
    );
    for (partition, behind) in &mut offsets {
        behind.lag = ends.get(partition).and_then(|end| end.ok()).map(|end| (end - behind.offset).max(0));
        behind.lag_ms = behind.lag.filter(|lag| *lag == 0);
        lagging.extend((behind.lag > Some(0)).then_some(*partition));
    }
    let starts = cx.coordinators.end_offsets(&lagging, End::Start, cx.host.clock.monotonic() + LEADER_TIME_MAX).await;
    for (partition, behind) in offsets.into_iter().filter(|(_, behind)| behind.lag > Some(0)) {
        behind.unread = starts.get(&partition).and_then(|start| start.ok()).map(|start| start.max(behind.offset));
    }
}

/// Collects the committed offsets of locally coordinated groups, page by page.
async fn survey(cx: &RequestContext) -> Vec<Group> {
    let mut groups = Vec::new();
    for (_, shard) in cx.coordinators.groups.all() {
        let mut after = None;
        // A coordinator that is loading or has moved is skipped in this scrape.
        while let Ok(Answer::Surveyed(page)) = shard.ask(Command::Survey(after.take())).await {
            after = page.groups.last().map(|last| last.group.clone());
            groups.extend(page.groups.into_iter().filter_map(shown));
            if page.is_last || after.is_none() {
                break;
            }
        }
    }
    choose_detailed(&mut groups, OFFSETS_MAX);
    groups
}

/// Gives groups series by partition as long as their offsets fit into `room`.
fn choose_detailed(groups: &mut [Group], mut room: usize) {
    for group in groups {
        group.is_detailed = group.offsets.len() <= room;
        room -= if group.is_detailed { group.offsets.len() } else { 0 };
    }
}

/// Returns a group's series; None for one without members and offsets.
fn shown(surveyed: Surveyed) -> Option<Group> {
    if surveyed.offsets.is_empty() && surveyed.members == 0 {
        return None;
    }
    let behind =
        |(topic, index, offset)| Behind { place: (topic, index), offset, lag: None, unread: None, lag_ms: None };
    let mut offsets: Vec<Behind> = surveyed.offsets.into_iter().map(behind).collect();
    offsets.sort_by(|left, right| left.place.cmp(&right.place));
    Some(Group { id: surveyed.group, members: surveyed.members, offsets, is_detailed: false })
}

#[cfg(test)]
mod tests {
    use super::{Behind, Found, Group, Lags, choose_detailed};
    use ottla_host::Monotonic;
    use ottla_host::metric::{Registry, Scrape};
    use std::sync::Arc;

    #[test]
    fn groups_beyond_the_limit_keep_their_lag_by_topic() {
        let behind = |index| Behind { place: ("t".into(), index), offset: 1, lag: Some(5), unread: None, lag_ms: None };
        let group =
            |id: &str| Group { id: id.into(), members: 0, offsets: vec![behind(0), behind(1)], is_detailed: false };
        let mut groups = vec![group("a"), group("b")];
        choose_detailed(&mut groups, 3);
        let lags = Lags { found: Arc::new(Found { groups, ..Found::default() }).into() };
        let registry = Registry::new();
        registry.register(Box::new(move |scrape: &mut Scrape<'_>| lags.collect(scrape)));
        let text = registry.text(Monotonic(0));
        assert!(text.contains("lag{consumergroup=\"a\"") && !text.contains("lag{consumergroup=\"b\""), "{text}");
        assert!(text.contains("lag_sum{consumergroup=\"b\",topic=\"t\"} 10\n"), "{text}");
        assert!(text.contains("\nottla_consumergroups_without_partition_series 1\n"), "{text}");
        let coarse = registry.text_without(Monotonic(0), &["partition"]);
        assert!(coarse.contains("lag_sum{consumergroup=\"a\"") && !coarse.contains("partition=\""), "{coarse}");
    }
}
