//! What each instance of a client is asked for, and when it may ask and send.

use super::payload::Labels;
use ottla_host::Monotonic;
use ottla_messages::push_telemetry::PushTelemetryRequest;
use ottla_metadata::settings::client_metrics::{INTERVAL_MS, Subscription};
use ottla_wire::batch::crc;
use ottla_wire::codec::Codec;
use ottla_wire::{ErrorCode, Uuid};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// As in Kafka. An instance that is forgotten only loses its throttle.
const INSTANCES_MAX: usize = 16_384;

/// The union of the subscriptions that select one client.
pub(crate) struct Demand {
    /// Every broker derives the same id, so a client can send to any.
    pub(crate) id: i32,
    pub(crate) metrics: BTreeSet<String>,
    pub(crate) interval_ms: i32,
}

#[derive(Default)]
pub(super) struct Instances {
    by_id: BTreeMap<Uuid, Instance>,
    /// The oldest comes first.
    order: VecDeque<Uuid>,
}

#[derive(Default)]
pub(super) struct Instance {
    demand: i32,
    interval: Duration,
    last: Last,
}

/// The last request that was accepted.
#[derive(Clone, Copy, Default)]
enum Last {
    #[default]
    Nothing,
    Asked(Monotonic),
    Sent(Monotonic),
    Terminated,
}

impl Demand {
    pub(super) fn of(subscriptions: &[Subscription], client: &Labels) -> Demand {
        let mut metrics = BTreeSet::new();
        let mut interval_ms = INTERVAL_MS;
        for subscription in subscriptions.iter().filter(|subscription| subscription.selects(client)) {
            metrics.extend(subscription.metrics.iter().cloned());
            interval_ms = interval_ms.min(subscription.interval_ms);
        }
        if metrics.contains("*") {
            metrics.retain(|prefix| prefix == "*");
        }
        Demand { id: crc(format!("{metrics:?}{interval_ms}").as_bytes()).cast_signed(), metrics, interval_ms }
    }
}

impl Instances {
    /// Returns the state of an instance. It begins anew when the demand changes.
    pub(super) fn get(&mut self, id: Uuid, demand: &Demand) -> &mut Instance {
        if !self.by_id.contains_key(&id) {
            if self.order.len() >= INSTANCES_MAX
                && let Some(oldest) = self.order.pop_front()
            {
                self.by_id.remove(&oldest);
            }
            self.order.push_back(id);
        }
        let instance = self.by_id.entry(id).or_default();
        if instance.demand != demand.id {
            let interval = Duration::from_millis(demand.interval_ms.unsigned_abs().into());
            *instance = Instance { demand: demand.id, interval, last: Last::Nothing };
        }
        instance
    }
}

impl Instance {
    pub(super) fn ask(&mut self, now: Monotonic) -> Result<(), ErrorCode> {
        match self.last {
            Last::Asked(at) | Last::Sent(at) if self.is_early(at, now) => {
                return Err(ErrorCode::THROTTLING_QUOTA_EXCEEDED);
            }
            Last::Terminated => {}
            Last::Nothing | Last::Asked(_) | Last::Sent(_) => self.last = Last::Asked(now),
        }
        Ok(())
    }

    /// The first metrics may come at any time, because clients spread them at random. So may the last ones.
    pub(super) fn send(&mut self, request: &PushTelemetryRequest<'_>, now: Monotonic) -> Result<Codec, ErrorCode> {
        match self.last {
            Last::Terminated => return Err(ErrorCode::INVALID_REQUEST),
            Last::Sent(at) if self.is_early(at, now) && !request.terminating => {
                return Err(ErrorCode::THROTTLING_QUOTA_EXCEEDED);
            }
            // After the next two errors, the client asks for its subscription at once.
            Last::Nothing | Last::Asked(_) | Last::Sent(_) => self.last = Last::Nothing,
        }
        if request.subscription_id != self.demand {
            return Err(ErrorCode::UNKNOWN_SUBSCRIPTION_ID);
        }
        let codec =
            Codec::from_id(request.compression_type.cast_unsigned()).ok_or(ErrorCode::UNSUPPORTED_COMPRESSION_TYPE)?;
        self.last = if request.terminating { Last::Terminated } else { Last::Sent(now) };
        Ok(codec)
    }

    /// Clients count whole milliseconds, so a punctual one may seem a little early.
    fn is_early(&self, last: Monotonic, now: Monotonic) -> bool {
        now.since(last) + Duration::from_millis(2) < self.interval
    }
}
