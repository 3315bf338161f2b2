//! Expiry times of the certificates of TLS listeners.

use crate::authentication::Encryption;
use ottla_host::Host;
use ottla_host::metric::{Metric, Scrape, Unit};

const EXPIRES: Metric = Metric::gauge(
    "ottla_listener_certificate_expiry_timestamp_seconds",
    Unit::Seconds,
    "End of the validity of a listener's certificate, in seconds since 1970",
)
.with_labels(&["listener"]);

/// Exports the expiry time for one listener. A changed certificate file is reloaded first.
pub(crate) fn collect(host: &Host, listener: &str, encryption: &Encryption, scrape: &mut Scrape<'_>) {
    if let Some(expires) = encryption.expires(host) {
        scrape.put(&EXPIRES, &[listener], (expires.0 / 1000) as f64);
    }
}
