//! Settings that put a protection of the user's own into Kafka. A node that would lack it does not start.

use super::ConfigFault;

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
pub(super) fn check(setting: &str, name: &str, text: &str) -> Result<(), ConfigFault> {
    let value = text.trim();
    let Some(protection) = PROTECTIONS.iter().find(|protection| protection.setting == setting) else { return Ok(()) };
    if value.is_empty() || protection.built_in.iter().any(|known| known.eq_ignore_ascii_case(value)) {
        return Ok(());
    }
    Err(ConfigFault::Refused { name: name.to_owned(), value: value.to_owned(), remedy: protection.remedy })
}
