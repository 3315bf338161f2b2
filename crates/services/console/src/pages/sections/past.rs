//! The length of time that plots show, and the past of a topic, which its log knows.

use crate::cluster::facts::TopicFacts;
use crate::cluster::history::Window;
use crate::parts::PageAddress;
use crate::visit::PageContext;
use maud::{Html, html};
use ottla_client::admin::{At, LogOffsets};
use ottla_client::{Admin, TopicPartition, pipelined};
use ottla_host::{CollectTree, WallClock};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The value of `span`, the label, and the points of each choice.
const SPANS: [(&str, &str, Window); 3] = [
    ("", "10 min", Window { step_ms: 10_000, points: 60 }),
    ("hour", "1 h", Window { step_ms: 60_000, points: 60 }),
    ("day", "24 h", Window { step_ms: 720_000, points: 120 }),
];
/// The points of the small lines in tables.
pub(crate) const SPARK: Window = Window { step_ms: 10_000, points: 30 };
pub(crate) const SPARK_LABEL: &str = "Last 5 min";
/// Longest time that one request spends on the past of a topic. A refresh goes on from there.
const SEARCH_MAX: Duration = Duration::from_millis(500);
/// Topics with more partitions have only the history of the survey, because each point is a search in each partition.
const PARTITIONS_MAX: usize = 200;
/// The points that are searched at once. Other pages wait behind the searches that a page has left unfinished.
const POINTS_AT_ONCE: usize = 15;
const SUMS_MAX: usize = 10_000;

/// For a topic and a time, the sum of the offsets that its partitions had. None if a search has failed.
#[derive(Default)]
struct Sums(Mutex<BTreeMap<Moment, Option<i64>>>);

/// A topic and a time.
type Moment = (Arc<str>, i64);

/// Returns the window that the query names.
pub(crate) fn window(place: &PageAddress) -> Window {
    SPANS.iter().find(|(value, ..)| *value == place.parameter("span")).unwrap_or(&SPANS[0]).2
}

/// Renders the heading above plots, with the choice of their length.
pub(crate) fn heading(place: &PageAddress, title: &str) -> Html {
    let chosen = window(place).step_ms;
    html! {
        h2 { (title) small.spans {
            @for (value, label, window) in SPANS { " " a href=(place.with(&[("span", value)])) aria-current=[(window.step_ms == chosen).then_some("true")] { (label) } }
        } }
    }
}

/// Fills the gaps of a topic's rate from the timestamps in its log, the newest first.
pub(crate) async fn fill(cx: &PageContext, topic: &TopicFacts, now: WallClock, points: &mut [f32]) {
    let (Ok(admin), window, sums) = (cx.admin().await, window(&cx.place), cx.cluster.kept::<Sums>()) else { return };
    if topic.partitions.len() > PARTITIONS_MAX {
        return;
    }
    let gaps = (0..).zip(points.iter_mut().rev()).skip(1).filter(|(_, point)| point.is_nan());
    let mut gaps = Vec::from_iter(gaps.map(|(back, point)| (window.time(now, back), point)));
    let fill = async {
        for some in gaps.chunks_mut(POINTS_AT_ONCE) {
            let mut times = Vec::from_iter(some.iter().flat_map(|(to, _)| [*to, *to - window.step_ms]));
            times.dedup();
            let found = pipelined(times.iter().map(|time| sums.get(&admin, topic, *time))).await;
            let found: BTreeMap<_, _> = times.into_iter().zip(found).collect_tree();
            let sum = |time: i64| found.get(&time).copied().flatten();
            for (to, point) in some {
                if let Some((first, last)) = sum(*to - window.step_ms).zip(sum(*to)) {
                    **point = (last - first).max(0) as f32 * 1000.0 / window.step_ms as f32;
                }
            }
        }
    };
    cx.host.within(SEARCH_MAX, Box::pin(fill)).await;
}

impl Sums {
    async fn get(&self, admin: &Admin, topic: &TopicFacts, time: i64) -> Option<i64> {
        let key = (topic.name.clone(), time);
        if let Some(sum) = self.0.lock().get(&key) {
            return *sum;
        }
        let sum = Box::pin(sum_at(admin, topic, time)).await;
        let mut sums = self.0.lock();
        if sums.len() >= SUMS_MAX {
            sums.clear();
        }
        sums.insert(key, sum);
        sum
    }
}

async fn sum_at(admin: &Admin, topic: &TopicFacts, time: i64) -> Option<i64> {
    let places = (0..).zip(&topic.partitions).map(|(number, _)| TopicPartition::new(&*topic.name, number));
    let offsets = LogOffsets::of(places, At::Time(time));
    let mut sum = 0_i64;
    for (found, partition) in admin.describe(offsets).await.ok()?.into_values().zip(&topic.partitions) {
        sum = sum.saturating_add(found.ok()?.map_or(partition.log?.end, |found| found.offset));
    }
    Some(sum)
}
