//! Reads Secrets and ConfigMaps from the API server of the pod's cluster, with the pod's service account.

use crate::failure::{Failure, While};
use crate::output;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ottla_host::real::Runtime;
use ottla_host::{Backoff, Host};
use ottla_net::http::header::AUTHORIZATION;
use ottla_net::http::{HttpEndpoint, Method, Origin, Response, StatusCode, bearer, request};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// Kubernetes mounts `token`, `ca.crt` and `namespace` here.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const REQUEST_MAX: Duration = Duration::from_secs(10);
/// The pauses add up to half a minute. After that, the kubelet starts the container again.
const ATTEMPTS_MAX: u32 = 10;

/// A process reads each object once, so that a key and its certificate are of the same version. Lock order: a leaf.
static READ: Mutex<BTreeMap<Object, Values>> = Mutex::new(BTreeMap::new());

/// The data of an object by key.
pub(super) type Values = BTreeMap<String, Vec<u8>>;

/// The kinds of objects that hold settings.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Kind {
    Secret,
    ConfigMap,
}

/// The name of an object, which is safe as a part of a URL.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Object {
    kind: Kind,
    namespace: String,
    name: String,
}

#[derive(serde::Deserialize)]
struct Body {
    #[serde(default)]
    data: BTreeMap<String, String>,
}

impl Object {
    /// Parses `NAMESPACE/NAME`, or `NAME` for the namespace of the pod.
    pub(crate) fn at(kind: Kind, path: &str) -> Result<Object, Failure> {
        let is_name = |text: &str| {
            text.starts_with(|first: char| first.is_ascii_alphanumeric())
                && text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'))
        };
        if !path.splitn(2, '/').all(is_name) {
            return Err(Failure::new(format!("{path:?} is neither NAMESPACE/NAME nor the name of a {kind:?}")));
        }
        Ok(match path.split_once('/') {
            Some((namespace, name)) => Object { kind, namespace: namespace.to_owned(), name: name.to_owned() },
            None => Object { kind, namespace: of_account("namespace")?, name: path.to_owned() },
        })
    }

    /// Returns its data. Blocks, so it must not be called in a task.
    pub(super) fn values(&self) -> Result<Values, Failure> {
        if let Some(values) = READ.lock().get(self) {
            return Ok(values.clone());
        }
        let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
        let response = runtime.block_on(self.get(&runtime.host()))?;
        let problem = match response.status() {
            StatusCode::OK => match self.decode(response.body()) {
                Some(values) => return Ok(READ.lock().entry(self.clone()).or_insert(values).clone()),
                None => "has come back malformed from the API server".to_owned(),
            },
            StatusCode::NOT_FOUND => "does not exist".to_owned(),
            StatusCode::FORBIDDEN => "is forbidden: give the pod's service account a Role with the verb get".to_owned(),
            status => format!("is refused by the API server with {status}"),
        };
        Err(Failure::new(format!("{self} {problem}")))
    }

    /// Repeats the request while the API server is unreachable or overloaded.
    async fn get(&self, host: &Host) -> Result<Response, Failure> {
        let server = server()?;
        let resource = match self.kind {
            Kind::Secret => "secrets",
            Kind::ConfigMap => "configmaps",
        };
        let path = format!("/api/v1/namespaces/{}/{resource}/{}", self.namespace, self.name);
        let mut get =
            request(Method::GET, &path, "").ok_or_else(|| Failure::new(format!("{path} is no valid path")))?;
        let login = bearer(&of_account("token")?);
        get.headers_mut().insert(AUTHORIZATION, login.during(|| format!("read {ACCOUNT}/token"))?);
        let is_busy = |status: StatusCode| status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS;
        for attempt in 1..=ATTEMPTS_MAX {
            let reason = match server.call(host, get.clone(), REQUEST_MAX).await {
                Ok(response) if is_busy(response.status()) => response.status().to_string(),
                Ok(response) => return Ok(response),
                Err(error) => error.to_string(),
            };
            output::note(format_args!(
                "WARN attempt {attempt} to read {self} from the API server has failed: {reason}"
            ));
            host.sleep(Backoff::up_to(Duration::from_millis(200), Duration::from_secs(5)).after(attempt)).await;
        }
        Err(Failure::new(format!(
            "the API server has not returned {self}: check that network policies let the pod reach it"
        )))
    }

    /// Returns no reason, because a parser's error may quote a secret.
    fn decode(&self, body: &[u8]) -> Option<Values> {
        let mut values = Values::new();
        for (key, text) in serde_json::from_slice::<Body>(body).ok()?.data {
            let bytes = match self.kind {
                Kind::Secret => BASE64_STANDARD.decode(text).ok()?,
                Kind::ConfigMap => text.into_bytes(),
            };
            values.insert(key, bytes);
        }
        Some(values)
    }
}

impl fmt::Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {}/{}", self.kind, self.namespace, self.name)
    }
}

/// Returns the API server that the kubelet names. The token goes only to a server with a certificate of the cluster.
fn server() -> Result<HttpEndpoint, Failure> {
    let variable = |name: &str| {
        std::env::var(name).map_err(|_| Failure::new(format!("{name} is not set: this provider works only in a pod")))
    };
    let host = variable("KUBERNETES_SERVICE_HOST")?;
    let port = variable("KUBERNETES_SERVICE_PORT")?.parse().during(|| "read KUBERNETES_SERVICE_PORT".to_owned())?;
    let trust = |name: &str| match name {
        "ssl.truststore.type" => Some("PEM".to_owned()),
        "ssl.truststore.location" => Some(format!("{ACCOUNT}/ca.crt")),
        _ => None,
    };
    HttpEndpoint::new(&Origin { is_encrypted: true, host, port }.to_string(), &trust).map_err(Failure::of)
}

fn of_account(file: &str) -> Result<String, Failure> {
    let text = std::fs::read_to_string(format!("{ACCOUNT}/{file}"));
    Ok(text.during(|| format!("read {ACCOUNT}/{file} of the pod's service account"))?.trim().to_owned())
}
