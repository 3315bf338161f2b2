//! The offsets of a sink, which are those of its consumer group.

use super::OffsetChange;
use crate::Properties;
use crate::herd::{Failing, Outcome, Refusal};
use crate::task::Runner;
use ottla_client::admin::Group;
use ottla_client::{Admin, At, Committed, Offsets, RequestError, TopicPartition};
use ottla_wire::ErrorCode;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::str::FromStr;

const TOPIC: &str = "kafka_topic";
const PARTITION: &str = "kafka_partition";
const OFFSET: &str = "kafka_offset";

pub(super) struct SinkOffsets<'a> {
    name: &'a str,
    group: String,
    admin: Admin,
    runner: &'a Runner,
    config: &'a Properties,
}

impl<'a> SinkOffsets<'a> {
    pub(super) async fn open(runner: &'a Runner, name: &'a str, config: &'a Properties) -> Outcome<SinkOffsets<'a>> {
        let (group, admin) = (runner.sink_group(config)?, runner.admin_client(config).await?.admin());
        Ok(SinkOffsets { name, group, admin, runner, config })
    }

    pub(super) async fn all(&self) -> Outcome<Vec<(Json, Json)>> {
        let offsets = self.admin.describe(Offsets::of(&self.group)).await;
        let offsets = offsets.failed_to(format!("retrieve consumer group offsets for sink connector {}", self.name))?;
        let shown = |(place, committed): (TopicPartition, Committed)| {
            (json!({ PARTITION: place.partition, TOPIC: place.topic }), json!({ OFFSET: committed.offset }))
        };
        Ok(offsets.into_iter().map(shown).collect())
    }

    /// The target forgets its offsets first, because they win over the group's. A copy follows last, because the group's win over it.
    pub(super) async fn change(&self, change: OffsetChange) -> Outcome {
        let (verb, deleted, changed) = match change {
            OffsetChange::Reset => {
                self.runner.forget_offsets(self.config, None).await?;
                ("reset", None, self.admin.delete(Group::named(&self.group)).await)
            }
            OffsetChange::Alter(offsets) => {
                let parsed: Outcome<BTreeMap<_, _>> =
                    offsets.iter().map(|(partition, offset)| parse(partition, offset.as_ref())).collect();
                let parsed = parsed?;
                let places: Vec<_> = parsed.keys().cloned().collect();
                self.runner.forget_offsets(self.config, Some(&places)).await?;
                let deleted = Vec::from_iter(places.into_iter().filter(|place| parsed[place].is_none()));
                ("alter", Some(deleted), self.alter(parsed).await)
            }
        };
        match changed {
            Err(error) if error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => {}
            changed => changed.failed_to(format!("{verb} consumer group offsets for connector {}", self.name))?,
        }
        Ok(self.runner.copy_offsets(self.config, deleted.as_deref()).await?)
    }

    async fn alter(&self, offsets: BTreeMap<TopicPartition, Option<i64>>) -> Result<(), RequestError> {
        let (mut altered, mut deleted) = (Offsets::of(&self.group), Vec::new());
        for (place, offset) in &offsets {
            match offset {
                Some(offset) => altered = altered.partition(place.clone(), At::Offset(*offset)),
                None => deleted.push(place.clone()),
            }
        }
        if deleted.len() < offsets.len() {
            self.admin.alter(altered).await?;
        }
        if deleted.is_empty() {
            return Ok(());
        }
        self.admin.delete(Offsets::of(&self.group).partitions(deleted)).await?.into_values().collect()
    }
}

pub(super) fn parse(partition: &Json, offset: Option<&Json>) -> Outcome<(TopicPartition, Option<i64>)> {
    let invalid = |text: &str| Err(Refusal::Invalid(text.to_owned()));
    let place = match (partition.get(TOPIC), partition.get(PARTITION)) {
        _ if partition.is_null() => {
            return invalid("The partition for a sink connector offset cannot be null or missing");
        }
        (None, _) | (_, None) => {
            return invalid(&format!(
                "The partition for a sink connector offset must contain the keys '{TOPIC}' and '{PARTITION}'"
            ));
        }
        (Some(Json::Null), _) => return invalid("Kafka topic names must be valid strings and may not be null"),
        (_, Some(Json::Null)) => return invalid("Kafka partitions must be valid numbers and may not be null"),
        (Some(topic), Some(index)) => TopicPartition::new(text(topic), number(index, "Partition")?),
    };
    match offset.map(|offset| offset.get(OFFSET)) {
        None => Ok((place, None)),
        Some(None) => {
            invalid(&format!("The offset for a sink connector should either be null or contain the key '{OFFSET}'"))
        }
        Some(Some(offset)) => match number(offset, "Offset")? {
            ..0 => invalid("Invalid negative offset"),
            offset => Ok((place, Some(offset))),
        },
    }
}

fn text(value: &Json) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn number<T: FromStr>(value: &Json, noun: &str) -> Outcome<T> {
    let text = text(value);
    text.parse().map_err(|_| {
        Refusal::Invalid(format!(
            "Failed to parse the following Kafka {} value in the provided offsets: '{text}'. {noun} values for sink connectors \
             need to be integers.",
            noun.to_lowercase()
        ))
    })
}
