//! The survey: a task that reads the state of a cluster round after round, and publishes each result as facts.

mod connectors;
mod kept;
mod logins;

use super::clients::Clients;
use super::facts::{Facts, Gap, Subject};
use super::history::{self, BEHIND, History, LAG, Series, Window};
use super::view::Views;
use crate::settings::ClusterConfig;
use kept::Kept;
use ottla_client::{Client, ConnectError};
use ottla_health::survey::{Rounds, StatusTopics, pause};
use ottla_host::{Host, Monotonic, WallClock};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};

/// The least pause while nobody looks.
const PAUSE_IDLE: Duration = Duration::from_secs(60);
/// Time after a request for which a person counts as looking.
const LOOKING: Duration = Duration::from_secs(30);

/// What the task and the pages share.
#[derive(Default)]
pub(super) struct Survey {
    pub(super) latest: watch::Sender<Latest>,
    pub(super) demand: Mutex<Demand>,
    /// Has the task look at the demand again.
    pub(super) wake: Notify,
    pub(super) past: Arc<Mutex<Past>>,
    pub(super) views: Views,
}

/// The result of the latest round.
#[derive(Clone)]
pub(super) struct Latest {
    /// An error only if no round has succeeded.
    pub(super) facts: Result<Arc<Facts>, String>,
    /// None if no broker has listed its clients.
    pub(super) clients: Option<Arc<Clients>>,
    /// When the round began. None before the first one has ended.
    pub(super) begun: Option<Monotonic>,
    /// When the next round begins if a person looks.
    pub(super) due: Monotonic,
}

/// When pages have last needed facts.
#[derive(Clone, Copy, Default)]
pub(super) struct Demand {
    pub(super) looked: Monotonic,
    pub(super) changed: Monotonic,
    /// Whether the rounds keep their pace while nobody looks.
    pub(super) is_constant: bool,
}

/// The history of a cluster.
#[derive(Default)]
pub(super) struct Past {
    /// The rounds of this process.
    pub(super) own: History,
    /// What the console's topic had at the start.
    pub(super) earlier: History,
    pub(super) is_kept: bool,
}

/// What the task remembers between rounds.
#[derive(Default)]
struct Memory {
    facts: Arc<Facts>,
    rounds: Rounds,
}

/// Makes the client of the survey. It has connections of its own, so that no page waits behind a large response.
pub(super) type Connect = Box<dyn Fn() -> ottla_client::Config + Send + Sync>;

impl Default for Latest {
    fn default() -> Latest {
        let facts = Err("The console still waits for the first responses of the brokers.".to_owned());
        Latest { facts, clients: None, begun: None, due: Monotonic::default() }
    }
}

impl Past {
    /// Returns the points of a series. Those of a group's lag reach back before the start of this process.
    pub(super) fn points(&self, series: &Series, window: Window, now: WallClock) -> Vec<f32> {
        let mut points = self.own.points(series, window, now);
        if matches!(series, (Some(Subject::Group(_)), BEHIND | LAG))
            && points.first().is_some_and(|first| first.is_nan())
        {
            let earlier = self.earlier.points(series, window, now);
            points
                .iter_mut()
                .zip(earlier)
                .take_while(|(own, _)| own.is_nan())
                .for_each(|(own, earlier)| *own = earlier);
        }
        points
    }
}

impl Survey {
    /// Runs rounds until it is dropped. `keeps` allows the use of the console's topic.
    pub(super) async fn run(self: Arc<Self>, host: Host, connect: Connect, config: ClusterConfig, keeps: bool) {
        let (mut client, mut memory, mut kept) = (None, Memory::default(), Kept::default());
        if config.services.connect.is_some() {
            memory.rounds.status_topics = StatusTopics::Named(Vec::new());
        }
        memory.rounds.state_topics = config.options.state_topics();
        let mut open = logins::WithoutLogin::default();
        loop {
            let begun = host.clock.monotonic();
            let mut result = Box::pin(connected_round(&host, &connect, &mut client, &mut memory)).await;
            let mut clients = None;
            if let (Ok(facts), Some(client)) = (&mut result, &client) {
                clients = Box::pin(Clients::read(&host, client, &facts.brokers)).await.map(Arc::new);
                if config.services.connect.is_some() {
                    let connect =
                        Box::pin(connectors::read(&host, &client.admin(), &config, &memory.facts.connect)).await;
                    facts.lacks(Gap::Connectors, connect.is_none());
                    facts.connect = connect.unwrap_or_default();
                }
                let kinds = Box::pin(open.read(&host, &client.admin(), &config.services)).await;
                facts.without_login = kinds.iter().map(|kind| kind.server).collect();
                facts.is_registry_silent = open.is_registry_silent();
            }
            let ended = host.clock.monotonic();
            // Without a quorum, a write to the console's topic would only hold up the next round.
            let is_good = result.as_ref().is_ok_and(|facts| facts.quorum_fault.is_none());
            let facts = self.remember(&mut memory, result);
            let due = ended + pause(ended - begun, &memory.facts);
            self.views.begin(begun);
            self.latest.send_replace(Latest { facts, clients, begun: Some(begun), due });
            if let Some(client) = client.as_ref().filter(|_| keeps && is_good) {
                Box::pin(kept.step(&host, client, &memory.facts, &self.past)).await;
            }
            self.wait(&host, begun, due, due.max(ended + PAUSE_IDLE)).await;
        }
    }

    fn remember(&self, memory: &mut Memory, result: Result<Facts, ConnectError>) -> Result<Arc<Facts>, String> {
        memory.facts = Arc::new(match result {
            Ok(facts) => {
                if facts.has_rates {
                    let values = history::values(&facts);
                    self.past.lock().own.record(facts.at, values);
                }
                facts
            }
            Err(error) if memory.facts.brokers.is_empty() => return Err(error.to_string()),
            Err(ConnectError::Cluster(error)) => Facts::clone(&memory.facts).failed_by(&error),
            Err(error) => Facts { fault: Some(error.to_string()), ..Facts::clone(&memory.facts) },
        });
        Ok(memory.facts.clone())
    }

    /// Waits until the next round is due, or until an action has changed the cluster.
    async fn wait(&self, host: &Host, begun: Monotonic, due: Monotonic, idle_due: Monotonic) {
        loop {
            let (demand, now) = (*self.demand.lock(), host.clock.monotonic());
            let until = if demand.is_constant || now - demand.looked < LOOKING { due } else { idle_due };
            if demand.changed > begun || now >= until {
                return;
            }
            host.within(until - now, self.wake.notified()).await;
        }
    }
}

async fn connected_round(
    host: &Host,
    connect: &Connect,
    client: &mut Option<Client>,
    memory: &mut Memory,
) -> Result<Facts, ConnectError> {
    let client = match client {
        Some(client) => client,
        None => client.insert(Box::pin(connect().connect()).await?),
    };
    Ok(memory.rounds.read(host, client, &memory.facts).await?)
}
