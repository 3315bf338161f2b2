//! The input of a request handler, and the encoding of its response.

use crate::api::context::RequestContext;
use crate::coordinators::ids::IdCreator;
use crate::partitions::region::Region;
use crate::security::access::Caller;
use ottla_metadata::acl::{Operation, Resource};

use crate::api::session::{ClientSession, Sender, Stage};
pub(crate) use crate::api::throttle::{self, Throttle};
use crate::timings::{Stopwatch, Timeline};
use bytes::Bytes;
use ottla_host::BoxFuture;
use ottla_messages::api::{Api, ApiInfo, ApiKey, Request};
use ottla_messages::header::{RequestHeader, ResponseHeader};
use ottla_metadata::quota::Limited;
use ottla_wire::encoder::Cut;
use ottla_wire::{ApiVersion, Cursor, DecodeError, EncodeError, Encoder, ErrorCode};
use parking_lot::Mutex;
use std::sync::Arc;

/// Initial capacity of a response buffer, which is enough for most responses.
const ANSWER_BYTES: usize = 128;

/// A request as the connection passes it to a handler.
pub(crate) struct Work {
    pub(crate) peer: Arc<ClientSession>,
    /// Index of the request's slot in its connection's pipeline.
    pub(crate) slot: usize,
    /// The request without its length prefix.
    pub(crate) frame: Bytes,
    /// Memory for the response.
    pub(crate) buffer: Vec<u8>,
    /// None unless the request is timed.
    pub(crate) stopwatch: Option<Arc<Stopwatch>>,
}

/// An encoded response: its own bytes, and where regions of files go between them.
#[derive(Default)]
pub(crate) struct Answer {
    /// Length, header and body without record data.
    pub(crate) bytes: Vec<u8>,
    /// Places of the regions, in order; `id` is an index into `regions`.
    pub(crate) cuts: Vec<Cut>,
    /// Record data in files.
    pub(crate) regions: Vec<Region>,
    /// The request needs the active controller, which is not this node.
    pub(crate) is_misplaced: bool,
}

/// Result of a request, returned to its connection.
pub(crate) enum Outcome {
    /// A response to send.
    Answer(Answer),
    /// The client does not want a response (acks=0).
    Silence,
    /// The connection must be closed.
    Close(String),
    /// The request needs its frame no longer, and this future finishes it.
    Detached(BoxFuture<'static, Outcome>),
}

/// A decoded request for its handler.
pub(crate) struct Call<'a, R> {
    pub(crate) request: R,
    pub(crate) version: ApiVersion,
    /// The `client.id`; empty if the client sent none.
    pub(crate) client_id: &'a str,
    pub(crate) peer: &'a Sender<'a>,
    pub(crate) slot: usize,
    /// The frame that the request borrows from.
    pub(crate) frame: &'a Bytes,
    /// Regions of files that the response's record data names by their index.
    pub(crate) regions: &'a Mutex<Vec<Region>>,
    /// The ACL operation that the API table requires on each resource in the request.
    pub(crate) operation: Operation,
    /// Whether the client is over a quota.
    pub(crate) throttle: &'a Throttle,
    /// None unless the request is timed.
    pub(crate) stopwatch: Option<&'a Arc<Stopwatch>>,
}

impl<R> Call<'_, R> {
    /// Reports the request's stage to the connection.
    pub(crate) fn set_stage(&self, stage: Stage) {
        self.peer.pipeline.set_stage(self.slot, stage);
    }

    /// Adds to the timeline of a timed request. It does nothing for other requests.
    pub(crate) fn note(&self, change: impl FnOnce(&mut Timeline)) {
        if let Some(stopwatch) = self.stopwatch {
            change(&mut stopwatch.lock());
        }
    }

    /// Counts the error of one partition in the response to `api`.
    pub(crate) fn count_error(&self, cx: &RequestContext, api: &'static str, code: ErrorCode) {
        cx.partitions.meters.count_error(api, code);
        self.note(|timeline| timeline.error = timeline.error.or(Some(code.name())));
    }

    /// Returns the caller as the budget for ids counts it.
    pub(crate) fn creator(&self) -> IdCreator<'_> {
        let address = self.peer.address.ip().to_canonical();
        IdCreator { principal: self.peer.principal().as_str(), client_id: self.client_id, address }
    }

    /// Charges bytes sent or received to the client's quota.
    pub(crate) fn charge(&self, cx: &RequestContext, limited: Limited, bytes: usize) {
        if cx.access.quotas.exist() {
            self.throttle.add(cx.access.quotas.charge(self.peer, self.client_id, limited, bytes as f64));
        }
    }

    /// Returns whether the caller is authorized for the API's operation on `resource`.
    pub(crate) fn may(&self, cx: &RequestContext, resource: Resource<'_>) -> bool {
        cx.access.allows(self.peer, self.operation, resource)
    }

    /// Like `may`, but for filtering listings, so a denial is not logged.
    pub(crate) fn sees(&self, cx: &RequestContext, resource: Resource<'_>) -> bool {
        cx.access.shows(self.peer, self.operation, resource)
    }
}

/// A request's header, and a cursor at the start of its body.
pub(crate) struct Opened<'a> {
    pub(crate) header: RequestHeader<'a>,
    pub(crate) version: ApiVersion,
    pub(crate) body: Cursor<'a>,
}

/// Reads the header of a request of `info`.
pub(crate) fn open<'a>(frame: &'a Bytes, info: &ApiInfo, version: ApiVersion) -> Result<Opened<'a>, String> {
    let mut body = Cursor::new(frame);
    match RequestHeader::decode(&mut body, info.request_header_version(version)) {
        Ok(header) => Ok(Opened { header, version, body }),
        Err(error) => Err(format!("the header of {} version {} cannot be read: {error}", info.name, version.0)),
    }
}

/// Returns the outcome of a request whose body cannot be decoded.
#[cold]
pub(crate) fn undecodable(info: &ApiInfo, version: ApiVersion, error: &DecodeError) -> Outcome {
    Outcome::Close(format!("{} version {}: {error}", info.name, version.0))
}

/// Returns whether a response to `R` says that this node is not the active controller. DescribeQuorum has a code of its own
/// for that. A broker of Apache Kafka forwards to a former leader until an envelope is refused.
pub(crate) fn is_misplaced<R: Request>(response: &<R::Api as Api>::Response<'_>) -> bool {
    R::Api::has_error(response, ErrorCode::NOT_CONTROLLER)
        || (R::Api::KEY == ApiKey::DescribeQuorum && R::Api::has_error(response, ErrorCode::NOT_LEADER_OR_FOLLOWER))
}

/// Encodes length, header and the body that `encode` writes. `encode` is no type parameter, so that this is compiled once.
pub(crate) fn answer(
    to: &Opened<'_>,
    info: &ApiInfo,
    empty: Answer,
    encode: &dyn Fn(&mut Encoder, ApiVersion) -> Result<(), EncodeError>,
) -> Outcome {
    let Answer { bytes: mut buffer, regions, is_misplaced, .. } = empty;
    buffer.reserve(ANSWER_BYTES);
    let mut encoder = Encoder::with_buffer(buffer);
    encoder.i32(0);
    let header = ResponseHeader { correlation_id: to.header.correlation_id };
    let written = header
        .encode(&mut encoder, info.response_header_version(to.version))
        .and_then(|()| encode(&mut encoder, to.version));
    if let Err(error) = written {
        return Outcome::Close(format!("an answer to {} version {} cannot be sent: {error}", info.name, to.version.0));
    }
    let Ok(length) = i32::try_from(encoder.total() - 4) else {
        return Outcome::Close(format!("an answer to {} is longer than the protocol can say", info.name));
    };
    encoder.patch_i32(0, length);
    let (bytes, cuts) = encoder.into_parts();
    Outcome::Answer(Answer { bytes, cuts, regions, is_misplaced })
}

/// The function of a table row: decodes a request of module `$api`, calls `$handler`, encodes what it returns.
///
/// With `or_outcome`, the handler may return another outcome than a response. With `with_table`, it also gets `TABLE`.
macro_rules! handled_by {
    ($request:ty, $handler:path) => {
        handled_by!(@ $request, cx, call, Ok::<_, Outcome>($handler(cx, call).await))
    };
    ($request:ty, $handler:path, or_outcome) => {
        handled_by!(@ $request, cx, call, $handler(cx, call).await)
    };
    ($request:ty, $handler:path, with_table) => {
        handled_by!(@ $request, cx, call, Ok::<_, Outcome>($handler(cx, call, TABLE).await))
    };
    (@ $request:ty, $cx:ident, $call:ident, $handled:expr) => {
        |work, row, version| {
            Box::pin(async move {
                let $cx: &RequestContext = &work.peer.cx;
                let info = row.key.info();
                let mut opened = match $crate::api::call::open(&work.frame, info, version) {
                    Ok(opened) => opened,
                    Err(reason) => return Outcome::Close(reason),
                };
                // Bytes after the request are left unread, as in Kafka: librdkafka sends three after Metadata 13.
                let request = match <$request>::decode(&mut opened.body, version) {
                    Ok(request) => request,
                    Err(error) => return $crate::api::call::undecodable(info, version, &error),
                };
                let regions = parking_lot::Mutex::new(Vec::new());
                let throttle = $crate::api::call::Throttle::default();
                let client_id = opened.header.client_id.as_deref().unwrap_or_default();
                let sender = $crate::api::session::Sender { session: &work.peer, request: row.requested(client_id) };
                let $call = Call {
                    request,
                    version,
                    client_id,
                    peer: &sender,
                    slot: work.slot,
                    frame: &work.frame,
                    regions: &regions,
                    operation: row.operation,
                    throttle: &throttle,
                    stopwatch: work.stopwatch.as_ref(),
                };
                let handled = $handled;
                let client = (client_id, row.operation);
                let wait_ms = $crate::api::call::throttle::settle($cx, &work.peer, client, &throttle);
                let mut response = match handled {
                    Ok(response) => response,
                    Err(outcome) => return outcome,
                };
                $crate::api::call::throttle::state::<$request>(&mut response, wait_ms);
                let regions = std::mem::take(&mut *regions.lock());
                let is_misplaced = row.is_forwarded() && $crate::api::call::is_misplaced::<$request>(&response);
                let empty = $crate::api::call::Answer { bytes: work.buffer, cuts: Vec::new(), regions, is_misplaced };
                $crate::api::call::answer(&opened, info, empty, &|out, version| response.encode(out, version))
            })
        }
    };
}
pub(crate) use handled_by;
