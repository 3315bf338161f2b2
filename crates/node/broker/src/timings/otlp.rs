//! Encodes timelines as an `ExportTraceServiceRequest` of OpenTelemetry's protocol: a span for each request, and a child
//! span for each of its stages. The numbers are those of the Protobuf fields.

use super::protobuf::Message;
use super::timeline::Timeline;
use ottla_host::{Host, Monotonic};
use ottla_wire::ids::BrokerId;

const KIND_INTERNAL: u64 = 1;
const KIND_SERVER: u64 = 2;
const STATUS_ERROR: u64 = 2;
/// The W3C trace flag of a sampled trace.
const SAMPLED: u32 = 1;

/// The broker whose requests are traced.
pub(crate) struct Origin {
    pub(crate) node: BrokerId,
    pub(crate) cluster_id: String,
}

/// The spans of one request.
struct Trace {
    id: [u8; 16],
    /// Id of the request's span. The ids of its stages follow it.
    root: u64,
    /// Nanoseconds from 1970 to the zero of the monotonic clock.
    zero: u64,
}

/// Returns the body of an export.
pub(super) fn encode(host: &Host, origin: &Origin, timelines: &[Timeline]) -> Vec<u8> {
    let wall = u64::try_from(host.clock.wall().0).unwrap_or(0).saturating_mul(1_000_000);
    let zero = wall.saturating_sub(host.clock.monotonic().0);
    let mut scope_spans = Message::default();
    scope_spans.bytes(1, &Message::default().bytes(1, b"ottla").0);
    for timeline in timelines {
        let mut id = [0; 16];
        host.chance.fill("trace id", &mut id);
        // An id of zero is invalid.
        let root = 1 + host.chance.below("span id", u64::MAX / 2);
        Trace { id, root, zero }.write(timeline, &mut scope_spans);
    }
    let mut resource = Message::default();
    resource.text_attribute(1, "service.name", "ottla");
    resource.text_attribute(1, "service.version", env!("CARGO_PKG_VERSION"));
    resource.text_attribute(1, "service.instance.id", &origin.node.to_string());
    resource.text_attribute(1, "messaging.kafka.cluster.id", &origin.cluster_id);
    let mut export = Message::default();
    export.bytes(1, &Message::default().bytes(1, &resource.0).bytes(2, &scope_spans.0).0);
    export.0
}

impl Trace {
    fn write(&self, timeline: &Timeline, scope_spans: &mut Message) {
        let moments = timeline.moments();
        let mut request = self.span(0, timeline.request, moments[0], moments[7]);
        describe(timeline, request.number(6, KIND_SERVER));
        scope_spans.bytes(2, &request.0);
        let (work, wait) = if timeline.request == "Produce" { ("append", "replicate") } else { ("work", "wait") };
        for (at, name) in ["read", "queue", work, wait, work, "queue", "send"].into_iter().enumerate() {
            let (from, to) = (moments[at], moments[at + 1]);
            if from < to {
                let mut stage = self.span(at as u64 + 1, name, from, to);
                stage.number(6, KIND_INTERNAL).bytes(4, &self.root.to_be_bytes());
                scope_spans.bytes(2, &stage.0);
            }
        }
    }

    fn span(&self, number: u64, name: &str, from: Monotonic, to: Monotonic) -> Message {
        let mut span = Message::default();
        span.bytes(1, &self.id).bytes(2, &(self.root + number).to_be_bytes()).bytes(5, name.as_bytes());
        span.fixed(7, &(self.zero + from.0).to_le_bytes()).fixed(8, &(self.zero + to.0).to_le_bytes());
        span.fixed(16, &SAMPLED.to_le_bytes());
        span
    }
}

/// Adds the attributes and the status to a request's span.
fn describe(timeline: &Timeline, span: &mut Message) {
    span.text_attribute(9, "messaging.system", "kafka");
    if let Some(topic) = &timeline.topic {
        span.text_attribute(9, "messaging.destination.name", topic);
    }
    if let Some(sender) = &timeline.sender {
        span.text_attribute(9, "messaging.client.id", &sender.client_id);
        span.text_attribute(9, "client.address", &sender.address.ip().to_string());
        span.number_attribute(9, "client.port", sender.address.port().into());
        span.number_attribute(9, "ottla.request.bytes", sender.bytes as u64);
    }
    if let Some(follower) = timeline.follower {
        span.number_attribute(9, "ottla.last.follower", follower.0.unsigned_abs().into());
    }
    if let Some(error) = timeline.error {
        span.text_attribute(9, "error.type", error);
        span.bytes(15, &Message::default().number(3, STATUS_ERROR).0);
    }
}
