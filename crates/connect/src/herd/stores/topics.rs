//! Creates the topics of a group of workers, and refuses those that would lose data.

use crate::Properties;
use crate::herd::{Failing, Outcome, Refusal};
use crate::options::{GroupSettings, Options};
use ottla_client::admin::Configs;
use ottla_client::{Admin, Topic};
use ottla_host::Host;
use ottla_wire::ErrorCode;
use std::time::Duration;

const POLICY: &str = "cleanup.policy";
const CONFIG_TOPIC: &str = "config.storage.topic";
/// A broker learns of a new topic a moment after the controller has created it.
const LOOKUPS_MAX: usize = 300;
const LOOKUP_PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct InternalTopic {
    pub(super) name: String,
    /// The setting that names the topic.
    pub(super) setting: String,
    prefix: &'static str,
    partitions: i32,
    replicas: i16,
    configs: Properties,
    may_create: bool,
}

impl InternalTopic {
    /// Returns the config, offsets and status topic.
    pub(crate) fn all(options: &Options, group: &GroupSettings) -> [InternalTopic; 3] {
        [
            ("config.storage.", &group.config_topic, 1, group.config_replicas),
            ("offset.storage.", &group.offset_topic, group.offset_partitions, group.offset_replicas),
            ("status.storage.", &group.status_topic, group.status_partitions, group.status_replicas),
        ]
        .map(|(prefix, name, partitions, replicas)| {
            let mut configs = options.under(prefix);
            configs.retain(|name, _| {
                !["topic", "partitions", "replication.factor", "file.filename"].contains(&name.as_str())
            });
            configs.insert(POLICY.to_owned(), "compact".to_owned());
            let (name, setting) = (name.clone(), format!("{prefix}topic"));
            InternalTopic { name, setting, prefix, partitions, replicas, configs, may_create: group.creates_topics }
        })
    }

    /// Looks for the topic first, so that a worker needs no right to create one that exists.
    pub(super) async fn prepare(&self, host: &Host, admin: &Admin) -> Outcome {
        let verb = format!("describe topic '{}' ({})", self.name, self.setting);
        for lookup in 0..LOOKUPS_MAX {
            match admin.describe(Topic::named(&self.name)).await {
                Ok(topic) => return self.check(admin, topic.partitions.len()).await,
                Err(error) if error.code() != Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
                    return Err(error).failed_to(verb);
                }
                Err(_) if lookup == 0 => self.create(admin).await?,
                Err(_) => host.sleep(LOOKUP_PAUSE).await,
            }
        }
        Err("it was created, but the brokers do not list it").failed_to(verb)
    }

    async fn create(&self, admin: &Admin) -> Outcome {
        if !self.may_create {
            return Err(self.unfit("exist. Create it, or set internal.topics.automatic.creation.enable=true."));
        }
        let topic = Topic::named(&self.name).partitions(self.partitions).replicas(self.replicas);
        let InternalTopic { name, prefix, replicas, .. } = self;
        let created = admin.create_if_absent(topic.set_all(&self.configs)).await;
        created.map(drop).failed_to(format!("create topic '{name}' with {prefix}replication.factor={replicas}"))
    }

    async fn check(&self, admin: &Admin, partitions: usize) -> Outcome {
        let name = &self.name;
        if self.setting == CONFIG_TOPIC && partitions != 1 {
            return Err(self.unfit(&format!(
                "have a single partition in order to guarantee consistency of connector configurations, but found \
                 {partitions} partitions. Name a topic that has one partition or does not exist yet."
            )));
        }
        let configs = match admin.describe(Configs::topic(name)).await {
            Err(error) if error.code().is_some() => {
                tracing::warn!(topic = name, %error, "cannot check the topic; make sure that it has {POLICY}=compact");
                return Ok(());
            }
            configs => configs.failed_to(format!("describe topic '{name}'"))?,
        };
        match configs.into_iter().find(|config| config.name == POLICY).and_then(|config| config.value) {
            Some(policy) if policy.trim() != "compact" => Err(self.unfit(&format!(
                "have '{POLICY}=compact', but has '{POLICY}={policy}', so that it would lose records. Change it: ottla configs \
                 --bootstrap-server HOST:PORT --alter --topic {name} --add-config {POLICY}=compact"
            ))),
            Some(_) | None => Ok(()),
        }
    }

    fn unfit(&self, demand: &str) -> Refusal {
        let InternalTopic { name, setting, .. } = self;
        Refusal::Failed(format!("Topic '{name}' supplied via the '{setting}' property is required to {demand}"))
    }
}
