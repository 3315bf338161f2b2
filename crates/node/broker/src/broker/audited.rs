//! The audit at the start and at the stop of a node, and the tasks that give it events between them.

use super::Broker;
use crate::api::context::RequestContext;
use ottla_auth::audit::{Activity, Trail};
use std::sync::Arc;
use std::time::Duration;

impl Broker {
    /// Returns the audit of this node, for the other servers of its process.
    #[must_use]
    pub fn audit_trail(&self) -> Arc<Trail> {
        self.server.cx.access.audit.trail.clone()
    }

    pub(super) fn follow_groups_file(&mut self) {
        let access = &self.server.cx.access;
        if let Some(file) = access.groups_file.clone() {
            self.tasks.push(self.server.host.tasks.spawn("groups file", Box::pin(file.follow(access.audit.clone()))));
        }
    }

    pub(super) fn start_audit(&mut self) {
        let cx = self.server.cx.clone();
        if !cx.config.has_audit_topic {
            return;
        }
        mark(&cx, "start");
        let interval = Duration::from_millis(cx.config.number("ottla.audit.summary.interval.ms").unsigned_abs());
        let summaries = async move {
            loop {
                cx.host.sleep(interval).await;
                summarize(&cx);
            }
        };
        self.tasks.push(self.server.host.tasks.spawn("audit summaries", Box::pin(summaries)));
    }

    /// Writes all events while this node still serves, because it may be the only one that has the topic.
    pub(super) async fn flush_audit(&self) {
        let cx = &self.server.cx;
        if cx.config.has_audit_topic {
            mark(cx, "stop");
            cx.access.audit.trail.flush().await;
        }
    }
}

/// Writes the events of the last requests, if another broker leads the topic by now.
pub(super) async fn close(cx: &RequestContext) {
    if cx.config.has_audit_topic && !cx.cluster.is_alone() {
        summarize(cx);
    }
    cx.access.audit.trail.close().await;
}

/// Records a start or a stop. A start without a stop before it shows that a crash may have cost events.
fn mark(cx: &RequestContext, action: &str) {
    summarize(cx);
    let audit = &cx.access.audit;
    audit.trail.record(audit.event(action, Activity::Other, audit.this_node()));
}

fn summarize(cx: &RequestContext) {
    cx.access.audit.summarize(cx.partitions.clients.take_usage());
}
