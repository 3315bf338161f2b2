//! Frees the frame of an appended request, which may then wait for its followers for a long time.

use super::{Batch, Progress, acknowledge};
use crate::api::call::{Answer, Call, Opened, Outcome, Throttle, answer, open, throttle};
use crate::api::context::RequestContext;
use crate::api::session::Sender;
use crate::security::access::Requested;
use bytes::Bytes;
use ottla_host::planted::{self, Bug};
use ottla_messages::api::ApiKey;
use ottla_messages::produce::{ProduceRequest, ProduceResponse};
use ottla_wire::Cursor;
use parking_lot::Mutex;

/// Detaching takes a few allocations. They are negligible for a frame of this size; a smaller one is kept while memory is ample.
const LARGE_FRAME: usize = 128 << 10;

/// Returns whether the request has to wait, and its memory is worth the work.
pub(super) fn is_worthwhile(cx: &RequestContext, call: &Call<'_, ProduceRequest<'_>>, batches: &[Batch]) -> bool {
    let is_uncommitted = |batch: &Batch| matches!(&batch.progress, Progress::Written(written) if written.next_offset > batch.partition.watermark());
    (call.frame.len() >= LARGE_FRAME || call.peer.pipeline.is_short_of_memory())
        && (call.request.acks == -1 || cx.config.durable_acks)
        && batches.iter().any(is_uncommitted)
        && !planted::active(Bug::StarvedFollower)
}

/// Returns the rest of the request as a future that owns all it needs. It waits and responds exactly as the handler would.
pub(super) fn detach(
    call: &Call<'_, ProduceRequest<'_>>,
    mut response: ProduceResponse<'static>,
    batches: Vec<Batch>,
) -> Outcome {
    let Call { version, slot, operation, .. } = *call;
    let info = ApiKey::Produce.info();
    let header = match open(call.frame, info, version) {
        Ok(opened) => opened.header.into_owned(),
        Err(reason) => return Outcome::Close(reason),
    };
    let request =
        ProduceRequest { acks: call.request.acks, timeout_ms: call.request.timeout_ms, ..ProduceRequest::default() };
    let bytes = call.frame.len();
    let peer = call.peer.session.clone();
    let stopwatch = call.stopwatch.cloned();
    Outcome::Detached(Box::pin(async move {
        let frame = Bytes::new();
        let opened = Opened { header, version, body: Cursor::new(&frame) };
        let client_id = opened.header.client_id.as_deref().unwrap_or_default();
        let call = Call {
            request,
            version,
            client_id,
            peer: &Sender { session: &peer, request: Requested { api: info.key, client_id, is_audited_whole: false } },
            slot,
            frame: &frame,
            regions: &Mutex::default(),
            operation,
            throttle: &Throttle::default(),
            stopwatch: stopwatch.as_ref(),
        };
        let acknowledged = acknowledge(&peer.cx, &call, &mut response, &batches, bytes).await;
        let wait_ms = throttle::settle(&peer.cx, &peer, (client_id, operation), call.throttle);
        throttle::state::<ProduceRequest<'_>>(&mut response, wait_ms);
        match acknowledged {
            Ok(()) => answer(&opened, info, Answer::default(), &|out, version| response.encode(out, version)),
            Err(outcome) => outcome,
        }
    }))
}
