//! What the REST interface asks of Java plug-ins.

use super::side::{JavaStep, Plugin};
use crate::catalogue::{ConfigInfos, ConfigKeyInfo, PluginType};
use crate::config::clients::Role;
use crate::plugin::java::JavaClass;
use crate::task::Runner;
use crate::task::job::{ExactlyOnce, Job, PARTS, Shared};
use crate::{Done, Fault, Properties};
use ottla_connector::class::Invalid;
use ottla_host::properties::providers::Resolved;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Stands in for a default converter of the worker that Java lacks. No connector runs with it.
const PLACEHOLDER: &str = "org.apache.kafka.connect.converters.ByteArrayConverter";

/// The result of a validation in Java.
#[derive(Deserialize)]
pub(in crate::task) struct Checked {
    pub(in crate::task) infos: ConfigInfos,
    /// Further errors by their settings.
    pub(in crate::task) errors: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct Offsets {
    offsets: Vec<Offset>,
}

#[derive(Deserialize)]
struct Offset {
    partition: Json,
    offset: Json,
}

#[derive(Deserialize)]
struct Changed {
    message: String,
}

/// Adds the settings of Apache's worker to the arguments of a call. The first such call starts that worker in the host.
pub(in crate::task) fn arguments(shared: &Shared, mut own: Json) -> Json {
    let mut worker = shared.worker.values.clone();
    // References are resolved here, the plug-ins are found already, and the host has no REST interface.
    worker.retain(|name, _| {
        !["config.providers", "plugin.path", "listeners", "rest."].iter().any(|prefix| name.starts_with(prefix))
    });
    if shared.group.is_empty() {
        worker.remove("group.id");
    }
    // Built-in sources write in transactions by default, and their aborted records must not reach a target.
    worker.entry("consumer.isolation.level".to_owned()).or_insert_with(|| "read_committed".to_owned());
    worker.extend(shared.converters_that_java_lacks().map(|(setting, _)| (setting, PLACEHOLDER.to_owned())));
    own["worker"] = json!(worker);
    own
}

impl Shared {
    /// Returns the settings and classes of those default converters that are only built in.
    fn converters_that_java_lacks(&self) -> impl Iterator<Item = (String, &String)> {
        PARTS.into_iter().filter_map(|part| {
            let setting = format!("{part}.converter");
            let class = self.worker.values.get(&setting)?;
            let found = self.java().find(&[PluginType::Converter, PluginType::HeaderConverter], class);
            found.is_none().then_some((setting, class))
        })
    }

    /// Returns what keeps a Java connector from running with this worker's settings.
    pub(in crate::task) fn java_obstacles(&self, kind: PluginType, config: &Properties) -> Vec<Invalid> {
        let has_dead_letters =
            config.get("errors.deadletterqueue.topic.name").is_some_and(|name| !name.trim().is_empty());
        let roles = [
            (Role::Producer, kind == PluginType::Source || has_dead_letters),
            (Role::Consumer, kind == PluginType::Sink || self.exactly_once == ExactlyOnce::Enabled),
        ];
        let clients =
            roles.into_iter().filter(|(_, is_used)| *is_used).filter_map(|(role, _)| self.check_tls(role, config));
        clients.chain(self.check_java_converters(config)).collect()
    }

    /// Java's client takes a TLS alert for a length of 350 MB (KAFKA-4090), which would end the JVM of all connectors.
    fn check_tls(&self, role: Role, config: &Properties) -> Option<Invalid> {
        const PROTOCOL: &str = "security.protocol";
        const SERVERS: &str = "bootstrap.servers";
        let has_tls =
            |it: &Properties| it.get(PROTOCOL).is_some_and(|name| name.trim().to_uppercase().ends_with("SSL"));
        let worker = &self.worker.values;
        let client = role.settings(worker, config);
        (has_tls(worker) && !has_tls(&client) && client.get(SERVERS) == worker.get(SERVERS)).then(|| {
            let name = role.name();
            let text = format!(
                "The brokers speak TLS, but the connector's {name} would use plain text. As in Kafka, repeat the worker's \
                 {PROTOCOL}, ssl.* and sasl.* with the prefix `{name}.`, or set them under `{name}.override.`"
            );
            Invalid::new(&format!("{}{PROTOCOL}", role.overrides()), text)
        })
    }

    /// Returns an error for each default converter that a Java connector would use, although Java lacks it.
    fn check_java_converters(&self, config: &Properties) -> Vec<Invalid> {
        let lacking = self.converters_that_java_lacks().filter(|(setting, _)| !config.contains_key(setting));
        let explain = |(setting, class): (String, &String)| {
            let text = format!(
                "A Java connector needs Java's converters, but the worker's {setting}={class} is only built in. Put the \
                 converter's jars into plugin.path, or set {setting} in the connector"
            );
            Invalid::new(&setting, text)
        };
        lacking.map(explain).collect()
    }

    pub(in crate::task) async fn check_step(
        &self,
        step: &JavaStep,
        class: JavaClass,
        secrets: &[Arc<Resolved>],
    ) -> Done<Checked> {
        let lease = self.java().lease().await?;
        lease.conceal(secrets);
        lease.call("check", step.arguments(class)).await
    }
}

impl Job {
    /// Calls Apache's worker with the connector's config.
    pub(in crate::task) async fn ask_java<T: DeserializeOwned>(&self, name: &str, mut own: Json) -> Done<T> {
        own["config"] = json!(self.config());
        let lease = self.shared.java().lease().await?;
        lease.conceal(&self.context.secrets);
        lease.call(name, arguments(&self.shared, own)).await.map_err(|fault| self.context.conceal(fault))
    }
}

impl Runner {
    /// Returns the settings of a Java plug-in of any kind, or None if there is no such plug-in.
    pub(crate) async fn java_definitions(&self, plugin: &str) -> Done<Option<Vec<ConfigKeyInfo>>> {
        use PluginType::{Converter, HeaderConverter, Predicate, Sink, Source, Transformation};
        self.0.list_java().await?;
        let kinds = [Source, Sink, Transformation, Predicate, Converter, HeaderConverter];
        let Some(class) = self.java().find(&kinds, plugin) else { return Ok(None) };
        let lease = self.java().lease().await?;
        lease.call("settings", arguments(&self.0, json!({ "class": class.name }))).await
    }

    /// Returns `java` for a Java connector, `mixed` for a built-in one with Java steps, and None if no record passes Java.
    pub(crate) fn runtime(&self, config: &Properties) -> Option<&'static str> {
        match self.0.plugin(config).ok()? {
            Plugin::Java(_) => Some("java"),
            Plugin::BuiltIn(_) => (!self.0.java_steps(config).is_empty()).then_some("mixed"),
        }
    }

    /// Returns whether a connector runs in Java, after learning what its config needs from there.
    pub(crate) async fn runs_in_java(&self, config: &Properties) -> Done<bool> {
        self.0.prepare(config).await?;
        Ok(matches!(self.0.plugin(config).map_err(Fault::stuck)?, Plugin::Java(_)))
    }

    /// Returns each partition of a Java connector with its offset.
    pub(crate) async fn java_offsets(&self, config: &Properties) -> Done<Vec<(Json, Json)>> {
        let Offsets { offsets } = Job::new(&self.0, config)?.ask_java("offsets", json!({})).await?;
        Ok(offsets.into_iter().filter(|it| !it.offset.is_null()).map(|it| (it.partition, it.offset)).collect())
    }

    /// Alters the offsets of a Java connector, or resets all for None. Returns Kafka's message.
    pub(crate) async fn change_java_offsets(
        &self,
        config: &Properties,
        offsets: Option<&[(Json, Option<Json>)]>,
    ) -> Done<String> {
        let job = Job::new(&self.0, config)?;
        Ok(job.ask_java::<Changed>("change_offsets", json!({ "offsets": offsets })).await?.message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::task::Setup;
    use ottla_host::properties::parse;

    #[tokio::test]
    async fn plain_client_of_a_java_connector_is_refused_at_brokers_with_tls() {
        let worker = "key.converter=String\nvalue.converter=String\nbootstrap.servers=b:1\nsecurity.protocol=SASL_SSL\n\
            consumer.security.protocol=SASL_SSL";
        let setup = Setup {
            host: crate::host(),
            catalogue: Default::default(),
            worker: parse(worker).unwrap(),
            group: "g".into(),
            exactly_once: ExactlyOnce::IfAllowed,
        };
        let runner = Runner::new(setup).unwrap();
        let refuses = |kind, config: &str| {
            let obstacles = runner.0.java_obstacles(kind, &parse(config).unwrap());
            obstacles.iter().any(|it| it.setting.ends_with("security.protocol"))
        };
        assert!(refuses(PluginType::Source, "") && refuses(PluginType::Sink, "errors.deadletterqueue.topic.name=d"));
        assert!(
            !refuses(PluginType::Sink, "") && !refuses(PluginType::Source, "producer.override.bootstrap.servers=c:1")
        );
    }
}
