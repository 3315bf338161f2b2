//! The settings of Aiven's `HttpSinkConnector`.

use super::Original;
use super::body::{Format, Frame, Values};
use super::headers;
use super::login::{Grant, Login, Parameter};
use super::options::{self, Options, Tombstones, untrimmed};
use super::statuses::Statuses;
use super::template::Template;
use crate::client::{Secrets, Timeouts, Transport, settings_with_tls};
use crate::delivery::Warnings;
use crate::json::Decimals;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE};
use hyper::{HeaderMap, Method};
use ottla_connector::{About, Done, Fault, Kind, Properties, Setting, Valid};
use ottla_net::http::header_value;
use std::sync::Arc;
use std::time::Duration;

const URL: Setting = Setting::new("http.url", Kind::String, "")
    .required()
    .high()
    .doc("URL of the service. Its path and query may have ${topic}, ${key} and ${FIELD} of the value.");
const PREFIX: Setting = Setting::new("batch.prefix", Kind::String, "").doc("Text before the records of a batch.");
const SEPARATOR: Setting = Setting::new("batch.separator", Kind::String, "")
    .null()
    .doc("Text between the records of a batch; by default a line feed.");
const SUFFIX: Setting = Setting::new("batch.suffix", Kind::String, "")
    .null()
    .doc("Text behind the records of a batch; by default a line feed.");

settings_with_tls! { "http.", pub(crate) struct Aiven {
    url: String = URL,
    login: String = Setting::new("http.authorization.type", Kind::String, "none").valid(Valid::OneOfAnyCase(&["none", "static", "oauth2"]))
        .high().doc("How the connector logs in."),
    authorization: String = Setting::new("http.headers.authorization", Kind::Password, "").doc("The header Authorization for the type static."),
    content_type: Option<String> = Setting::new("http.headers.content.type", Kind::String, "").null().valid(Valid::NotEmpty).high()
        .doc("The header Content-Type."),
    headers: Vec<String> = Setting::new("http.headers.additional", Kind::List, "").doc("Further headers, as Name:value."),
    tombstones: String = options::tombstones("fail"),
    refused: Option<String> = options::REFUSED,
    token_url: String = Setting::new("oauth2.access.token.url", Kind::String, "").doc(options::TOKEN_URL_DOC),
    client_id: String = options::CLIENT_ID,
    client_secret: String = options::CLIENT_SECRET,
    client_mode: String = options::client_mode("oauth2.client.authorization.mode"),
    audience: String = options::AUDIENCE,
    scope: String = options::scope(""),
    token_field: String = options::token_field("oauth2.response.token.property"),
    grant: String = Setting::new("oauth2.grant.type", Kind::String, "client_credentials").low().doc("The grant type in the request for a token."),
    grant_field: String = Setting::new("oauth2.request.grant.type.property", Kind::String, "grant_type").low().doc("Field of the form that has the grant type."),
    id_field: String = Setting::new("oauth2.request.client.id.property", Kind::String, "client_id").low().doc("Field of the form that has the client's id."),
    secret_field: String = Setting::new("oauth2.request.client.secret.property", Kind::String, "client_secret").low().doc("Field of the form that has the client's secret."),
    has_batches: bool = Setting::new("batching.enabled", Kind::Boolean, "false").doc("Whether a request may have several records."),
    records_max: usize = Setting::new("batch.max.size", Kind::Int, "500").valid(Valid::Between(1, 1_000_000)).doc("Most records in a batch."),
    decimals: String = options::decimals("decimal.format"),
    first_pause: Duration = options::PAUSE,
    retried: String = options::STATUSES,
    retries_max: u32 = options::retries("1"),
    timeout_seconds: u64 = Setting::new("http.timeout", Kind::Int, "30").valid(Valid::AtLeast(1))
        .doc("Most seconds for a connection, and for a request with its response."),
    ;
    PREFIX,
    SEPARATOR,
    SUFFIX,
    Setting::new("kafka.retry.backoff.ms", Kind::Long, "").null().low().without_effect("retry.backoff.ms sets all pauses"),
    Setting::new("http.ssl.trust.all.certs", Kind::Boolean, "false").low()
        .refused("put the server's certificate or its authority into http.ssl.truststore.location"),
} }

impl Original for Aiven {
    const ABOUT: About = About {
        name: "AivenHttpSink",
        java: &["io.aiven.kafka.connect.http.HttpSinkConnector"],
        version: env!("CARGO_PKG_VERSION"),
    };
    const TASK: &'static str = "io.aiven.kafka.connect.http.HttpSinkTask";

    fn options(self, given: &Properties) -> Done<Options> {
        let (server, target) = Template::of_url(URL.name, &self.url)?;
        let timeout = Duration::from_secs(self.timeout_seconds);
        let timeouts = Timeouts { connect: timeout, response: timeout, idle: options::IDLE_MAX };
        let mut secrets = Secrets::default();
        Ok(Options {
            url_setting: URL.name,
            server,
            target,
            transport: Arc::new(Transport::new(given, "http.", None, timeouts)?),
            method: Method::POST,
            headers: self.headers()?,
            forwards_headers: false,
            login: self.login.eq_ignore_ascii_case("oauth2").then(|| self.oauth(&mut secrets)).transpose()?,
            secrets,
            format: Format {
                values: Values::TextOrJson,
                decimals: Decimals::named(&self.decimals),
                frame: self.frame(given),
            },
            records_max: if self.has_batches { self.records_max } else { 1 },
            batch_key: Template::default(),
            tombstones: Tombstones::named(&self.tombstones),
            first_pause: self.first_pause,
            retried: Statuses::parse(&self.retried)?,
            retries_max: self.retries_max,
            refused: options::refused_policy(self.refused.as_deref()),
            reports: None,
            warnings: self.warnings(given),
        })
    }
}

impl Aiven {
    fn warnings(&self, given: &Properties) -> Warnings {
        let warnings = Warnings::default();
        warnings.note_if(
            !self.has_batches && [PREFIX, SUFFIX].iter().any(|row| !untrimmed(given, row).is_empty()),
            "batch.prefix and batch.suffix have no effect. Set batching.enabled=true",
        );
        warnings.note_if(
            !self.client_id.is_empty() && !self.login.eq_ignore_ascii_case("oauth2"),
            "oauth2.client.id has no effect. Set http.authorization.type=oauth2",
        );
        warnings
    }

    fn headers(&self) -> Done<HeaderMap> {
        let value = |setting: &str, text: &str| {
            let wrong = || Fault::Stuck(format!("{setting} must have a text without control characters"));
            header_value(text).ok().filter(|value| !value.is_empty()).ok_or_else(wrong)
        };
        let mut headers = headers::parse("http.headers.additional", self.headers.iter().map(String::as_str))?;
        if let Some(content_type) = &self.content_type {
            headers.insert(CONTENT_TYPE, value("http.headers.content.type", content_type)?);
        }
        if self.login.eq_ignore_ascii_case("static") {
            headers.insert(AUTHORIZATION, value("http.headers.authorization", &self.authorization)?);
        } else if !self.authorization.is_empty() {
            return Err(Fault::stuck(
                "http.authorization.type must be static, because http.headers.authorization is set",
            ));
        }
        Ok(headers)
    }

    fn oauth(&self, secrets: &mut Secrets) -> Done<Login> {
        let grant = Grant {
            url_setting: "oauth2.access.token.url",
            url: &self.token_url,
            kind: Parameter { name: &self.grant_field, value: &self.grant },
            id: Parameter { name: &self.id_field, value: &self.client_id },
            secret: Parameter { name: &self.secret_field, value: &self.client_secret },
            scope: &self.scope,
            audience: &self.audience,
            mode: &self.client_mode,
            headers: HeaderMap::new(),
            token_field: &self.token_field,
        };
        Login::new(grant, secrets)
    }

    fn frame(&self, given: &Properties) -> Frame {
        if !self.has_batches {
            return Frame::default();
        }
        let [separator, suffix] =
            [SEPARATOR, SUFFIX].map(|row| given.get(row.name).map_or("\n", String::as_str).to_owned());
        Frame { prefix: untrimmed(given, &PREFIX), separator, suffix }
    }
}
