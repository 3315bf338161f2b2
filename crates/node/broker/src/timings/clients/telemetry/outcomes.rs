//! What has become of the reports of clients. Each report ends here exactly once.

use ottla_host::Monotonic;
use ottla_host::metric::{Counter, Metric, Scrape, Unit};
use ottla_wire::ErrorCode;
use parking_lot::Mutex;
use std::time::Duration;

/// A loss is a finding for so long. That is three times the default interval of a client.
const RECENT: Duration = Duration::from_secs(900);

const REPORTS: Metric = Metric::counter(
    "ottla_client_telemetry_total",
    Unit::Count,
    "Reports of clients that were sent, that the broker refused, that were dropped because too many waited, or that failed at \
     the collector, also in part",
)
.with_labels(&["outcome"]);

/// The end of one report.
pub(super) enum ReportOutcome {
    Sent,
    /// The client got this error.
    Refused(ErrorCode),
    /// It has made room in the queue.
    Dropped,
    /// The collector has not taken all of it, for this reason.
    Failed(String),
}

#[derive(Default)]
pub(super) struct ReportOutcomes {
    sent: Counter,
    refused: Counter,
    dropped: Counter,
    failed: Counter,
    /// The latest loss that an operator can prevent. Lock order: a leaf.
    latest_loss: Mutex<Option<(Monotonic, String)>>,
}

impl ReportOutcomes {
    pub(super) fn count(&self, outcome: ReportOutcome, now: Monotonic) {
        let (counter, reason) = match outcome {
            ReportOutcome::Sent => (&self.sent, None),
            // These errors only correct a client that is early, or that has not seen a changed subscription yet.
            ReportOutcome::Refused(ErrorCode::THROTTLING_QUOTA_EXCEEDED | ErrorCode::UNKNOWN_SUBSCRIPTION_ID) => {
                (&self.refused, None)
            }
            ReportOutcome::Refused(ErrorCode::TELEMETRY_TOO_LARGE) => {
                (&self.refused, Some("a report was larger than telemetry.max.bytes allows".to_owned()))
            }
            ReportOutcome::Refused(code) => (&self.refused, Some(format!("a report was refused with {}", code.name()))),
            ReportOutcome::Dropped => (&self.dropped, Some("its collector is too slow for all reports".to_owned())),
            ReportOutcome::Failed(reason) => (&self.failed, Some(format!("its collector has failed: {reason}"))),
        };
        counter.add(1);
        if let Some(reason) = reason {
            *self.latest_loss.lock() = Some((now, reason));
        }
    }

    /// Returns why a report was lost recently.
    pub(super) fn recent_loss(&self, now: Monotonic) -> Option<String> {
        self.latest_loss.lock().clone().filter(|(at, _)| now.since(*at) < RECENT).map(|(_, reason)| reason)
    }

    pub(super) fn collect(&self, scrape: &mut Scrape<'_>) {
        let ReportOutcomes { sent, refused, dropped, failed, .. } = self;
        for (outcome, counter) in [("sent", sent), ("refused", refused), ("failed", failed), ("dropped", dropped)] {
            scrape.put(&REPORTS, &[outcome], counter.get() as f64);
        }
    }
}
