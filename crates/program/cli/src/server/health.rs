//! The findings as a metric. A thread surveys the cluster with the broker's own login, as long as the metrics are scraped.

use ottla_broker::Broker;
use ottla_client::{Client, ConnectError};
use ottla_health::facts::Facts;
use ottla_health::findings::{Finding, Kind, Severity, find};
use ottla_health::survey::{REQUEST_TIMEOUT_MS, Rounds, has_predecessors, pause};
use ottla_host::Host;
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_host::real::Runtime;
use ottla_metadata::settings::BrokerConfig;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

const FINDINGS: Metric = Metric::gauge(
    "ottla_health_findings",
    Unit::Count,
    "Findings of `ottla health` in the whole cluster, on the three running brokers with the lowest ids",
)
.with_labels(&["finding", "severity"]);
const FINDING_OBJECTS: Metric = Metric::gauge(
    "ottla_health_finding_objects",
    Unit::Count,
    "The same findings as `ottla_health_findings`, by their object",
)
.with_labels(&["finding", "severity", "object"]);

/// The brokers that survey. More would only repeat the same requests.
const SURVEYORS: usize = 3;
/// The thread ends when no scrape has come for this long.
const UNSCRAPED_MAX: Duration = Duration::from_secs(600);
/// A round that takes longer counts as failed, so that its predecessor's findings do not pass for current.
const ROUND_MAX: Duration = Duration::from_secs(120);

/// The objects that one name and severity of a finding have series for. All further ones share the object [`OTHERS`].
const OBJECTS_MAX: usize = 20;
const OTHERS: &str = "*";

/// The findings by name and severity, and then by object.
type Counts = BTreeMap<(String, Severity), BTreeMap<String, u32>>;

struct Watch {
    node: BrokerId,
    interval: Duration,
    settings: BTreeMap<String, String>,
    shared: Mutex<Shared>,
}

#[derive(Default)]
struct Shared {
    /// The last scrape. None while no thread runs.
    scraped: Option<Instant>,
    /// None until a round has ended.
    counts: Option<Counts>,
}

/// What the thread keeps between rounds.
#[derive(Default)]
struct Memory {
    client: Option<Client>,
    rounds: Rounds,
    facts: Facts,
}

/// Adds the metric to a node with the broker role. Nothing runs before the first scrape.
pub(super) fn add_metric(config: &BrokerConfig, broker: &Broker) {
    let interval = Duration::from_millis(config.number("ottla.health.interval.ms").unsigned_abs());
    let Some(settings) = broker.own_client_settings().filter(|_| !interval.is_zero()) else { return };
    let watch = Arc::new(Watch { node: config.node_id, interval, settings, shared: Mutex::default() });
    broker.add_metrics(Box::new(move |scrape: &mut Scrape<'_>| watch.collect(scrape)));
}

impl Watch {
    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A thread that cannot start leaves the finding `not-checked`, and the next scrape tries again.
    fn collect(self: &Arc<Self>, scrape: &mut Scrape<'_>) {
        let mut shared = self.shared();
        let watch = self.clone();
        let start = || std::thread::Builder::new().name("health".to_owned()).spawn(move || watch.run());
        if shared.scraped.is_some() || start().is_ok() {
            shared.scraped = Some(Instant::now());
        }
        for ((name, severity), objects) in shared.counts.as_ref().unwrap_or(&not_checked(1)) {
            scrape.put(&FINDINGS, &[name, severity.name()], f64::from(objects.values().sum::<u32>()));
            for (object, count) in objects {
                scrape.put(&FINDING_OBJECTS, &[name, severity.name(), object], f64::from(*count));
            }
        }
    }

    fn run(&self) {
        if let Ok(runtime) = Runtime::start(1) {
            runtime.block_on(Box::pin(self.survey(&runtime.host())));
        }
        *self.shared() = Shared::default();
    }

    async fn survey(&self, host: &Host) {
        let mut memory = Memory::default();
        while self.shared().scraped.is_some_and(|at| at.elapsed() < UNSCRAPED_MAX) {
            let begun = Instant::now();
            let round = host.within(ROUND_MAX, Box::pin(self.round(host, &mut memory))).await;
            let unreachable = |error: ConnectError| {
                tracing::info!(%error, "ottla_health_findings is unknown, because the broker's own client has failed");
                counts(&find(&Facts { fault: Some(error.to_string()), ..Facts::default() }))
            };
            self.shared().counts = round.map(|counts| counts.unwrap_or_else(unreachable));
            host.sleep(self.interval.max(pause(begun.elapsed(), &memory.facts))).await;
        }
    }

    async fn round(&self, host: &Host, memory: &mut Memory) -> Result<Counts, ConnectError> {
        // A client that has failed is dropped, so that the next one reads renewed certificates.
        let client = match memory.client.take() {
            Some(client) => client,
            None => Box::pin(self.client_config(host).connect()).await?,
        };
        if Box::pin(has_predecessors(host, &client.admin(), self.node, SURVEYORS)).await {
            *memory = Memory { client: Some(client), ..Memory::default() };
            return Ok(Counts::new());
        }
        let facts = memory.rounds.read(host, &client, &memory.facts).await?;
        memory.facts = facts;
        memory.client = Some(client);
        Ok(counts(&find(&memory.facts)))
    }

    fn client_config(&self, host: &Host) -> ottla_client::Config {
        let config = Client::config().set_all(&self.settings);
        let config = config.set("client.id", "ottla-health").host(host.clone()).connect_timeout(Duration::ZERO);
        config.set("request.timeout.ms", REQUEST_TIMEOUT_MS).set("default.api.timeout.ms", 2 * REQUEST_TIMEOUT_MS)
    }
}

/// This series is always there, so that a healthy cluster differs from one that nothing surveys.
fn not_checked(count: u32) -> Counts {
    Counts::from([((Kind::NotChecked.name(), Severity::Unknown), BTreeMap::from([(String::new(), count)]))])
}

fn counts(findings: &[Finding]) -> Counts {
    let mut counts = not_checked(0);
    for finding in findings {
        let objects = counts.entry((finding.kind.name(), finding.severity)).or_default();
        let object =
            Some(finding.object.name()).filter(|name| objects.len() < OBJECTS_MAX || objects.contains_key(name));
        *objects.entry(object.unwrap_or_else(|| OTHERS.to_owned())).or_default() += 1;
    }
    counts
}

#[cfg(test)]
mod tests {
    use super::{Finding, Kind, OBJECTS_MAX, OTHERS, Severity, counts};
    use ottla_health::findings::Object;

    #[test]
    fn objects_beyond_the_limit_share_one_series() {
        let finding = |number: usize| Finding {
            kind: Kind::QueryWaiting,
            severity: Severity::Warning,
            object: Object::Job(format!("q{number}")),
            affected: Vec::new(),
            sentence: String::new(),
            evidence: String::new(),
            command: String::new(),
        };
        let all = counts(&Vec::from_iter((0..OBJECTS_MAX + 5).map(finding)));
        let objects = &all[&("query-waiting".to_owned(), Severity::Warning)];
        assert_eq!((objects.len(), objects["q0"], objects[OTHERS]), (OBJECTS_MAX + 1, 1, 5));
    }
}
