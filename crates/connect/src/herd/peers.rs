//! Calls from one worker to another. Calls of a worker's own are signed with the session key (KIP-507).

use super::{Failing, Herd, Outcome, Refusal};
use crate::Properties;
use crate::options::GroupSettings;
use crate::store::config::SessionKey;
use aws_lc_rs::hmac;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ottla_host::Host;
use ottla_net::http::header::HeaderValue;
use ottla_net::http::{self, HttpEndpoint, Method, Request, Response, StatusCode};
use std::sync::Arc;
use std::time::Duration;

const SIGNATURE: &str = "x-connect-authorization";
const ALGORITHM: &str = "x-connect-request-signature-algorithm";
const CALL_TIMEOUT: Duration = Duration::from_secs(90);

impl Herd {
    pub(super) async fn request_tasks(self: &Arc<Self>, name: &str, tasks: &[Properties]) -> Outcome {
        match self.store_tasks(name, tasks).await {
            Err(Refusal::Elsewhere(leader)) => {
                let body = serde_json::to_vec(tasks).failed_to("write task configs")?;
                self.call_signed(&leader, Method::POST, &format!("/connectors/{}/tasks", http::escape(name)), body)
                    .await
            }
            outcome => outcome,
        }
    }

    pub(super) async fn request_fencing(self: &Arc<Self>, name: &str) -> Outcome {
        match self.fence(name).await {
            Err(Refusal::Elsewhere(leader)) => {
                self.call_signed(&leader, Method::PUT, &format!("/connectors/{}/fence", http::escape(name)), Vec::new())
                    .await
            }
            outcome => outcome,
        }
    }

    /// Sends a request to the worker at `url`. Gives up when that worker leaves the group, because it may hang.
    pub(crate) async fn call(&self, url: &str, request: Request) -> Outcome<Response> {
        let tls = self.options.tls("listeners.https.");
        let endpoint = HttpEndpoint::new(url, &|name| tls.get(name).cloned()).failed_to(format!("call {url}"))?;
        tokio::select! {
            biased;
            response = endpoint.call(&self.host, request, CALL_TIMEOUT) => response.map_err(|error| {
                Refusal::Failed(format!("IO Error trying to forward REST request: the worker at {url}: {error}"))
            }),
            () = self.until(|view| !view.workers.contains(super::worker_id(url))) => Err(Refusal::NoLeader),
        }
    }

    async fn call_signed(&self, url: &str, method: Method, path: &str, body: Vec<u8>) -> Outcome {
        let algorithm = self.options.group().map_or("", |group| &group.signature_algorithm);
        let mut request = http::request(method, path, body).ok_or("the path is no URI").failed_to("call the leader")?;
        let key =
            self.signing_key(algorithm).ok_or("it has not written a session key yet").failed_to("call the leader")?;
        let signature = BASE64_STANDARD.encode(hmac::sign(&key, &signed_bytes(&request)));
        for (name, value) in [(SIGNATURE, signature.as_str()), (ALGORITHM, algorithm)] {
            request.headers_mut().insert(name, HeaderValue::from_str(value).failed_to("sign a request")?);
        }
        if self.options.worker.has_kafka_logins {
            let login = http::basic(ottla_web::NODE_USER, &self.options.worker.node_secret);
            request.headers_mut().insert(http::header::AUTHORIZATION, login);
        }
        let response = self.call(url, request).await?;
        if response.status().is_success() {
            return Ok(());
        }
        let body: serde_json::Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let text = body["message"].as_str().map_or_else(|| String::from_utf8_lossy(response.body()), Into::into);
        if response.status() == StatusCode::PAYLOAD_TOO_LARGE {
            return Err(Refusal::TooLarge(format!("The leader at {url} refuses them: {text}")));
        }
        Err(text).failed_to(format!("call the leader at {url}"))
    }

    /// Succeeds if the sender of a request can read the config topic.
    pub(crate) fn verify(&self, request: &Request) -> Outcome {
        let header = |name| request.headers().get(name).and_then(|value| value.to_str().ok());
        let Some((signature, algorithm)) = header(SIGNATURE).zip(header(ALGORITHM)) else {
            return Err(Refusal::Invalid("Internal request missing required signature".to_owned()));
        };
        if !self.options.group().is_some_and(|group| group.accepted_algorithms.iter().any(|known| known == algorithm)) {
            return Err(Refusal::Invalid(format!(
                "This worker does not support the '{algorithm}' key signing algorithm used by other workers. Add it to \
                 inter.worker.verification.algorithms."
            )));
        }
        let both = self.signing_key(algorithm).zip(BASE64_STANDARD.decode(signature).ok());
        let verified = both.and_then(|(key, signature)| hmac::verify(&key, &signed_bytes(request), &signature).ok());
        verified.ok_or(Refusal::Forbidden("Internal request contained invalid signature."))
    }

    fn signing_key(&self, algorithm: &str) -> Option<hmac::Key> {
        let secret = BASE64_STANDARD.decode(&self.configs.image().session_key.as_ref()?.key).ok()?;
        Some(hmac::Key::new(hmac_of(algorithm), &secret))
    }
}

pub(super) fn new_session_key(host: &Host, group: &GroupSettings) -> SessionKey {
    let usual = hmac_of(&group.key_algorithm).digest_algorithm().output_len();
    let mut secret = vec![0; group.key_bits.map_or(usual, |bits| bits.div_ceil(8))];
    host.chance.fill("session key", &mut secret);
    let (key, algorithm) = (BASE64_STANDARD.encode(secret), group.key_algorithm.clone());
    SessionKey { key, algorithm, creation_timestamp: host.clock.wall().0 }
}

/// The path is signed too, so that a signature is of no use for another connector.
fn signed_bytes(request: &Request) -> Vec<u8> {
    [request.uri().path().as_bytes(), b"\n", request.body()].concat()
}

/// The settings allow no other names than these and HmacSHA256.
fn hmac_of(algorithm: &str) -> hmac::Algorithm {
    match algorithm {
        "HmacSHA1" => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        "HmacSHA384" => hmac::HMAC_SHA384,
        "HmacSHA512" => hmac::HMAC_SHA512,
        _ => hmac::HMAC_SHA256,
    }
}
