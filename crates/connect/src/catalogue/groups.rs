//! Sorts the settings of a large connector into the sections of a form, unless its rows name their own.

use super::ConfigKeyInfo;
use ottla_connector::Connector;
use ottla_host::setting::{Effect, Setting};

/// A connector with at most this many settings needs no sections, and the file connectors have none in Kafka.
const UNGROUPED_MAX: usize = 8;

/// The first section that has one of the words of a setting's name takes it.
const SECTIONS: [(&str, &[&str]); 7] = [
    ("TLS", &["ssl", "tls", "sslmode", "sslcert", "sslkey", "sslrootcert", "sslpassword", "certificates", "security"]),
    ("Proxy", &["proxy"]),
    ("Login", &["auth", "authorization", "oauth2", "user", "username", "password", "aws", "kerberos"]),
    (
        "Errors and retries",
        &["retry", "retries", "backoff", "error", "errors", "malformed", "invalid", "reporter", "conflict"],
    ),
    (
        "Connection",
        &["connection", "url", "uri", "hostname", "port", "timeout", "keepalive", "session", "client", "protocol"],
    ),
    ("Snapshot", &["snapshot", "startup"]),
    ("Batches", &["batch", "batching", "bulk", "linger", "flight", "buffer", "buffered", "queue", "flush", "poll"]),
];

/// Returns the definition of one of a connector's own settings.
pub(crate) fn grouped(connector: &Connector, row: &Setting) -> ConfigKeyInfo {
    let mut key = ConfigKeyInfo::from(row);
    if key.group.is_none() && connector.rows.len() > UNGROUPED_MAX {
        key.group = Some(section(row).to_owned());
    }
    key
}

fn section(row: &Setting) -> &'static str {
    let fits = |words: &[&str]| row.name.split(['.', '_']).any(|word| words.contains(&word));
    match row.effect {
        Effect::None(_) => "Without effect",
        Effect::Refused(_) => "Not supported",
        Effect::Honoured => SECTIONS.iter().find(|(_, words)| fits(words)).map_or("Records", |(heading, _)| heading),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Kind;

    #[test]
    fn effect_of_a_setting_comes_before_the_words_of_its_name() {
        let row = |name| Setting::new(name, Kind::String, "");
        let names = ["mqtt.ssl.key.password", "connection.password", "connection.url", "batch.size", "key.ignore"];
        assert_eq!(names.map(|name| section(&row(name))), ["TLS", "Login", "Connection", "Batches", "Records"]);
        assert_eq!(section(&row("batch.size").without_effect("why")), "Without effect");
        assert_eq!(section(&row("proxy.host").refused("remedy")), "Not supported");
    }
}
