//! OpenID Connect: the code flow with PKCE (RFC 7636), and who a provider's token stands for.

use super::person::{CallerClaims, Claims, Naming, Person, is_application_token, text};
use super::secrets::Key;
use super::settings::LoginOptions;
use super::user::LoginError;
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ottla_auth::identity::{self, Expected, Pace, Signature};
use ottla_auth::oauth::TokenRequest;
use ottla_host::net::is_loopback;
use ottla_host::{Host, Monotonic, WallClock};
use ottla_net::http::header::AUTHORIZATION;
use ottla_net::http::{HttpEndpoint, HttpError, Request, Response, bearer, escape, host_of};
use ottla_wire::sasl::Secret;
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

/// Age at which the provider's description and keys are fetched again.
const DESCRIPTION_AGE_MAX: Duration = Duration::from_secs(3600);
const EXCHANGE_MAX: Duration = Duration::from_secs(10);
/// Allowed difference of the clocks, as the default of `sasl.oauthbearer.clock.skew.seconds`.
const SKEW_MS: i64 = 30_000;

/// An identity provider at which the console is registered.
pub(super) struct Provider {
    issuer: String,
    client_id: String,
    client_secret: Option<Secret>,
    scopes: String,
    audiences: Vec<String>,
    naming: Naming,
    reads_user_info: bool,
    /// The `ssl.*` settings by which its certificate is trusted.
    tls: BTreeMap<String, String>,
    /// A leaf lock.
    description: Mutex<Option<(Arc<Description>, Monotonic)>>,
}

/// What the provider publishes about itself.
struct Description {
    authorization: String,
    token: String,
    user_info: Option<String>,
    /// Whether this is Entra ID. Its UserInfo has no groups, and takes no token that was made for another audience.
    is_entra: bool,
    keys: identity::Provider,
}

/// The values of one login. They derive from a secret in the browser's cookie, so the server keeps nothing for strangers.
pub(super) struct Flow<'a> {
    /// Ties the provider's answer to this browser.
    state: Secret,
    /// Ties the ID token to this browser.
    nonce: Secret,
    /// Makes a stolen code useless.
    verifier: Secret,
    redirect: &'a str,
}

impl Flow<'_> {
    pub(super) fn of<'a>(key: &Key, seed: &str, redirect: &'a str) -> Flow<'a> {
        let [state, nonce, verifier] =
            ["state", "nonce", "verifier"].map(|purpose| Secret::new(key.derive(purpose, seed)));
        Flow { state, nonce, verifier, redirect }
    }
}

impl Provider {
    /// Returns the provider of the settings, if they name one.
    pub(super) fn new(options: &LoginOptions, settings: &BTreeMap<String, String>) -> Result<Option<Provider>, String> {
        if options.issuer.is_empty() {
            if !options.client_id.is_empty() || !options.group_users.is_empty() {
                return Err(
                    "ottla.console.oidc.issuer is missing, so the other ottla.console.oidc.* would have no effect"
                        .to_owned(),
                );
            }
            let alone = "ottla.console.login.form=false leaves no way to log in: set ottla.console.oidc.issuer too";
            return if options.has_password_form { Ok(None) } else { Err(alone.to_owned()) };
        }
        if options.client_id.is_empty() {
            return Err("ottla.console.oidc.client.id is missing: register the console at the provider".to_owned());
        }
        let mut tls = BTreeMap::new();
        for (name, value) in settings {
            tls.extend(name.strip_prefix("ottla.console.oidc.").map(|name| (name.to_owned(), value.clone())));
        }
        tls.retain(|name, _| name.starts_with("ssl."));
        let provider = Provider {
            issuer: options.issuer.clone(),
            client_id: options.client_id.clone(),
            client_secret: options.client_secret.clone().filter(|secret| !secret.is_empty()).map(Secret::new),
            scopes: options.scopes.join(" "),
            audiences: if options.audiences.is_empty() {
                vec![options.client_id.clone()]
            } else {
                options.audiences.clone()
            },
            naming: Naming::new(options, settings)?,
            reads_user_info: options.reads_user_info,
            tls,
            description: Mutex::new(None),
        };
        provider.endpoint(&provider.issuer).map_err(|error| format!("ottla.console.oidc.issuer: {error}"))?;
        Ok(Some(provider))
    }

    /// Returns the provider's host.
    pub(super) fn name(&self) -> &str {
        host_of(authority(&self.issuer))
    }

    /// Returns the URL of the provider's login page.
    pub(super) async fn begin(&self, host: &Host, flow: &Flow<'_>) -> Result<String, LoginError> {
        let page = &self.description(host).await?.authorization;
        let challenge = BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(flow.verifier.reveal()));
        let query = form(&[
            ("response_type", "code"),
            ("client_id", &self.client_id),
            ("redirect_uri", flow.redirect),
            ("scope", &self.scopes),
            ("state", flow.state.reveal()),
            ("nonce", flow.nonce.reveal()),
            ("code_challenge", &challenge),
            ("code_challenge_method", "S256"),
        ]);
        Ok(format!("{page}{}{query}", if page.contains('?') { '&' } else { '?' }))
    }

    /// Exchanges a code for an ID token, and returns its person.
    pub(super) async fn finish(
        &self,
        host: &Host,
        flow: &Flow<'_>,
        state: &str,
        code: &str,
    ) -> Result<Person, LoginError> {
        if !flow.state.matches(&Secret::new(state)) {
            return Err(LoginError::Refused("This login was not begun in this browser. Begin it again.".to_owned()));
        }
        let response = self.redeem(host, flow, code).await?;
        let answer: Claims = serde_json::from_slice(response.body()).unwrap_or_default();
        let Some(token) = text(&answer, "id_token") else {
            let (status, error) = (response.status(), text(&answer, "error").unwrap_or_default());
            return Err(refused(&format_args!("the provider has given no ID token for the code: {status} {error:?}")));
        };
        let (claims, _) = self.check(host, token, vec![self.client_id.clone()]).await?;
        if !flow.nonce.matches(&Secret::new(text(&claims, "nonce").unwrap_or_default())) {
            return Err(refused(&"the ID token has the nonce of another login"));
        }
        if text(&claims, "azp").is_some_and(|party| party != self.client_id) {
            return Err(refused(&"the ID token was made for another client"));
        }
        // The access token has come straight from the provider, so it needs no check.
        let access_token = text(&answer, "access_token");
        let access_claims = access_token.and_then(identity::unchecked_claims).unwrap_or_default();
        let mut caller = CallerClaims { token: claims, access_token: access_claims, user_info: Ok(Claims::new()) };
        if let Some(token) = access_token
            && let Some(user_info) = Box::pin(self.user_info(host, &caller, token)).await.transpose()
        {
            // OpenID Connect Core, 5.3.2, demands this check, because the two tokens could be those of two people.
            let other = || LoginError::Refused("The UserInfo of the identity provider is about another person.".into());
            let is_same = |info: &Claims| info.get("sub") == caller.token.get("sub");
            caller.user_info = user_info.and_then(|info| Some(info).filter(is_same).ok_or_else(other));
        }
        self.naming.person(&caller)
    }

    /// Returns the person of an access token, and the token's end.
    pub(super) async fn of_access_token(&self, host: &Host, token: &Secret) -> Result<(Person, WallClock), LoginError> {
        let (claims, ends) = self.check(host, token.reveal(), self.audiences.clone()).await?;
        let mut caller = CallerClaims { token: claims, access_token: Claims::new(), user_info: Ok(Claims::new()) };
        if !is_application_token(&caller.token) && !self.description(host).await?.is_entra {
            // UserInfo is about the owner of this very token. Its subject may differ, as it does at Okta.
            let user_info = Box::pin(self.user_info(host, &caller, token.reveal())).await;
            caller.user_info = user_info.map(Option::unwrap_or_default);
        }
        Ok((self.naming.person(&caller)?, ends))
    }

    /// Reads UserInfo with an access token. Returns None if the tokens lack nothing, or if there is no UserInfo to read.
    async fn user_info(&self, host: &Host, caller: &CallerClaims, token: &str) -> Result<Option<Claims>, LoginError> {
        if !self.reads_user_info || !self.naming.needs_user_info(caller) {
            return Ok(None);
        }
        let Some(url) = &self.description(host).await?.user_info else { return Ok(None) };
        let mut request = Request::default();
        let header = bearer(token).map_err(|_| refused(&"the access token is no text"))?;
        request.headers_mut().insert(AUTHORIZATION, header);
        let endpoint = self.endpoint(url).map_err(|error| down(&error))?;
        let body = endpoint.send(host, request).await.map_err(|error| no_user_info(&error, token))?;
        serde_json::from_slice(&body).map(Some).map_err(|_| down(&"its UserInfo is no JSON object"))
    }

    async fn check(&self, host: &Host, token: &str, audiences: Vec<String>) -> Result<(Claims, WallClock), LoginError> {
        let keys = self.description(host).await?.keys.keys_for(host, token).await.map_err(|error| down(&error))?;
        let claims = identity::unchecked_claims(token).unwrap_or_default();
        // A token without the name needs a subject, whose name UserInfo may have.
        let subject = if self.naming.name(&claims).is_some() { &self.naming.user_claim } else { "sub" }.to_owned();
        let issuer = Some(self.issuer.clone());
        let expected = Expected { signature: Signature::Needed, audiences, issuer, skew_ms: SKEW_MS, subject };
        let bearer = identity::check(token, &keys, &expected, host.clock.wall()).map_err(|error| refused(&error))?;
        Ok((claims, WallClock(bearer.expires_ms.saturating_add(SKEW_MS))))
    }

    async fn redeem(&self, host: &Host, flow: &Flow<'_>, code: &str) -> Result<Response, LoginError> {
        let url = &self.description(host).await?.token;
        let (origin, target) = url.split_at(url.find("://").map_or(0, |at| at + 3) + authority(url).len());
        let form = TokenRequest::authorization_code(code)
            .field("redirect_uri", flow.redirect)
            .field("code_verifier", flow.verifier.reveal());
        let form = match &self.client_secret {
            Some(secret) => form.login(&escape(&self.client_id), &escape(secret.reveal())),
            None => form.field("client_id", &self.client_id),
        };
        let target = if target.is_empty() { "/" } else { target };
        let request = form.post(target).ok_or_else(|| down(&"its token URL is none"))?;
        let endpoint = self.endpoint(origin).map_err(|error| down(&error))?;
        Box::pin(endpoint.call(host, request, EXCHANGE_MAX)).await.map_err(|error| down(&error))
    }

    /// Returns the provider's description. The former one counts while the provider is down.
    async fn description(&self, host: &Host) -> Result<Arc<Description>, LoginError> {
        let (now, former) = (host.clock.monotonic(), self.description.lock().clone());
        let description = match former {
            Some((description, fetched)) if now.since(fetched) < DESCRIPTION_AGE_MAX => return Ok(description),
            Some((description, _)) => Box::pin(self.discover(host)).await.map_or(description, Arc::new),
            None => Arc::new(Box::pin(self.discover(host)).await.map_err(|error| down(&error))?),
        };
        *self.description.lock() = Some((description.clone(), now));
        Ok(description)
    }

    async fn discover(&self, host: &Host) -> Result<Description, String> {
        let url = format!("{}/.well-known/openid-configuration", self.issuer.trim_end_matches('/'));
        let body = self.endpoint(&url)?.get(host).await.map_err(|error| format!("{url}: {error}"))?;
        let found: Claims = serde_json::from_slice(&body).map_err(|_| format!("{url} is no JSON object"))?;
        let part = |name: &str| text(&found, name).map(str::to_owned).ok_or_else(|| format!("{url} has no {name}"));
        let (issuer, authorization, keys) = (part("issuer")?, part("authorization_endpoint")?, part("jwks_uri")?);
        if issuer != self.issuer {
            return Err(format!("it calls itself {issuer:?}: set ottla.console.oidc.issuer to exactly that"));
        }
        self.endpoint(&authorization)?;
        let pace = Pace { refresh: DESCRIPTION_AGE_MAX, retry: EXCHANGE_MAX, retry_max: EXCHANGE_MAX };
        let keys = identity::Provider::new(keys.clone(), self.endpoint(&keys)?, pace);
        Ok(Description {
            authorization,
            token: part("token_endpoint")?,
            user_info: part("userinfo_endpoint").ok(),
            is_entra: found.contains_key("msgraph_host"),
            keys,
        })
    }

    /// Returns the endpoint of a URL. Without TLS, others on the network could replace the keys and log in as anybody.
    fn endpoint(&self, url: &str) -> Result<HttpEndpoint, String> {
        let endpoint =
            HttpEndpoint::new(url, &|name| self.tls.get(name).cloned()).map_err(|error| error.to_string())?;
        let is_safe = url.starts_with("https://") || is_loopback(host_of(authority(url)));
        if is_safe { Ok(endpoint) } else { Err(format!("{url} is on another machine, so it must begin with https://")) }
    }
}

/// Returns the subject and the end that a token claims. They count once a broker has accepted the token.
pub(super) fn bearer_of(token: &Secret) -> Option<(String, WallClock)> {
    let claims = identity::unchecked_claims(token.reveal())?;
    let ends = WallClock((claims.get("exp")?.as_f64()? * 1000.0) as i64);
    Some((text(&claims, "sub").unwrap_or("unnamed").to_owned(), ends))
}

/// Returns the refusal of a login whose UserInfo cannot be read. A failure of the provider is no fault of the caller.
fn no_user_info(error: &HttpError, token: &str) -> LoginError {
    match error {
        HttpError::Refused { status: status @ (400 | 401 | 403), .. } => LoginError::Refused(format!(
            "The token lacks the name or the groups, and the UserInfo of the identity provider refuses it with status \
             {status}. Request the token with the scope openid. If the provider's tokens always have all groups, set \
             ottla.console.oidc.userinfo.enable=false."
        )),
        _ => down(&format_args!("its UserInfo cannot be read: {}", error.to_string().replace(token, "[hidden]"))),
    }
}

/// Returns the host and port of a URL.
fn authority(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.split(['/', '?', '#']).next().unwrap_or(rest)
}

fn form(fields: &[(&str, &str)]) -> String {
    fields.iter().map(|(name, value)| format!("{name}={}", escape(value))).collect::<Vec<_>>().join("&")
}

fn down(error: &dyn Display) -> LoginError {
    tracing::warn!(%error, "the identity provider cannot be used: check ottla.console.oidc.issuer");
    LoginError::Unavailable("The identity provider cannot be used. The log of this server has the cause.".to_owned())
}

fn refused(reason: &dyn Display) -> LoginError {
    let reason: String = reason.to_string().chars().take(500).collect();
    tracing::info!(reason, "a login with the identity provider is refused");
    LoginError::Refused(
        "The token of the identity provider is not valid here. The log of this server has the cause.".into(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_host::setting::Settings;

    fn provider(settings: &str) -> Result<Option<Provider>, String> {
        let lines = settings.split(' ').map(|line| format!("ottla.console.oidc.{line}\n")).collect::<String>();
        let settings = ottla_host::properties::parse(&lines).unwrap();
        Provider::new(&LoginOptions::read(&settings).unwrap(), &settings)
    }

    #[test]
    fn unsafe_or_incomplete_provider_stops_the_start() {
        let refusal = |settings| provider(settings).err().unwrap();
        assert!(refusal("issuer=http://id.example client.id=c").contains("must begin with https://"));
        assert!(refusal("issuer=https://id.example").contains("client.id is missing"));
        assert!(refusal("issuer=https://id.example client.id=c group.users=ops").contains("is not group:user"));
        assert!(refusal("issuer=https://id.example client.id=c groups.claim=a[0]").contains("groups.claim is not"));
        assert!(provider("issuer=http://127.0.0.1:1/realm client.id=c").is_ok());
    }
}
