//! Tokens by which a client logs in with OAUTHBEARER: from the program, from a file, or from an identity provider that knows
//! the client by a name and a secret (`sasl.oauthbearer.*`, KIP-768).

use super::{Lookup, SecurityError};
use ottla_auth::oauth::{ACCESS_TOKEN, IssuedToken, TokenRequest};
use ottla_host::java::SystemProperties;
use ottla_host::{BoxFuture, Host, Monotonic};
use ottla_net::http::{HttpEndpoint, HttpError, Request};
use ottla_wire::sasl::client::Login;
use ottla_wire::sasl::jaas::LoginModule;
use ottla_wire::sasl::{ALLOWED_URLS, Secret};
use parking_lot::Mutex;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Setting with the place of the tokens.
const URL: &str = "sasl.oauthbearer.token.endpoint.url";
/// Larger files are no tokens.
const TOKEN_BYTES_MAX: u64 = 1 << 20;
/// Part of a token's time after which another is fetched.
const LIFETIME_USED: f64 = 0.8;

/// A token for OAUTHBEARER that the program has fetched itself.
#[derive(Clone, Debug)]
pub struct BearerToken {
    value: Secret,
    lifetime: Duration,
}

impl BearerToken {
    /// Returns a token that is valid for `lifetime` from now on.
    pub fn new(value: impl Into<String>, lifetime: Duration) -> BearerToken {
        BearerToken { value: Secret::new(value.into()), lifetime }
    }
}

/// A program's function that returns a token, or the text of its error.
pub(crate) type TokenCallback = Box<dyn Fn() -> BoxFuture<'static, Result<BearerToken, String>> + Send + Sync>;

/// Where tokens come from.
pub(in crate::connection) enum Tokens {
    /// A file, which is read at each login.
    File(PathBuf),
    /// An identity provider.
    Provider(Box<Provider>),
    /// The program.
    Callback {
        fetch: TokenCallback,
        /// The last token, and when it was requested. Logins wait here, so that they share one call.
        last: tokio::sync::Mutex<Option<(BearerToken, Monotonic)>>,
    },
}

/// An identity provider, and what the client is to it.
pub(in crate::connection) struct Provider {
    url: String,
    endpoint: HttpEndpoint,
    request: Request,
    /// The last token, and until when it is used. A leaf lock.
    last: Mutex<Option<(Secret, Monotonic)>>,
}

/// Why there is no token.
pub(in crate::connection) enum NoToken {
    /// The provider is down or overloaded. Readers and members outlast that, unlike a refusal.
    Unavailable(String),
    /// Another try would end in the same way.
    Refused(String),
}

impl Tokens {
    /// Reads the settings. Options of the JAAS string have the names that Kafka had for them first.
    pub(super) fn read(given: Lookup<'_>, module: Option<&LoginModule>) -> Result<Tokens, SecurityError> {
        let wrong = |reason: String| SecurityError::Token { setting: URL, reason };
        let missing = || wrong("is missing: it names the identity provider, or a file with a token".to_owned());
        let url = given(URL).ok_or_else(missing)?;
        if let Some(file) = url.strip_prefix("file://") {
            return Ok(Tokens::File(file.into()));
        }
        if !given(ALLOWED_URLS).unwrap_or_default().split(',').any(|allowed| allowed.trim() == url) {
            return Err(wrong(format!("names a URL that is not allowed: set {ALLOWED_URLS}={url} too")));
        }
        let option = |name: &str| module.and_then(|module| module.option(name)).map(str::to_owned);
        let part = |setting: &'static str, name: &str| {
            let found = given(setting).or_else(|| option(name));
            found.ok_or_else(|| SecurityError::Token { setting, reason: "is missing".to_owned() })
        };
        let endpoint = HttpEndpoint::new(&url, &|name| option(name).or_else(|| given(name)));
        let scope = given("sasl.oauthbearer.scope").or_else(|| option("scope"));
        let endpoint = endpoint.map_err(|error| wrong(format!("cannot be used: {error}")))?;
        let id = part("sasl.oauthbearer.client.credentials.client.id", "clientId")?;
        let secret = part("sasl.oauthbearer.client.credentials.client.secret", "clientSecret")?;
        let form = TokenRequest::client_credentials().field("scope", &scope.unwrap_or_default()).login(&id, &secret);
        let request = form.post("/").expect("a slash is a path");
        Ok(Tokens::Provider(Box::new(Provider { url, endpoint, request, last: Mutex::new(None) })))
    }

    /// Returns a login by a token that holds now.
    ///
    /// # Errors
    /// Why there is no token.
    pub(in crate::connection) async fn login(&self, host: &Host) -> Result<Login, NoToken> {
        match self {
            Tokens::File(path) => from_file(host, path).map(Login::Bearer).map_err(NoToken::Refused),
            Tokens::Provider(provider) => provider.token(host).await.map(Login::Bearer),
            Tokens::Callback { fetch, last } => {
                let mut last = last.lock().await;
                let now = host.clock.monotonic();
                last.take_if(|(token, since)| now.since(*since) >= token.lifetime.mul_f64(LIFETIME_USED));
                let failed = |reason: String| NoToken::Unavailable(format!("the program gives no token: {reason}"));
                let (token, _) = match &*last {
                    Some(fresh) => fresh,
                    None => &*last.insert((fetch().await.map_err(failed)?, now)),
                };
                Ok(Login::Bearer(token.value.clone()))
            }
        }
    }
}

/// Checks the place of the tokens against the list of the process, if it has one. The list protects a worker from the settings of
/// its connectors, so no setting widens it.
pub(super) fn check_allowed(find: Lookup<'_>, java: &SystemProperties) -> Result<(), SecurityError> {
    let url = find(URL).unwrap_or_default();
    if java.get(ALLOWED_URLS).is_none_or(|list| list.split(',').any(|allowed| allowed.trim() == url.trim())) {
        return Ok(());
    }
    Err(SecurityError::Token {
        setting: URL,
        reason: format!("names a URL that is not allowed: add {url} to -D{ALLOWED_URLS}"),
    })
}

fn from_file(host: &Host, path: &Path) -> Result<Secret, String> {
    let failed = |reason: &str| format!("the token in {} cannot be read: {reason}", path.display());
    let bytes = host.disk.read(path, TOKEN_BYTES_MAX).map_err(|error| failed(&error.to_string()))?;
    let bytes = bytes.ok_or_else(|| failed("there is no such file"))?;
    let text = std::str::from_utf8(&bytes).map_err(|_| failed("it is no text"))?;
    Ok(Secret::new(text.trim()))
}

impl Provider {
    async fn token(&self, host: &Host) -> Result<Secret, NoToken> {
        let now = host.clock.monotonic();
        let last = self.last.lock().clone();
        if let Some((token, _)) = last.filter(|(_, until)| now < *until) {
            return Ok(token);
        }
        let failed = |reason: String| format!("{} gives no token: {reason}", self.url);
        let posted = self.endpoint.send(host, self.request.clone()).await;
        let body = posted.map_err(|error| {
            let reason = failed(error.to_string());
            if may_pass(&error) { NoToken::Unavailable(reason) } else { NoToken::Refused(reason) }
        })?;
        let IssuedToken { token, lifetime } = IssuedToken::read(&body, ACCESS_TOKEN)
            .ok_or_else(|| NoToken::Refused(failed("its answer has no access_token".to_owned())))?;
        let lifetime = lifetime.unwrap_or_default().mul_f64(LIFETIME_USED);
        *self.last.lock() = Some((token.clone(), now + lifetime));
        Ok(token)
    }
}

/// Returns whether the same request to a provider may succeed later.
fn may_pass(error: &HttpError) -> bool {
    match error {
        // An untrusted certificate, or a truststore that cannot be read.
        HttpError::Connect(error) => !matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::Other),
        HttpError::Refused { status, .. } => matches!(status, 408 | 429 | 500..),
        HttpError::Broken(_) | HttpError::TimedOut => true,
        HttpError::TooLong => false,
    }
}
