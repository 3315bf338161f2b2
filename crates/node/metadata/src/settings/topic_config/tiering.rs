//! The settings of a tiered topic, and Kafka's rules for them (KIP-405, KIP-950, KIP-1241).

use super::Reader;
use crate::settings::describe::{Configs, Layers};
use ottla_host::setting::Fault;

/// The setting that makes a topic tiered.
pub(crate) const REMOTE_STORAGE: &str = "remote.storage.enable";
/// A local retention that equals the total one.
const AS_TOTAL: i64 = -2;
/// A retention without a limit, or a copy lag that equals the local retention.
const UNLIMITED: i64 = -1;

/// How a topic is tiered. A negative number means that there is no such limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TopicTiering {
    /// False with `remote.log.copy.disable`.
    pub copies: bool,
    /// `local.retention.ms`, or the total retention.
    pub local_retention_ms: i64,
    /// `local.retention.bytes`, or the total retention.
    pub local_retention_bytes: i64,
    /// `remote.copy.lag.ms`, or the local retention.
    pub copy_lag_ms: i64,
    /// `remote.copy.lag.bytes`, or the local retention.
    pub copy_lag_bytes: i64,
}

impl TopicTiering {
    pub(super) fn read(read: &Reader<'_>) -> Option<TopicTiering> {
        read.flag(REMOTE_STORAGE).then(|| {
            let time = Limits::read(read, &TIME);
            let size = Limits::read(read, &SIZE);
            TopicTiering {
                copies: !read.flag("remote.log.copy.disable"),
                local_retention_ms: time.effective_local(),
                local_retention_bytes: size.effective_local(),
                copy_lag_ms: time.effective_lag(),
                copy_lag_bytes: size.effective_lag(),
            }
        })
    }
}

/// The names of the limits in one unit.
struct Names {
    total: &'static str,
    local: &'static str,
    lag: &'static str,
}

const SIZE: Names = Names { total: "retention.bytes", local: "local.retention.bytes", lag: "remote.copy.lag.bytes" };
const TIME: Names = Names { total: "retention.ms", local: "local.retention.ms", lag: "remote.copy.lag.ms" };

/// The limits in one unit, as they are given.
struct Limits {
    names: &'static Names,
    total: i64,
    local: i64,
    lag: i64,
}

impl Limits {
    fn read(read: &Reader<'_>, names: &'static Names) -> Limits {
        Limits { names, total: read.long(names.total), local: read.long(names.local), lag: read.long(names.lag) }
    }

    fn effective_local(&self) -> i64 {
        if self.local == AS_TOTAL { self.total } else { self.local }
    }

    fn effective_lag(&self) -> i64 {
        if self.lag == UNLIMITED { self.effective_local() } else { self.lag }
    }

    fn check_local(&self) -> Result<(), Fault> {
        let rule = if self.total < 0 {
            return Ok(());
        } else if self.local == UNLIMITED {
            format!("Value must not be -1 as {} value is set as {}.", self.names.total, self.total)
        } else if self.local > self.total {
            format!("Value must not be more than {} property value: {}", self.names.total, self.total)
        } else {
            return Ok(());
        };
        Err(Fault(format!("Invalid value {} for configuration {}: {rule}", self.local, self.names.local)))
    }

    fn check_lag(&self) -> Result<(), Fault> {
        let local = self.effective_local();
        if local < 0 || self.lag <= local {
            return Ok(());
        }
        Err(Fault(format!(
            "Invalid value {} for configuration {}: Value must not exceed {} (effective value: {local})",
            self.lag, self.names.lag, self.names.local
        )))
    }

    fn check_without_copies(&self) -> Result<(), Fault> {
        if self.effective_local() == self.total {
            return Ok(());
        }
        Err(Fault(format!(
            "When `remote.log.copy.disable` is set to true, the `{}` and `{}` must be set to the identical value because \
             there will be no more logs copied to the remote storage.",
            self.names.local, self.names.total
        )))
    }
}

fn is_true(text: Option<&str>) -> bool {
    text.is_some_and(|text| text.trim().eq_ignore_ascii_case("true"))
}

/// Returns whether a topic with these overrides is tiered.
pub(crate) fn is_tiered(overrides: &Configs) -> bool {
    is_true(overrides.get(REMOTE_STORAGE).map(String::as_str))
}

/// Checks the settings of a tiered topic against each other, in Kafka's order.
pub(super) fn check(read: &Reader<'_>) -> Result<(), Fault> {
    if !read.flag(REMOTE_STORAGE) {
        return Ok(());
    }
    if !is_true(read.layers.broker_value("remote.log.storage.system.enable").as_deref()) {
        let text = "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.";
        return Err(Fault(text.to_owned()));
    }
    if read.list("cleanup.policy").iter().any(|policy| policy == "compact") {
        let text =
            "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list.";
        return Err(Fault(text.to_owned()));
    }
    let limits = [Limits::read(read, &SIZE), Limits::read(read, &TIME)];
    limits.iter().try_for_each(Limits::check_local)?;
    limits.iter().try_for_each(Limits::check_lag)?;
    if read.flag("remote.log.copy.disable") { limits.iter().try_for_each(Limits::check_without_copies) } else { Ok(()) }
}

/// Checks that the default local retention does not exceed the default total retention.
pub(crate) fn check_local_retention(layers: &Layers<'_>) -> Result<(), Fault> {
    [&SIZE, &TIME].into_iter().try_for_each(|names| Limits::read(&Reader { layers }, names).check_local())
}

/// Refuses to end the tiering of a topic unless the user also asks for the deletion of its remote records.
pub(crate) fn check_disabling(before: &Configs, after: &Configs) -> Result<(), Fault> {
    if !is_tiered(before) || is_tiered(after) || is_true(after.get("remote.log.delete.on.disable").map(String::as_str))
    {
        return Ok(());
    }
    Err(Fault(
        "It is invalid to disable remote storage without deleting remote data. If you want to keep the remote data and turn \
         to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable remote \
         storage and delete all remote data, please set `remote.storage.enable=false,remote.log.delete.on.disable=true`."
            .to_owned(),
    ))
}

#[cfg(test)]
mod tests {
    use super::{TopicTiering, check_disabling};
    use crate::settings::describe::{Configs, Layers};
    use crate::settings::topic_config::{TopicConfig, check_overrides};

    fn configs(text: &str) -> Configs {
        ottla_host::properties::parse(&text.replace(' ', "\n")).unwrap()
    }

    fn refusal(overrides: &str) -> String {
        let file = configs("remote.log.storage.system.enable=true");
        let overrides = configs(&format!("remote.storage.enable=true {overrides}"));
        let checked = check_overrides(&Layers { file: Some(&file), ..Layers::default() }, &overrides);
        checked.err().map(|fault| fault.0).unwrap_or_default()
    }

    #[test]
    fn contradicting_settings_are_refused_in_kafkas_words() {
        for (overrides, end) in [
            ("cleanup.policy=compact,delete", "cleanup.policy=delete or cleanup.policy being an empty list."),
            ("retention.ms=5 local.retention.ms=6", "Value must not be more than retention.ms property value: 5"),
            (
                "retention.bytes=5 local.retention.bytes=-1",
                "Value must not be -1 as retention.bytes value is set as 5.",
            ),
            ("retention.ms=5 remote.copy.lag.ms=6", "Value must not exceed local.retention.ms (effective value: 5)"),
            ("local.retention.ms=5 remote.log.copy.disable=true", "no more logs copied to the remote storage."),
        ] {
            assert!(refusal(overrides).ends_with(end), "{overrides}: {}", refusal(overrides));
        }
        for overrides in ["cleanup.policy=", "retention.ms=-1 local.retention.ms=-1", "remote.log.copy.disable=true"] {
            assert_eq!(refusal(overrides), "");
        }
    }

    #[test]
    fn absent_limits_follow_the_next_wider_one() {
        let topic = configs("remote.storage.enable=true retention.ms=9 local.retention.bytes=7 remote.copy.lag.ms=-1");
        let tiering = TopicConfig::effective(&Layers { topic: Some(&topic), ..Layers::default() }).tiering;
        let expected = TopicTiering {
            copies: true,
            local_retention_ms: 9,
            local_retention_bytes: 7,
            copy_lag_ms: 9,
            copy_lag_bytes: 7,
        };
        assert_eq!(tiering, Some(expected));
    }

    #[test]
    fn tiered_topic_is_not_compacted_by_a_changed_default() {
        let topic = configs("remote.storage.enable=true");
        let cluster = configs("log.cleanup.policy=compact");
        let config =
            TopicConfig::effective(&Layers { topic: Some(&topic), cluster: Some(&cluster), ..Layers::default() });
        assert!(config.tiering.is_some() && !config.compact && !config.delete);
    }

    #[test]
    fn tiering_ends_only_with_the_deletion_of_remote_records() {
        let before = configs("remote.storage.enable=true");
        assert!(check_disabling(&before, &configs("")).is_err());
        assert!(check_disabling(&before, &configs("remote.storage.enable=false")).is_err());
        assert!(check_disabling(&before, &configs("remote.log.delete.on.disable=true")).is_ok());
    }
}
