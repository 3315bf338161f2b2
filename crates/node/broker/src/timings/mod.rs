//! Where the time of requests goes. A sample of requests is timed stage by stage, for metrics, traces, `ottla why-slow`
//! and the console. `clients` counts who sends the requests.

pub(crate) mod clients;
pub(crate) mod collector;
mod otlp;
pub(crate) mod protobuf;
mod sampler;
mod timeline;
pub(crate) mod traces;

pub(crate) use otlp::Origin;
use ottla_client::admin::{RequestTimes, TimeSum, TimingsDescription};
use ottla_host::metric::{Histogram, SharedCounter};
use ottla_host::{Monotonic, WallClock};
use ottla_wire::ids::BrokerId;
use parking_lot::Mutex;
pub(crate) use sampler::Dice;
use sampler::Sampler;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use timeline::Stages;
pub(crate) use timeline::{FETCH_CONSUMER, FETCH_FOLLOWER, Sender, Stopwatch, Timeline};
use traces::Traces;

/// The kinds of requests whose stages are kept. Each takes about 80 KB once it is scraped.
const KEPT: [&str; 7] = ["Produce", "Fetch", FETCH_CONSUMER, FETCH_FOLLOWER, "Metadata", "OffsetCommit", "ShareFetch"];
/// The kinds that a description has. It must fit into a string of the protocol.
const DESCRIBED: [&str; 2] = ["Produce", FETCH_CONSUMER];
/// Classes of durations: four for each doubling from 16 µs to a minute.
const CLASSES: usize = 88;

/// The timings of one broker since its start. Lock order: each lock is a leaf.
pub(crate) struct Timings {
    started: WallClock,
    sampler: Sampler,
    /// In the order of [`KEPT`].
    kinds: [OnceLock<Box<OfKind>>; KEPT.len()],
    /// Waits of producers, by the follower that was the last to confirm their records.
    waits: Mutex<BTreeMap<BrokerId, TimeSum>>,
    copies: SharedCounter,
    copy_micros: SharedCounter,
    memory_waits: OnceLock<Box<dyn Fn() -> usize + Send + Sync>>,
    /// Unset unless requests are traced.
    traces: OnceLock<Arc<Traces>>,
    /// Lists the other servers of this process that are down.
    pub(crate) server_outages: OnceLock<fn() -> Vec<String>>,
    /// Why the data ends with the container of this process.
    pub(crate) unused_mount: OnceLock<String>,
}

/// The stages of one kind of request, in microseconds.
#[derive(Default)]
pub(crate) struct OfKind {
    pub(crate) read: Histogram,
    pub(crate) request_queue: Histogram,
    pub(crate) local: Histogram,
    pub(crate) remote: Histogram,
    pub(crate) response_queue: Histogram,
    pub(crate) send: Histogram,
    /// From the arrival to the response.
    pub(crate) total: Histogram,
    /// For each class of durations, the number of requests and the sums of their five stages. Unlike separate
    /// quantiles, they show which stage makes the slowest requests slow.
    classes: Mutex<Vec<(u64, [u64; 5])>>,
}

impl Timings {
    pub(crate) fn new(started: WallClock) -> Timings {
        Timings {
            server_outages: OnceLock::new(),
            unused_mount: OnceLock::new(),
            started,
            sampler: Sampler::default(),
            kinds: Default::default(),
            waits: Mutex::default(),
            copies: SharedCounter::new(),
            copy_micros: SharedCounter::new(),
            memory_waits: OnceLock::new(),
            traces: OnceLock::new(),
        }
    }

    /// Returns for how many requests one that has arrived `now` stands, or None if it is not timed.
    pub(crate) fn choose(&self, dice: &mut Dice, now: Monotonic) -> Option<u64> {
        self.sampler.choose(dice, now)
    }

    /// Counts a request whose response is sent.
    pub(crate) fn record(&self, timeline: &Timeline) {
        let (stages, weight) = (timeline.stages(), timeline.weight);
        let is_of_fetch = [FETCH_CONSUMER, FETCH_FOLLOWER].contains(&timeline.request);
        for (name, kind) in KEPT.iter().zip(&self.kinds) {
            if *name == timeline.request || (is_of_fetch && *name == "Fetch") {
                kind.get_or_init(Box::default).record(&stages, class_of(timeline.delay()), weight);
            }
        }
        if let Some(follower) = timeline.follower {
            let mut waits = self.waits.lock();
            let sum = waits.entry(follower).or_default();
            sum.count += weight;
            sum.micros += weight * stages.remote;
        }
        if let Some(traces) = self.traces() {
            traces.offer(timeline);
        }
    }

    /// Counts an append of records that were copied from a leader.
    pub(crate) fn record_copy(&self, took: Duration) {
        self.copies.add(1);
        self.copy_micros.add(u64::try_from(took.as_micros()).unwrap_or(0));
    }

    /// Returns the kinds of requests that have occurred.
    pub(crate) fn kinds(&self) -> impl Iterator<Item = (&'static str, &OfKind)> {
        KEPT.into_iter().zip(&self.kinds).filter_map(|(name, kind)| Some((name, &**kind.get()?)))
    }

    /// Returns the waits of producers by follower.
    pub(crate) fn waits(&self) -> Vec<(BrokerId, TimeSum)> {
        self.waits.lock().iter().map(|(follower, sum)| (*follower, *sum)).collect()
    }

    /// Returns the appends of copied records.
    pub(crate) fn copies(&self) -> TimeSum {
        TimeSum { count: self.copies.get(), micros: self.copy_micros.get() }
    }

    /// Takes the function that counts the requests which wait for memory.
    pub(crate) fn count_memory_waits_by(&self, count: Box<dyn Fn() -> usize + Send + Sync>) {
        self.memory_waits.get_or_init(|| count);
    }

    /// Returns the number of requests that wait for memory.
    pub(crate) fn memory_waits(&self) -> usize {
        self.memory_waits.get().map_or(0, |count| count())
    }

    /// Offers each timed request to `traces` from now on. Call it only once.
    pub(crate) fn trace_to(&self, traces: Arc<Traces>) {
        let is_first = self.traces.set(traces).is_ok();
        debug_assert!(is_first, "a broker has one collector");
    }

    /// Returns the queue of traces, if requests are traced.
    pub(crate) fn traces(&self) -> Option<&Traces> {
        self.traces.get().map(|traces| &**traces)
    }

    /// Returns the counters for a client.
    pub(crate) fn describe(&self) -> TimingsDescription {
        let mut description = TimingsDescription::default();
        description.started = self.started;
        for (name, kind) in self.kinds().filter(|(name, _)| DESCRIBED.contains(name)) {
            for (class, (count, micros)) in (0..).zip(kind.classes.lock().iter().copied()) {
                if count > 0 {
                    description.requests.push(RequestTimes { request: name.to_owned(), class, count, micros });
                }
            }
        }
        description.waits = self.waits();
        description.copies = self.copies();
        description
    }
}

impl OfKind {
    fn record(&self, stages: &Stages, class: usize, weight: u64) {
        self.read.record_times(stages.read, weight);
        self.request_queue.record_times(stages.request_queue, weight);
        self.local.record_times(stages.local, weight);
        self.remote.record_times(stages.remote, weight);
        self.response_queue.record_times(stages.response_queue, weight);
        self.send.record_times(stages.send, weight);
        self.total.record_times(stages.request_queue + stages.local + stages.remote + stages.response_queue, weight);
        let mut classes = self.classes.lock();
        classes.resize(CLASSES, Default::default());
        let (count, sums) = &mut classes[class];
        *count += weight;
        for (sum, micros) in sums.iter_mut().zip(stages.five()) {
            *sum = sum.saturating_add(weight * micros);
        }
    }
}

/// Returns the class of a duration. The highest three bits of the duration choose it.
fn class_of(micros: u64) -> usize {
    let micros = micros.max(16);
    let class = u64::from(micros.ilog2() - 4) * 4 + ((micros >> (micros.ilog2() - 2)) & 3);
    usize::try_from(class).unwrap_or(CLASSES).min(CLASSES - 1)
}

#[cfg(test)]
mod tests {
    use super::{DESCRIBED, Timeline, Timings, class_of};
    use ottla_host::{Monotonic, WallClock};

    #[test]
    fn slower_requests_have_higher_classes() {
        assert_eq!([0, 16, 19, 20, 31, 32, 1000, u64::MAX].map(class_of), [0, 0, 0, 1, 3, 4, 23, 87]);
    }

    #[test]
    fn description_of_a_long_and_busy_life_fits_into_a_string_of_the_protocol() {
        let timings = Timings::new(WallClock(0));
        for (request, step) in DESCRIBED.into_iter().flat_map(|name| (0..120).map(move |step| (name, step))) {
            let at = |share: f64| Monotonic((share * 2_000.0 * 1.15_f64.powi(step)) as u64);
            let read = Timeline { request, weight: 1 << 32, arrived: at(1.0), begun: at(2.0), ..Timeline::default() };
            timings.record(&Timeline { waits: Some(at(3.0)), ended: at(4.0), sent: at(5.0), ..read });
        }
        let description = timings.describe();
        assert!(description.requests.len() > 160 && description.to_string().len() < 24_000);
    }
}
