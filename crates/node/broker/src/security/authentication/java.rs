//! Settings that Kafka takes from Java's system properties: the logins of a JAAS file, and the allowed URLs.

use ottla_auth::jaas::JaasFile;
use ottla_host::java::{JavaError, SystemProperties};
use ottla_metadata::BrokerConfig;
use ottla_wire::sasl::{ALLOWED_URLS, Mechanism};

const SECTION: &str = "KafkaServer";

/// Adds the settings that the properties stand for, unless the configuration has them. Blocks while it reads a JAAS file.
///
/// # Errors
/// The JAAS file is needed and cannot be read, or a login module is forbidden.
pub(crate) fn add_system_properties(config: &mut BrokerConfig, java: &SystemProperties) -> Result<(), JavaError> {
    if let Some(urls) = java.get(ALLOWED_URLS) {
        config.given.entry(ALLOWED_URLS.to_owned()).or_insert_with(|| urls.to_owned());
    }
    for (listener, mechanism) in mechanisms(config) {
        let class = mechanism.login_module();
        java.check_login_module(class)?;
        let name = format!("listener.name.{listener}.{}.sasl.jaas.config", mechanism.name().to_ascii_lowercase());
        if config.given.get(&name).is_none_or(|text| text.trim().is_empty())
            && let Some(file) = JaasFile::named_by(java)?
            && let Some(login) =
                file.login(&format!("{listener}.{SECTION}"), class).or_else(|| file.login(SECTION, class))
        {
            config.given.insert(name, login);
        }
    }
    Ok(())
}

/// Returns the SASL mechanisms in use, each with its listener in lower case. A broker logs in at the controllers' listener
/// without having that listener itself.
fn mechanisms(config: &BrokerConfig) -> Vec<(String, Mechanism)> {
    let own = config.listeners.iter().map(|listener| (&listener.name, listener.protocol, "sasl.enabled.mechanisms"));
    let controllers = (&config.quorum.listener, config.quorum.protocol, "sasl.mechanism.controller.protocol");
    let mut used = Vec::new();
    for (listener, _, setting) in own.chain([controllers]).filter(|(_, protocol, _)| protocol.has_sasl()) {
        let names = config.for_listener(listener, setting).unwrap_or_default();
        let known = names.split(',').filter_map(|name| Mechanism::of_name(name.trim()));
        used.extend(known.map(|mechanism| (listener.to_ascii_lowercase(), mechanism)));
    }
    used
}

#[cfg(test)]
mod tests {
    use super::add_system_properties;
    use ottla_host::java::SystemProperties;
    use ottla_host::properties;
    use ottla_metadata::BrokerConfig;
    use ottla_wire::sasl::ALLOWED_URLS;
    use ottla_wire::sasl::jaas::LoginModule;

    const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    const BROKER: &str = "process.roles=broker
        node.id=1
        listeners=A://:1,B://:2,C://:3
        listener.security.protocol.map=A:SASL_PLAINTEXT,B:SASL_PLAINTEXT,C:SASL_PLAINTEXT,Q:SASL_PLAINTEXT
        controller.listener.names=Q
        controller.quorum.voters=2@localhost:4
        sasl.enabled.mechanisms=PLAIN
        sasl.mechanism.controller.protocol=PLAIN";

    #[test]
    fn setting_wins_over_the_section_of_a_listener_and_that_over_the_common_one() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let sections = format!("KafkaServer {{ {PLAIN} username=all; }}; b.KafkaServer {{ {PLAIN} username=b; }};");
        #[expect(clippy::disallowed_methods, reason = "the test writes the file that a user would")]
        std::fs::write(&file, sections).unwrap();
        let settings = format!("{BROKER}\nlistener.name.a.plain.sasl.jaas.config={PLAIN} username=a;");
        let mut config = BrokerConfig::parse(&properties::parse(&settings).unwrap()).unwrap();
        let options = format!("-Djava.security.auth.login.config={} -D{ALLOWED_URLS}=x,y", file.path().display());
        add_system_properties(&mut config, &SystemProperties::parse(&options)).unwrap();
        for (listener, user) in [("A", "a"), ("B", "b"), ("C", "all"), ("Q", "all")] {
            let login = config.for_listener(listener, "plain.sasl.jaas.config").unwrap();
            assert_eq!(LoginModule::parse(&login).unwrap().option("username"), Some(user));
        }
        assert_eq!(config.given[ALLOWED_URLS], "x,y");
    }
}
