//! Keeps clients from writing or shortening the audit topic, whatever their rights are.

use super::change::Exchange;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::session::ListenerKind;
use ottla_auth::audit::{TOPIC, WRITER_ID};
use ottla_messages::produce::ProduceRequest;
use ottla_metadata::acl::{Operation, Resource};

pub(super) const REASON: &str = "no client may create, write, shorten or delete the audit topic";

/// Returns whether a request is one in which a server sends its events to `topic`.
pub(crate) fn has_events(call: &Call<'_, ProduceRequest<'_>>, topic: &str) -> bool {
    topic == TOPIC && call.request.transactional_id.as_deref() == Some(WRITER_ID)
}

/// Returns whether the caller may write to a topic.
#[inline]
pub(crate) fn may_produce(cx: &RequestContext, call: &Call<'_, ProduceRequest<'_>>, topic: &str) -> bool {
    if topic == TOPIC { may_send_events(cx, call) } else { call.may(cx, Resource::Topic(topic)) }
}

/// Nodes may send events, and so may servers with an ACL that names the topic.
#[cold]
fn may_send_events(cx: &RequestContext, call: &Call<'_, ProduceRequest<'_>>) -> bool {
    let topic = Resource::Topic(TOPIC);
    let is_server = cx.access.shows(call.peer, Operation::ClusterAction, Resource::Cluster)
        || cx.access.allows_by_name(call.peer, Operation::Write, topic);
    let may = is_server && has_events(call, TOPIC);
    if !may {
        cx.access.audit_denial(call.peer, Operation::Write, topic, REASON.to_owned());
    }
    may
}

/// Returns whether the topic can be neither deleted nor changed. After the audit is turned off, it can be deleted.
pub(super) fn covers(exchange: &Exchange<'_>, topic: &str) -> bool {
    topic == TOPIC && exchange.peer.cx.config.has_audit_topic
}

/// Returns whether the topic must not be created. A broker creates it by a request of its own to the controller.
pub(super) fn forbids_creation(exchange: &Exchange<'_>, topic: &str) -> bool {
    topic == TOPIC && (exchange.peer.kind == ListenerKind::Broker || exchange.peer.envelope.is_some())
}
