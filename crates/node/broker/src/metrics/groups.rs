//! How many groups this broker coordinates, by protocol and state.

use crate::api::context::RequestContext;
use crate::api::context::groups::{Answer, Command};
use ottla_host::metric::{Metric, Scrape, Unit};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Time limit of a refresh, so that a coordinator with a stalled disk cannot block the scrape.
const REFRESH_TIME_MAX: Duration = Duration::from_secs(1);

const GROUPS: Metric = Metric::gauge(
    "kafka_server_group_coordinator_metrics_group_count",
    Unit::Count,
    "Groups that this broker coordinates",
)
.with_labels(&["protocol"]);

const fn by_state(name: &'static str, doc: &'static str) -> Metric {
    Metric::gauge(name, Unit::Count, doc).with_labels(&["state"])
}

const fn classic(name: &'static str, doc: &'static str) -> Metric {
    Metric::gauge(name, Unit::Count, doc)
}

const CLASSIC: Metric = classic("kafka_coordinator_group_groupmetadatamanager_numgroups", "Classic groups");
/// The states of classic groups.
const CLASSIC_STATES: [(&str, Metric); 4] = [
    ("Empty", classic("kafka_coordinator_group_groupmetadatamanager_numgroupsempty", "Classic groups without members")),
    ("Stable", classic("kafka_coordinator_group_groupmetadatamanager_numgroupsstable", "Stable classic groups")),
    (
        "PreparingRebalance",
        classic(
            "kafka_coordinator_group_groupmetadatamanager_numgroupspreparingrebalance",
            "Classic groups that wait for their members to join",
        ),
    ),
    (
        "CompletingRebalance",
        classic(
            "kafka_coordinator_group_groupmetadatamanager_numgroupscompletingrebalance",
            "Classic groups that wait for their assignment",
        ),
    ),
];

/// The protocols with a metric of their own, and their states.
const BY_STATE: [(&str, Metric, &[&str]); 3] = [
    (
        "consumer",
        by_state("kafka_server_group_coordinator_metrics_consumer_group_count", "Consumer groups (KIP-848) by state"),
        &["Empty", "Assigning", "Reconciling", "Stable"],
    ),
    (
        "share",
        by_state("kafka_server_group_coordinator_metrics_share_group_count", "Share groups by state"),
        &["Empty", "Stable"],
    ),
    (
        "streams",
        by_state("kafka_server_group_coordinator_metrics_streams_group_count", "Streams groups by state"),
        &["Empty", "NotReady", "Assigning", "Reconciling", "Stable"],
    ),
];

/// The numbers of groups from the last refresh.
#[derive(Default)]
pub(crate) struct GroupCounts {
    /// By protocol and state. Lock order: a leaf.
    found: Mutex<BTreeMap<(&'static str, &'static str), usize>>,
}

impl GroupCounts {
    /// Counts the groups. On timeout, the previous values are kept.
    pub(crate) async fn refresh(&self, cx: &RequestContext) {
        let listed = cx.coordinators.all_groups(|| Command::List { states: BTreeSet::new(), types: BTreeSet::new() });
        let Some(answers) = cx.host.within(REFRESH_TIME_MAX, listed).await else { return };
        let mut found = BTreeMap::new();
        for answer in answers {
            // A coordinator that is loading or has moved is skipped in this scrape.
            let Ok(Answer::Listed(groups)) = answer else { continue };
            groups.iter().for_each(|group| *found.entry((group.kind, group.state)).or_default() += 1);
        }
        *self.found.lock() = found;
    }

    /// Exports the results of the last refresh.
    pub(crate) fn collect(&self, scrape: &mut Scrape<'_>) {
        let found = self.found.lock();
        for protocol in ["classic", "consumer", "share", "streams"] {
            let counts = found.iter().filter(|((kind, _), _)| *kind == protocol).map(|(_, count)| count);
            scrape.put(&GROUPS, &[protocol], counts.sum::<usize>() as f64);
        }
        let classic = |state| found.get(&("classic", state)).copied().unwrap_or(0) as f64;
        scrape.put(&CLASSIC, &[], CLASSIC_STATES.iter().map(|(state, _)| classic(*state)).sum());
        for (state, metric) in &CLASSIC_STATES {
            scrape.put(metric, &[], classic(*state));
        }
        for (protocol, metric, states) in &BY_STATE {
            for state in *states {
                scrape.put(metric, &[state], found.get(&(*protocol, *state)).copied().unwrap_or(0) as f64);
            }
        }
    }
}
