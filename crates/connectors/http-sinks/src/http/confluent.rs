//! The settings of Confluent's `HttpSinkConnector`.

use super::Original;
use super::body::{Edit, Format, Frame, Values};
use super::headers;
use super::login::{Grant, Login, Parameter};
use super::options::{self, Options, Tombstones, untrimmed};
use super::reporter::{Channel, Reports};
use super::statuses::Statuses;
use super::template::Template;
use crate::client::{Proxy, Secrets, Timeouts, Transport, settings_with_tls};
use crate::delivery::Warnings;
use crate::json::Decimals;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use hyper::{HeaderMap, Method};
use ottla_connector::class::below;
use ottla_connector::{About, Done, Fault, Kind, Properties, Setting, Valid};
use ottla_net::http::basic;
use std::sync::Arc;
use std::time::Duration;

const URL: Setting = Setting::new("http.api.url", Kind::String, "")
    .required()
    .high()
    .doc("URL of the service. Its path and query may have ${topic}, ${key} and ${FIELD} of the value.");
const PREFIX: Setting =
    Setting::new("batch.prefix", Kind::String, "").doc("Text before the records of a request in the format string.");
const SUFFIX: Setting =
    Setting::new("batch.suffix", Kind::String, "").doc("Text behind the records of a request in the format string.");
const SEPARATOR: Setting = Setting::new("batch.separator", Kind::String, ",")
    .doc("Text between the records of a request in the format string.");
const OLD_SEPARATOR: Setting =
    Setting::new("batch.seperator", Kind::String, ",").low().doc("Older name of batch.separator.");
const FORMATS: Valid = Valid::OneOfAnyCase(&["json", "string"]);
const NO_LICENCE: &str = "no licence is needed";
const NO_JWT: &str = "it concerns oauth2.jwt.enabled";
const NO_KEYS: &str = "reports have no keys";
const NO_FILTER: &str = "addresses are not filtered; use a firewall, or a proxy in http.proxy.host";
const NO_ENVELOPE: &str = "reports have no envelope with a schema; remove the setting";

settings_with_tls! { "https.", pub(crate) struct Confluent {
    url: String = URL,
    method: String = Setting::new("request.method", Kind::String, "POST").valid(Valid::OneOfAnyCase(&["POST", "PUT", "PATCH"]))
        .high().doc("Method of the requests."),
    format: String = Setting::new("request.body.format", Kind::String, "string").valid(FORMATS).high()
        .doc("Whether values are sent as their text or as JSON."),
    headers: String = Setting::new("headers", Kind::String, "").high().doc("Headers of each request, as Name:value with header.separator between them."),
    secret_headers: String = Setting::new("sensitive.headers", Kind::Password, "").doc("Further headers, which forms do not show."),
    header_separator: String = Setting::new("header.separator", Kind::String, "|").valid(Valid::NotEmpty).doc("Text between two items of headers."),
    tombstones: String = options::tombstones("ignore"),
    refused: Option<String> = options::REFUSED,
    login: String = Setting::new("auth.type", Kind::String, "NONE").valid(Valid::OneOfAnyCase(&["NONE", "BASIC", "OAUTH2"]))
        .high().doc("How the connector logs in."),
    user: String = Setting::new("connection.user", Kind::String, "").doc("User for basic authentication."),
    password: String = Setting::new("connection.password", Kind::Password, "").doc("Password for basic authentication."),
    token_url: String = Setting::new("oauth2.token.url", Kind::String, "").doc(options::TOKEN_URL_DOC),
    client_id: String = options::CLIENT_ID,
    client_secret: String = options::CLIENT_SECRET,
    client_mode: String = options::client_mode("oauth2.client.auth.mode"),
    audience: String = options::AUDIENCE,
    scope: String = options::scope("any"),
    token_field: String = options::token_field("oauth2.token.property"),
    token_headers: String = Setting::new("oauth2.client.headers", Kind::String, "").doc("Headers of the request for a token."),
    token_separator: String = Setting::new("oauth2.client.header.separator", Kind::String, "|").valid(Valid::NotEmpty)
        .doc("Text between two items of oauth2.client.headers."),
    records_max: usize = Setting::new("batch.max.size", Kind::Int, "1").valid(Valid::AtLeast(0)).doc("Most records in one request."),
    batch_key: String = Setting::new("batch.key.pattern", Kind::String, "someKey")
        .doc("Text with ${topic} and ${key}. Records for which it differs do not share a request."),
    is_array: bool = Setting::new("batch.json.as.array", Kind::Boolean, "true").doc("Whether the records of a request in the format json are an array."),
    decimals: String = options::decimals("json.decimal.format"),
    patterns: String = Setting::new("regex.patterns", Kind::String, "").doc("Regular expressions whose matches are replaced in each value of the format string."),
    replacements: String = Setting::new("regex.replacements", Kind::String, "").doc("A replacement for each pattern, with $1, ${topic} and ${key}."),
    regex_separator: String = Setting::new("regex.separator", Kind::String, "~").valid(Valid::NotEmpty).doc("Text between two patterns or replacements."),
    first_pause: Duration = options::PAUSE,
    retried: String = options::STATUSES,
    retries_max: u32 = options::retries("5"),
    connect_timeout: Duration = Setting::new("http.connect.timeout.ms", Kind::Int, "30000").valid(Valid::AtLeast(1))
        .doc("Longest time for a connection and its TLS handshake."),
    response_timeout: Duration = Setting::new("http.request.timeout.ms", Kind::Int, "30000").valid(Valid::AtLeast(1))
        .doc("Longest time for a request and its response."),
    proxy_host: String = Setting::new("http.proxy.host", Kind::String, "").low().doc("Host of an HTTP proxy."),
    proxy_port: u16 = Setting::new("http.proxy.port", Kind::Int, "0").valid(Valid::Between(0, 65535)).low().doc("Port of the proxy."),
    proxy_user: String = Setting::new("http.proxy.user", Kind::String, "").low().doc("User of the proxy."),
    proxy_password: String = Setting::new("http.proxy.password", Kind::Password, "").low().doc("Password of the proxy's user."),
    needs_tls: bool = Setting::new("ssl.enabled", Kind::Boolean, "false").low().doc("With true, the URL must begin with https."),
    report_servers: String = Setting::new("reporter.bootstrap.servers", Kind::String, "")
        .doc("Brokers that get a report for each record; without them, none is written. Their clients take reporter.producer.* and reporter.admin.*."),
    result_topic: String = Setting::new("reporter.result.topic.name", Kind::String, "${connector}-success").doc("Topic for the responses to accepted records; none if it is empty."),
    result_partitions: i32 = Setting::new("reporter.result.topic.partitions", Kind::Int, "1").low().doc("Partitions with which the topic of results is created."),
    result_replicas: i16 = Setting::new("reporter.result.topic.replication.factor", Kind::Short, "3").doc("Replication factor with which the topic of results is created."),
    result_format: String = Setting::new("reporter.result.topic.value.format", Kind::String, "json").valid(FORMATS).low().doc("With json, a result is a JSON string."),
    error_topic: String = Setting::new("reporter.error.topic.name", Kind::String, "${connector}-error").doc("Topic for the errors of refused records; none if it is empty."),
    error_partitions: i32 = Setting::new("reporter.error.topic.partitions", Kind::Int, "1").low().doc("Partitions with which the topic of errors is created."),
    error_replicas: i16 = Setting::new("reporter.error.topic.replication.factor", Kind::Short, "3").doc("Replication factor with which the topic of errors is created."),
    error_format: String = Setting::new("reporter.error.topic.value.format", Kind::String, "json").valid(FORMATS).low().doc("With json, an error is a JSON string."),
    error_content: String = Setting::new("report.errors.as", Kind::String, "error_string").valid(Valid::OneOfAnyCase(&["error_string", "http_response"]))
        .low().doc("Whether the report of an error is a sentence or the begin of the response."),
    ;
    PREFIX,
    SEPARATOR,
    OLD_SEPARATOR,
    SUFFIX,
    Setting::new("deletes.send.in.order", Kind::Boolean, "false").low().without_effect("all requests of a partition are in order"),
    Setting::new("retry.backoff.policy", Kind::String, "").low().without_effect("pauses always double, with jitter"),
    Setting::new("confluent.license", Kind::Password, "").low().without_effect(NO_LICENCE),
    Setting::new("confluent.topic", Kind::String, "").low().without_effect(NO_LICENCE),
    Setting::new("confluent.topic.bootstrap.servers", Kind::List, "").low().without_effect(NO_LICENCE),
    Setting::new("confluent.topic.replication.factor", Kind::Int, "3").low().without_effect(NO_LICENCE),
    Setting::new("reporter.result.topic.key.format", Kind::String, "json").low().without_effect(NO_KEYS),
    Setting::new("reporter.error.topic.key.format", Kind::String, "json").low().without_effect(NO_KEYS),
    Setting::new("reporter.result.topic.value.format.schemas.enable", Kind::Boolean, "false").low().refused(NO_ENVELOPE),
    Setting::new("reporter.error.topic.value.format.schemas.enable", Kind::Boolean, "false").low().refused(NO_ENVELOPE),
    Setting::new("oauth2.jwt.enabled", Kind::Boolean, "false").low().refused("no assertion is signed; log in with oauth2.client.secret"),
    Setting::new("oauth2.jwt.keystore.path", Kind::String, "").low().without_effect(NO_JWT),
    Setting::new("oauth2.jwt.keystore.password", Kind::Password, "").low().without_effect(NO_JWT),
    Setting::new("oauth2.jwt.keystore.type", Kind::String, "JKS").low().without_effect(NO_JWT),
    Setting::new("oauth2.jwt.claimset", Kind::String, "").low().without_effect(NO_JWT),
    Setting::new("oauth2.jwt.signature.algorithm", Kind::String, "RS256").low().without_effect(NO_JWT),
    Setting::new("connection.disallow.local.ips", Kind::Boolean, "false").low().refused(NO_FILTER),
    Setting::new("connection.disallow.private.ips", Kind::Boolean, "false").low().refused(NO_FILTER),
    Setting::new("connection.disallow.class.e.ips", Kind::Boolean, "false").low().refused(NO_FILTER),
    Setting::new("connection.disallow.cidr.ranges", Kind::List, "").low().refused(NO_FILTER),
    Setting::new("connection.allow.cidr.ranges", Kind::List, "").low().refused(NO_FILTER),
    Setting::new("csfle.enabled", Kind::Boolean, "false").low().refused("encrypted fields are not decrypted; decrypt them in the service"),
} }

impl Original for Confluent {
    const ABOUT: About = About {
        name: "HttpSink",
        java: &["io.confluent.connect.http.HttpSinkConnector"],
        version: env!("CARGO_PKG_VERSION"),
    };
    const TASK: &'static str = "io.confluent.connect.http.HttpSinkTask";

    fn options(self, given: &Properties) -> Done<Options> {
        let (server, target) = Template::of_url(URL.name, &self.url)?;
        if self.needs_tls && !server.is_encrypted {
            return Err(Fault::stuck("http.api.url must begin with https://, because ssl.enabled is true"));
        }
        let mut secrets = Secrets::default();
        secrets.add_login(&self.user, &self.password);
        secrets.add_login(&self.proxy_user, &self.proxy_password);
        Ok(Options {
            url_setting: URL.name,
            server,
            target,
            transport: Arc::new(self.transport(given)?),
            method: Method::from_bytes(self.method.to_uppercase().as_bytes())?,
            headers: self.headers()?,
            forwards_headers: true,
            login: self.login.eq_ignore_ascii_case("OAUTH2").then(|| self.oauth(&mut secrets)).transpose()?,
            secrets,
            format: self.format(given)?,
            records_max: self.records_max,
            batch_key: Template::parse(&self.batch_key),
            tombstones: Tombstones::named(&self.tombstones),
            first_pause: self.first_pause,
            retried: Statuses::parse(&self.retried)?,
            retries_max: self.retries_max,
            refused: options::refused_policy(self.refused.as_deref()),
            reports: self.reports(given),
            warnings: self.warnings(given),
        })
    }
}

impl Confluent {
    fn is_json(&self) -> bool {
        self.format.eq_ignore_ascii_case("json")
    }

    fn warnings(&self, given: &Properties) -> Warnings {
        let warnings = Warnings::default();
        warnings.note_if(
            !self.user.is_empty() && !self.login.eq_ignore_ascii_case("BASIC"),
            "connection.user and connection.password are not sent. Set auth.type=BASIC",
        );
        warnings.note_if(
            !self.client_id.is_empty() && !self.login.eq_ignore_ascii_case("OAUTH2"),
            "oauth2.client.id has no effect. Set auth.type=OAUTH2",
        );
        warnings.note_if(
            self.is_json() && [PREFIX, SUFFIX].iter().any(|row| !untrimmed(given, row).is_empty()),
            "batch.prefix and batch.suffix have no effect on the format json. Use request.body.format=string with StringConverter",
        );
        warnings
    }

    fn transport(&self, given: &Properties) -> Done<Transport> {
        if !self.proxy_host.is_empty() && self.proxy_port == 0 {
            return Err(Fault::stuck("http.proxy.port must be set, because http.proxy.host is"));
        }
        let proxy = Proxy::new(self.proxy_host.clone(), self.proxy_port, &self.proxy_user, &self.proxy_password);
        let timeouts =
            Timeouts { connect: self.connect_timeout, response: self.response_timeout, idle: options::IDLE_MAX };
        Transport::new(given, "https.", proxy, timeouts)
    }

    fn headers(&self) -> Done<HeaderMap> {
        let mut headers = headers::parse("headers", self.headers.split(&self.header_separator))?;
        headers.extend(headers::parse("sensitive.headers", self.secret_headers.split(&self.header_separator))?);
        let content_type = if self.is_json() { "application/json" } else { "text/plain; charset=UTF-8" };
        headers.entry(CONTENT_TYPE).or_insert(HeaderValue::from_static(content_type));
        if self.login.eq_ignore_ascii_case("BASIC") {
            if self.user.is_empty() {
                return Err(Fault::stuck("connection.user must be set, because auth.type is BASIC"));
            }
            headers.insert(AUTHORIZATION, basic(&self.user, &self.password));
        }
        Ok(headers)
    }

    fn oauth(&self, secrets: &mut Secrets) -> Done<Login> {
        let grant = Grant {
            url_setting: "oauth2.token.url",
            url: &self.token_url,
            kind: Parameter { name: "grant_type", value: "client_credentials" },
            id: Parameter { name: "client_id", value: &self.client_id },
            secret: Parameter { name: "client_secret", value: &self.client_secret },
            scope: &self.scope,
            audience: &self.audience,
            mode: &self.client_mode,
            headers: headers::parse("oauth2.client.headers", self.token_headers.split(&self.token_separator))?,
            token_field: &self.token_field,
        };
        Login::new(grant, secrets)
    }

    fn format(&self, given: &Properties) -> Done<Format> {
        let decimals = Decimals::named(&self.decimals);
        if !self.is_json() {
            let separator = if given.contains_key(SEPARATOR.name) { &SEPARATOR } else { &OLD_SEPARATOR };
            let [prefix, separator, suffix] = [&PREFIX, separator, &SUFFIX].map(|row| untrimmed(given, row));
            let edits = Edit::parse_all(&self.patterns, &self.replacements, &self.regex_separator)?;
            return Ok(Format { values: Values::Text(edits), decimals, frame: Frame { prefix, separator, suffix } });
        }
        if !self.patterns.is_empty() {
            return Err(Fault::stuck("regex.patterns must be empty, because request.body.format is json"));
        }
        let frame = match (self.is_array, self.records_max) {
            (true, _) => Frame { prefix: "[".into(), separator: ",".into(), suffix: "]".into() },
            (false, 0 | 1) => Frame::default(),
            (false, _) => {
                return Err(Fault::stuck("batch.json.as.array must be true, because batch.max.size exceeds 1"));
            }
        };
        Ok(Format { values: Values::Json, decimals, frame })
    }

    fn reports(&self, given: &Properties) -> Option<Reports> {
        let connector = given.get("name").map_or("", String::as_str);
        let channel = |kind, topic: &str, partitions, replicas, format: &str| {
            let topic = Some(topic.replace("${connector}", connector)).filter(|topic| !topic.is_empty())?;
            Some(Channel { kind, topic, partitions, replicas, is_json: format.eq_ignore_ascii_case("json") })
        };
        let reports = Reports {
            servers: self.report_servers.clone(),
            settings: below(given, "reporter."),
            results: channel(
                "result",
                &self.result_topic,
                self.result_partitions,
                self.result_replicas,
                &self.result_format,
            ),
            errors: channel("error", &self.error_topic, self.error_partitions, self.error_replicas, &self.error_format),
            has_plain_errors: self.error_content.eq_ignore_ascii_case("http_response"),
        };
        (!reports.servers.is_empty() && (reports.results.is_some() || reports.errors.is_some())).then_some(reports)
    }
}
