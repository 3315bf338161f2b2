//! Requests keys from STS, and from the services of a container or an instance.

use super::keys::{Issued, KeyError, Keys, Role, element, read_file};
use super::process;
use super::signature::{Scope, sha256};
use ottla_host::Host;
use ottla_net::http::{HttpEndpoint, Method, Proxy, escape, header_value, request};
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);
const FORM: &str = "application/x-www-form-urlencoded";

/// What issues the first keys.
pub(super) enum Issuer {
    Fixed(Keys),
    /// A command of the shell.
    Process(String),
    WebIdentity {
        token_file: PathBuf,
        role: Role,
    },
    Container {
        url: String,
        authorization: Option<String>,
    },
    /// The URL of the metadata service.
    Instance(String),
}

/// The way to the issuers.
#[derive(Clone)]
pub(super) struct Services {
    pub(super) host: Host,
    pub(super) region: String,
    pub(super) sts_url: String,
    /// It is used only for `https`, because the other services are local.
    pub(super) proxy: Option<Proxy>,
}

/// Returns the domain of the services in a region.
#[must_use]
pub fn domain(region: &str) -> &'static str {
    if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" }
}

/// Returns whether a URL names this machine.
#[must_use]
pub fn is_loopback(url: &str) -> bool {
    let is_local = |name: &str| {
        name == "localhost" || name.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    };
    request(Method::GET, url, "").is_some_and(|request| request.uri().host().is_some_and(is_local))
}

/// Returns whether no other machine can read an exchange with a URL.
pub(super) fn is_protected(url: &str) -> bool {
    url.starts_with("https://") || is_loopback(url)
}

impl Services {
    pub(super) async fn issue(&self, issuer: Issuer) -> Result<Issued, KeyError> {
        match issuer {
            Issuer::Fixed(keys) => Ok(Issued { keys, expires: None }),
            Issuer::Process(command) => process::issue(&self.host, &command).await,
            Issuer::WebIdentity { token_file, role } => {
                let token = escape(&read_file(&*self.host.disk, &token_file)?);
                let form = format!("{}&WebIdentityToken={token}", form("AssumeRoleWithWebIdentity", &role));
                self.call_sts(&[("content-type", FORM)], &form).await
            }
            Issuer::Container { url, authorization } => {
                let header = authorization.as_deref().map(|token| ("authorization", token));
                Issued::of_json(origin(&url), &self.call(Method::GET, &url, header.as_slice(), "").await?)
            }
            Issuer::Instance(url) => self.ask_instance(&url).await,
        }
    }

    async fn ask_instance(&self, url: &str) -> Result<Issued, KeyError> {
        let lifetime = [("x-aws-ec2-metadata-token-ttl-seconds", "600")];
        let token = self.call(Method::PUT, &format!("{url}/latest/api/token"), &lifetime, "").await?;
        let session = [("x-aws-ec2-metadata-token", token.trim())];
        let roles = format!("{url}/latest/meta-data/iam/security-credentials/");
        let role = self.call(Method::GET, &roles, &session, "").await?;
        Issued::of_json(url, &self.call(Method::GET, &format!("{roles}{}", role.trim()), &session, "").await?)
    }

    pub(super) async fn assume(&self, keys: &Keys, role: &Role) -> Result<Issued, KeyError> {
        let mut form = form("AssumeRole", role);
        form.extend(role.external_id.iter().map(|id| format!("&ExternalId={}", escape(id))));
        let scope = Scope { now: self.host.clock.wall(), region: &self.region, service: "sts" };
        let timestamp = scope.timestamp();
        let authority = origin(&self.sts_url).rsplit('/').next().unwrap_or_default();
        let mut headers = vec![("content-type", FORM), ("host", authority), ("x-amz-date", &timestamp)];
        headers.extend(keys.token.as_deref().map(|token| ("x-amz-security-token", token)));
        let lines: String = headers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
        let names = headers.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
        let canonical = format!("POST\n{}\n\n{lines}\n{names}\n{}", target(&self.sts_url), sha256(&form));
        let authorization = format!(
            "AWS4-HMAC-SHA256 Credential={}, SignedHeaders={names}, Signature={}",
            scope.credential(keys),
            scope.signature(keys, &canonical)
        );
        headers.push(("authorization", &authorization));
        self.call_sts(&headers, &form).await
    }

    async fn call_sts(&self, headers: &[(&'static str, &str)], form: &str) -> Result<Issued, KeyError> {
        if !is_protected(&self.sts_url) {
            return Err(KeyError::Unusable("AWS_ENDPOINT_URL_STS must use https, because keys pass it".to_owned()));
        }
        Issued::of_xml(&self.sts_url, &self.call(Method::POST, &self.sts_url, headers, form).await?)
    }

    async fn call(
        &self,
        method: Method,
        url: &str,
        headers: &[(&'static str, &str)],
        body: &str,
    ) -> Result<String, KeyError> {
        let endpoint =
            HttpEndpoint::new(origin(url), &|_| None).map_err(|error| KeyError::Unusable(error.to_string()))?;
        let endpoint = endpoint.through(self.proxy.clone().filter(|_| url.starts_with("https://")));
        let failed = |why: &str| KeyError::not_issued(origin(url), why);
        let mut request =
            request(method, target(url), body.to_owned()).ok_or_else(|| failed("its path is malformed"))?;
        for (name, value) in headers {
            request
                .headers_mut()
                .insert(*name, header_value(value).map_err(|_| failed("its token has a control character"))?);
        }
        let response = endpoint.call(&self.host, request, TIMEOUT).await.map_err(|error| failed(&error.to_string()))?;
        let text = String::from_utf8_lossy(response.body());
        if response.status().is_success() {
            return Ok(text.into_owned());
        }
        // Further lines of a message may repeat the request with its token.
        let line = |name| element(&text, name).and_then(|text| text.lines().next()).unwrap_or_default();
        let status = response.status().as_u16();
        Err(failed(
            format!("it responds with status {status} {:.60} {:.300}", line("Code"), line("Message")).trim_end(),
        ))
    }
}

fn form(action: &str, role: &Role) -> String {
    let session = escape(role.session_name.as_deref().unwrap_or("ottla"));
    format!("Action={action}&Version=2011-06-15&RoleArn={}&RoleSessionName={session}", escape(&role.arn))
}

/// Returns a URL without its path, which is a secret for the service of ECS.
fn origin(url: &str) -> &str {
    url.match_indices('/').nth(2).map_or(url, |(at, _)| &url[..at])
}

fn target(url: &str) -> &str {
    Some(&url[origin(url).len()..]).filter(|path| !path.is_empty()).unwrap_or("/")
}
