//! Broker settings that are changed while the broker runs (KIP-226): which may be, how they are checked, and what holds then.

use ottla_host::CollectTree;
use ottla_host::reserves::Reserves;
use ottla_host::setting::{Effect, Fault, Kind, Reach, Setting, Valid};

use super::broker;
use super::config::cordon::CORDONED_LOG_DIRS;
use super::config::delays::{GROUP_DELAYS, GroupDelays};
use super::config::subnets::{RACK_SUBNETS, RackSubnets};
use super::config::{BrokerConfig, protections, rebuild};
use super::describe::Configs;

/// Settings by which Kafka opens further listeners while it runs. This program does not: `advertised.listeners` is read-only,
/// so clients could not use them.
pub const FIXED: [&str; 4] =
    ["listeners", "listener.security.protocol.map", "sasl.enabled.mechanisms", "sasl.mechanism.inter.broker.protocol"];

/// Prefixes of the settings of the servers inside a broker, which read only its file.
const OF_SERVERS: [&str; 4] = ["ottla.console.", "ottla.connect.", "ottla.rest.", "schema.registry."];

/// Settings that exist only as dynamic ones, not in a broker's file.
#[rustfmt::skip]
pub const RATES: &[Setting] = &[
    rate("leader.replication.throttled.rate").doc("Limit in bytes per second on what this broker sends for the replicas in `leader.replication.throttled.replicas`."),
    rate("follower.replication.throttled.rate").doc("Limit in bytes per second on what this broker fetches for the replicas in `follower.replication.throttled.replicas`."),
    rate("replica.alter.log.dirs.io.max.bytes.per.second").doc("Limit on the rate at which a broker moves replicas between its log directories."),
];

/// Limits that a listener may have of its own.
const LIMITS_OF_LISTENERS: [&str; 2] = ["max.connections", "max.connection.creation.rate"];

/// Settings that Kafka takes for one listener only, under its prefix.
const OF_LISTENERS: [&str; 10] = [
    "ssl.keystore.type",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.key",
    "ssl.keystore.certificate.chain",
    "ssl.key.password",
    "ssl.truststore.type",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.certificates",
];

const fn rate(name: &'static str) -> Setting {
    Setting::new(name, Kind::Long, "9223372036854775807").valid(Valid::AtLeast(0)).cluster_wide()
}

/// Returns the setting that a stored name stands for, with or without the prefix of a listener.
pub(super) fn find(name: &str) -> Option<&'static Setting> {
    broker::find(behind_listener(name).unwrap_or(name))
        .or_else(|| RATES.iter().chain([&super::mirror::RATE]).find(|rate| rate.name == name))
}

/// Returns whether a stored name stands for a setting whose value is never shown.
#[must_use]
pub fn is_password(name: &str) -> bool {
    find(name).is_some_and(|setting| setting.kind == Kind::Password)
}

/// Returns the settings that are new in `after`, or have another value there.
#[must_use]
pub fn changed(before: &Configs, after: &Configs) -> Configs {
    after.clone().into_iter().filter(|(name, value)| before.get(name) != Some(value)).collect_tree()
}

/// The name without `listener.name.<listener>.`; None without such a prefix.
fn behind_listener(name: &str) -> Option<&str> {
    Some(name.strip_prefix("listener.name.")?.split_once('.')?.1)
}

/// Whether a setting that this program honours cannot be given another value before the next start.
fn is_fixed(name: &str) -> bool {
    if let Some(base) = behind_listener(name) {
        if OF_LISTENERS.contains(&base) || LIMITS_OF_LISTENERS.contains(&base) {
            return false;
        }
        let of_mechanism = || broker::find(base.split_once('.')?.1);
        return broker::find(base).or_else(of_mechanism).is_some_and(|setting| setting.effect == Effect::Honoured);
    }
    FIXED.contains(&name)
        || OF_SERVERS.iter().any(|prefix| name.starts_with(prefix))
        || broker::find(name).is_some_and(|setting| setting.reach == Reach::ReadOnly)
}

/// Checks what a broker, or all of them if `is_cluster`, are to get. Names that no setting has are stored for plug-ins.
///
/// # Errors
/// What is wrong, in Kafka's words where Kafka refuses it too.
pub fn check(changed: &Configs, is_cluster: bool) -> Result<(), Fault> {
    let refuse = |text: &str, is_refused: &dyn Fn(&str) -> bool| {
        let names: Vec<&str> = changed.keys().map(String::as_str).filter(|name| is_refused(name)).collect();
        if names.is_empty() { Ok(()) } else { Err(Fault(format!("{text}: [{}]", names.join(", ")))) }
    };
    refuse("Cannot update these configs dynamically", &|name| !is_of_one_broker(name, is_cluster) && is_fixed(name))?;
    refuse("These security configs can be dynamically updated only per-listener using the listener prefix", &|name| {
        OF_LISTENERS.contains(&name)
    })?;
    refuse(
        "These configs would have no effect, because a prefix has the name of its listener in lower case",
        &|name| {
            behind_listener(name).is_some_and(|base| OF_LISTENERS.contains(&base)) && name.contains(char::is_uppercase)
        },
    )?;
    refuse("Rules hold for the whole cluster, so set these without a broker id", &|name| {
        !is_cluster && name.starts_with(broker::rules::PREFIX)
    })?;
    for (name, text) in changed {
        let base = behind_listener(name).unwrap_or(name);
        protections::check(base, name, text).map_err(|fault| Fault(fault.to_string()))?;
        let Some(setting) = find(name) else { continue };
        let value = setting.check(text)?;
        check_entries(name, text)?;
        if let Effect::Refused(remedy) = setting.effect
            && setting.default.text() != Some(value.to_string().as_str())
        {
            return Err(Fault(format!("Invalid value {value} for configuration {name}: {remedy}")));
        }
        if LIMITS_OF_LISTENERS.contains(&base) && value.to_string() == "0" {
            return Err(Fault(format!("Invalid {base} 0")));
        }
    }
    refuse("Cannot update these configs at default cluster level, broker id must be specified", &|name| {
        is_of_one_broker(name, is_cluster)
    })
}

/// Checks the step between two running configurations. As in Kafka, the number of cleaners at most halves or doubles.
///
/// # Errors
/// The step is too large, or it cordons a directory that the broker does not have.
pub fn check_step(present: &BrokerConfig, wanted: &BrokerConfig, reserves: &Reserves) -> Result<(), Fault> {
    if present.given.get(CORDONED_LOG_DIRS) != wanted.given.get(CORDONED_LOG_DIRS) {
        wanted.check_cordoned()?;
    }
    // A step is allowed if either the described number or the fitted one allows it.
    let [running, next] = [present, wanted].map(|config| config.cleaner.fitted(&config.given, reserves).threads);
    let (present, wanted) = (present.cleaner.threads, wanted.cleaner.threads);
    let rule = if present == wanted {
        return Ok(());
    } else if wanted == 0 {
        "should be at least 1".to_owned()
    } else if next < present / 2 {
        format!("cannot be reduced to less than half the current value {present}")
    } else if wanted > running.max(1) * 2 {
        format!("cannot be increased to more than double the current value {running}")
    } else {
        return Ok(());
    };
    Err(Fault(format!("Log cleaner threads {rule}")))
}

/// Whether a setting is refused because it is given to all brokers, though each has a value of its own.
fn is_of_one_broker(name: &str, is_cluster: bool) -> bool {
    let setting = broker::find(behind_listener(name).unwrap_or(name));
    let is_own = |setting: &Setting| setting.reach == Reach::PerBroker;
    is_cluster && setting.map_or(behind_listener(name).is_some(), is_own)
}

impl BrokerConfig {
    /// The configuration that holds while the broker runs, with what was changed for all brokers and for this one. A stored
    /// value that does not apply is left out, as in Kafka.
    ///
    /// # Errors
    /// Values that contradict each other.
    pub fn running(&self, cluster: Option<&Configs>, own: Option<&Configs>) -> Result<BrokerConfig, Fault> {
        let mut given = self.given.clone();
        let of_cluster = cluster.into_iter().flatten().filter(|(name, _)| !is_of_one_broker(name, true));
        let mut warnings = Vec::new();
        let stored = of_cluster.chain(own.into_iter().flatten());
        for (name, text) in stored.filter(|(name, _)| !OF_LISTENERS.contains(&name.as_str())) {
            // Logins are set up from the file, before the stored settings can be read.
            if (is_fixed(name) || name.starts_with("sasl.")) && self.given.get(name) != Some(text) {
                warnings.push(format!("the dynamic setting {name} has no effect; move it to the file of this node"));
            }
            let Some(setting) = broker::find(behind_listener(name).unwrap_or(name)) else { continue };
            if is_fixed(name) || setting.effect != Effect::Honoured || setting.check(text).is_err() {
                continue;
            }
            // A controller of Apache Kafka stores these lists unchecked.
            if let Err(fault) = check_entries(name, text) {
                warnings.push(format!("the dynamic setting {name} has no effect: {fault}"));
                continue;
            }
            // A shorter unit in the file must not win over a value that was given later.
            if setting.name == name {
                broker::synonyms(setting.name).iter().for_each(|synonym| drop(given.remove(*synonym)));
            }
            given.insert(name.clone(), text.clone());
        }
        Ok(BrokerConfig { provided: self.provided.clone(), warnings, ..rebuild(self, &given)? })
    }
}

/// Checks a list whose entries have a syntax of their own.
fn check_entries(name: &str, text: &str) -> Result<(), Fault> {
    match name {
        RACK_SUBNETS => RackSubnets::parse(text).map(drop),
        GROUP_DELAYS => GroupDelays::parse(text).map(drop),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;
