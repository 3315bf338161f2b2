//! Turns the stages of all brokers into sentences: which broker is slow, the evidence, and what to do.

use super::{Latency, WAIT, Window, average_ms, millis};
use ottla_client::admin::TimeSum;
use ottla_wire::ids::BrokerId;

/// Share of a leader's waiting time from which one follower is named as the cause.
const ONE_FOLLOWER: f64 = 0.75;

/// What is known of one broker.
#[derive(Clone, PartialEq, Debug)]
pub struct Measured {
    /// The broker.
    pub broker: BrokerId,
    /// How it responds to small requests.
    pub response: Response,
    /// None if it reports no stages, as Apache Kafka's brokers do not.
    pub window: Option<Window>,
}

/// How a broker responds to small requests.
#[derive(Clone, PartialEq, Debug)]
pub enum Response {
    /// The median time of a round trip, in ms.
    After(f64),
    /// It has not responded, for this reason.
    Never(String),
}

/// A reason why clients wait.
#[derive(Clone, PartialEq, Debug)]
pub struct Cause {
    /// The broker to look at.
    pub broker: BrokerId,
    /// What it adds to an average request, in ms.
    pub average_ms: f64,
    /// One sentence without a full stop.
    pub sentence: String,
    /// The figures behind it.
    pub evidence: String,
    /// What to do.
    pub remedy: &'static str,
}

/// A stage that can be a cause by itself: its place, the sentence after "Broker N", and the remedy.
type Rule = (usize, &'static str, &'static str);

const SENDS: &str =
    "Look at the network to the clients, and whether they read their sockets in time. The traces name them.";
const PRODUCE: [Rule; 4] = [
    (0, "receives requests slowly", "Look at the network from the producers, and at the CPU of both ends."),
    (
        2,
        "is slow to append",
        "Look at its disks with iostat -x. With flush.messages or ottla.durable.acks, each request waits for a sync. \
         If the disks are idle, look at its CPU, and for transactions at their coordinator.",
    ),
    (4, "waits for producers to take its responses", SENDS),
    QUEUE,
];
const FETCH: [Rule; 3] = [
    (
        2,
        "is slow to read records",
        "Consumers that are far behind read from the disks: look at them with iostat -x, and at the lag of groups.",
    ),
    (4, "waits for consumers to take its responses", SENDS),
    QUEUE,
];
const QUEUE: Rule = (
    1,
    "lets requests wait behind others of their connection",
    "Look for clients over a quota (ottla configs --describe --entity-type clients, and users), and at the broker's CPU.",
);
const SILENT: &str = "Look whether its process runs, at its log, and at the network to it. Producers with acks=all wait \
                      for it until it leaves the ISRs.";
const RESPOND: &str = "If the other brokers respond quickly, look at this one's CPU, memory and network. If all are \
                       alike, look at the network from here.";
const COPY_DISK: &str =
    "Look at its disks with iostat -x. Stopping this broker ends the waits, if ottla safe-to-stop agrees.";
const COPY_LINK: &str = "Look at its CPU and at the network between it and the leaders. If neither is busy, raise \
                         num.replica.fetchers on it.";
const FOLLOWERS: &str = "No single follower stands out. Look at this broker's network and CPU, at the disks of all \
                         brokers, and at followers that have just left the ISR.";

/// Returns what delays the slowest 1 % of requests by at least `slow_ms`, the worst first.
#[must_use]
pub fn causes(brokers: &[Measured], slow_ms: f64) -> Vec<Cause> {
    let mut found = Vec::new();
    for one in brokers {
        found.extend(response(one, slow_ms));
        found.extend(slow_copy(one.broker, brokers, slow_ms));
        let Some(window) = &one.window else { continue };
        if let Some(produce) = &window.produce {
            stages((one.broker, "produce requests"), produce, (&PRODUCE, slow_ms), &mut found);
            if produce.slowest[WAIT] >= slow_ms && slow_follower(window).is_none() {
                found.push(stage(
                    (one.broker, "produce requests"),
                    produce,
                    (WAIT, "waits for its followers", FOLLOWERS),
                ));
            }
        }
        if let Some(fetch) = &window.fetch {
            stages((one.broker, "fetches"), fetch, (&FETCH, slow_ms), &mut found);
        }
    }
    found.sort_by(|one, other| other.average_ms.total_cmp(&one.average_ms));
    found
}

fn response(one: &Measured, slow_ms: f64) -> Option<Cause> {
    let (average_ms, words, evidence, remedy) = match &one.response {
        Response::Never(reason) => (f64::INFINITY, "does not respond", format!("{reason}."), SILENT),
        Response::After(time) if *time >= slow_ms => {
            let evidence = format!("A small request takes {}.", millis(*time));
            (*time, "is slow to respond", evidence, RESPOND)
        }
        Response::After(_) => return None,
    };
    let sentence = format!("Broker {} {words}", one.broker);
    Some(Cause { broker: one.broker, average_ms, sentence, evidence, remedy })
}

fn stages(of: (BrokerId, &str), latency: &Latency, (rules, slow_ms): (&[Rule], f64), found: &mut Vec<Cause>) {
    let slow = || (0..latency.slowest.len()).filter(|at| latency.slowest[*at] >= slow_ms);
    for rule in rules.iter().filter(|rule| slow().any(|at| at == rule.0)) {
        // Requests also queue behind one that is slow in another stage, which is then the cause.
        if *rule != QUEUE || slow().count() == 1 {
            found.push(stage(of, latency, *rule));
        }
    }
}

fn stage((broker, requests): (BrokerId, &str), latency: &Latency, (at, words, remedy): Rule) -> Cause {
    let (average, slowest) = (millis(latency.average[at]), millis(latency.slowest[at]));
    Cause {
        broker,
        average_ms: latency.average[at],
        sentence: format!("Broker {broker} {words}"),
        evidence: format!("That takes {average} for its {requests} on average, and {slowest} for the slowest 1 %."),
        remedy,
    }
}

/// Returns the follower that a leader has waited for most of the time.
fn slow_follower(window: &Window) -> Option<(BrokerId, TimeSum)> {
    let produce = window.produce.as_ref()?;
    let all_micros = produce.average[WAIT] * produce.count as f64 * 1e3;
    window.waits.iter().copied().find(|(_, sum)| sum.micros as f64 >= ONE_FOLLOWER * all_micros)
}

fn slow_copy(follower: BrokerId, brokers: &[Measured], slow_ms: f64) -> Option<Cause> {
    let (mut waited, mut slowest, mut leaders) = (TimeSum::default(), 0.0_f64, Vec::new());
    for (leader, window) in brokers.iter().filter_map(|one| Some((one.broker, one.window.as_ref()?))) {
        let time = window.produce.map_or(0.0, |produce| produce.slowest[WAIT]);
        let Some((_, sum)) = slow_follower(window).filter(|(id, _)| *id == follower && time >= slow_ms) else {
            continue;
        };
        waited.count = waited.count.saturating_add(sum.count);
        waited.micros = waited.micros.saturating_add(sum.micros);
        slowest = slowest.max(time);
        leaders.push(leader.to_string());
    }
    let average = average_ms(waited)?;
    let place = format!("broker{} {}", if leaders.len() > 1 { "s" } else { "" }, leaders.join(", "));
    let (disk, remedy) = disk_of(follower, brokers, average);
    let (wait, slowest) = (millis(average), millis(slowest));
    Some(Cause {
        broker: follower,
        average_ms: average,
        sentence: format!("Broker {follower} is slow to copy"),
        evidence: format!("Producers with acks=all wait {wait} for it at {place}, the slowest 1 % {slowest}.{disk}"),
        remedy,
    })
}

/// Compares a follower's appends with those of the quickest other one. Returns a sentence and the remedy.
fn disk_of(follower: BrokerId, brokers: &[Measured], wait_ms: f64) -> (String, &'static str) {
    let appends = || brokers.iter().filter_map(|one| Some((one.broker, average_ms(one.window.as_ref()?.copies)?)));
    let Some((_, own)) = appends().find(|(id, _)| *id == follower) else { return (String::new(), COPY_LINK) };
    // A record waits for the append before its own, and for a fetch that skips a slow partition.
    if own < wait_ms / 5.0 {
        return (format!(" Its disk is not the cause: a write takes {}.", millis(own)), COPY_LINK);
    }
    let quickest = appends().filter(|(id, _)| *id != follower).min_by(|one, other| one.1.total_cmp(&other.1));
    let other = quickest.map(|(id, time)| format!(", that of broker {id} takes {}", millis(time)));
    (format!(" Its disk takes {} for a write{}.", millis(own), other.unwrap_or_default()), COPY_DISK)
}
