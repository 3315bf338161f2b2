//! OpenID Connect: the code flow with PKCE (RFC 7636), and who a provider's token stands for.

use super::secrets::Key;
use super::settings::LoginOptions;
use super::user::LoginError;
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ottla_auth::identity::{self, Expected, Pace, Signature, groups};
use ottla_auth::oauth::TokenRequest;
use ottla_host::net::is_loopback;
use ottla_host::{Host, Monotonic, WallClock};
use ottla_net::http::header::AUTHORIZATION;
use ottla_net::http::{HttpEndpoint, Request, Response, escape, host_of};
use ottla_wire::sasl::Secret;
use parking_lot::Mutex;
use serde_json::{Map, Value};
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

type Claims = Map<String, Value>;

/// An identity provider at which the console is registered.
pub(super) struct Provider {
    issuer: String,
    client_id: String,
    client_secret: Option<Secret>,
    scopes: String,
    audiences: Vec<String>,
    naming: Naming,
    /// Whether the settings rely on groups, so that a person whose groups are unknown is refused.
    needs_groups: bool,
    /// The `ssl.*` settings by which its certificate is trusted.
    tls: BTreeMap<String, String>,
    /// A leaf lock.
    description: Mutex<Option<(Arc<Description>, Monotonic)>>,
}

/// How claims become names.
struct Naming {
    user_claim: String,
    groups_claim: String,
    /// Group and Kafka user.
    group_users: Vec<(String, String)>,
}

/// What the provider publishes about itself.
struct Description {
    authorization: String,
    token: String,
    user_info: Option<String>,
    keys: identity::Provider,
}

/// Somebody whom the provider has vouched for.
#[derive(PartialEq, Debug)]
pub(super) struct Person {
    pub(super) name: String,
    pub(super) kafka_user: String,
    pub(super) groups: Vec<String>,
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
            naming: Naming::new(options)?,
            needs_groups: !options.group_users.is_empty() || settings.contains_key("ottla.console.oidc.groups.claim"),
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
        let groups = self.groups(host, &claims, text(&answer, "access_token")).await?;
        self.naming.person(&claims, groups)
    }

    /// Finds a person's groups. Entra ID has them in the ID token, Keycloak in the access token, and Okta at UserInfo.
    async fn groups(
        &self,
        host: &Host,
        claims: &Claims,
        access_token: Option<&str>,
    ) -> Result<Vec<String>, LoginError> {
        let find = |claims: &Claims| groups::in_claims(claims, &self.naming.groups_claim);
        // The access token has come straight from the provider, so it needs no check.
        if let Some(groups) = find(claims).or_else(|| find(&identity::unchecked_claims(access_token?)?)) {
            return Ok(groups);
        }
        let description = self.description(host).await?;
        let reason = match (
            groups::omission(claims, &self.naming.groups_claim),
            access_token.zip(description.user_info.as_deref()),
        ) {
            (Some(reason), _) => reason.to_owned(),
            (None, None) => return Ok(Vec::new()),
            (None, Some((token, url))) => match Box::pin(self.user_info(host, url, token)).await {
                Ok(info) if info.get("sub") == claims.get("sub") => return Ok(find(&info).unwrap_or_default()),
                Ok(_) => "The UserInfo of the identity provider is about another person.".to_owned(),
                Err(error) => format!("The UserInfo of the identity provider cannot be read: {error}"),
            },
        };
        tracing::warn!(person = text(claims, &self.naming.user_claim), reason, "the groups of a person are unknown");
        if self.needs_groups { Err(LoginError::Refused(reason)) } else { Ok(Vec::new()) }
    }

    async fn user_info(&self, host: &Host, url: &str, token: &str) -> Result<Claims, String> {
        let mut request = Request::default();
        request
            .headers_mut()
            .insert(AUTHORIZATION, format!("Bearer {token}").parse().map_err(|_| "the token is no text")?);
        let body = self
            .endpoint(url)?
            .send(host, request)
            .await
            .map_err(|error| error.to_string().replace(token, "[hidden]"))?;
        serde_json::from_slice(&body).map_err(|_| "it is no JSON object".to_owned())
    }

    /// Returns the person of an access token, and the token's end.
    pub(super) async fn of_access_token(&self, host: &Host, token: &Secret) -> Result<(Person, WallClock), LoginError> {
        let (claims, ends) = self.check(host, token.reveal(), self.audiences.clone()).await?;
        Ok((self.naming.person(&claims, self.groups(host, &claims, None).await?)?, ends))
    }

    async fn check(&self, host: &Host, token: &str, audiences: Vec<String>) -> Result<(Claims, WallClock), LoginError> {
        let keys = self.description(host).await?.keys.keys_for(host, token).await.map_err(|error| down(&error))?;
        let (issuer, subject) = (Some(self.issuer.clone()), self.naming.user_claim.clone());
        let expected = Expected { signature: Signature::Needed, audiences, issuer, skew_ms: SKEW_MS, subject };
        let bearer = identity::check(token, &keys, &expected, host.clock.wall()).map_err(|error| refused(&error))?;
        Ok((
            identity::unchecked_claims(token).unwrap_or_default(),
            WallClock(bearer.expires_ms.saturating_add(SKEW_MS)),
        ))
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

impl Naming {
    fn new(options: &LoginOptions) -> Result<Naming, String> {
        let mut group_users = Vec::new();
        for pair in &options.group_users {
            let parts = pair.rsplit_once(':').filter(|(group, user)| !group.is_empty() && !user.is_empty());
            let (group, user) =
                parts.ok_or_else(|| format!("ottla.console.oidc.group.users: {pair:?} is not group:user"))?;
            group_users.push((group.to_owned(), user.to_owned()));
        }
        Ok(Naming { user_claim: options.user_claim.clone(), groups_claim: options.groups_claim.clone(), group_users })
    }

    fn person(&self, claims: &Claims, groups: Vec<String>) -> Result<Person, LoginError> {
        let name = text(claims, &self.user_claim).unwrap_or_default().to_owned();
        let is_unverified = claims.get("email_verified").is_some_and(|value| *value != true && *value != "true");
        if self.user_claim == "email" && is_unverified {
            return Err(LoginError::Refused(format!("The identity provider has not verified the address {name}.")));
        }
        if self.group_users.is_empty() {
            return Ok(Person { kafka_user: name.clone(), name, groups });
        }
        match self.group_users.iter().find(|(group, _)| groups.contains(group)) {
            Some((_, user)) => Ok(Person { name, kafka_user: user.clone(), groups }),
            None => Err(LoginError::Refused(format!("{name} is in none of the groups that may use this cluster."))),
        }
    }
}

/// Returns the subject and the end that a token claims. They count once a broker has accepted the token.
pub(super) fn bearer_of(token: &Secret) -> Option<(String, WallClock)> {
    let claims = identity::unchecked_claims(token.reveal())?;
    let ends = WallClock((claims.get("exp")?.as_f64()? * 1000.0) as i64);
    Some((text(&claims, "sub").unwrap_or("unnamed").to_owned(), ends))
}

fn text<'c>(claims: &'c Claims, name: &str) -> Option<&'c str> {
    claims.get(name)?.as_str()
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

    fn kafka_user(settings: &str, claims: &str) -> Option<String> {
        let provider = provider(&format!("issuer=https://id.example client.id=c {settings}")).unwrap().unwrap();
        let claims = serde_json::from_str(claims).unwrap();
        provider
            .naming
            .person(&claims, groups::in_claims(&claims, "groups").unwrap_or_default())
            .ok()
            .map(|person| person.kafka_user)
    }

    #[test]
    fn first_pair_with_a_group_of_the_person_names_the_kafka_user() {
        let user = |claims| kafka_user("group.users=ops:admin,urn:dev:reader", claims);
        assert_eq!(user(r#"{"sub":"a","groups":["urn:dev","ops"]}"#).as_deref(), Some("admin"));
        assert_eq!(user(r#"{"sub":"a","groups":"urn:dev"}"#).as_deref(), Some("reader"));
        assert_eq!(user(r#"{"sub":"admin","groups":["sales"]}"#), None);
        assert_eq!(user(r#"{"sub":"admin"}"#), None);
    }

    #[test]
    fn unverified_address_names_nobody() {
        let user = |claims| kafka_user("user.claim=email", claims);
        assert_eq!(user(r#"{"email":"a@b","email_verified":true}"#).as_deref(), Some("a@b"));
        assert_eq!(user(r#"{"email":"a@b","email_verified":false}"#), None);
    }

    #[test]
    fn unsafe_or_incomplete_provider_stops_the_start() {
        let refusal = |settings| provider(settings).err().unwrap();
        assert!(refusal("issuer=http://id.example client.id=c").contains("must begin with https://"));
        assert!(refusal("issuer=https://id.example").contains("client.id is missing"));
        assert!(refusal("issuer=https://id.example client.id=c group.users=ops").contains("is not group:user"));
        assert!(provider("issuer=http://127.0.0.1:1/realm client.id=c").is_ok());
    }
}
