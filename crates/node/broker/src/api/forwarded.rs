//! Client requests that need the active controller. They are served locally if this node is active, and forwarded
//! otherwise.

pub(super) mod groups;
mod settings;

use crate::api::call::{Answer, Outcome, Work};
use crate::api::cluster::config_changes;
use crate::api::context::RequestContext;
use crate::api::row::Row;
use crate::api::session::ClientSession;
use crate::cluster::{Forwarded, Unforwarded};
use bytes::Bytes;
use ottla_host::BoxFuture;
use ottla_messages::api::{Api, ApiKey};
use ottla_messages::create_partitions::CreatePartitionsRequest;
use ottla_messages::create_topics::CreateTopicsApi;
use ottla_messages::delete_topics::DeleteTopicsApi;
use ottla_messages::frame::{Head, read_response};
use ottla_wire::frame::PREFIX;
use ottla_wire::ids::PartitionIndex;
use ottla_wire::{ApiVersion, ErrorCode, Uuid};
use std::sync::Arc;
use std::time::Duration;

/// Maximum time that a controller is looked for (`request.timeout.ms` of Kafka's brokers).
const FORWARD_MAX: Duration = Duration::from_secs(30);
/// The same for ListPartitionReassignments, which this broker can then serve from its own image. `topics --describe` sends
/// it, and must work while the quorum is down.
const FORWARD_LIST_MAX: Duration = Duration::from_secs(3);
/// Maximum time that a response waits for this broker to apply its effects.
const SHOWN_MAX: Duration = Duration::from_millis(100);

/// Serves a request of a client of this broker.
pub(crate) fn serve(work: Work, row: &'static Row, version: ApiVersion) -> BoxFuture<'static, Outcome> {
    if groups::is_denied(&work, row) {
        // The handler refuses each part, in the API's own response format.
        return row.serve(Work { peer: Arc::new(work.peer.barred()), ..work }, version);
    }
    if work.peer.cx.cluster.control.quorum().is_none() {
        return row.serve(work, version);
    }
    Box::pin(async move {
        let copy = || Work {
            peer: work.peer.clone(),
            slot: work.slot,
            frame: work.frame.clone(),
            buffer: Vec::new(),
            stopwatch: None,
        };
        let concerns_brokers = config_changes::concern_brokers(&work.frame);
        let mut own = None;
        if work.peer.cx.cluster.forwarding.is_here() || concerns_brokers {
            match row.serve(copy(), version).await {
                Outcome::Answer(answer) if answer.is_misplaced => own = concerns_brokers.then_some(answer.bytes),
                outcome => return outcome,
            }
        }
        let forwarded = match own {
            Some(own) => forward_remaining(&work, &own[PREFIX..], (row.key, version)).await,
            None => forward(&work.peer, &work.frame, (row.key, version)).await,
        };
        match forwarded {
            Ok(response) => framed(&response, work.buffer),
            Err(Unforwarded::Refused(ErrorCode::UNSUPPORTED_VERSION)) => {
                Outcome::Close(format!("the active controller does not serve {} in version {}", row.key, version.0))
            }
            Err(error) => {
                tracing::warn!(api = %row.key, client = %work.peer.address, %error, "a request cannot be forwarded");
                // The local handler rejects the request with NOT_CONTROLLER, in the API's own response format.
                row.serve(work, version).await
            }
        }
    })
}

/// Forwards the changes of settings that this broker's response `own` leaves open, and returns the response to all.
async fn forward_remaining(work: &Work, own: &[u8], api: (ApiKey, ApiVersion)) -> Result<Bytes, Unforwarded> {
    const MALFORMED: Unforwarded = Unforwarded::Refused(ErrorCode::UNKNOWN_SERVER_ERROR);
    let remaining = settings::remaining(&work.frame, own).ok_or(MALFORMED)?;
    let decided = forward(&work.peer, &remaining, api).await?;
    settings::merged(&work.frame, own, &decided).ok_or(MALFORMED)
}

async fn forward(
    peer: &ClientSession,
    frame: &Bytes,
    (key, version): (ApiKey, ApiVersion),
) -> Result<Bytes, Unforwarded> {
    let cx = &peer.cx;
    let forwarded = Forwarded { frame, principal: peer.forwardee(), address: peer.address.ip() };
    let timeout = if key == ApiKey::ListPartitionReassignments { FORWARD_LIST_MAX } else { FORWARD_MAX };
    let response = cx.cluster.forwarding.forward(&forwarded, cx.host.clock.monotonic() + timeout).await?;
    if let Some(wait) = throttle_time(key, version, &response) {
        peer.pause.until(cx.host.clock.monotonic() + wait);
    }
    let effects = effects(key, version, frame, &response);
    if !effects.is_empty() {
        let is_shown = || effects.iter().all(|effect| effect.is_shown(cx));
        cx.host.within(SHOWN_MAX, cx.cluster.control.membership.until_shown(is_shown)).await;
    }
    Ok(response)
}

/// Returns the throttle time that the controller computed from the partition mutation quota (KIP-599).
fn throttle_time(key: ApiKey, version: ApiVersion, response: &[u8]) -> Option<Duration> {
    if ![ApiKey::CreateTopics, ApiKey::DeleteTopics, ApiKey::CreatePartitions].contains(&key) {
        return None;
    }
    // The time comes first in these responses.
    let (_, mut body) = read_response(response, key, version).ok()?;
    let wait = u64::try_from(body.i32().ok()?).ok().filter(|wait| *wait > 0)?;
    Some(Duration::from_millis(wait))
}

fn framed(response: &Bytes, mut buffer: Vec<u8>) -> Outcome {
    let Ok(length) = i32::try_from(response.len()) else {
        return Outcome::Close("a forwarded answer is longer than the protocol can say".to_owned());
    };
    buffer.extend_from_slice(&length.to_be_bytes());
    buffer.extend_from_slice(response);
    Outcome::Answer(Answer { bytes: buffer, ..Answer::default() })
}

/// A change that clients expect to see on this broker once they have the response.
#[derive(PartialEq, Eq, Debug)]
enum Effect {
    Created { name: String },
    Grown { name: String, partitions: i32 },
    Deleted { name: Option<String>, id: Uuid },
}

impl Effect {
    fn is_shown(&self, cx: &RequestContext) -> bool {
        let image = cx.cluster.image();
        match self {
            Effect::Created { name } => image.topic(name).is_some(),
            Effect::Grown { name, partitions } => {
                let last = PartitionIndex(partitions - 1);
                // It may have been deleted since.
                image.topic(name).is_none_or(|topic| topic.partitions.contains_key(&last))
            }
            Effect::Deleted { id, .. } if !id.is_zero() => image.topic_by_id(id).is_none(),
            Effect::Deleted { name, .. } => name.as_deref().is_none_or(|name| image.topic(name).is_none()),
        }
    }
}

/// Reads the effects from the response, and from the request where the response does not have them.
fn effects(key: ApiKey, version: ApiVersion, request: &[u8], response: &[u8]) -> Vec<Effect> {
    let Ok((_, mut body)) = read_response(response, key, version) else { return Vec::new() };
    match key {
        ApiKey::CreateTopics => {
            let created =
                CreateTopicsApi::decode(&mut body, version).map(|response| response.topics).unwrap_or_default();
            let created = created.into_iter().filter(|topic| topic.error_code == 0);
            created.map(|topic| Effect::Created { name: topic.name.into_owned() }).collect()
        }
        ApiKey::DeleteTopics => {
            let deleted = DeleteTopicsApi::decode(&mut body, version).map(|response| response.responses);
            let deleted = deleted.unwrap_or_default().into_iter().filter(|topic| topic.error_code == 0);
            deleted.map(|topic| Effect::Deleted { name: topic.name.map(Into::into), id: topic.topic_id }).collect()
        }
        ApiKey::CreatePartitions => {
            let Ok((head, mut body)) = Head::read(request) else { return Vec::new() };
            let Ok(request) = CreatePartitionsRequest::decode(&mut body, head.version) else { return Vec::new() };
            let grown = request.topics.into_iter().filter(|_| !request.validate_only);
            grown.map(|topic| Effect::Grown { name: topic.name.into_owned(), partitions: topic.count }).collect()
        }
        _ => Vec::new(),
    }
}
