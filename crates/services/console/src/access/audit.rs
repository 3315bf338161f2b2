//! The audit: who did what, as whom, from where, and with which result. The log has every entry, and a topic may have a copy.

use super::gate::User;
use crate::cluster::Cluster;
use ottla_client::{NewRecord, Producer, Topic};
use ottla_host::{Host, Monotonic};
use ottla_net::http::{Method, Request, StatusCode};
use ottla_wire::ErrorCode;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Entries that may wait for the topic.
const QUEUE_MAX: usize = 1024;
/// Longest text that a request can put into an entry.
const TEXT_CHARS_MAX: usize = 1000;
/// A page that follows a topic polls it all the time. That makes one entry in this time.
const POLLS_EVERY: Duration = Duration::from_secs(60);
const READS_MAX: usize = 256;

/// A line of the audit.
pub(crate) struct Entry<'a> {
    pub(crate) user: &'a User,
    pub(crate) request: &'a Request,
    pub(crate) cluster: &'a Arc<Cluster>,
    /// What the row of the route calls it, such as `delete topic`.
    pub(crate) action: &'static str,
    /// The names in the path.
    pub(crate) names: &'a [String],
    /// What the handler has added.
    pub(crate) detail: String,
    /// The status and the text of a failure.
    pub(crate) failure: Option<(StatusCode, &'a str)>,
}

enum Queued {
    /// The key and the value of a record.
    Record(String, String),
    /// Is dropped when the records before it are written.
    Mark(#[expect(dead_code, reason = "it is kept for its drop")] oneshot::Sender<()>),
}

pub(super) struct Audit {
    host: Host,
    /// Who has lately read which path, with which result, and when. A leaf lock, as the next one.
    reads: Mutex<VecDeque<(String, Monotonic)>>,
    /// By the name of the cluster.
    queues: Mutex<Vec<(String, mpsc::Sender<Queued>)>>,
}

impl Audit {
    pub(super) fn new(host: &Host) -> Audit {
        Audit { host: host.clone(), reads: Mutex::default(), queues: Mutex::default() }
    }

    pub(super) fn record(&self, entry: &Entry<'_>, from: IpAddr) {
        if self.is_repeated_poll(entry, from) {
            return;
        }
        let (action, cluster, principal) = (entry.action, &entry.cluster.config.name, &entry.user.principal);
        let (user, names) = (entry.user.name.as_deref().unwrap_or_default(), cut(&entry.names.join(" ")));
        let (detail, result) = (cut(&entry.detail), cut(entry.failure.map_or("done", |(_, text)| text)));
        tracing::info!(target: "audit", ?user, ?principal, %from, ?cluster, ?names, ?detail, ?result, "console: {action}");
        // Strangers must not be able to fill the topic with failed logins.
        if entry.cluster.config.options.audit_topic.is_empty() || principal.is_empty() {
            return;
        }
        let value = serde_json::json!({
            "time": self.host.clock.wall().0, "user": entry.user.name, "principal": principal, "from": from.to_string(),
            "cluster": cluster, "action": action, "names": names, "detail": detail, "result": result,
        });
        if self.queue(entry.cluster).try_send(Queued::Record(user.to_owned(), value.to_string())).is_err() {
            tracing::warn!(
                "the audit topic is too slow and lacks an entry, which only this log has: check its brokers"
            );
        }
    }

    /// Returns whether the script repeats a read that has an entry. Its header alone cannot hide a read, since anybody can send it.
    fn is_repeated_poll(&self, entry: &Entry<'_>, from: IpAddr) -> bool {
        if entry.request.method() == Method::POST {
            return false;
        }
        let (path, status) = (entry.request.uri().path(), entry.failure.map(|(status, _)| status));
        let (read, now) = (format!("{:?} {from} {status:?} {path}", entry.user.name), self.host.clock.monotonic());
        let mut reads = self.reads.lock();
        let is_known = reads.iter().any(|(known, at)| *known == read && now.since(*at) < POLLS_EVERY);
        if is_known && entry.request.headers().contains_key("x-refresh") {
            return true;
        }
        reads.truncate(READS_MAX - 1);
        reads.push_front((read, now));
        false
    }

    /// Returns the queue of a cluster's topic. Its task begins with the first entry and ends with the console.
    fn queue(&self, cluster: &Arc<Cluster>) -> mpsc::Sender<Queued> {
        let mut queues = self.queues.lock();
        if let Some((_, queue)) = queues.iter().find(|(name, _)| *name == cluster.config.name) {
            return queue.clone();
        }
        let (queue, queued) = mpsc::channel(QUEUE_MAX);
        self.host.tasks.spawn("console audit", Box::pin(copy(cluster.clone(), queued)));
        queues.push((cluster.config.name.clone(), queue.clone()));
        queue
    }

    /// Waits until all entries so far are written or given up.
    pub(super) async fn flush(&self) {
        let queues = std::mem::take(&mut *self.queues.lock());
        for (_, queue) in queues {
            let (mark, passed) = oneshot::channel();
            drop(queue.send(Queued::Mark(mark)).await);
            drop(passed.await);
        }
    }
}

fn cut(text: &str) -> String {
    text.chars().take(TEXT_CHARS_MAX).collect()
}

/// Writes entries with the console's own login, so that users need no right to write the topic.
async fn copy(cluster: Arc<Cluster>, mut queued: mpsc::Receiver<Queued>) {
    let (topic, mut producer) = (&cluster.config.options.audit_topic, None);
    while let Some(item) = queued.recv().await {
        let Queued::Record(key, value) = item else { continue };
        let written = async {
            let open = match producer.take() {
                Some(open) => open,
                None => Box::pin(open(&cluster, topic)).await?,
            };
            open.send(NewRecord::to(topic).key(key).value(value)).await.map_err(|error| error.to_string())?;
            Ok::<_, String>(open)
        };
        match Box::pin(written).await {
            Ok(open) => producer = Some(open),
            Err(error) => tracing::warn!(
                topic,
                error,
                "the audit topic lacks an entry, which only this log has: the console's own user needs Write on it"
            ),
        }
    }
}

async fn open(cluster: &Cluster, topic: &str) -> Result<Producer, String> {
    let client = cluster.client().await.map_err(|error| error.to_string())?;
    if let Err(error) = client.admin().create(Topic::named(topic).partitions(1)).await
        && ![Some(ErrorCode::TOPIC_ALREADY_EXISTS), Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED)].contains(&error.code())
    {
        return Err(error.to_string());
    }
    client.producer().set("linger.ms", 0).start().await.map_err(|error| error.to_string())
}
