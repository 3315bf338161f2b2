//! The audit around the handlers. It reads the changes from a request, and their outcomes from the response.
//!
//! The node that the client is connected to records them, so that works under the controllers of Apache Kafka too. A
//! controller records a forwarded request only if its broker does not.

mod access;
pub(super) mod apis;
pub(super) mod change;
mod cluster;
mod groups;
pub(super) mod seal;
mod settings;
mod topics;

use crate::api::call::{Outcome, Work};
use crate::api::row::Row;
use crate::api::session::{ClientSession, ListenerKind, Sender};
use crate::cluster::{Asking, Created};
use bytes::Bytes;
use change::{Audited, Change, Exchange};
use ottla_auth::audit::{self, Activity, Event, Object};
use ottla_host::BoxFuture;
use ottla_messages::api::ApiKey;
use ottla_messages::frame::{Head, read_response};
use ottla_metadata::Image;
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{NewTopic, Refusal};
use ottla_wire::frame::PREFIX;
use ottla_wire::{ApiVersion, ErrorCode};
use std::sync::Arc;
use std::time::Duration;

type Served = BoxFuture<'static, Outcome>;

/// A request with changes. They are recorded when this is dropped, so also if the connection ends before the response.
struct Pending {
    peer: Arc<ClientSession>,
    row: &'static Row,
    audited: Audited,
    frame: Bytes,
    /// The metadata before the request, which still has the name of a topic that is deleted by its id.
    image: Arc<Image>,
    changes: Vec<Change>,
}

/// Serves a request by `serve`, and records its changes.
#[inline]
pub(super) fn around(work: Work, row: &'static Row, version: ApiVersion, serve: impl FnOnce(Work) -> Served) -> Served {
    let Some(mut pending) = row.audited.and_then(|audited| Pending::of(&work, row, audited)) else {
        return serve(work);
    };
    if let Some(reason) = pending.bar() {
        pending.changes.iter_mut().for_each(|change| change.outcome = audit::Outcome::Denied(reason.to_owned()));
        // The handler refuses each part, in the API's own response format.
        return row.serve(Work { peer: Arc::new(work.peer.barred()), ..work }, version);
    }
    let served = serve(work);
    Box::pin(async move {
        let outcome = served.await;
        pending.settle(&outcome);
        outcome
    })
}

impl Pending {
    fn of(work: &Work, row: &'static Row, audited: Audited) -> Option<Pending> {
        let image = work.peer.cx.cluster.image();
        let (head, request) = Head::read(&work.frame).ok()?;
        let exchange = Exchange { peer: &work.peer, image: &image, head, has_response: false };
        let mut changes = (audited.describe)(&exchange, request, None).filter(|changes| !changes.is_empty())?;
        for change in &mut changes {
            change.outcome = audit::Outcome::Unknown("the request has ended without a response".to_owned());
        }
        Some(Pending {
            peer: work.peer.clone(),
            row,
            audited,
            frame: work.frame.clone(),
            image: image.clone(),
            changes,
        })
    }

    /// Returns why the whole request is refused here. A controller of Apache Kafka knows neither reason.
    fn bar(&self) -> Option<&'static str> {
        if self.changes.iter().any(|change| change.breaks_seal) {
            return Some(seal::REASON);
        }
        let is_forwarded = self.row.is_forwarded() && self.peer.kind == ListenerKind::Broker;
        let is_denied =
            |change| self.peer.cx.access.is_denied_by_group(&self.peer, self.row.operation, &self.resources(change));
        (is_forwarded && self.changes.iter().any(is_denied))
            .then_some("an ACL denies this request to a group of the principal")
    }

    /// Returns the resources on one of which a forwarded change needs the operation of its API.
    fn resources<'c>(&self, change: &'c Change) -> Vec<Resource<'c>> {
        let Object { kind, name } = &change.object;
        match (self.row.key, kind.as_str()) {
            (ApiKey::CreateTopics | ApiKey::DeleteTopics, _) => vec![Resource::Topic(name), Resource::Cluster],
            (ApiKey::CreatePartitions | ApiKey::AlterConfigs | ApiKey::IncrementalAlterConfigs, "topic") => {
                vec![Resource::Topic(name)]
            }
            (ApiKey::AlterConfigs | ApiKey::IncrementalAlterConfigs, "group") => vec![Resource::Group(name)],
            (ApiKey::CreateDelegationToken, _) if name != self.peer.identity.principal.as_str() => {
                vec![Resource::User(name)]
            }
            (ApiKey::CreateDelegationToken | ApiKey::RenewDelegationToken | ApiKey::ExpireDelegationToken, _) => {
                Vec::new()
            }
            _ => vec![Resource::Cluster],
        }
    }

    fn settle(&mut self, outcome: &Outcome) {
        match outcome {
            // The sender repeats the request at the active controller, which records it.
            Outcome::Answer(answer) if answer.is_misplaced && self.peer.kind == ListenerKind::Controller => {
                self.changes = self.answered(&answer.bytes).unwrap_or_default();
                self.changes.retain(|change| !matches!(change.outcome, audit::Outcome::Unknown(_)));
            }
            Outcome::Answer(answer) => {
                self.changes = self.answered(&answer.bytes).unwrap_or(std::mem::take(&mut self.changes))
            }
            Outcome::Close(reason) => {
                self.changes.iter_mut().for_each(|change| change.outcome = audit::Outcome::Failed(reason.clone()));
            }
            Outcome::Silence | Outcome::Detached(_) => {}
        }
    }

    fn answered(&self, response: &[u8]) -> Option<Vec<Change>> {
        let (head, request) = Head::read(&self.frame).ok()?;
        let (_, response) = read_response(response.get(PREFIX..)?, head.api, head.version).ok()?;
        let exchange = Exchange { peer: &self.peer, image: &self.image, head, has_response: true };
        (self.audited.describe)(&exchange, request, Some(response))
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        if self.peer.envelope.as_ref().is_some_and(|envelope| envelope.groups.is_some()) {
            return;
        }
        let access = &self.peer.cx.access;
        let client_id = Head::read(&self.frame).ok().and_then(|(head, _)| head.client_id).unwrap_or_default();
        let common = access
            .audit
            .event(self.row.key.info().name, self.audited.activity, access.actor(&self.peer, &client_id))
            .shortened();
        for Change { object, related, detail, outcome, is_quiet, .. } in self.changes.drain(..) {
            // In the other APIs, the check of the right has recorded a denial.
            let is_recorded =
                if matches!(outcome, audit::Outcome::Denied(_)) { self.audited.is_whole } else { !is_quiet };
            if is_recorded {
                let objects = [object].into_iter().chain(related).collect();
                access.audit.trail.record(Event { objects, detail, outcome, ..common.clone() });
            }
        }
    }
}

/// Creates the topics that a request of another API needs, with the rights of its sender, and records that.
pub(super) async fn create_topics(
    sender: &Sender<'_>,
    topics: &[NewTopic],
    timeout: Duration,
) -> Result<Vec<Created>, Refusal> {
    let access = &sender.cx.access;
    let client_id = sender.request.client_id;
    let client = Asking { principal: sender.forwardee(), address: sender.address.ip(), client_id };
    let created = sender.cx.cluster.create_topics_for(client, topics, timeout).await;
    let record = |name: &str, refusal: Option<&Refusal>| {
        let outcome = refusal.map_or(audit::Outcome::Done, |it| change::outcome(it.code.code(), it.message.as_deref()));
        let event = access.audit.event("CreateTopics", Activity::Create, access.actor(sender, client_id));
        let detail = format!("on demand, for {}", sender.request.api);
        access.audit.trail.record(Event { objects: vec![Object::new("topic", name)], detail, outcome, ..event });
    };
    match &created {
        Ok(outcomes) => {
            let is_late =
                |made: &Result<(), Refusal>| made.as_ref().is_err_and(|it| it.code == ErrorCode::TOPIC_ALREADY_EXISTS);
            outcomes
                .iter()
                .filter(|(_, made)| !is_late(made))
                .for_each(|(name, made)| record(name, made.as_ref().err()));
        }
        Err(refusal) => topics.iter().for_each(|topic| record(&topic.name, Some(refusal))),
    }
    created
}
