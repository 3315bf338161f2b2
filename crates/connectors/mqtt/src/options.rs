//! The checked config of an MQTT source.

use crate::filter;
use crate::packet::Version;
use crate::server::Server;
use crate::settings::MqttSettings;
use ottla_connector::secrets::Secrets;
use ottla_connector::{Done, Fault, Properties, host};
use ottla_net::tls::{ClientTls, Renewed, TlsError, TlsSettings};
use std::sync::Arc;

/// Kafka's names for the stores, and the connector's.
const TLS_NAMES: [(&str, &str); 5] = [
    ("ssl.truststore.location", "mqtt.ssl.trust.store.path"),
    ("ssl.truststore.password", "mqtt.ssl.trust.store.password"),
    ("ssl.keystore.location", "mqtt.ssl.key.store.path"),
    ("ssl.keystore.password", "mqtt.ssl.key.store.password"),
    ("ssl.key.password", "mqtt.ssl.key.password"),
];

pub(crate) struct Options {
    pub(crate) settings: MqttSettings,
    pub(crate) servers: Vec<Server>,
    pub(crate) topic: Arc<str>,
    /// The versions in the order in which they are tried.
    pub(crate) versions: &'static [Version],
    pub(crate) skips_oversized: bool,
    /// Whether a key store is set although a server is not reached by TLS.
    pub(crate) ignores_stores: bool,
    pub(crate) secrets: Secrets,
    pub(crate) tls: Renewed<ClientTls>,
}

impl Options {
    pub(crate) fn new(mut settings: MqttSettings, given: &Properties) -> Done<Options> {
        let servers = settings.servers.iter().map(|uri| Server::parse(uri)).collect::<Done<Vec<_>>>()?;
        if servers.is_empty() {
            return Err(Fault::stuck("mqtt.server.uri must name a server"));
        }
        check_texts(&settings)?;
        check_topic(&settings.topic, given)?;
        settings.filters = filter::widest(&settings.filters);
        let find = |name: &str| given.get(TLS_NAMES.iter().find(|(kafka, _)| *kafka == name)?.1).cloned();
        let tls = Renewed::client(TlsSettings::read(&find).map_err(|error| Fault::Stuck(renamed(&error)))?);
        if servers.iter().any(|server| server.is_encrypted) {
            tls.get(&host()).map_err(|error| Fault::Stuck(renamed(&error)))?;
        }
        let mut secrets = Secrets::default();
        secrets.add(&settings.password);
        let has_stores =
            TLS_NAMES.iter().any(|(_, name)| given.get(*name).is_some_and(|value| !value.trim().is_empty()));
        Ok(Options {
            ignores_stores: has_stores && servers.iter().any(|server| !server.is_encrypted),
            servers,
            topic: settings.topic.as_str().into(),
            versions: match settings.version.as_str() {
                "5" => &[Version::Five],
                "3.1.1" => &[Version::Three],
                _ => &[Version::Five, Version::Three],
            },
            skips_oversized: given.get("errors.tolerance").is_some_and(|it| it.trim().eq_ignore_ascii_case("all")),
            secrets,
            tls,
            settings,
        })
    }
}

/// Returns the text of an error with the connector's names for settings.
pub(crate) fn renamed(error: &TlsError) -> String {
    TLS_NAMES.iter().fold(error.to_string(), |text, (kafka, ours)| text.replace(kafka, ours))
}

fn check_texts(settings: &MqttSettings) -> Done {
    if settings.filters.is_empty() {
        return Err(Fault::stuck("mqtt.topics must name a topic filter, such as sensors/#"));
    }
    if let Some(filter) = settings.filters.iter().find(|filter| !is_filter(filter)) {
        return Err(Fault::Stuck(format!(
            "mqtt.topics has the invalid filter {filter:?}: + and # must be whole levels, and # must be the last"
        )));
    }
    let texts = [
        ("mqtt.username", &settings.user),
        ("mqtt.password", &settings.password),
        ("mqtt.client.id", &settings.client_id),
    ];
    match texts.iter().find(|(_, text)| !is_text(text)) {
        Some((name, _)) => Err(Fault::Stuck(format!("{name} must have at most 65535 bytes, and no null character"))),
        None => Ok(()),
    }
}

/// A transform may still rename the topic.
fn check_topic(topic: &str, given: &Properties) -> Done {
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if topic.bytes().all(is_legal) || given.get("transforms").is_some_and(|aliases| !aliases.trim().is_empty()) {
        return Ok(());
    }
    Err(Fault::stuck("kafka.topic may have only ASCII letters, digits, and the characters . _ -"))
}

fn is_text(text: &str) -> bool {
    u16::try_from(text.len()).is_ok() && !text.contains('\0')
}

fn is_filter(filter: &str) -> bool {
    let is_plain = |level: &str| level == "+" || !level.contains(['+', '#']);
    let mut levels = filter.rsplit('/');
    let is_last_valid = levels.next().is_some_and(|last| last == "#" || is_plain(last));
    !filter.is_empty() && is_text(filter) && is_last_valid && levels.all(is_plain)
}
