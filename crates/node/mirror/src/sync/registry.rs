//! The REST calls that read one schema registry and fill another.

use crate::plan::schemas::Version;
use crate::settings::RegistryAccess;
use crate::status::Trouble;
use ottla_host::{CollectTree, Host};
use ottla_metadata::mirror::Mirror;
use ottla_net::http::header::{CONTENT_TYPE, HeaderValue};
use ottla_net::http::{Failover, Method, Nodes, Response, StatusCode, basic, escape, request};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long one node may take for a response.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The number of versions that a page is asked for. A registry may send fewer.
const PAGE: usize = 1_000;
/// The most versions that are copied.
const VERSIONS_MAX: usize = 1_000_000;
/// The characters of a refusal that its trouble repeats.
const EXCERPT_CHARS: usize = 300;

/// The nodes of a schema registry.
pub(super) struct Registry {
    host: Host,
    nodes: Nodes,
    urls: String,
}

/// A response. A refusal has the registry's words.
pub(super) type Answer = Result<Value, Refusal>;

/// A response with a status from 400 to 499.
pub(super) struct Refusal {
    pub(super) status: StatusCode,
    pub(super) text: String,
}

impl Registry {
    pub(super) fn new(host: &Host, mirror: &Mirror, access: &RegistryAccess) -> Result<Registry, Trouble> {
        let tls = |name: &str| mirror.settings.get(&format!("{}{name}", access.prefix)).cloned();
        let login = access.login.as_deref().map(|login| login.split_once(':').unwrap_or((login, "")));
        let mut nodes = Nodes::default();
        for url in access.urls.split(',').map(str::trim).filter(|url| !url.is_empty()) {
            nodes.add(url, &tls, login.map(|(name, password)| basic(name, password))).map_err(|error| {
                Trouble::new(format!("{}url cannot be used: {error}.", access.prefix), "Correct the mirror's settings.")
            })?;
        }
        Ok(Registry { host: host.clone(), nodes, urls: access.urls.clone() })
    }

    /// Returns the versions of all contexts, soft-deleted ones included.
    pub(super) async fn versions(&self) -> Result<Vec<Version>, Trouble> {
        let mut all = self.listed(true).await?;
        // In this order, a version that is registered between the two listings does not count as deleted.
        let live: BTreeSet<(String, i32)> =
            self.listed(false).await?.into_iter().map(|it| (it.subject, it.version)).collect_tree();
        for version in &mut all {
            version.is_deleted = !live.contains(&(version.subject.clone(), version.version));
        }
        Ok(all)
    }

    async fn listed(&self, with_deleted: bool) -> Result<Vec<Version>, Trouble> {
        let mut versions: Vec<Version> = Vec::new();
        while versions.len() < VERSIONS_MAX {
            let page = format!("offset={}&limit={PAGE}", versions.len());
            let target = format!("/schemas?subjectPrefix=:*:&deleted={with_deleted}&{page}");
            let listed = self.must(Method::GET, &target, None);
            let page: Vec<Version> = serde_json::from_value(listed.await?).map_err(|error| self.trouble(&error))?;
            if page.is_empty() {
                return Ok(versions);
            }
            versions.extend(page);
        }
        Err(self.trouble(&format_args!("it lists more than {VERSIONS_MAX} versions")))
    }

    /// Sets the mode of a context.
    pub(super) async fn set_mode(&self, context: &str, mode: &str) -> Result<(), Trouble> {
        let path = format!("{}?force=true", scoped("/mode", context));
        self.must(Method::PUT, &path, Some(json!({ "mode": mode }))).await.map(drop)
    }

    pub(super) async fn import(&self, version: &Version) -> Result<Answer, Trouble> {
        let mut body = json!(version);
        body.as_object_mut().map(|fields| fields.remove("subject"));
        self.call(Method::POST, &format!("/subjects/{}/versions", escape(&version.subject)), Some(body)).await
    }

    pub(super) async fn soft_delete(&self, version: &Version) -> Result<Answer, Trouble> {
        self.call(Method::DELETE, &format!("/subjects/{}/versions/{}", escape(&version.subject), version.version), None)
            .await
    }

    /// Returns the compatibility level that a subject or a context has of its own.
    pub(super) async fn level(&self, scope: &str) -> Result<Option<String>, Trouble> {
        match self.call(Method::GET, &scoped("/config", scope), None).await? {
            Ok(config) => Ok(config.get("compatibilityLevel").and_then(Value::as_str).map(str::to_owned)),
            Err(refusal) if refusal.status == StatusCode::NOT_FOUND => Ok(None),
            Err(refusal) => Err(self.trouble(&refusal.text)),
        }
    }

    pub(super) async fn set_level(&self, scope: &str, level: &str) -> Result<(), Trouble> {
        self.must(Method::PUT, &scoped("/config", scope), Some(json!({ "compatibility": level }))).await.map(drop)
    }

    async fn must(&self, method: Method, target: &str, body: Option<Value>) -> Result<Value, Trouble> {
        let call = format!("{method} {}", target.split('?').next().unwrap_or_default());
        self.call(method, target, body)
            .await?
            .map_err(|refusal| self.trouble(&format_args!("{call}: {}", refusal.text)))
    }

    async fn call(&self, method: Method, target: &str, body: Option<Value>) -> Result<Answer, Trouble> {
        let request = request(method, target, body.map(|body| body.to_string()).unwrap_or_default());
        let mut request = request.ok_or_else(|| self.trouble(&format_args!("{target} is no path")))?;
        request.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/vnd.schemaregistry.v1+json"));
        let called = Box::pin(self.nodes.call(&self.host, &request, Failover::Always(TIMEOUT), read)).await;
        called.map_err(|error| self.trouble(&error))
    }

    fn trouble(&self, error: &dyn std::fmt::Display) -> Trouble {
        let cause = format!("Schemas are not copied, because the registry {} fails: {error}.", self.urls);
        Trouble::new(cause, "Check that every broker here reaches it, and the mirror's login for it.")
    }
}

fn scoped(path: &str, scope: &str) -> String {
    if scope.is_empty() { path.to_owned() } else { format!("{path}/{}", escape(scope)) }
}

/// Reads a response. An error has the next node tried.
fn read(_: &str, response: &Response) -> Result<Answer, String> {
    let status = response.status();
    let body = serde_json::from_slice::<Value>(response.body());
    if status.is_success() {
        return body.map(Ok).map_err(|error| format!("its response is no JSON: {error}"));
    }
    let message = body.ok().and_then(|body| Some(body.get("message")?.as_str()?.to_owned())).unwrap_or_default();
    let message: String = message.chars().filter(|letter| !letter.is_control()).take(EXCERPT_CHARS).collect();
    let text = format!("status {} {}", status.as_u16(), message.trim_end_matches('.')).trim_end().to_owned();
    if status.is_client_error() { Ok(Err(Refusal { status, text })) } else { Err(text) }
}
