//! An OpenTelemetry collector, which takes OTLP over HTTP.

use ottla_host::Host;
use ottla_metadata::BrokerConfig;
use ottla_net::http::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use ottla_net::http::{HeaderMap, HttpEndpoint, Method, request};
use parking_lot::Mutex;
use std::time::Duration;

/// Time that the collector has for one export. A failed export is not repeated.
const EXPORT_MAX: Duration = Duration::from_secs(10);

/// What a collector gets.
#[derive(Clone, Copy)]
pub(crate) struct Signal {
    noun: &'static str,
    /// Begins the names of its settings.
    prefix: &'static str,
    path: &'static str,
}

pub(crate) const TRACES: Signal = Signal { noun: "traces", prefix: "ottla.traces.", path: "/v1/traces" };
pub(crate) const CLIENT_METRICS: Signal =
    Signal { noun: "metrics of clients", prefix: "ottla.telemetry.", path: "/v1/metrics" };

/// The collector that the settings name.
pub(crate) struct Collector {
    signal: Signal,
    url: String,
    endpoint: HttpEndpoint,
    headers: HeaderMap,
    /// Why the last export has failed. Lock order: a leaf.
    failure: Mutex<Option<String>>,
}

impl Collector {
    /// Returns the collector for `signal`, or None if there is none.
    ///
    /// # Errors
    /// Which setting cannot be used, and why.
    pub(crate) fn of(config: &BrokerConfig, signal: Signal) -> Result<Option<Collector>, String> {
        let Signal { prefix, path, .. } = signal;
        let text = |name: &str| {
            config.given.get(&format!("{prefix}{name}")).map(|text| text.trim()).filter(|text| !text.is_empty())
        };
        let Some(url) = text("endpoint") else { return Ok(None) };
        let authorities = text("ssl.truststore.location");
        let find = |name: &str| match name {
            "ssl.truststore.location" => authorities.map(str::to_owned),
            "ssl.truststore.type" => authorities.map(|_| "PEM".to_owned()),
            _ => None,
        };
        let base = url.trim_end_matches('/').trim_end_matches(path);
        let endpoint =
            HttpEndpoint::new(base, &find).map_err(|error| format!("{prefix}endpoint cannot be used: {error}"))?;
        let headers = headers(text("headers").unwrap_or_default()).ok_or_else(|| {
            format!("{prefix}headers cannot be used: write name=value, with commas between several headers")
        })?;
        Ok(Some(Collector { signal, url: format!("{base}{path}"), endpoint, headers, failure: Mutex::default() }))
    }

    /// Returns whether the collector has taken `body`. It warns once for each series of failures.
    pub(crate) async fn export(&self, host: &Host, body: Vec<u8>) -> bool {
        let Signal { noun, prefix, path } = self.signal;
        let mut request = request(Method::POST, path, body).expect("the path needs no escapes");
        request.headers_mut().clone_from(&self.headers);
        let failure = match self.endpoint.call(host, request, EXPORT_MAX).await {
            Ok(response) if response.status().is_success() => None,
            Ok(response) => Some(format!("it responds with status {}", response.status())),
            Err(error) => Some(error.to_string()),
        };
        let earlier = std::mem::replace(&mut *self.failure.lock(), failure.clone());
        match (earlier, &failure) {
            (None, Some(reason)) => tracing::warn!(
                collector = self.url,
                reason,
                "{noun} are lost until the collector takes them: start it, or correct {prefix}endpoint"
            ),
            (Some(_), None) => tracing::info!(collector = self.url, "the collector takes {noun} again"),
            (Some(_), Some(_)) | (None, None) => {}
        }
        failure.is_none()
    }

    /// Returns why the last export has failed, if it has.
    pub(crate) fn failure(&self) -> Option<String> {
        self.failure.lock().clone()
    }
}

/// Returns the headers of an export, or None if `text` is no list of `name=value`.
fn headers(text: &str) -> Option<HeaderMap> {
    let mut headers = HeaderMap::new();
    for pair in text.split(',').filter(|pair| !pair.trim().is_empty()) {
        let (name, value) = pair.split_once('=')?;
        headers.try_append(HeaderName::try_from(name.trim()).ok()?, HeaderValue::try_from(value.trim()).ok()?).ok()?;
    }
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-protobuf"));
    Some(headers)
}

#[cfg(test)]
mod tests {
    use super::headers;

    #[test]
    fn headers_are_pairs_whose_values_may_have_equals_signs() {
        assert_eq!(headers("a=1, Authorization=Basic eA==").unwrap()["authorization"], "Basic eA==");
        assert!(headers("token").is_none() && headers("a b=1").is_none() && headers("a=1\n2").is_none());
    }
}
