//! The metrics that clients send about themselves (KIP-714). Requests only add to a bounded queue, so a collector that is slow
//! or down costs metrics and nothing else.

mod instances;
mod outcomes;
mod payload;
#[cfg(test)]
mod tests;

use crate::timings::collector::Collector;
use instances::{Demand, Instances};
use ottla_host::metric::Scrape;
use ottla_host::{Host, Monotonic};
use ottla_messages::push_telemetry::PushTelemetryRequest;
use ottla_metadata::settings::client_metrics::Subscription;
use ottla_metadata::settings::describe::Configs;
use ottla_metadata::{ConfigResource, Image};
use ottla_wire::codec::{CodecError, decompress};
use ottla_wire::{ErrorCode, Uuid};
use outcomes::{ReportOutcome, ReportOutcomes};
use parking_lot::Mutex;
use payload::Labels;
use std::collections::VecDeque;
use std::sync::{Arc, OnceLock, Weak};
use tokio::sync::Notify;

/// Bytes that may wait for the collector. The oldest metrics make room for newer ones.
const QUEUE_BYTES_MAX: usize = payload::EXPORT_BYTES_MAX;

/// Lock order: each lock is a leaf.
#[derive(Default)]
pub(crate) struct Telemetry {
    collector: OnceLock<Collector>,
    subscriptions: Mutex<Subscriptions>,
    instances: Mutex<Instances>,
    queue: Mutex<Queue>,
    queued: Notify,
    outcomes: ReportOutcomes,
}

#[derive(Default)]
struct Subscriptions {
    /// The image from which they were read.
    image: Weak<Image>,
    all: Arc<[Subscription]>,
}

#[derive(Default)]
struct Queue {
    exports: VecDeque<Vec<u8>>,
    bytes: usize,
}

/// The instance of a client that sends a request.
pub(crate) struct Reporter {
    pub(crate) id: Uuid,
    pub(crate) labels: Labels,
}

impl Telemetry {
    pub(crate) fn send_to(&self, collector: Collector) {
        self.collector.get_or_init(|| collector);
    }

    pub(crate) fn has_collector(&self) -> bool {
        self.collector.get().is_some()
    }

    /// Returns what the client is asked for.
    pub(crate) fn subscribe(&self, image: &Arc<Image>, client: &Reporter, now: Monotonic) -> Result<Demand, ErrorCode> {
        let demand = Demand::of(&self.subscriptions(image), &client.labels);
        self.instances.lock().get(client.id, &demand).ask(now)?;
        Ok(demand)
    }

    /// Queues the metrics of a client, if it was asked for any. They may have `bytes_max`, also when they are decompressed.
    pub(crate) fn push(
        &self,
        image: &Arc<Image>,
        client: &Reporter,
        request: &PushTelemetryRequest<'_>,
        bytes_max: usize,
        now: Monotonic,
    ) -> Result<(), ErrorCode> {
        let queued = self.enqueue(image, client, request, bytes_max, now);
        queued.inspect_err(|code| self.outcomes.count(ReportOutcome::Refused(*code), now))
    }

    fn enqueue(
        &self,
        image: &Arc<Image>,
        client: &Reporter,
        request: &PushTelemetryRequest<'_>,
        bytes_max: usize,
        now: Monotonic,
    ) -> Result<(), ErrorCode> {
        if client.id.is_zero() {
            return Err(ErrorCode::INVALID_REQUEST);
        }
        let demand = Demand::of(&self.subscriptions(image), &client.labels);
        let codec = self.instances.lock().get(client.id, &demand).send(request, now)?;
        if request.metrics.len() > bytes_max {
            return Err(ErrorCode::TELEMETRY_TOO_LARGE);
        }
        if request.metrics.is_empty() || demand.metrics.is_empty() || !self.has_collector() {
            return Ok(());
        }
        let mut metrics = Vec::new();
        decompress(codec, &request.metrics, bytes_max, &mut metrics).map_err(|error| match error {
            CodecError::TooLarge { .. } => ErrorCode::TELEMETRY_TOO_LARGE,
            CodecError::Damaged(_) | CodecError::Level { .. } => ErrorCode::INVALID_RECORD,
        })?;
        let export = payload::labelled(&metrics, &client.labels)?;
        if !export.is_empty() {
            let dropped = self.queue.lock().push(export);
            (0..dropped).for_each(|_| self.outcomes.count(ReportOutcome::Dropped, now));
            self.queued.notify_one();
        }
        Ok(())
    }

    /// Exports for as long as the task runs. Each report goes by itself, so that a malformed one spoils no other.
    pub(crate) async fn forward(self: Arc<Telemetry>, host: Host) {
        let Some(collector) = self.collector.get() else { return };
        // One export at a time would bound the reports by the collector's latency.
        let exports = || Box::pin(self.export_all(&host, collector));
        tokio::join!(exports(), exports(), exports(), exports());
    }

    async fn export_all(&self, host: &Host, collector: &Collector) {
        loop {
            let next = self.queue.lock().pop();
            match next {
                Some(export) => {
                    let failure = collector.export(host, export).await.err();
                    let outcome = failure.map_or(ReportOutcome::Sent, ReportOutcome::Failed);
                    self.outcomes.count(outcome, host.clock.monotonic());
                }
                None => self.queued.notified().await,
            }
        }
    }

    /// Returns why subscribed metrics do not reach a collector.
    pub(crate) fn trouble(&self, image: &Arc<Image>, now: Monotonic) -> Option<String> {
        let count = stored(image).count();
        match self.collector.get() {
            _ if count == 0 => None,
            None => Some("it has no ottla.telemetry.endpoint".to_owned()),
            Some(_) if self.subscriptions(image).len() < count => {
                Some("the pattern of a subscription cannot be read".to_owned())
            }
            Some(collector) => {
                let failure = collector.failure().map(|reason| format!("its collector fails: {reason}"));
                failure.or_else(|| self.outcomes.recent_loss(now))
            }
        }
    }

    pub(crate) fn collect(&self, scrape: &mut Scrape<'_>) {
        if self.has_collector() {
            self.outcomes.collect(scrape);
        }
    }

    fn subscriptions(&self, image: &Arc<Image>) -> Arc<[Subscription]> {
        let mut known = self.subscriptions.lock();
        if known.image.as_ptr() != Arc::as_ptr(image) {
            *known = Subscriptions {
                image: Arc::downgrade(image),
                all: stored(image).filter_map(Subscription::read).collect(),
            };
        }
        known.all.clone()
    }
}

impl Queue {
    /// Returns how many exports have made room.
    fn push(&mut self, mut export: Vec<u8>) -> u64 {
        export.shrink_to_fit();
        self.bytes += export.capacity();
        self.exports.push_back(export);
        let mut dropped = 0;
        while self.bytes > QUEUE_BYTES_MAX && self.pop().is_some() {
            dropped += 1;
        }
        dropped
    }

    fn pop(&mut self) -> Option<Vec<u8>> {
        self.exports.pop_front().inspect(|export| self.bytes -= export.capacity())
    }
}

fn stored(image: &Image) -> impl Iterator<Item = &Configs> {
    image.configs_of_kind(ConfigResource::CLIENT_METRICS).map(|(_, configs)| configs)
}
