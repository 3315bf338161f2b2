//! Where the time of brokers' requests goes, between two readings of their counters, and what causes it. The console and
//! `ottla why-slow` show the same figures and sentences.

mod causes;
#[cfg(test)]
mod tests;

pub use causes::{Cause, Measured, Response, causes};
use ottla_client::admin::{RequestTimes, TimeSum, TimingsDescription};
use ottla_wire::ids::BrokerId;

/// Names of the stages of a produce request.
pub const STAGES: [&str; 5] = ["read", "queue", "append", "replicate", "send"];
/// Place of the stage in which a produce request waits for followers, and a fetch for records.
const WAIT: usize = 3;

/// A broker's requests during some time.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct Window {
    /// None if there were no produce requests.
    pub produce: Option<Latency>,
    /// None if consumers did not fetch. The wait for records counts as zero.
    pub fetch: Option<Latency>,
    /// Waits of produce requests, by the follower that was the last to confirm their records.
    pub waits: Vec<(BrokerId, TimeSum)>,
    /// The broker's own appends as a follower.
    pub copies: TimeSum,
}

/// Average milliseconds of one kind of request in each of the [`STAGES`].
#[derive(Clone, Copy, Default, PartialEq, Debug)]
pub struct Latency {
    /// Number of requests.
    pub count: u64,
    /// Of all of them.
    pub average: [f64; 5],
    /// Of the slowest 1 % of them.
    pub slowest: [f64; 5],
}

impl Window {
    /// Returns what happened between two readings. If the broker has restarted meanwhile, it covers the time since then.
    #[must_use]
    pub fn between(earlier: &TimingsDescription, later: &TimingsDescription) -> Window {
        let zero = TimingsDescription::default();
        let earlier = if earlier.started == later.started { earlier } else { &zero };
        let mut waits = Vec::new();
        for (follower, sum) in &later.waits {
            let before = earlier.waits.iter().find(|(other, _)| other == follower).map(|(_, sum)| *sum);
            let grown = growth(before.unwrap_or_default(), *sum);
            waits.extend((grown.count > 0).then_some((*follower, grown)));
        }
        let mut fetch = Latency::between(earlier, later, "FetchConsumer");
        if let Some(fetch) = &mut fetch {
            (fetch.average[WAIT], fetch.slowest[WAIT]) = (0.0, 0.0);
        }
        let copies = growth(earlier.copies, later.copies);
        Window { produce: Latency::between(earlier, later, "Produce"), fetch, waits, copies }
    }
}

impl Latency {
    /// A broker lists its classes in ascending order.
    fn between(earlier: &TimingsDescription, later: &TimingsDescription, request: &str) -> Option<Latency> {
        let mut classes = Vec::new();
        for now in later.requests.iter().rev().filter(|times| times.request == request) {
            let is_same = |times: &&RequestTimes| times.request == request && times.class == now.class;
            let (count, micros) = earlier.requests.iter().find(is_same).map_or((0, [0; 5]), |t| (t.count, t.micros));
            if now.count > count {
                let millis: [f64; 5] = std::array::from_fn(|at| now.micros[at].saturating_sub(micros[at]) as f64 / 1e3);
                classes.push((now.count - count, millis));
            }
        }
        let count = classes.iter().fold(0, |sum: u64, (count, _)| sum.saturating_add(*count));
        (count > 0).then(|| Latency {
            count,
            average: average_of_first(&classes, count),
            slowest: average_of_first(&classes, count.div_ceil(100)),
        })
    }

    /// Returns the average time of the slowest 1 %, in ms.
    #[must_use]
    pub fn slowest_ms(&self) -> f64 {
        self.slowest.iter().sum()
    }
}

/// Returns the average stages of the first `wanted` requests. Each class has a count and the sums of its stages.
fn average_of_first(classes: &[(u64, [f64; 5])], wanted: u64) -> [f64; 5] {
    let (mut left, mut average) = (wanted, [0.0; 5]);
    for (count, sums) in classes {
        let taken = left.min(*count);
        left -= taken;
        for (stage, sum) in average.iter_mut().zip(sums) {
            *stage += sum / *count as f64 * (taken as f64 / wanted as f64);
        }
    }
    average
}

fn growth(before: TimeSum, now: TimeSum) -> TimeSum {
    TimeSum { count: now.count.saturating_sub(before.count), micros: now.micros.saturating_sub(before.micros) }
}

/// Returns the average of the events in ms, or None if there were none.
#[must_use]
pub fn average_ms(sum: TimeSum) -> Option<f64> {
    (sum.count > 0).then(|| sum.micros as f64 / sum.count as f64 / 1e3)
}

/// Formats milliseconds with at least two significant digits from 0.1 ms on.
#[must_use]
pub fn millis(time: f64) -> String {
    match time {
        ..1.0 => format!("{time:.2} ms"),
        ..10.0 => format!("{time:.1} ms"),
        ..10_000.0 => format!("{time:.0} ms"),
        _ => format!("{:.0} s", time / 1e3),
    }
}
