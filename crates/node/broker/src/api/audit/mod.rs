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
use ottla_messages::frame::{Head, read_response};
use ottla_metadata::Image;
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
    // A controller of Apache Kafka knows nothing of the seal.
    if pending.changes.iter().any(|change| change.breaks_seal) {
        pending.changes.iter_mut().for_each(|change| change.outcome = audit::Outcome::Denied(seal::REASON.to_owned()));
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

/// Returns None if the request is malformed.
fn requested_changes(work: &Work, image: &Image, audited: Audited) -> Option<Vec<Change>> {
    let (head, request) = Head::read(&work.frame).ok()?;
    (audited.describe)(&Exchange { peer: &work.peer, image, head, has_response: false }, request, None)
}

/// Returns the objects that a request would change.
pub(super) fn objects(work: &Work, audited: Audited) -> Vec<Object> {
    let changes = requested_changes(work, &work.peer.cx.cluster.image(), audited);
    changes.into_iter().flatten().map(|change| change.object).collect()
}

impl Pending {
    fn of(work: &Work, row: &'static Row, audited: Audited) -> Option<Pending> {
        let image = work.peer.cx.cluster.image();
        let mut changes = requested_changes(work, &image, audited).filter(|changes| !changes.is_empty())?;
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
