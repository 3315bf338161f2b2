//! The settings of tiered storage, with those that Kafka hands to its metadata manager.

use super::{Given, windows};
use crate::settings::config::tiering::{METADATA_PREFIX, MetadataTopic, STORAGE_PREFIX, TieringConfig};
use crate::settings::describe::{Configs, Layers};
use crate::settings::{broker, topic_config};
use ottla_host::setting::{Fault, Kind, Setting, Valid, Value};
use std::time::Duration;

const METADATA_CLASS: &str = "remote.log.metadata.manager.class.name";
const IS_DEFAULT: &str = "ottla.remote.storage.default";

const PARTITIONS: Setting =
    Setting::new("remote.log.metadata.topic.num.partitions", Kind::Int, "50").valid(Valid::AtLeast(1));
const REPLICAS: Setting =
    Setting::new("remote.log.metadata.topic.replication.factor", Kind::Short, "3").valid(Valid::AtLeast(1));
const MIN_ISR: Setting = Setting::new("remote.log.metadata.topic.min.isr", Kind::Short, "2").valid(Valid::AtLeast(1));
const RETENTION: Setting =
    Setting::new("remote.log.metadata.topic.retention.ms", Kind::Long, "-1").valid(Valid::AtLeast(-1));
const CONSUME_WAIT: Setting =
    Setting::new("remote.log.metadata.consume.wait.ms", Kind::Long, "120000").valid(Valid::AtLeast(0));

/// Returns None if tiered storage is off. Its other settings are then not checked against each other.
pub(super) fn tiering(
    read: &Given<'_>,
    plugins: &Configs,
    warnings: &mut Vec<String>,
) -> Result<Option<TieringConfig>, Fault> {
    if !read.flag("remote.log.storage.system.enable") {
        let needs_switch = || Fault(format!("{IS_DEFAULT}=true needs remote.log.storage.system.enable=true"));
        return if read.flag(IS_DEFAULT) { Err(needs_switch()) } else { Ok(None) };
    }
    check_metadata_class(read)?;
    topic_config::check_local_retention(&Layers { file: Some(read.given), ..Layers::default() })?;
    let millis = |name| Duration::from_millis(read.unsigned(name));
    Ok(Some(TieringConfig {
        is_default: read.flag(IS_DEFAULT),
        storage_class: read.text("remote.log.storage.manager.class.name"),
        storage_prefix: read.text(STORAGE_PREFIX).unwrap_or_default(),
        plugin_settings: plugins.clone(),
        metadata_topic: metadata_topic(read.text(METADATA_PREFIX).unwrap_or_default(), plugins, warnings)?,
        custom_metadata_bytes_max: read.size("remote.log.metadata.custom.metadata.max.bytes"),
        copies_max: read.size("remote.log.manager.copier.thread.pool.size"),
        deletions_max: read.size("remote.log.manager.expiration.thread.pool.size"),
        downloads_max: read.size("remote.log.reader.threads"),
        task_interval: millis("remote.log.manager.task.interval.ms"),
        backoff: millis("remote.log.manager.task.retry.backoff.ms"),
        backoff_max: millis("remote.log.manager.task.retry.backoff.max.ms"),
        jitter: if let Some(Value::Fraction(jitter)) = read.value("remote.log.manager.task.retry.jitter") {
            jitter
        } else {
            0.0
        },
        copy_bytes_per_second: read.unsigned("remote.log.manager.copy.max.bytes.per.second"),
        fetch_bytes_per_second: read.unsigned("remote.log.manager.fetch.max.bytes.per.second"),
        fetch_windows: windows(
            read,
            "remote.log.manager.fetch.quota.window.num",
            "remote.log.manager.fetch.quota.window.size.seconds",
        ),
        fetch_wait_max: millis("remote.fetch.max.wait.ms"),
        list_offsets_timeout: millis("remote.list.offsets.request.timeout.ms"),
        follower_starts_at_last_tiered: read.flag("follower.fetch.last.tiered.offset.enable"),
        memory_bytes: read.unsigned("ottla.tier.memory.bytes"),
        leftover_delay: millis("ottla.tier.leftover.delay.ms"),
    }))
}

fn check_metadata_class(read: &Given<'_>) -> Result<(), Fault> {
    let class = read.text(METADATA_CLASS);
    if class.as_deref() == broker::find(METADATA_CLASS).and_then(|setting| setting.default.text()) {
        return Ok(());
    }
    Err(Fault(format!(
        "{METADATA_CLASS}={} is not honoured: the metadata of remote segments is read only from the topic \
         __remote_log_metadata. Remove the setting if that class has no segments, or keep this cluster on Kafka",
        class.unwrap_or_default()
    )))
}

fn metadata_topic(prefix: String, plugins: &Configs, warnings: &mut Vec<String>) -> Result<MetadataTopic, Fault> {
    let number = |setting: &Setting| {
        let text = plugins.get(&format!("{prefix}{}", setting.name)).map(String::as_str).or(setting.default.text());
        let value = setting.check(text.unwrap_or_default())?;
        Ok::<_, Fault>(if let Value::Number(number) = value { number } else { 0 })
    };
    let if_given = |setting: &Setting| {
        let is_given = plugins.contains_key(&format!("{prefix}{}", setting.name));
        number(setting).map(|number| i16::try_from(number).ok().filter(|_| is_given))
    };
    warnings.extend(without_effect(&prefix, plugins));
    Ok(MetadataTopic {
        partitions: i32::try_from(number(&PARTITIONS)?).unwrap_or(i32::MAX),
        replication_factor: if_given(&REPLICAS)?,
        min_isr: if_given(&MIN_ISR)?,
        retention_ms: number(&RETENTION)?,
        consume_wait: Duration::from_millis(number(&CONSUME_WAIT)?.unsigned_abs()),
        prefix,
    })
}

/// Returns a warning for each setting of the metadata manager that is not used. No value is shown, since it may be secret.
fn without_effect(prefix: &str, plugins: &Configs) -> Vec<String> {
    let is_used =
        |name: &str| [PARTITIONS, REPLICAS, MIN_ISR, RETENTION, CONSUME_WAIT].iter().any(|row| row.name == name);
    let warning = |name: &str| match name.strip_prefix("remote.log.metadata.").and_then(|rest| rest.split('.').next()) {
        Some("common" | "producer" | "consumer" | "admin") => format!(
            "{prefix}{name} has no effect: brokers use the metadata topic with the listener and login between brokers"
        ),
        Some("initialization") => {
            format!("{prefix}{name} has no effect: a broker tries until the metadata topic exists")
        }
        Some(_) | None => format!("unknown setting {prefix}{name} is ignored"),
    };
    plugins.keys().filter_map(|name| name.strip_prefix(prefix)).filter(|name| !is_used(name)).map(warning).collect()
}

#[cfg(test)]
mod tests {
    use crate::internal::remote_log_metadata;
    use crate::settings::BrokerConfig;

    fn parse(extra: &str) -> Result<BrokerConfig, String> {
        let needed = "process.roles=broker,controller node.id=1 controller.quorum.bootstrap.servers=a:1 log.dirs=/d \
                      listeners=PLAINTEXT://:1,CONTROLLER://:2 controller.listener.names=CONTROLLER \
                      remote.log.storage.system.enable=true ";
        let texts = ottla_host::properties::parse(&format!("{needed}{extra}").replace(' ', "\n")).unwrap();
        BrokerConfig::parse(&texts).map_err(|errors| errors.to_string())
    }

    #[test]
    fn settings_of_plug_ins_are_kept_under_their_prefix_and_survive_dynamic_changes() {
        let config = parse("remote.log.storage.manager.impl.prefix=s. s.storage.root=/t").unwrap();
        assert_eq!(config.warnings, Vec::<String>::new());
        assert!(!config.given.contains_key("s.storage.root"), "DescribeConfigs must not show them");
        let changed = [("remote.log.reader.threads".to_owned(), "3".to_owned())].into();
        let tiering = config.running(Some(&changed), None).unwrap().tiering.unwrap();
        assert_eq!((tiering.downloads_max, tiering.plugin_settings["s.storage.root"].as_str()), (3, "/t"));
    }

    #[test]
    fn contradictions_stop_the_start_only_with_the_switch() {
        for wrong in [
            "remote.log.metadata.manager.class.name=com.example.Own",
            "log.retention.ms=5 log.local.retention.ms=6",
            "rlmm.config.remote.log.metadata.topic.num.partitions=0",
        ] {
            assert!(parse(wrong).is_err(), "{wrong}");
            assert!(parse(&format!("{wrong} remote.log.storage.system.enable=false")).is_ok(), "{wrong}");
        }
        assert!(parse("remote.log.storage.system.enable=false ottla.remote.storage.default=true").is_err());
    }

    #[test]
    fn client_settings_of_the_metadata_manager_are_named_without_their_values() {
        let warnings = parse("rlmm.config.remote.log.metadata.common.client.ssl.key.password=secret").unwrap().warnings;
        assert!(
            warnings[0].contains("ssl.key.password has no effect") && !warnings[0].contains("secret"),
            "{warnings:?}"
        );
    }

    #[test]
    fn metadata_topic_has_one_replica_on_a_single_node_unless_more_are_given() {
        let replicas = |extra, is_alone| {
            let topic = remote_log_metadata(&parse(extra).unwrap().tiering.unwrap().metadata_topic, is_alone);
            let min_isr = topic.configs.into_iter().find(|(name, _)| name == "min.insync.replicas").unwrap().1.unwrap();
            format!("{} {} {min_isr}", topic.partitions, topic.replication_factor)
        };
        assert_eq!(replicas("", true), "50 1 1");
        assert_eq!(replicas("", false), "50 3 2");
        assert_eq!(replicas("rlmm.config.remote.log.metadata.topic.replication.factor=3", true), "50 3 2");
    }
}
