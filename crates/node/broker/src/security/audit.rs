//! The audit of this node: its events, its way to the audit topic, and what it reports about that topic.

mod leaders;

use crate::cluster::Cluster;
use crate::timings::clients::Usage;
use leaders::AsNode;
use ottla_auth::audit::{Activity, Actor, Event, Object, Outcome, Trail};
use ottla_client::audit::Writer;
use ottla_host::WallClock;
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_metadata::BrokerConfig;
use ottla_metadata::condition::BrokerCondition;
use ottla_metadata::internal::{AUDIT, AUDIT_RETENTION};
use parking_lot::Mutex;
use std::sync::Arc;

/// Dropped events are reported for so long.
const RECENT_MS: i64 = 86_400_000;

const WAITING: Metric =
    Metric::gauge("ottla_audit_events_waiting", Unit::Count, "Events that wait for the audit topic");
const DROPPED: Metric =
    Metric::counter("ottla_audit_events_dropped_total", Unit::Count, "Events that the audit topic will never get");

/// The handle to the audit.
pub(crate) struct Audit {
    pub(crate) trail: Arc<Trail>,
    cluster: Arc<Cluster>,
    /// The end of the latest summary. Lock order: a leaf.
    summarized: Mutex<WallClock>,
}

impl Audit {
    pub(crate) fn new(cluster: &Arc<Cluster>) -> Audit {
        let trail = if cluster.config.has_audit_topic {
            let server = format!("node {}", cluster.config.node_id);
            let leaders = || Arc::new(AsNode { cluster: cluster.clone(), attempts: 0.into() });
            Trail::with_topic(&cluster.host, server, &|index| Box::new(Writer::new(&cluster.host, leaders(), index)))
        } else {
            Trail::new(&cluster.host)
        };
        Audit { trail, cluster: cluster.clone(), summarized: Mutex::new(cluster.host.clock.wall()) }
    }

    /// Returns an event of this node that has no object yet.
    pub(crate) fn event(&self, action: &str, activity: Activity, actor: Actor) -> Event {
        let service = if self.cluster.config.roles.broker { "broker" } else { "controller" };
        Event { service, action: action.to_owned(), activity, actor, ..Event::default() }
    }

    /// Returns this node as the actor of its own requests.
    pub(crate) fn this_node(&self) -> Actor {
        Actor { principal: format!("Node:{}", self.cluster.config.node_id), ..Actor::default() }
    }

    /// Records a login. `way` names the listener and the mechanism.
    pub(crate) fn record_login(&self, actor: Actor, way: String) {
        self.trail.record_login(Event { detail: way, ..self.event("log in", Activity::Login, actor) });
    }

    /// Returns false for a repeat, which is only counted.
    pub(crate) fn record_failed_login(&self, actor: Actor, reason: String) -> bool {
        self.trail.record(Event { outcome: Outcome::Denied(reason), ..self.event("log in", Activity::Login, actor) })
    }

    /// Records the reads and writes since the previous call.
    pub(crate) fn summarize(&self, usage: Usage) {
        let since = std::mem::replace(&mut *self.summarized.lock(), self.cluster.host.clock.wall());
        self.trail.count_dropped(usage.dropped);
        for (user, volume) in usage.entries {
            let from = Some(user.address.to_canonical());
            let record = |action, activity, figures| {
                let actor = Actor { principal: user.principal.to_string(), from, ..Actor::default() };
                let objects = vec![Object::new("topic", &user.topic)];
                self.trail.record_summary(Event { objects, figures, ..self.event(action, activity, actor) }, since);
            };
            // Each summary of the audit's own writes would cause another one.
            if volume.bytes_written > 0 && *user.topic != *AUDIT.name {
                record(
                    "Produce",
                    Activity::Create,
                    vec![("bytes", volume.bytes_written), ("records", volume.records_written)],
                );
            }
            if volume.bytes_read > 0 {
                record("Fetch", Activity::Read, vec![("bytes", volume.bytes_read)]);
            }
        }
    }

    /// Returns the audit's part of the broker's condition.
    pub(crate) fn condition(&self) -> BrokerCondition {
        let backlog = self.trail.backlog().unwrap_or_default();
        let recent_drop = backlog.dropped_at.filter(|at| self.cluster.host.clock.wall().0 - at.0 < RECENT_MS);
        BrokerCondition {
            audit_stuck: backlog.stuck,
            audit_dropped: recent_drop.map(|_| backlog.dropped),
            audit_mismatch: self.mismatch(),
            ..BrokerCondition::default()
        }
    }

    fn mismatch(&self) -> Option<String> {
        let image = self.cluster.image();
        image.topic(AUDIT.name)?;
        if !self.trail.has_topic() {
            let text = "It writes no events there. Set ottla.audit.enable=true on it, or delete the topic if no node has that.";
            return Some(text.to_owned());
        }
        let config = &self.cluster.config;
        let own = |name: &str| image.topic_configs(AUDIT.name).and_then(|configs| configs.get(name));
        let is_wrong = |name: &&str| !own(name).is_some_and(|value| keeps_events(config, name, value));
        let wrong = ["retention.ms", "retention.bytes", "cleanup.policy"].into_iter().find(is_wrong)?;
        Some(format!(
            "The topic's {wrong} removes events too early. Give it retention.ms={}, retention.bytes=-1 and cleanup.policy=delete.",
            config.number(AUDIT_RETENTION)
        ))
    }

    pub(crate) fn collect(&self, scrape: &mut Scrape<'_>) {
        if let Some(backlog) = self.trail.backlog() {
            scrape.put(&WAITING, &[], backlog.waiting as f64);
            scrape.put(&DROPPED, &[], backlog.dropped as f64);
        }
    }
}

/// Returns whether the audit topic is known to keep its events long enough with this value of a setting.
pub(crate) fn keeps_events(config: &BrokerConfig, name: &str, value: &str) -> bool {
    let length = |ms: i64| if ms == -1 { i64::MAX } else { ms };
    match name {
        "retention.ms" => value.trim().parse().is_ok_and(|ms| length(ms) >= length(config.number(AUDIT_RETENTION))),
        "retention.bytes" => value == "-1",
        "cleanup.policy" => value == "delete",
        // A reassignment sets and removes these.
        _ => name.ends_with(".replication.throttled.replicas"),
    }
}
