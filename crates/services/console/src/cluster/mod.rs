//! A cluster as the console knows it: its clients, the survey, and each user's view of the facts.

pub(crate) mod clients;
pub(crate) mod history;
#[cfg(test)]
pub(crate) mod sample;
#[cfg(test)]
#[path = "../../../health/src/sample.rs"]
mod sample_facts;
mod survey;
mod view;
pub(crate) mod zones;

pub(crate) use ottla_health::facts::{self, Total};
pub(crate) use view::{Seen, View};

use crate::settings::ClusterConfig;
use facts::Facts;
use ottla_client::admin::{Authorized, Operation, Topics};
use ottla_client::{Client, ConnectError, RequestError};
use ottla_health::survey::{REQUEST_TIMEOUT_MS, list_groups};
use ottla_host::tasks::TaskHandle;
use ottla_host::{Host, WallClock};
use parking_lot::Mutex;
use std::any::Any;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use survey::{Latest, Survey};
use tokio::sync::OnceCell;
use view::Names;

/// Longest wait of a page for the first round, and for the round after an action.
const FIRST_ROUND_MAX: Duration = Duration::from_secs(30);
const CHANGED_ROUND_MAX: Duration = Duration::from_secs(10);
/// A round that is overdue by this time was left out because nobody looked. A page waits as long for the next one.
const OVERDUE: Duration = Duration::from_secs(2);
/// Facts count as outdated when the next round is overdue by this time. A round waits 5 s for a silent broker.
const OUTDATED: Duration = Duration::from_secs(8);

/// A cluster. It has no connection and no task before the first visit.
pub(crate) struct Cluster {
    pub(crate) config: ClusterConfig,
    host: Host,
    client: OnceCell<Client>,
    kept: Mutex<Vec<Arc<dyn Any + Send + Sync>>>,
    survey: Arc<Survey>,
    task: OnceLock<Arc<dyn TaskHandle>>,
    /// The view of the console's own login.
    whole: Seen,
}

/// Why a user has no view.
pub(crate) enum ViewError {
    /// No round has succeeded.
    Survey(String),
    /// The brokers do not list the user's topics or groups.
    Names(RequestError),
}

impl Cluster {
    pub(crate) fn new(host: &Host, config: ClusterConfig) -> Cluster {
        Cluster {
            config,
            host: host.clone(),
            client: OnceCell::new(),
            kept: Mutex::default(),
            survey: Arc::default(),
            task: OnceLock::new(),
            whole: Seen::default(),
        }
    }

    /// Returns `/NAME`, or an empty text if the pages of this cluster are at the root.
    pub(crate) fn prefix(&self) -> String {
        if self.config.name.is_empty() { String::new() } else { format!("/{}", self.config.name) }
    }

    /// Returns whether the facts of the time `at`, which a page has had for `held`, are no longer current.
    pub(crate) fn is_outdated(&self, at: WallClock, held: Duration) -> bool {
        let latest = self.survey.latest.borrow();
        match &latest.facts {
            Ok(facts) if facts.at == at => facts.fault.is_some() || self.host.clock.monotonic() - latest.due > OUTDATED,
            Ok(_) | Err(_) => held > OUTDATED,
        }
    }

    /// Returns the settings of the console's own login. Later values replace them.
    pub(crate) fn client_config(&self) -> ottla_client::Config {
        client_config(&self.host, &self.config)
    }

    /// Returns the client with the console's own login. Pages use that of their user.
    pub(crate) async fn client(&self) -> Result<Client, ConnectError> {
        self.client.get_or_try_init(|| Box::pin(self.client_config().connect())).await.cloned()
    }

    /// Returns the one value of this type that lives as long as the cluster.
    pub(crate) fn kept<T: Default + Send + Sync + 'static>(&self) -> Arc<T> {
        let mut kept = self.kept.lock();
        if let Some(found) = kept.iter().find_map(|value| value.clone().downcast().ok()) {
            return found;
        }
        let value = Arc::new(T::default());
        kept.push(value.clone());
        value
    }

    /// Notes that an action may have changed the cluster, so that the next page waits for newer facts.
    pub(crate) fn changed(&self) {
        self.survey.demand.lock().changed = self.host.clock.monotonic();
        self.survey.wake.notify_one();
    }

    /// Returns the facts that the login of `user` may see. None stands for the console's own login.
    pub(crate) async fn view(&self, user: Option<&Client>, seen: &Seen) -> Result<View, ViewError> {
        let Latest { facts, clients, begun, .. } = self.latest().await;
        let (facts, seen): (Arc<Facts>, _) = (facts.map_err(ViewError::Survey)?, user.map_or(&self.whole, |_| seen));
        if let Some(view) = seen.get(begun) {
            return Ok(view);
        }
        let names = match user {
            Some(user) => {
                Some(Box::pin(names(&self.host, user, &self.config, &facts)).await.map_err(ViewError::Names)?)
            }
            None => None,
        };
        let view = View::new(&facts, clients, names.as_ref(), &self.survey.past);
        self.survey.views.keep(begun, &view, seen);
        Ok(view)
    }

    /// Returns the latest round. It waits for a newer one after an action, and after a time in which nobody has looked.
    async fn latest(&self) -> Latest {
        let now = self.host.clock.monotonic();
        let changed = {
            let mut demand = self.survey.demand.lock();
            demand.looked = now;
            demand.changed
        };
        self.wake_survey();
        let mut rounds = self.survey.latest.subscribe();
        let Latest { begun, due, .. } = rounds.borrow().clone();
        let (after, wait) = match begun {
            None => (None, FIRST_ROUND_MAX),
            Some(begun) if begun < changed => (Some(changed), (changed + CHANGED_ROUND_MAX) - now),
            Some(_) if now - due > OVERDUE => (Some(due), OVERDUE),
            Some(_) => (None, Duration::ZERO),
        };
        self.host
            .within(wait, async {
                rounds.wait_for(|latest| latest.begun.is_some() && latest.begun >= after).await.is_ok()
            })
            .await;
        self.survey.latest.borrow().clone()
    }

    /// Surveys the cluster from now on, as if a person were looking all the time.
    pub(crate) fn watch(&self) {
        self.survey.demand.lock().is_constant = true;
        self.wake_survey();
    }

    fn wake_survey(&self) {
        self.task.get_or_init(|| {
            let (host, config, options) = (self.host.clone(), self.config.clone(), &self.config.options);
            let connect = Box::new(move || survey_config(&host, &config));
            let run = self.survey.clone().run(
                self.host.clone(),
                connect,
                self.config.clone(),
                options.keeps_history && !options.is_read_only,
            );
            self.host.tasks.spawn("console survey", Box::pin(run))
        });
        self.survey.wake.notify_one();
    }

    /// Ends the survey and closes the connections.
    pub(crate) async fn close(&self) {
        self.task.get().inspect(|task| task.abort());
        if let Some(client) = self.client.get() {
            client.close().await;
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.task.get().inspect(|task| task.abort());
    }
}

fn client_config(host: &Host, cluster: &ClusterConfig) -> ottla_client::Config {
    let config = Client::config().host(host.clone()).connect_timeout(Duration::ZERO);
    config.set_all(cluster.client_settings())
}

/// The client avoids a broker only after a request to it has timed out, so that must happen within one round.
fn survey_config(host: &Host, cluster: &ClusterConfig) -> ottla_client::Config {
    const TIMEOUT: &str = "request.timeout.ms";
    let config = client_config(host, cluster);
    if cluster.client.contains_key(TIMEOUT) { config } else { config.set(TIMEOUT, REQUEST_TIMEOUT_MS) }
}

async fn names(host: &Host, user: &Client, config: &ClusterConfig, facts: &Facts) -> Result<Names, RequestError> {
    let admin = user.admin();
    let rights = admin.describe(Authorized::cluster()).await?;
    let groups = Box::pin(list_groups(host, user, &facts.brokers)).await.groups;
    Ok(Names {
        topics: admin.list(Topics::all()).await?.into_iter().map(|topic| topic.name).collect(),
        groups: groups.into_iter().map(|group| group.name).collect(),
        has_connect: config.services.connect.is_some(),
        sees_connectors: config.services.connect.is_some()
            && ottla_web::state_rights(&admin, Some(&config.options.connect_topic)).await?.allows(Operation::Read),
        describes_cluster: rights.allows(Operation::Describe),
        describes_configs: rights.allows(Operation::DescribeConfigs),
    })
}
