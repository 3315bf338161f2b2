//! The login at a catalog: its token, and the settings that it adds to ours.

use super::{RestCatalog, RestSettings, headers};
use crate::error::TableError;
use crate::format::metadata::Properties;
use ottla_auth::oauth::{ACCESS_TOKEN, IssuedToken, TokenRequest};
use ottla_host::setting::{Fault, Settings};
use ottla_host::{CollectTree, Monotonic};
use ottla_net::http::header::CONTENT_TYPE;
use ottla_net::http::{HeaderMap, HttpEndpoint, Method, escape};
use serde_json::Value as Json;
use std::sync::Arc;
use std::time::Duration;

/// The settings that a catalog may give, beside headers. It has no say about TLS, signatures and our secret.
const GIVEN_BY_CATALOG: [&str; 7] = ["uri", "prefix", "token", "oauth2-server-uri", "scope", "audience", "resource"];
/// The lifetime of a token whose issuer states none, or a longer one.
const LIFETIME_MAX: Duration = Duration::from_secs(3600);

pub(super) struct Session {
    pub(super) link: Link,
    pub(super) token: Token,
    /// The catalog's `defaults` and `overrides`.
    pub(super) config: Json,
}

/// How the catalog and the issuer of its tokens are reached.
pub(super) struct Link {
    pub(super) settings: RestSettings,
    pub(super) endpoint: HttpEndpoint,
    issuer: HttpEndpoint,
    pub(super) headers: HeaderMap,
}

pub(super) struct Token {
    /// Empty if there is none.
    pub(super) text: String,
    renew_at: Option<Monotonic>,
}

impl Session {
    pub(super) fn target(&self, path: &str) -> String {
        format!("/v1/{}", self.link.settings.prefix).trim_end_matches('/').to_owned() + path
    }
}

impl Token {
    pub(super) fn is_fresh(&self, now: Monotonic) -> bool {
        self.renew_at.is_none_or(|time| now < time)
    }
}

impl Link {
    fn new(given: &Properties) -> Result<Link, Fault> {
        let settings = RestSettings::read(given)?;
        let [endpoint, issuer] = settings.endpoints(given)?;
        Ok(Link { settings, endpoint, issuer, headers: headers(given)? })
    }

    /// Returns the settings on which a token depends.
    fn login(&self) -> [&str; 5] {
        let RestSettings { token, token_uri, scope, audience, resource, .. } = &self.settings;
        [token, token_uri, scope, audience, resource]
    }

    /// Returns whether the catalog and the issuer have TLS.
    fn encryption(&self) -> [bool; 2] {
        [&self.settings.uri, &self.settings.issuer_parts().0].map(|url| url.to_lowercase().starts_with("https:"))
    }
}

impl RestCatalog {
    pub(super) async fn log_in(&self) -> Result<Arc<Session>, TableError> {
        let unusable = |why: &str| {
            TableError::Refused(format!(
                "the settings that the catalog {} gives cannot be used: {why}",
                self.settings.uri
            ))
        };
        let own = Link::new(&self.given).map_err(|fault| TableError::Refused(fault.0))?;
        let token = self.token(&own).await?;
        let warehouse = &own.settings.warehouse;
        let query = if warehouse.is_empty() { String::new() } else { format!("?warehouse={}", escape(warehouse)) };
        let config = self
            .accepted(&self.send(&own, Method::GET, &format!("/v1/config{query}"), &token.text, &Json::Null).await?)?;
        let link = Link::new(&merged(&self.given, &config)).map_err(|fault| unusable(&fault.0))?;
        if own.encryption().into_iter().zip(link.encryption()).any(|(before, after)| before && !after) {
            return Err(unusable("they name a URL without TLS; correct the catalog's own address"));
        }
        let token = if link.login() == own.login() { token } else { self.token(&link).await? };
        Ok(self.session.lock().insert(Session { link, token, config }.into()).clone())
    }

    async fn token(&self, link: &Link) -> Result<Token, TableError> {
        let RestSettings { credential, scope, audience, resource, .. } = &link.settings;
        if credential.is_empty() {
            return Ok(Token { text: link.settings.token.clone(), renew_at: None });
        }
        let (id, secret) = credential.split_once(':').unwrap_or(("", credential));
        let form = TokenRequest::client_credentials().field("client_id", id).field("client_secret", secret);
        let form = form.field("scope", scope).field("audience", audience).field("resource", resource);
        let mut headers = link.headers.clone();
        headers.remove(CONTENT_TYPE);
        let asked_at = self.host.clock.monotonic();
        let (base, last) = link.settings.issuer_parts();
        let response = self.exchange(&link.issuer, &base, form.post(&last), headers).await?;
        self.accepted(&response)?;
        let issued = IssuedToken::read(response.body(), ACCESS_TOKEN);
        let issued = issued.ok_or_else(|| {
            TableError::Refused("no token was issued; check ottla.lake.catalog.oauth2-server-uri".to_owned())
        })?;
        let lifetime = issued.lifetime.map_or(LIFETIME_MAX, |stated| stated.min(LIFETIME_MAX));
        Ok(Token { text: issued.token.reveal().to_owned(), renew_at: Some(asked_at + lifetime * 3 / 4) })
    }
}

/// Returns our settings between the `defaults` and the `overrides` of a catalog.
fn merged(given: &Properties, config: &Json) -> Properties {
    let part = |part: &str| {
        let all = config[part].as_object().into_iter().flatten();
        let allowed = all.filter(|(name, _)| GIVEN_BY_CATALOG.contains(&name.as_str()) || name.starts_with("header."));
        allowed.filter_map(|(name, value)| Some((format!("ottla.lake.catalog.{name}"), value.as_str()?.to_owned())))
    };
    part("defaults").chain(given.clone()).chain(part("overrides")).collect_tree()
}
