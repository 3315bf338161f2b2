//! What an HTTP sink does, whichever class has configured it, and the rows that both classes have.

use super::body::Format;
use super::login::Login;
use super::reporter::Reports;
use super::statuses::Statuses;
use super::template::Template;
use crate::client::{Secrets, Server, Transport};
use crate::delivery::{Handling, Policy, Warnings};
use hyper::header::{ACCEPT, CONTENT_TYPE};
use hyper::{HeaderMap, Method};
use ottla_connector::{Done, Kind, Properties, Setting, Valid};
use std::sync::Arc;
use std::time::Duration;

/// Many load balancers drop a connection without a word after a minute.
pub(super) const IDLE_MAX: Duration = Duration::from_secs(50);

pub(super) const PAUSE: Setting = Setting::new("retry.backoff.ms", Kind::Int, "3000")
    .valid(Valid::AtLeast(0))
    .doc("First pause before a request is repeated. It doubles up to 10 s.");
pub(super) const STATUSES: Setting = Setting::new("retry.on.status.codes", Kind::String, "408,429,500-")
    .doc("Statuses and ranges after which a request is repeated: 5xx without end, and others max.retries times. 402, 408, 425, 429 and 502 to 504 are always repeated without end.");
pub(super) const TOKEN_URL_DOC: &str = "URL that gives tokens for the client credentials of OAuth 2.";
pub(super) const CLIENT_ID: Setting =
    Setting::new("oauth2.client.id", Kind::String, "").doc("The client's id in OAuth 2.");
pub(super) const CLIENT_SECRET: Setting =
    Setting::new("oauth2.client.secret", Kind::Password, "").doc("The client's secret in OAuth 2.");
pub(super) const AUDIENCE: Setting = Setting::new("oauth2.client.audience", Kind::String, "")
    .doc("Audience in the request for a token; none if it is empty.");

pub(super) const fn retries(default: &'static str) -> Setting {
    Setting::new("max.retries", Kind::Int, default)
        .valid(Valid::AtLeast(0))
        .doc("Repetitions after a status below 500 that retry.on.status.codes lists. Outages are repeated without end.")
}

pub(super) const fn client_mode(name: &'static str) -> Setting {
    Setting::new(name, Kind::String, "header")
        .valid(Valid::OneOfAnyCase(&["header", "url"]))
        .doc("Where the request for a token has the client's id and secret: in a header, or with url in its form.")
}

pub(super) const fn token_field(name: &'static str) -> Setting {
    Setting::new(name, Kind::String, "access_token")
        .valid(Valid::NotEmpty)
        .doc("Field of the response that has the token.")
}

pub(super) const fn scope(default: &'static str) -> Setting {
    Setting::new("oauth2.client.scope", Kind::String, default)
        .doc("Scope in the request for a token; none if it is empty.")
}

pub(super) const fn decimals(name: &'static str) -> Setting {
    Setting::new(name, Kind::String, "BASE64")
        .valid(Valid::OneOfAnyCase(&["BASE64", "NUMERIC"]))
        .doc("How decimals are written in JSON.")
}

pub(crate) struct Options {
    /// The name of the setting with the URL.
    pub(super) url_setting: &'static str,
    pub(super) server: Server,
    pub(super) target: Template,
    pub(super) transport: Arc<Transport>,
    pub(super) method: Method,
    /// With `Authorization`, unless there is a login.
    pub(super) headers: HeaderMap,
    pub(super) forwards_headers: bool,
    pub(super) login: Option<Login>,
    pub(super) secrets: Secrets,
    pub(super) format: Format,
    pub(super) records_max: usize,
    /// Records with different results do not share a request.
    pub(super) batch_key: Template,
    pub(super) tombstones: Tombstones,
    pub(super) first_pause: Duration,
    pub(super) retried: Statuses,
    pub(super) retries_max: u32,
    pub(super) refused: Policy,
    pub(super) reports: Option<Reports>,
    pub(super) warnings: Warnings,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Tombstones {
    Ignore,
    Log,
    Delete,
    Fail,
}

impl Options {
    /// Checks the stores of TLS, and notes the secrets in the URL and the headers.
    pub(super) fn checked(mut self) -> Done<Options> {
        self.transport.check(&self.server)?;
        if let Some(login) = &self.login {
            self.transport.check(&login.url.server)?;
        }
        self.secrets.add_target(&self.target.literal());
        let secret = self.headers.iter().filter(|(name, _)| ![ACCEPT, CONTENT_TYPE].contains(name));
        secret.for_each(|(_, value)| self.secrets.add_header(value));
        Ok(self)
    }

    /// Notes the settings that do not do what they promise.
    pub(super) fn note_doubts(&self) {
        let Options { url_setting, target, warnings, .. } = self;
        if target.literal().contains("${") {
            warnings
                .note(format!("{url_setting} has a ${{ without its }}, which is sent as it is. Close the placeholder"));
        }
        if self.tombstones == Tombstones::Delete && !target.has_key() {
            warnings.note(format!(
                "behavior.on.null.values=delete sends DELETE to a URL that does not name the key. Put ${{key}} into {url_setting}"
            ));
        }
        self.transport.early_end.iter().for_each(|text| warnings.note(text));
    }
}

impl Tombstones {
    pub(super) fn named(name: &str) -> Tombstones {
        match name.to_lowercase().as_str() {
            "ignore" => Tombstones::Ignore,
            "log" => Tombstones::Log,
            "delete" => Tombstones::Delete,
            _ => Tombstones::Fail,
        }
    }
}

pub(super) const fn tombstones(default: &'static str) -> Setting {
    Setting::new("behavior.on.null.values", Kind::String, default)
        .valid(Valid::OneOfAnyCase(&["ignore", "log", "delete", "fail"]))
        .doc("What a record without a value does. With delete, it sends DELETE to its URL. With fail, it is a bad record.")
}

pub(super) const REFUSED: Setting = Setting::new("behavior.on.error", Kind::String, "")
    .null()
    .valid(Valid::OneOfAnyCase(&["fail", "ignore", "log"]))
    .doc("What becomes of a record that the service refuses. If it is not set, errors.tolerance decides.");

pub(super) fn refused_policy(behavior: Option<&str>) -> Policy {
    Policy { handling: Handling::named(behavior), remedy: "behavior.on.error=log" }
}

/// Returns a setting with the white space at its ends, which checked values lose.
pub(super) fn untrimmed(given: &Properties, setting: &Setting) -> String {
    given.get(setting.name).map_or(setting.default.text().unwrap_or_default(), String::as_str).to_owned()
}
