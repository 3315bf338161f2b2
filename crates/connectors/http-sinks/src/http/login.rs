//! Tokens for the client credentials of OAuth 2. The writers of a task share one.

use crate::client::{Connection, Reply, Secrets, Transport, Url};
use crate::delivery::Setback;
use hyper::HeaderMap;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use ottla_auth::oauth::{IssuedToken, TokenRequest};
use ottla_connector::{Done, Fault, host};
use ottla_host::Monotonic;
use ottla_net::http::bearer;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

const RESPONSE_BYTES_MAX: usize = 64 << 10;
/// A token that lives longer, or whose lifetime is unknown, is renewed after this time.
const LIFETIME_MAX: Duration = Duration::from_secs(86_400);

/// The request for a token as the settings describe it.
pub(super) struct Grant<'a> {
    pub(super) url_setting: &'static str,
    pub(super) url: &'a str,
    pub(super) kind: Parameter<'a>,
    pub(super) id: Parameter<'a>,
    pub(super) secret: Parameter<'a>,
    pub(super) scope: &'a str,
    pub(super) audience: &'a str,
    /// `header` or `url`.
    pub(super) mode: &'a str,
    pub(super) headers: HeaderMap,
    pub(super) token_field: &'a str,
}

/// A field of the form.
#[derive(Clone, Copy)]
pub(super) struct Parameter<'a> {
    pub(super) name: &'a str,
    pub(super) value: &'a str,
}

pub(super) struct Login {
    pub(super) url: Url,
    url_setting: &'static str,
    form: TokenRequest,
    token_field: String,
    /// It is held during a request, because some providers revoke a client's token when they give the next.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    token: Option<Token>,
    /// The end and the reason of the last failed request. The writers that have waited for it share its result.
    failure: Option<(Monotonic, Setback)>,
}

struct Token {
    header: HeaderValue,
    renew_at: Monotonic,
}

impl Login {
    pub(super) fn new(grant: Grant<'_>, secrets: &mut Secrets) -> Done<Login> {
        let Grant { url_setting, kind, id, secret, headers, .. } = grant;
        let url = Url::parse(url_setting, grant.url)?;
        if id.value.is_empty() || secret.value.is_empty() {
            return Err(Fault::stuck("oauth2.client.id and oauth2.client.secret must be set for OAuth 2"));
        }
        secrets.add_login(id.value, secret.value);
        secrets.add_target(&url.target);
        headers.iter().filter(|(name, _)| *name != CONTENT_TYPE).for_each(|(_, value)| secrets.add_header(value));
        let form = TokenRequest::default().headers(headers).field(kind.name, kind.value).field("scope", grant.scope);
        let form = form.field("audience", grant.audience);
        let form = if grant.mode.eq_ignore_ascii_case("url") {
            form.field(id.name, id.value).field(secret.name, secret.value)
        } else {
            form.login(id.value, secret.value)
        };
        let token_field = grant.token_field.to_owned();
        Ok(Login { url, url_setting, form, token_field, state: Mutex::default() })
    }

    /// Returns the value of `Authorization`. It is a new one if the known one is old, or equals `refused`.
    pub(super) async fn authorization(
        &self,
        refused: Option<&HeaderValue>,
        transport: &Arc<Transport>,
        secrets: &Secrets,
    ) -> Result<HeaderValue, Setback> {
        let clock = host().clock;
        let began = clock.monotonic();
        let mut state = self.state.lock().await;
        if let Some(token) = state.token.as_ref().filter(|it| began < it.renew_at && Some(&it.header) != refused) {
            return Ok(token.header.clone());
        }
        if let Some((_, setback)) = state.failure.as_ref().filter(|(ended, _)| *ended > began) {
            return Err(setback.clone());
        }
        state.token = None;
        let fetched = self.fetch(transport, secrets).await;
        state.failure = fetched.as_ref().err().map(|setback| (clock.monotonic(), setback.clone()));
        Ok(state.token.insert(fetched?).header.clone())
    }

    async fn fetch(&self, transport: &Arc<Transport>, secrets: &Secrets) -> Result<Token, Setback> {
        let Url { server, target } = &self.url;
        let request = self.form.post(target).expect("the URL is checked");
        let replied = Connection::new(server.clone(), transport.clone()).call(request, RESPONSE_BYTES_MAX).await;
        let reply = replied
            .and_then(Reply::intact)
            .map_err(|error| Setback::later(format!("the provider of tokens {server} {error}")))?;
        if !reply.status.is_success() {
            let remedy = format!("Check {}, oauth2.client.id and oauth2.client.secret", self.url_setting);
            return Err(Setback::of_reply(server, &reply, secrets, &remedy));
        }
        // The response is not shown, because it may have the token under another name.
        let missing =
            || format!("the response of the provider {server} has no usable token in the field {}", self.token_field);
        self.token(&reply).ok_or_else(|| Setback::later(missing()))
    }

    fn token(&self, reply: &Reply) -> Option<Token> {
        let issued = IssuedToken::read(&reply.body, &self.token_field)?;
        let header = bearer(issued.token.reveal()).ok()?;
        let lifetime = issued.lifetime.unwrap_or(LIFETIME_MAX).min(LIFETIME_MAX);
        Some(Token { header, renew_at: host().clock.monotonic() + lifetime / 10 * 9 })
    }
}
