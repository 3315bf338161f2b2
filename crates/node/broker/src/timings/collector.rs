//! An OpenTelemetry collector, which takes OTLP over HTTP.

use super::protobuf::Field;
use ottla_host::Host;
use ottla_metadata::BrokerConfig;
use ottla_net::http::header::{CONTENT_TYPE, HeaderName, HeaderValue, RETRY_AFTER};
use ottla_net::http::{HeaderMap, HttpEndpoint, HttpError, Method, Response, request, unescape};
use parking_lot::Mutex;
use std::time::Duration;

/// Time that the collector has for one export. A late export is not repeated, because its sums might count twice.
const EXPORT_MAX: Duration = Duration::from_secs(10);
/// The pause before the first repetition, which then doubles, and the longest that a collector can demand.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// What a collector gets.
#[derive(Clone, Copy)]
pub(crate) struct Signal {
    noun: &'static str,
    /// Begins the names of its settings.
    prefix: &'static str,
    path: &'static str,
    /// How often an export is repeated after a failure that OTLP calls retryable.
    repetitions: u32,
}

/// Traces are samples, and the next ones follow within a second.
pub(crate) const TRACES: Signal =
    Signal { noun: "traces", prefix: "ottla.traces.", path: "/v1/traces", repetitions: 0 };
pub(crate) const CLIENT_METRICS: Signal =
    Signal { noun: "metrics of clients", prefix: "ottla.telemetry.", path: "/v1/metrics", repetitions: 4 };

/// Why an export has not arrived as a whole.
#[derive(PartialEq, Debug)]
enum ExportError {
    /// It may be repeated, after at least this pause.
    Retryable(String, Duration),
    Final(String),
}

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

    /// Sends `body`, or returns why the collector has not taken all of it. It warns once for each series of failures.
    pub(crate) async fn export(&self, host: &Host, body: Vec<u8>) -> Result<(), String> {
        let mut request = request(Method::POST, self.signal.path, body).expect("the path needs no escapes");
        request.headers_mut().clone_from(&self.headers);
        let mut repetition = 0;
        let outcome = loop {
            match judge(self.endpoint.call(host, request.clone(), EXPORT_MAX).await) {
                Ok(()) => break Ok(()),
                Err(ExportError::Retryable(_, demanded)) if repetition < self.signal.repetitions => {
                    host.sleep(demanded.clamp(FIRST_PAUSE * (1 << repetition), PAUSE_MAX)).await;
                    repetition += 1;
                }
                Err(ExportError::Retryable(reason, _) | ExportError::Final(reason)) => break Err(reason),
            }
        };
        self.note(outcome.as_ref().err());
        outcome
    }

    fn note(&self, failure: Option<&String>) {
        let Signal { noun, prefix, .. } = self.signal;
        let earlier = std::mem::replace(&mut *self.failure.lock(), failure.cloned());
        match (earlier, failure) {
            (None, Some(reason)) => tracing::warn!(
                collector = self.url,
                reason,
                "{noun} are lost until the collector takes them: start it, or correct {prefix}endpoint"
            ),
            (Some(_), None) => tracing::info!(collector = self.url, "the collector takes {noun} again"),
            (Some(_), Some(_)) | (None, None) => {}
        }
    }

    /// Returns why the last export has failed, if it has.
    pub(crate) fn failure(&self) -> Option<String> {
        self.failure.lock().clone()
    }
}

/// Applies the rules of OTLP over HTTP to the outcome of one attempt.
fn judge(called: Result<Response, HttpError>) -> Result<(), ExportError> {
    let response = called.map_err(|error| match error {
        HttpError::Connect(_) | HttpError::Broken(_) => ExportError::Retryable(error.to_string(), Duration::ZERO),
        HttpError::TimedOut | HttpError::TooLong | HttpError::Refused { .. } => ExportError::Final(error.to_string()),
    })?;
    let status = || format!("it responds with status {}", response.status());
    match response.status().as_u16() {
        200..300 => rejection(response.body()).map_or(Ok(()), |reason| Err(ExportError::Final(reason))),
        429 | 502..=504 => {
            let seconds = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
            Err(ExportError::Retryable(status(), Duration::from_secs(seconds.unwrap_or(0))))
        }
        _ => Err(ExportError::Final(status())),
    }
}

/// Reads `partial_success`, whose fields are the number of rejected items and a message. With none rejected, it only warns.
fn rejection(body: &[u8]) -> Option<String> {
    let partial = find_field(body, 1)?.content?;
    let count = find_field(partial, 1)?.as_number().filter(|count| *count > 0)?;
    let message = find_field(partial, 2).and_then(|field| field.content).unwrap_or_default();
    Some(format!("it has rejected {count} of the items: {:.300}", String::from_utf8_lossy(message)))
}

fn find_field(mut message: &[u8], number: u64) -> Option<Field<'_>> {
    std::iter::from_fn(|| Field::take(&mut message)).find(|field| field.number == number)
}

/// Returns the headers of an export, or None if `text` is no list of `name=value`.
fn headers(text: &str) -> Option<HeaderMap> {
    let mut headers = HeaderMap::new();
    for pair in text.split(',').filter(|pair| !pair.trim().is_empty()) {
        let (name, value) = pair.split_once('=')?;
        // OpenTelemetry has the values percent-encoded. A value with a stray percent sign is meant as it is.
        let value = unescape(value.trim()).unwrap_or_else(|| value.trim().into());
        headers.try_append(HeaderName::try_from(name.trim()).ok()?, HeaderValue::try_from(value).ok()?).ok()?;
    }
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-protobuf"));
    Some(headers)
}

#[cfg(test)]
mod tests {
    use super::{Duration, ExportError, RETRY_AFTER, headers, judge};
    use ottla_net::http::response;

    #[test]
    fn export_has_arrived_only_if_no_item_is_rejected() {
        let judged = |status: u16, body: &[u8]| {
            let mut response = response(status.try_into().unwrap(), "application/x-protobuf", body.to_vec());
            response.headers_mut().insert(RETRY_AFTER, 7.into());
            judge(Ok(response))
        };
        assert_eq!([judged(200, b""), judged(200, b"\x0a\x04\x12\x02no")], [Ok(()), Ok(())]);
        let rejected = ExportError::Final("it has rejected 3 of the items: no".to_owned());
        assert_eq!(judged(200, b"\x0a\x06\x08\x03\x12\x02no"), Err(rejected));
        assert!(matches!(judged(503, b""), Err(ExportError::Retryable(_, pause)) if pause == Duration::from_secs(7)));
        assert!(matches!(judged(400, b""), Err(ExportError::Final(_))));
    }

    #[test]
    fn headers_are_pairs_whose_values_may_have_equals_signs() {
        assert_eq!(headers("a=1, Authorization=Basic eA==").unwrap()["authorization"], "Basic eA==");
        assert_eq!(["a=Basic%20x%2Cy", "a=5%"].map(|text| headers(text).unwrap()["a"].clone()), ["Basic x,y", "5%"]);
        assert!(headers("token").is_none() && headers("a b=1").is_none() && headers("a=1\n2").is_none());
    }
}
