//! The console's events for the audit, and their copy in `ottla.console.audit.topic`.

use super::gate::User;
use crate::cluster::Cluster;
use ottla_client::{NewRecord, Producer, Topic};
use ottla_host::{BoxFuture, Host};
use ottla_net::http::{Method, Request};
use ottla_web::audit::{
    Activity, Actor, Audit, Destination, Event, Object, Outcome, Outlet, Record, address_of, with_origin,
};
use ottla_wire::ErrorCode;
use parking_lot::Mutex;
use std::sync::Arc;

/// A request that the audit records.
pub(crate) struct Entry<'a> {
    pub(crate) user: &'a User,
    pub(crate) request: &'a Request,
    /// What the row of the route calls it, such as `delete topic`.
    pub(crate) action: &'static str,
    /// The names in the path.
    pub(crate) objects: Vec<Object>,
    /// What the handler has added.
    pub(crate) detail: String,
    pub(crate) outcome: Outcome,
}

/// The audit of one cluster.
pub(super) struct ClusterAudit {
    pub(super) name: String,
    host: Host,
    audit: Audit,
    copy: Option<Outlet>,
}

/// Writes the copy with the console's own login, so that users need no right to write the topic.
struct CopyWriter {
    cluster: Arc<Cluster>,
    /// The producer of the latest write, if that has succeeded. A leaf lock.
    producer: Mutex<Option<Producer>>,
}

impl ClusterAudit {
    pub(super) fn new(host: &Host, cluster: &Arc<Cluster>) -> ClusterAudit {
        let config = &cluster.config;
        let audit = Audit::new(host, "console", config.options.has_audit_topic.then_some(&config.client_settings()));
        let writer = CopyWriter { cluster: cluster.clone(), producer: Mutex::default() };
        ClusterAudit {
            name: config.name.clone(),
            host: host.clone(),
            audit: if config.name.is_empty() { audit } else { audit.of_other_cluster() },
            copy: (!config.options.audit_topic.is_empty()).then(|| Outlet::new(host, Box::new(writer))),
        }
    }

    pub(super) fn record(&self, entry: Entry<'_>) {
        let Entry { user, request, action, objects, detail, outcome } = entry;
        // A page that follows a topic polls it all the time. The header hides no read, because repeats are counted.
        let is_poll = request.method() != Method::POST && request.headers().contains_key("x-refresh");
        let from = address_of(request.extensions());
        let event = Event {
            service: "console",
            action: action.to_owned(),
            activity: activity(action, request.method()),
            actor: Actor {
                user: user.name.clone().unwrap_or_default(),
                principal: user.principal.clone(),
                from,
                client: String::new(),
            },
            cluster: self.name.clone(),
            objects,
            detail: with_origin(if is_poll { String::new() } else { detail }, request.headers()),
            figures: Vec::new(),
            outcome,
        };
        let trail = self.audit.trail();
        let is_new = if is_poll { trail.record_routine(event.clone()) } else { trail.record(event.clone()) };
        // Strangers must not be able to fill the copy with failed logins.
        if let Some(copy) = self.copy.as_ref().filter(|_| (is_new || !is_poll) && !user.principal.is_empty()) {
            copy.push(self.flat(event.shortened()));
        }
    }

    fn flat(&self, event: Event) -> Record {
        let Actor { user, principal, from, .. } = &event.actor;
        let value = serde_json::json!({
            "time": self.host.clock.wall().0, "user": (!user.is_empty()).then_some(user), "principal": principal,
            "from": from, "cluster": event.cluster, "action": event.action, "names": event.names(),
            "detail": event.detail, "result": event.outcome.reason().unwrap_or("done"),
        });
        Record { key: event.actor.user, value: value.to_string() }
    }

    /// Waits briefly until the topics have all events.
    pub(super) async fn close(&self) {
        self.audit.close().await;
        if let Some(copy) = &self.copy {
            copy.close().await;
        }
    }
}

fn activity(action: &str, method: &Method) -> Activity {
    match action.split_once(' ').unwrap_or_default() {
        ("log", "in") => Activity::Login,
        ("log", "out") => Activity::Logout,
        _ if method != Method::POST => Activity::Read,
        ("create" | "register" | "write", _) => Activity::Create,
        ("delete" | "remove" | "empty", _) => Activity::Delete,
        _ => Activity::Update,
    }
}

impl Destination for CopyWriter {
    fn write<'a>(&'a self, records: &'a [Record]) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let topic = &self.cluster.config.options.audit_topic;
            let kept = self.producer.lock().take();
            let producer = match kept {
                Some(producer) => producer,
                None => Box::pin(self.open(topic)).await?,
            };
            for Record { key, value } in records {
                let sent = producer.send(NewRecord::to(topic).key(key.clone()).value(value.clone())).await;
                sent.map_err(|error| format!("{error}. The console's own user needs Write on {topic}"))?;
            }
            *self.producer.lock() = Some(producer);
            Ok(())
        })
    }
}

impl CopyWriter {
    async fn open(&self, topic: &str) -> Result<Producer, String> {
        let client = self.cluster.client().await.map_err(|error| error.to_string())?;
        if let Err(error) = client.admin().create_if_absent(Topic::named(topic).partitions(1)).await
            && error.code() != Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED)
        {
            return Err(error.to_string());
        }
        client.producer().set("linger.ms", 0).start().await.map_err(|error| error.to_string())
    }
}
