//! A worker among its peers. Each of its loops compares what is with what should be, and removes the difference:
//!
//! | loop | reads | changes |
//! |---|---|---|
//! | `local` | assignment, configs | the connectors and tasks that run here |
//! | `statuses` | their reports | the status topic |
//! | `leader::duties` | configs, the last plan | starts rebalances, renews the session key |

mod error;
mod group;
mod leader;
mod local;
mod loggers;
mod metrics;
mod peers;
mod statuses;
mod stores;
mod view;

pub(crate) use error::{Failing, Outcome, Refusal};
pub(crate) use leader::{Draft, OffsetChange};

use crate::catalogue::{PluginInfo, PluginType};
use crate::options::{Options, Storage};
use crate::store::config::{Configs, Connector};
use crate::store::offsets::SourceOffsets;
use crate::store::status::Statuses;
use crate::task::{ExactlyOnce, Runner};
use ottla_client::Client;
use ottla_client::admin::ClusterId;
use ottla_host::Host;
use ottla_net::http::Origin;
use std::sync::Arc;
use std::time::Duration;
use stores::{InternalTopic, Store};
use tokio::sync::{Notify, watch};
use view::View;

/// Time after which a loop repeats a step that has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Lock order: `configs`, `view`, `jobs`, `statuses`, `reports`.
pub(crate) struct Herd {
    pub(crate) host: Host,
    pub(crate) options: Options,
    pub(crate) runner: Runner,
    pub(crate) cluster_id: String,
    /// Where other workers reach this one.
    pub(crate) url: String,
    pub(crate) configs: Store<Configs>,
    pub(crate) statuses: Store<Statuses>,
    pub(crate) loggers: loggers::LogLevels,
    offsets: Store<SourceOffsets>,
    pub(crate) client: Client,
    view: watch::Sender<View>,
    jobs: local::Jobs,
    locators: local::KeyLocators,
    flows: local::TaskFlows,
    reports: watch::Sender<statuses::Reported>,
    writer: leader::ConfigWriter,
    /// Notified to start a rebalance.
    rebalance: Notify,
}

impl Herd {
    /// Connects to the brokers and opens the stores.
    pub(crate) async fn open(host: Host, options: Options, runner: Runner, origin: &Origin) -> Outcome<Herd> {
        let config = Client::config().host(host.clone()).set("client.id", "connect-worker").set("linger.ms", 0);
        let config = config.set_all(options.connection());
        let client = config.connect().await.failed_to("connect to bootstrap.servers")?;
        let cluster_id = client.admin().describe(ClusterId).await.failed_to("describe the cluster")?;
        runner.set_cluster(&cluster_id);
        let (configs, offsets, statuses) = match &options.storage {
            Storage::File(file) => (Store::in_memory(), Store::in_file(&host, &file.offsets_file)?, Store::in_memory()),
            Storage::Topics(group) => {
                let [configs, offsets, statuses] = InternalTopic::all(&options, group);
                tokio::try_join!(
                    Box::pin(Store::in_topic(&host, &client, configs)),
                    Box::pin(Store::in_topic(&host, &client, offsets)),
                    Box::pin(Store::in_topic(&host, &client, statuses)),
                )?
            }
        };
        Ok(Herd {
            loggers: loggers::LogLevels::new(&host, runner.java()),
            url: origin.to_string(),
            view: watch::Sender::default(),
            jobs: local::Jobs::default(),
            locators: local::KeyLocators::default(),
            flows: local::TaskFlows::default(),
            reports: watch::Sender::default(),
            writer: leader::ConfigWriter::default(),
            rebalance: Notify::new(),
            host,
            options,
            runner,
            cluster_id,
            configs,
            statuses,
            offsets,
            client,
        })
    }

    /// Works until `stop` ends or the worker cannot go on. Its tasks have stopped before it leaves the group.
    pub(crate) async fn run(self: &Arc<Self>, stop: impl Future<Output = ()>) -> Outcome {
        let mut group = group::Group::join(self);
        let outcome = tokio::select! {
            biased;
            () = stop => Ok(()),
            refusal = self.configs.failed() => Err(refusal),
            refusal = self.offsets.failed() => Err(refusal),
            refusal = self.statuses.failed() => Err(refusal),
            refusal = Box::pin(group.take_part()) => Err(refusal),
            never = Box::pin(self.follow_configs()) => match never {},
            never = Box::pin(self.follow_java()) => match never {},
            never = Box::pin(self.sweep_state()) => match never {},
            never = Box::pin(self.publish_statuses()) => match never {},
            never = Box::pin(self.start_rebalances()) => match never {},
            never = Box::pin(self.report_long_rebalances()) => match never {},
            never = Box::pin(self.renew_session_keys()) => match never {},
        };
        self.resign();
        let farewells = self.farewells();
        self.release(|_| true).await;
        self.runner.java().close();
        if !matches!(self.host.within(RETRY_PAUSE, self.statuses.write(&farewells)).await, Some(Ok(()))) {
            tracing::warn!(
                "the status topic may show the tasks of this worker as running until another worker takes them"
            );
        }
        group.leave().await;
        self.host.within(RETRY_PAUSE, self.client.close()).await;
        outcome
    }

    pub(crate) fn connector(&self, name: &str) -> Outcome<Connector> {
        self.configs.image().connectors.get(name).cloned().ok_or_else(|| Refusal::no_connector(name))
    }

    /// Returns None if this worker lacks the class.
    pub(crate) fn plugin(&self, connector: &Connector) -> Option<PluginInfo> {
        self.runner.plugin(&connector.config).ok()
    }

    /// Returns a text without the values that config providers give to a connector.
    pub(crate) fn conceal(&self, name: &str, text: &str) -> String {
        let resolved = self.connector(name).ok().and_then(|connector| self.runner.resolve(&connector.config).ok());
        resolved.map_or_else(|| text.to_owned(), |resolved| resolved.hide(text))
    }

    fn is_sink(&self, connector: &Connector) -> bool {
        self.plugin(connector).is_some_and(|plugin| plugin.kind == PluginType::Sink)
    }

    fn uses_transactions(&self) -> bool {
        !matches!(self.options.exactly_once(), ExactlyOnce::Disabled)
    }

    /// Runs one pass of a loop over all jobs, and returns the time to rest afterwards. Changes that come in a burst are then
    /// handled together, and the loop uses at most a tenth of a core.
    fn paced<T>(&self, pass: impl FnOnce() -> T) -> (T, Duration) {
        let began = self.host.clock.monotonic();
        (pass(), (self.host.clock.monotonic().since(began) * 9).min(Duration::from_millis(250)))
    }
}

/// Returns the `host:port` by which statuses name a worker.
fn worker_id(url: &str) -> &str {
    url.split_once("://").map_or(url, |(_, id)| id)
}
