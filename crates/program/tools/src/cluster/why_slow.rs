//! `ottla why-slow`: watches the running brokers for some seconds, and prints where the time of requests goes.

use crate::connection::{Bootstrap, limit_waits};
use crate::failure::Failure;
use crate::output::json;
use crate::{output, units};
use ottla_balance::timings::{Latency, Measured, Response, STAGES, Window, causes, millis};
use ottla_client::admin::{Brokers, Timings, Topics};
use ottla_client::{Admin, RequestError, Wait};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// The help text of --command-config.
const RIGHTS: &str = "A properties file with settings of the client. The user needs `DescribeConfigs` on the cluster";
/// Pause between two requests to a broker.
const PAUSE: Duration = Duration::from_millis(250);
/// Time after which a broker counts as silent, unless the properties name another.
const TIMEOUT_MS: &str = "5000";
/// Names of the stages of a fetch. The wait for records is left out.
const FETCH_STAGES: [&str; 5] = ["read", "queue", "read the log", "", "send"];

/// Say why requests are slow: watches all brokers while the clients go on, and names the broker, the stage and what to do.
#[derive(clap::Args, Debug)]
#[command(mut_arg("command_config", |option| option.help(RIGHTS)))]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// How long to watch, such as 30s or 2min.
    #[arg(long, default_value = "5", value_parser = watching_time)]
    seconds: Duration,
    /// A stage is slow if the slowest hundredth of requests spends so many milliseconds in it, or a time such as 0.5s.
    #[arg(long, default_value = "50", value_parser = units::milliseconds)]
    slow_ms: Duration,
}

fn watching_time(text: &str) -> Result<Duration, &'static str> {
    Some(units::measuring_time(text)?).filter(|time| time.as_secs() > 0).ok_or("the shortest time is 1s")
}

/// Prints the causes, and then the figures of each broker.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let mut properties = arguments.bootstrap.properties()?;
    limit_waits(&mut properties, TIMEOUT_MS);
    let admin = arguments.bootstrap.admin_with(&properties)?;
    let mut ids: Vec<BrokerId> = admin.list(Brokers::all()).wait()?.iter().map(|broker| broker.id).collect();
    ids.sort_unstable();
    let out_of_sync = out_of_sync(&admin)?;
    output::line(format_args!("Watching {} for {} s.\n", named(&ids), arguments.seconds.as_secs_f64()));
    let brokers = watch_all(&admin, &ids, arguments.seconds)?;
    let slow_ms = u32::try_from(arguments.slow_ms.as_millis()).unwrap_or(u32::MAX);
    let found = causes(&brokers, slow_ms.into());
    let listed = found.iter().map(|it| json!({ "summary": it.sentence, "evidence": it.evidence, "remedy": it.remedy }));
    json::whole(|| {
        json!({
            "causes": listed.collect::<Value>(),
            "out_of_sync": json::ids(&out_of_sync),
            "brokers": brokers.iter().map(as_json).collect::<Value>(),
        })
    });
    for cause in &found {
        output::line(format_args!("{}.\n  {}\n  {}\n", cause.sentence, cause.evidence, cause.remedy));
    }
    if found.is_empty() {
        output::line(format_args!("{}\n", nothing_slow(&brokers, slow_ms)));
    }
    if !out_of_sync.is_empty() {
        let text = "are not in sync, so they delay no producer. ottla topics --describe --under-replicated-partitions";
        output::line(format_args!("Some replicas on {} {text} lists them.\n", named(&out_of_sync)));
    }
    brokers.iter().for_each(print_figures);
    print_limits(&brokers);
    Ok(())
}

/// Returns the brokers that have replicas outside of an ISR.
fn out_of_sync(admin: &Admin) -> Result<Vec<BrokerId>, Failure> {
    let mut ids = Vec::new();
    for partition in admin.list(Topics::all()).wait()?.iter().flat_map(|topic| &topic.partitions) {
        ids.extend(partition.replicas.iter().filter(|id| !partition.isr.contains(id)));
    }
    ids.sort_unstable();
    ids.dedup();
    Ok(ids)
}

/// Watches each broker on a thread of its own, so that a slow one does not delay the requests to others.
fn watch_all(admin: &Admin, ids: &[BrokerId], time: Duration) -> Result<Vec<Measured>, Failure> {
    std::thread::scope(|scope| {
        let threads: Vec<_> = ids.iter().map(|id| scope.spawn(move || watch(admin, *id, time))).collect();
        let mut brokers = Vec::new();
        for (broker, thread) in ids.iter().copied().zip(threads) {
            match thread.join().map_err(|_| Failure::new(format!("broker {broker} could not be watched")))? {
                Ok(measured) => brokers.push(measured),
                Err(error) if error.code() == Some(ErrorCode::CLUSTER_AUTHORIZATION_FAILED) => {
                    return Err(Failure::new(
                        "why-slow needs the right DescribeConfigs on the cluster: name a user who has it in --command-config",
                    ));
                }
                Err(error) => {
                    brokers.push(Measured { broker, response: Response::Never(reason(&error)), window: None })
                }
            }
        }
        Ok(brokers)
    })
}

fn reason(error: &RequestError) -> String {
    format!("A small request has failed: {}", error.to_string().trim_end_matches('.'))
}

/// Reads a broker's counters again and again. The first request is not timed, because it opens the connection.
fn watch(admin: &Admin, broker: BrokerId, time: Duration) -> Result<Measured, RequestError> {
    let first = admin.describe(Timings::of(broker)).wait()?;
    let (end, mut round_trips) = (Instant::now() + time, Vec::new());
    loop {
        std::thread::sleep(PAUSE);
        let sent = Instant::now();
        let last = admin.describe(Timings::of(broker)).wait()?;
        round_trips.push(u64::try_from(sent.elapsed().as_micros()).unwrap_or(u64::MAX));
        if Instant::now() >= end {
            round_trips.sort_unstable();
            let response = Response::After(round_trips[round_trips.len() / 2] as f64 / 1e3);
            let window = first.zip(last).map(|(first, last)| Window::between(&first, &last));
            return Ok(Measured { broker, response, window });
        }
    }
}

fn nothing_slow(brokers: &[Measured], slow_ms: u32) -> String {
    let windows = || brokers.iter().filter_map(|one| one.window.as_ref());
    if windows().next().is_none() {
        format!("All brokers respond to small requests within {slow_ms} ms.")
    } else if windows().all(|window| window.produce.is_none() && window.fetch.is_none()) {
        "No requests of producers or consumers were seen. Run this while the slow clients are at work.".to_owned()
    } else {
        format!(
            "No stage that was measured takes {slow_ms} ms. If clients wait longer, look at their linger.ms, \
             fetch.min.bytes and throttle times, and at the network to them."
        )
    }
}

fn print_figures(one: &Measured) {
    let Response::After(round_trip) = one.response else { return };
    output::line(format_args!("Broker {} responds to a small request in {}.", one.broker, millis(round_trip)));
    let Some(window) = &one.window else { return };
    print_latency("Produce requests", window.produce.as_ref(), &STAGES);
    print_latency("Fetches of consumers", window.fetch.as_ref(), &FETCH_STAGES);
}

fn print_latency(requests: &str, latency: Option<&Latency>, names: &[&str; 5]) {
    let Some(latency) = latency else { return };
    let told = |times: &[f64; 5]| {
        let stages = names.iter().zip(times).filter(|(name, _)| !name.is_empty());
        let stages: Vec<String> = stages.map(|(name, time)| format!("{name} {}", millis(*time))).collect();
        format!("{}: {}", millis(times.iter().sum()), stages.join(", "))
    };
    output::line(format_args!("  {requests} ({}) take {}.", latency.count, told(&latency.average)));
    output::line(format_args!("    The slowest 1 % take {}.", told(&latency.slowest)));
}

/// States what cannot be told about brokers without timings.
fn print_limits(brokers: &[Measured]) {
    let lacks_stages = |one: &&Measured| one.window.is_none() && matches!(one.response, Response::After(_));
    let ids: Vec<BrokerId> = brokers.iter().filter(lacks_stages).map(|one| one.broker).collect();
    if !ids.is_empty() {
        output::line(format_args!(
            "\nThe stages of requests are not known for {}: Apache Kafka does not report them to clients.\n\
             Only the time to respond, replicas out of sync, and waits of Ottla's leaders for such a broker show here.\n\
             Its stages are in JMX, under kafka.network:type=RequestMetrics: LocalTimeMs is append, RemoteTimeMs is replicate.",
            named(&ids)
        ));
    }
}

/// Returns "broker 1" or "brokers 1, 2".
fn named(ids: &[BrokerId]) -> String {
    let numbers: Vec<String> = ids.iter().map(BrokerId::to_string).collect();
    format!("broker{} {}", if ids.len() == 1 { "" } else { "s" }, numbers.join(", "))
}

fn as_json(one: &Measured) -> Value {
    let latency = |latency: &Latency, names: [&str; 5]| {
        let stages =
            |times: [f64; 5]| names.into_iter().zip(times).filter(|(name, _)| !name.is_empty()).collect::<Value>();
        json!({ "count": latency.count, "average_ms": stages(latency.average), "slowest_ms": stages(latency.slowest) })
    };
    json!({
        "id": one.broker.0,
        "response_ms": if let Response::After(ms) = one.response { Some(ms) } else { None },
        "produce": one.window.as_ref().and_then(|window| window.produce.as_ref()).map(|it| latency(it, STAGES)),
        "fetch": one.window.as_ref().and_then(|window| window.fetch.as_ref()).map(|it| latency(it, FETCH_STAGES)),
    })
}
