//! Operations for share coordinators on other brokers. Each broker has one round of requests in flight. The operations
//! that arrive meanwhile form the next round, with one request per group and kind of operation.

use super::requests;
use crate::peers::brokers::Brokers;
use futures_util::future::join_all;
use ottla_client::Connection;
use ottla_coordinator::share::{Answer, Operation, ShareKey, StateError};
use ottla_host::Host;
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::mem::discriminant;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// The time that a coordinator may take: twice its default wait for a commit.
const ANSWER_MAX: Duration = Duration::from_secs(10);
/// The most operations in one request.
const REQUEST_MAX: usize = 1000;

/// An operation whose caller waits.
struct Waiting {
    key: ShareKey,
    operation: Operation,
    reply: oneshot::Sender<Result<Answer, StateError>>,
}

/// The operations of one request: one group, one kind of operation, each key once.
type Bundle = BTreeMap<ShareKey, Waiting>;

/// The queues of all brokers. Their length is bounded by the number of callers, because each caller waits.
pub(super) struct Remote {
    host: Host,
    pub(super) brokers: Brokers,
    /// A broker has an entry exactly while its sender task runs. Lock order: a leaf.
    queues: Mutex<BTreeMap<BrokerId, Vec<Waiting>>>,
}

impl Remote {
    pub(super) fn new(host: &Host, brokers: Brokers) -> Arc<Remote> {
        Arc::new(Remote { host: host.clone(), brokers, queues: Mutex::default() })
    }

    /// Sends an operation once. A network error becomes COORDINATOR_NOT_AVAILABLE.
    pub(super) async fn ask(
        self: &Arc<Remote>,
        broker: BrokerId,
        key: ShareKey,
        operation: Operation,
    ) -> Result<Answer, StateError> {
        let (reply, answer) = oneshot::channel();
        if self.enqueue(broker, Waiting { key, operation, reply }) {
            self.host.tasks.spawn("share state sender", Box::pin(self.clone().send_all(broker)));
        }
        let answer = answer.await.unwrap_or_else(|_| Err(ErrorCode::COORDINATOR_NOT_AVAILABLE.into()));
        answer.inspect_err(|error| self.brokers.warn_if_denied(broker, "requests for share group state", error.code))
    }

    /// Returns whether the broker needs a sender task.
    fn enqueue(&self, broker: BrokerId, waiting: Waiting) -> bool {
        let mut queues = self.queues.lock();
        let is_idle = !queues.contains_key(&broker);
        queues.entry(broker).or_default().push(waiting);
        is_idle
    }

    /// Takes the waiting operations. If there are none, the sender task must end.
    fn take(&self, broker: BrokerId) -> Option<Vec<Waiting>> {
        let mut queues = self.queues.lock();
        let waiting = queues.remove(&broker).filter(|waiting| !waiting.is_empty())?;
        queues.insert(broker, Vec::new());
        Some(waiting)
    }

    async fn send_all(self: Arc<Remote>, broker: BrokerId) {
        while let Some(waiting) = self.take(broker) {
            match self.brokers.connection(broker).await {
                Ok(connection) => drop(join_all(bundle(waiting).map(|bundle| self.send(&connection, bundle))).await),
                Err(reason) => tracing::debug!(%broker, reason, "a share coordinator cannot be reached"),
            }
        }
    }

    /// Sends one request. An operation without a result loses its reply channel, so its caller tries again.
    async fn send(&self, connection: &Connection, mut bundle: Bundle) {
        let operations: Vec<_> = bundle.values().map(|waiting| (&waiting.key, &waiting.operation)).collect();
        let results = match requests::send(connection, &operations, self.host.clock.monotonic() + ANSWER_MAX).await {
            Ok(results) => results,
            Err(reason) => return tracing::debug!(reason, "a share coordinator has not responded"),
        };
        for (key, result) in results {
            if let Some(waiting) = bundle.remove(&key) {
                // The caller may have gone.
                let _ = waiting.reply.send(result);
            }
        }
    }
}

/// Sorts operations into requests.
fn bundle(waiting: Vec<Waiting>) -> impl Iterator<Item = Bundle> {
    let mut by_group: BTreeMap<Arc<str>, Vec<Bundle>> = BTreeMap::new();
    for one in waiting.into_iter().filter(|one| !one.reply.is_closed()) {
        let bundles = by_group.entry(one.key.group.clone()).or_default();
        let is_alike = |other: &Waiting| discriminant(&other.operation) == discriminant(&one.operation);
        let fits = |bundle: &&mut Bundle| {
            bundle.len() < REQUEST_MAX && !bundle.contains_key(&one.key) && bundle.values().next().is_some_and(is_alike)
        };
        match bundles.iter_mut().find(fits) {
            Some(bundle) => drop(bundle.insert(one.key.clone(), one)),
            None => bundles.push(Bundle::from([(one.key.clone(), one)])),
        }
    }
    by_group.into_values().flatten()
}
