//! Whether the topic that a share group names takes its dead letters. Otherwise the brokers give its records up without one.

use ottla_client::admin::{Authorized, Brokers, Configs, Operation, Setting};
use ottla_client::{Admin, RequestError};
use ottla_wire::ErrorCode;

/// The setting of a share group that names the topic.
pub const LETTERS_TOPIC: &str = "errors.deadletterqueue.topic.name";
const TAKES_LETTERS: &str = "errors.deadletterqueue.group.enable";

/// Returns [`letters_fault`] for the topic that a group names.
pub(super) async fn fault_of_group(admin: &Admin, group: &str) -> Result<Option<String>, RequestError> {
    let of_group = permitted(admin, Authorized::group(group), Configs::group(group)).await?;
    letters_fault(admin, value(&of_group, LETTERS_TOPIC).unwrap_or_default()).await
}

/// Returns a sentence on why a topic gets no dead letters, with the remedy. It checks only settings that the login may read.
pub async fn letters_fault(admin: &Admin, topic: &str) -> Result<Option<String>, RequestError> {
    if topic.is_empty() {
        return Ok(None);
    }
    let broker = admin.list(Brokers::all()).await?.first().map(|broker| Configs::broker(broker.id));
    let Some(broker) = broker else { return Ok(None) };
    let of_broker = permitted(admin, Authorized::cluster(), broker).await?;
    if let Some(prefix) =
        value(&of_broker, "errors.deadletterqueue.topic.name.prefix").filter(|it| !topic.starts_with(it))
    {
        return Ok(Some(format!(
            "The name {topic} lacks the prefix {prefix}, so correct the group's {LETTERS_TOPIC}."
        )));
    }
    let is_created = value(&of_broker, "errors.deadletterqueue.auto.create.topics.enable") == Some("true");
    match permitted(admin, Authorized::topic(topic), Configs::topic(topic)).await {
        Ok(of_topic) => Ok((value(&of_topic, TAKES_LETTERS) == Some("false"))
            .then(|| format!("The topic {topic} takes no dead letters until it has {TAKES_LETTERS}=true."))),
        Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => Ok((!is_created).then(|| {
            format!("The topic {topic} does not exist. Create it with {TAKES_LETTERS}=true, or correct the group's {LETTERS_TOPIC}.")
        })),
        Err(error) if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Requests only what the login may read, so that no audit log counts a denial.
pub(super) async fn permitted(
    admin: &Admin,
    rights: Authorized,
    configs: Configs,
) -> Result<Vec<Setting>, RequestError> {
    if admin.describe(rights).await?.allows(Operation::DescribeConfigs) {
        admin.describe(configs).await
    } else {
        Ok(Vec::new())
    }
}

pub(super) fn value<'s>(settings: &'s [Setting], name: &str) -> Option<&'s str> {
    settings.iter().find(|setting| setting.name == name)?.value.as_deref().map(str::trim)
}
