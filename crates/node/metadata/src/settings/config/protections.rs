//! Settings that put a protection of the user's own into Kafka. A node that would lack it does not start.

use super::{BrokerConfig, ConfigFault};
use ottla_host::setting::Fault;

struct Protection {
    setting: &'static str,
    /// Values that demand nothing beyond what is built in.
    built_in: &'static [&'static str],
    remedy: &'static str,
}

const PROTECTIONS: [Protection; 3] = [
    Protection {
        setting: "sasl.oauthbearer.jwt.validator.class",
        built_in: &[
            "org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator",
            "org.apache.kafka.common.security.oauthbearer.ClientJwtValidator",
            "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
        ],
        remedy: "Java classes cannot run here, so tokens would pass without its checks. Restrict them by \
                 sasl.oauthbearer.expected.issuer, sasl.oauthbearer.expected.audience and ACLs, and remove the setting",
    },
    Protection {
        setting: "security.providers",
        built_in: &[],
        remedy: "Java classes cannot run here. Remove the setting if the built-in TLS and SASL are enough",
    },
    Protection { setting: "enable.fips", built_in: &["false"], remedy: "the cryptography is not certified for FIPS" },
];

/// Checks the value of `setting`, which the user has written as `name`, possibly with the prefix of a listener.
pub(crate) fn check(setting: &str, name: &str, text: &str) -> Result<(), ConfigFault> {
    let value = text.trim();
    let Some(protection) = PROTECTIONS.iter().find(|protection| protection.setting == setting) else { return Ok(()) };
    if value.is_empty() || protection.built_in.iter().any(|known| known.eq_ignore_ascii_case(value)) {
        return Ok(());
    }
    Err(ConfigFault::Refused { name: name.to_owned(), value: value.to_owned(), remedy: protection.remedy })
}

/// Returns a warning for each setting whose prefix names no listener. As in Kafka, a prefix has the name in lower case.
pub(super) fn check_prefixes(config: &BrokerConfig) -> Result<Vec<String>, Fault> {
    let mut listeners: Vec<&str> = config.listeners.iter().map(|listener| listener.name.as_str()).collect();
    listeners.extend([config.quorum.listener.as_str(), config.inter_broker_listener.as_str()]);
    let mapped = config.given.get("listener.security.protocol.map").into_iter().flat_map(|map| map.split(','));
    listeners.extend(mapped.filter_map(|pair| pair.trim().split(':').next()));
    let mut warnings = Vec::new();
    for (name, value) in &config.given {
        let Some((prefix, setting)) = name.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.')) else {
            continue;
        };
        let is_listener = listeners.iter().any(|listener| listener.eq_ignore_ascii_case(prefix));
        if is_listener && prefix == prefix.to_ascii_lowercase() {
            continue;
        }
        let text = format!("{name} has no effect, because {prefix} is not the name of a listener in lower case");
        if is_listener && setting == "ssl.client.auth" && value.trim() == "required" {
            return Err(Fault(text));
        }
        warnings.push(text);
    }
    Ok(warnings)
}
