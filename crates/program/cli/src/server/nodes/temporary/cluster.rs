//! Starts and stops the nodes of a temporary cluster.

use super::node::{Run, Serving, Stop};
use super::settings::{self, NodePlan};
use crate::failure::Failure;
use crate::server::beside::ReservedPorts;
use crate::server::nodes::plan::Node;
use crate::server::nodes::{brokers, directories};
use crate::server::{QuickStart, banner};
use ottla_host::{Host, Loggers};
use ottla_testing::temporary::Faults;
use ottla_wire::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

const START_MAX: Duration = Duration::from_secs(120);
const LOOK_AGAIN: Duration = Duration::from_millis(2);
/// Time for a node's last stop. The registry and Connect would wait much longer for brokers that the test has stopped.
const LAST_STOP_MAX: Duration = Duration::from_secs(3);
/// The keys of the first line, and the names of their servers in the banner.
const URLS: [(&str, &str); 5] = [
    ("schema_registry_url", banner::REGISTRY),
    ("rest_proxy_url", "REST proxy"),
    ("connect_url", "Connect"),
    ("console_url", "console"),
    ("iceberg_catalog_url", "Iceberg"),
];

/// A formatted cluster.
pub(super) struct Cluster {
    pub(super) faults: Faults,
    id: String,
    folder: PathBuf,
    plans: Vec<NodePlan>,
    runs: BTreeMap<i32, Run>,
    loggers: Arc<dyn Loggers>,
    _ports: ReservedPorts,
}

impl Cluster {
    /// Chooses the ports and formats the directories.
    pub(super) fn format(
        host: &Host,
        arguments: &QuickStart,
        folder: &Path,
        loggers: Arc<dyn Loggers>,
    ) -> Result<Cluster, Failure> {
        let mut ports = ReservedPorts::default();
        let plans = settings::plan(arguments, folder, &mut ports)?;
        let id = directories::prepare(host, &nodes(&plans))?.cluster_id;
        Ok(Cluster {
            faults: Faults::default(),
            id,
            folder: folder.to_owned(),
            plans,
            runs: BTreeMap::new(),
            loggers,
            _ports: ports,
        })
    }

    /// Returns the first line of the output. A server that does not run has null.
    pub(super) fn addresses(&self) -> Value {
        let each = self.plans.iter().map(|NodePlan { node, settings, .. }| {
            let metrics = settings.get("ottla.http.listener").filter(|address| !address.is_empty());
            json!({"id": node.id, "address": node.broker, "metrics_url": metrics.map(|at| format!("http://{at}/metrics"))})
        });
        let mut all = json!({"bootstrap_servers": brokers(&nodes(&self.plans))});
        for (key, name) in URLS {
            all[key] = self.serving().flat_map(|node| &node.beside).find_map(|line| line.url_of(name)).into();
        }
        all["cluster_id"] = self.id.as_str().into();
        all["directory"] = self.folder.to_string_lossy().into();
        all["nodes"] = each.collect();
        all["warnings"] = self.serving().take(1).flat_map(|node| node.warnings.clone()).collect();
        all
    }

    /// Starts one node or all. Waits until they serve, unless they are too few for a quorum.
    pub(super) async fn start(&mut self, node: Option<i32>) -> Result<(), Failure> {
        let ids = self.chosen(node)?;
        for plan in self.plans.iter().filter(|plan| ids.contains(&plan.node.id)) {
            if let Entry::Vacant(stopped) = self.runs.entry(plan.node.id) {
                stopped.insert(Run::start(plan.clone(), self.faults.clone(), self.loggers.clone())?);
            }
        }
        let since = Instant::now();
        while 2 * self.runs.len() > self.plans.len() && !self.is_whole() {
            if since.elapsed() > START_MAX {
                return Err(Failure::new(format!("the nodes do not serve after {START_MAX:?}; see standard error")));
            }
            tokio::time::sleep(LOOK_AGAIN).await;
            if let Some(id) = self.runs.iter_mut().find_map(|(id, run)| run.has_failed().then_some(*id)) {
                self.stop(Some(id)).await?;
            }
        }
        self.follow_metadata();
        Ok(())
    }

    /// Stops one node or all, and keeps their files and ports. Returns the failure of a node that had ended before.
    pub(super) async fn stop(&mut self, node: Option<i32>) -> Result<(), Failure> {
        let ids = self.chosen(node)?;
        let mut result = Ok(());
        // The first node goes first, because its registry and its worker need the others to leave their groups.
        for group in [&ids[..1], &ids[1..]] {
            let runs = group.iter().filter_map(|id| self.runs.remove(id));
            let stopping: Vec<_> = runs.map(|run| run.stop(Stop::Cleanly)).collect();
            for ended in stopping {
                result = result.and(ended.await);
            }
        }
        self.follow_metadata();
        result
    }

    /// Ends all nodes without saving anything.
    pub(super) async fn abandon(self) {
        for run in self.runs.into_values() {
            // The process ends next, and a failure has been logged.
            drop(tokio::time::timeout(LAST_STOP_MAX, run.stop(Stop::ForGood)).await);
        }
    }

    /// Returns at least one id.
    fn chosen(&self, node: Option<i32>) -> Result<Vec<i32>, Failure> {
        let all: Vec<i32> = self.plans.iter().map(|plan| plan.node.id).collect();
        match node {
            None => Ok(all),
            Some(id) if all.contains(&id) => Ok(vec![id]),
            Some(id) => Err(Failure::new(format!("there is no node {id}; the nodes are {all:?}"))),
        }
    }

    fn serving(&self) -> impl Iterator<Item = &Serving> {
        self.runs.values().filter_map(|run| run.serving.as_ref())
    }

    /// Returns whether each started node serves and lists the others, so that a new topic gets all its replicas.
    fn is_whole(&self) -> bool {
        let lists_all = |node: &&Serving| {
            let image = node.metadata.load();
            self.runs.keys().all(|id| image.broker(BrokerId(*id)).is_some_and(|broker| broker.is_active()))
        };
        self.serving().filter(lists_all).count() == self.runs.len()
    }

    /// A stopped node would not learn the ids of new topics.
    fn follow_metadata(&self) {
        if let Some(node) = self.serving().next() {
            self.faults.follow(node.metadata.clone());
        }
    }
}

fn nodes(plans: &[NodePlan]) -> Vec<Node> {
    plans.iter().map(|plan| plan.node.clone()).collect()
}
