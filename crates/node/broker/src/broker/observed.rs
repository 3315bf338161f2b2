//! Starts the HTTP port with its metrics, and the export of traces.

use super::{Broker, StartError};
use crate::metrics::dirs::Dirs;
use crate::metrics::groups::GroupCounts;
use crate::metrics::lag::Lags;
use crate::metrics::late::Late;
use crate::metrics::rates::Rates;
use crate::metrics::{self, State};
use crate::net::bind::{BindError, bind};
use crate::net::http;
use crate::shares::metrics::ShareLags;
use crate::timings::Origin;
use crate::timings::collector::Collector;
use crate::timings::traces::Traces;
use ottla_host::BoxFuture;
use ottla_host::metric::{Collect, Scrape};
use ottla_metadata::BrokerConfig;
use std::sync::Arc;

/// Connections to the HTTP port that may wait to be accepted.
const HTTP_BACKLOG: u32 = 128;

/// Values that come from coordinators, other brokers and disks, as of the last scrape.
#[derive(Default)]
struct Gathered {
    lags: Lags,
    late: Late,
    share_lags: ShareLags,
    groups: GroupCounts,
    dirs: Dirs,
}

impl Broker {
    /// Opens the HTTP port. A taken port is an error when the user has named it, else a warning.
    pub(super) async fn open_http(&mut self, config: &BrokerConfig) -> Result<(), StartError> {
        let Some(address) = &config.http.address else { return Ok(()) };
        let socket = match bind(&self.server.host, address).await.and_then(|port| port.listen(HTTP_BACKLOG)) {
            Ok(socket) => socket,
            Err(error) if config.http.configured => {
                let name = "ottla.http.listener".to_owned();
                return Err(BindError { name, address: address.to_string(), error }.into());
            }
            Err(error) => {
                tracing::warn!(%address, %error, "no metrics: the HTTP port cannot be opened");
                return Ok(());
            }
        };
        self.http_address = socket.local_addr().ok();
        let (cx, storage, server) = (self.server.cx.clone(), self.storage.clone(), self.server.clone());
        self.shown.metrics.register(Box::new(move |scrape: &mut Scrape<'_>| {
            metrics::collect(&cx, State::of(&cx, storage.is_open()), scrape);
            storage.collect_cleaner(scrape);
            storage.collect_replication(scrape);
        }));
        let rates = Rates::new(&server.host, &server.cx);
        self.shown.metrics.register(Box::new(move |scrape: &mut Scrape<'_>| {
            let limits = &server.limits;
            rates.collect(&server.cx, (server.meters.created.get(), limits.connections() as u64), scrape);
            server.meters.put(limits.connections(), limits.in_flight_bytes(), scrape);
            metrics::reserves::collect(&server.host.reserves, limits, scrape);
        }));
        self.show_gathered();
        let task = http::serve(self.server.host.clone(), socket, self.shown.clone(), self.server.cx.config.clone());
        self.tasks.push(self.server.host.tasks.spawn("http", Box::pin(task)));
        Ok(())
    }

    /// Makes every scrape gather the values for which it has to wait.
    fn show_gathered(&self) {
        let gathered = Arc::new(Gathered::default());
        let (cx, shown) = (self.server.cx.clone(), gathered.clone());
        let prepare = move || -> BoxFuture<'static, ()> {
            let (cx, gathered) = (cx.clone(), gathered.clone());
            Box::pin(async move {
                let Gathered { lags, late, share_lags, groups, dirs } = &*gathered;
                late.refresh(&cx).await;
                tokio::join!(lags.refresh(&cx), share_lags.refresh(&cx.shares), groups.refresh(&cx), dirs.refresh(&cx));
            })
        };
        drop(self.shown.prepare.set(Box::new(prepare)));
        let cx = self.server.cx.clone();
        self.shown.metrics.register(Box::new(move |scrape: &mut Scrape<'_>| {
            shown.lags.collect(scrape);
            shown.late.collect(scrape);
            shown.share_lags.collect(&cx.shares, scrape);
            shown.groups.collect(scrape);
            shown.dirs.collect(&cx, scrape);
        }));
    }

    /// Adds metrics to those of the HTTP port, such as those of the process that the broker runs in.
    pub fn add_metrics(&self, collector: Box<dyn Collect>) {
        self.shown.metrics.register(collector);
    }

    /// Lets the survey of health see the other servers of this process. `list` returns `NAME: REASON` for each that is down.
    pub fn report_outages(&self, list: fn() -> Vec<String>) {
        self.server.cx.timings.server_outages.get_or_init(|| list);
    }

    /// Lets the survey of health see that the data is not on the volume of its container. `cause` includes the remedy.
    pub fn report_unused_mount(&self, cause: &str) {
        self.server.cx.timings.unused_mount.get_or_init(|| cause.to_owned());
    }

    /// Starts to send traces, if the settings name a collector.
    pub(super) fn trace_to(&mut self, collector: Option<Collector>) {
        let Some(collector) = collector else { return };
        let (host, cx) = (&self.server.host, &self.server.cx);
        let traces = Arc::new(Traces::new(&cx.config));
        cx.timings.trace_to(traces.clone());
        let origin = Origin { node: cx.config.node_id, cluster_id: self.cluster_id().to_owned() };
        self.tasks.push(host.tasks.spawn("traces", Box::pin(traces.forward(host.clone(), collector, origin))));
    }
}
