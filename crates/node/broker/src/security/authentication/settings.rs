//! A listener's security requirements and SASL settings (`sasl.*`, `listener.name.<listener>.<mechanism>.*`).

use super::Encryption;
use super::bearer::{Validator, group_claim};
use super::error::SecurityError;
use super::kerberos::{Kerberos, RULES, SharedReplays};
use ottla_auth::identity::{GroupClaim, Provider};
use ottla_host::Host;
use ottla_metadata::BrokerConfig;
use ottla_metadata::settings::Listener;
use ottla_wire::sasl::jaas::LoginModule;
use ottla_wire::sasl::{Mechanism, Secret};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Prefix of the PlainLoginModule options that define a server's users.
const PLAIN_USER: &str = "user_";

/// Security requirements of a listener.
#[derive(Clone, Default, Debug)]
pub(crate) struct Demand {
    /// Set if connections use TLS.
    pub(crate) tls: Option<Arc<Encryption>>,
    /// Set if clients must authenticate with SASL.
    pub(crate) sasl: Option<Arc<SaslSettings>>,
}

impl Demand {
    /// Reads the settings of all listeners, and the files that they name. Keys of identity providers are fetched.
    pub(crate) async fn of_all(host: &Host, config: &BrokerConfig) -> Result<Vec<Demand>, SecurityError> {
        let replays = SharedReplays::default();
        let demands = config.listeners.iter().map(|listener| Demand::read(host, config, listener, &replays));
        let demands = demands.collect::<Result<Vec<_>, _>>()?;
        for provider in demands.iter().filter_map(Demand::provider) {
            provider.begin(host).await;
        }
        Ok(demands)
    }

    /// Returns the identity provider whose keys have to be fetched while the listener is open.
    pub(crate) fn provider(&self) -> Option<&Arc<Provider>> {
        self.sasl.as_ref()?.bearer.as_ref()?.provider()
    }

    fn read(
        host: &Host,
        config: &BrokerConfig,
        listener: &Listener,
        replays: &SharedReplays,
    ) -> Result<Demand, SecurityError> {
        let tls = listener.protocol.has_tls().then(|| Encryption::read(host, config, listener)).transpose()?;
        let sasl = listener.protocol.has_sasl().then(|| SaslSettings::read(config, &listener.name)).transpose()?;
        let sasl = sasl.map(|sasl| sasl.with_keytab(host, config, &listener.name, replays)).transpose()?;
        Ok(Demand { tls: tls.map(Arc::new), sasl: sasl.map(Arc::new) })
    }
}

/// How clients of a listener are authenticated by SASL.
#[derive(Debug)]
pub(crate) struct SaslSettings {
    /// `sasl.enabled.mechanisms`, each with `connections.max.reauth.ms`.
    mechanisms: BTreeMap<Mechanism, Option<Duration>>,
    /// Users of PLAIN and their passwords.
    pub(super) users: BTreeMap<String, Secret>,
    /// Token validator; None without OAUTHBEARER.
    pub(super) bearer: Option<Validator>,
    /// The claim of its tokens that lists groups.
    pub(super) groups_claim: Option<GroupClaim>,
    /// The keytab and the rules for names; None without GSSAPI.
    pub(super) kerberos: Option<Kerberos>,
    /// `sasl.server.max.receive.size`.
    pub(crate) receive_bytes_max: usize,
    /// `connection.failed.authentication.delay.ms`.
    pub(crate) failure_delay: Duration,
}

/// The settings of one mechanism of a listener.
struct Read<'a> {
    config: &'a BrokerConfig,
    listener: &'a str,
    mechanism: Mechanism,
}

impl Read<'_> {
    /// Returns the name of a setting under the prefix of listener and mechanism.
    fn name(&self, setting: &str) -> String {
        let (listener, mechanism) = (self.listener.to_ascii_lowercase(), self.mechanism.name().to_ascii_lowercase());
        format!("listener.name.{listener}.{mechanism}.{setting}")
    }

    fn own(&self, setting: &str) -> Option<String> {
        let named = format!("{}.{setting}", self.mechanism.name().to_ascii_lowercase());
        self.config.for_listener(self.listener, &named)
    }

    /// Returns the JAAS string of the mechanism, which has to name the class that Kafka has for it.
    fn module(&self) -> Result<Option<LoginModule>, SecurityError> {
        const JAAS: &str = "sasl.jaas.config";
        let Some(text) = self.own(JAAS) else { return Ok(None) };
        let module = LoginModule::parse(&text);
        let module = module.map_err(|error| SecurityError::Jaas { setting: self.name(JAAS), error })?;
        let expected = self.mechanism.login_module();
        if module.class == expected {
            return Ok(Some(module));
        }
        Err(SecurityError::Class { setting: self.name(JAAS), class: module.class, expected })
    }

    fn reauthentication(&self) -> Option<Duration> {
        const MAX: &str = "connections.max.reauth.ms";
        let text = self.own(MAX).or_else(|| self.config.for_listener(self.listener, MAX))?;
        text.parse().ok().filter(|ms| *ms > 0).map(Duration::from_millis)
    }

    /// Checks the callback handler class. A handler controls access, so it must not be ignored silently.
    fn check_handler(&self) -> Result<(), SecurityError> {
        const HANDLER: &str = "sasl.server.callback.handler.class";
        match self.own(HANDLER).or_else(|| self.config.for_listener(self.listener, HANDLER)) {
            None => Ok(()),
            Some(class) => Err(SecurityError::Class { setting: self.name(HANDLER), class, expected: "no value" }),
        }
    }
}

impl SaslSettings {
    /// Reads the settings of a listener, but no file.
    fn read(config: &BrokerConfig, listener: &str) -> Result<SaslSettings, SecurityError> {
        let enabled = config.for_listener(listener, "sasl.enabled.mechanisms").unwrap_or_default();
        let mut mechanisms = BTreeMap::new();
        let mut users = BTreeMap::new();
        let mut bearer = None;
        let mut groups_claim = None;
        for name in enabled.split(',').map(str::trim).filter(|name| !name.is_empty()) {
            let mechanism = Mechanism::of_name(name).ok_or_else(|| SecurityError::Mechanism {
                listener: listener.to_owned(),
                mechanism: name.to_owned(),
            })?;
            let read = Read { config, listener, mechanism };
            let module = read.module()?;
            if mechanism == Mechanism::OauthBearer {
                let setting = |name: &'static str| read.own(name).or_else(|| config.for_listener(listener, name));
                groups_claim = group_claim(&setting, &|name| read.name(name), module.as_ref())?;
                bearer = Some(Validator::read(&setting, &|name| read.name(name), module.as_ref())?);
            } else {
                read.check_handler()?;
            }
            if mechanism == Mechanism::Plain {
                let module = module.ok_or_else(|| SecurityError::NoUsers(read.name("sasl.jaas.config")))?;
                let named = module.options.into_iter();
                users.extend(
                    named.filter_map(|(name, password)| Some((name.strip_prefix(PLAIN_USER)?.to_owned(), password))),
                );
            }
            mechanisms.insert(mechanism, read.reauthentication());
        }
        if mechanisms.is_empty() {
            return Err(SecurityError::NoMechanism(listener.to_owned()));
        }
        let number = |name: &'static str| u64::try_from(config.number(name)).unwrap_or(0);
        Ok(SaslSettings {
            mechanisms,
            users,
            bearer,
            groups_claim,
            kerberos: None,
            receive_bytes_max: usize::try_from(number("sasl.server.max.receive.size")).unwrap_or(usize::MAX),
            failure_delay: Duration::from_millis(number("connection.failed.authentication.delay.ms")),
        })
    }

    /// Reads the files of Kerberos, if the listener has GSSAPI.
    fn with_keytab(
        mut self,
        host: &Host,
        config: &BrokerConfig,
        listener: &str,
        replays: &SharedReplays,
    ) -> Result<SaslSettings, SecurityError> {
        if self.mechanisms.contains_key(&Mechanism::Gssapi) {
            let read = Read { config, listener, mechanism: Mechanism::Gssapi };
            let rules = config.for_listener(listener, RULES).unwrap_or_default();
            let setting = read.name("sasl.jaas.config");
            self.kerberos = Some(Kerberos::read(host, &setting, read.module()?.as_ref(), &rules, replays.clone())?);
        }
        Ok(self)
    }

    /// Returns the names of the mechanisms that clients may use.
    pub(crate) fn names(&self) -> impl Iterator<Item = &'static str> {
        self.mechanisms.keys().map(|mechanism| mechanism.name())
    }

    /// Returns the mechanism of this name, if clients may use it.
    pub(super) fn enabled(&self, name: &str) -> Option<Mechanism> {
        Mechanism::of_name(name).filter(|mechanism| self.mechanisms.contains_key(mechanism))
    }

    /// Returns the maximum session lifetime for `mechanism`, or None if sessions never expire.
    pub(super) fn reauthentication(&self, mechanism: Mechanism) -> Option<Duration> {
        self.mechanisms.get(&mechanism).copied().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::SaslSettings;
    use ottla_metadata::BrokerConfig;
    use std::collections::BTreeMap;

    const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

    fn read(settings: &[(&str, &str)]) -> Result<SaslSettings, String> {
        let mut texts: BTreeMap<String, String> = [
            ("process.roles", "broker,controller"),
            ("node.id", "1"),
            ("listeners", "IN://127.0.0.1:0,CONTROLLER://127.0.0.1:0"),
            ("listener.security.protocol.map", "IN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"),
            ("inter.broker.listener.name", "IN"),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.bootstrap.servers", "127.0.0.1:0"),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into();
        texts.extend(settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
        let config = BrokerConfig::parse(&texts).map_err(|error| error.to_string())?;
        SaslSettings::read(&config, "IN").map_err(|error| error.to_string())
    }

    #[test]
    fn settings_of_a_listener_win_over_those_of_the_broker() {
        let jaas = format!("{PLAIN} username=\"broker\" user_alice=\"secret\" user_bob=\"other\";");
        let settings = read(&[
            ("sasl.enabled.mechanisms", "GSSAPI"),
            ("listener.name.in.sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512"),
            ("listener.name.in.plain.sasl.jaas.config", &jaas),
            ("connections.max.reauth.ms", "1000"),
            ("listener.name.in.plain.connections.max.reauth.ms", "7"),
        ])
        .expect("valid settings");
        assert_eq!(settings.names().collect::<Vec<_>>(), ["PLAIN", "SCRAM-SHA-512"]);
        assert_eq!(settings.users.keys().collect::<Vec<_>>(), ["alice", "bob"]);
        let lifetimes = settings.mechanisms.values().map(|time| time.expect("a limit").as_millis());
        assert_eq!(lifetimes.collect::<Vec<_>>(), [7, 1000]);
    }

    #[test]
    fn what_cannot_be_enforced_stops_the_start() {
        let refusal = |settings: &[(&str, &str)]| read(settings).expect_err("a refusal");
        assert!(refusal(&[("sasl.enabled.mechanisms", "NTLM")]).contains("NTLM"));
        assert!(refusal(&[("sasl.enabled.mechanisms", "PLAIN")]).contains("listener.name.in.plain.sasl.jaas.config"));
        let scram = ("sasl.enabled.mechanisms", "SCRAM-SHA-256");
        let handler = ("listener.name.in.scram-sha-256.sasl.server.callback.handler.class", "com.example.Handler");
        assert!(refusal(&[scram, handler]).contains("com.example.Handler"));
        let bearer = ("sasl.enabled.mechanisms", "OAUTHBEARER");
        let of = |name: &str| format!("listener.name.in.oauthbearer.{name}");
        assert!(
            refusal(&[bearer]).contains("OAuthBearerValidatorCallbackHandler"),
            "unsigned tokens are not the default"
        );
        let class = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler";
        let (handler, audience, issuer, url) = (
            of("sasl.server.callback.handler.class"),
            of("sasl.oauthbearer.expected.audience"),
            of("sasl.oauthbearer.expected.issuer"),
            of("sasl.oauthbearer.jwks.endpoint.url"),
        );
        let mut settings = vec![bearer, (&*handler, class)];
        for (name, value) in [(&audience, "kafka"), (&issuer, "https://id.example"), (&url, "file:///keys.json")] {
            assert!(refusal(&settings).contains(&**name));
            settings.push((name.as_str(), value));
        }
        assert!(read(&settings).is_ok());
        settings.pop();
        settings.push((&*url, "https://id.example/keys"));
        let allowed = "org.apache.kafka.sasl.oauthbearer.allowed.urls";
        assert!(refusal(&settings).contains(&format!("add https://id.example/keys to {allowed}")));
        settings.push((allowed, "https://id.example/keys/"));
        assert!(refusal(&settings).contains(allowed), "a URL is allowed letter by letter");
        settings.push((allowed, "https://id.example/keys"));
        assert!(read(&settings).is_ok());
        let jaas = ("listener.name.in.scram-sha-256.sasl.jaas.config", "com.example.Module required;");
        assert!(refusal(&[scram, jaas]).contains("com.example.Module"));
    }
}
