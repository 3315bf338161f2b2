//! The topics that an application depends on, and what the cluster has under their names.

use super::IntegrityError;
use super::seal::digest;
use crate::plan::Plan;
use crate::runtime::progress::TopicIdentity;
use crate::runtime::topics::{InternalTopic, Shape, TopicSettings};
use ottla_client::admin::TopicDescription;
use ottla_client::{Client, RequestError, Topic, TopicPartition};
use ottla_host::{CollectTree, Host};
use ottla_wire::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

/// A broker may lack a topic that has just been created.
const LOOKS_MAX: usize = 3;
const LOOK_PAUSE: Duration = Duration::from_secs(1);

/// `ottla.topics.check`. Each level includes those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::runtime) enum CheckLevel {
    Off,
    /// The internal topics, and the sources whose records they contain.
    State,
    /// All sources and results.
    Topics,
    /// Retention has deleted no record of a source before it was processed.
    Records,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum TopicRole {
    Source,
    Repartition,
    Changelog { group: usize, expires: bool },
    Result,
}

/// A topic in one role.
#[derive(Clone, Debug)]
pub(super) struct TrackedTopic {
    pub(super) name: String,
    pub(super) role: TopicRole,
    /// Whether its loss stops the application.
    pub(super) is_guarded: bool,
    /// The two parts of its [`TopicIdentity`].
    pub(super) id: u32,
    pub(super) generation: i32,
    /// The offsets of each partition, if they are known.
    pub(super) logs: Vec<Option<Range<i64>>>,
}

impl CheckLevel {
    pub(in crate::runtime) const NAMES: &[&str] = &["auto", "off", "state", "topics", "records"];

    pub(in crate::runtime) fn of_setting(name: &str, is_exactly_once: bool) -> CheckLevel {
        match name {
            "records" => CheckLevel::Records,
            "topics" => CheckLevel::Topics,
            "state" => CheckLevel::State,
            "auto" if is_exactly_once => CheckLevel::State,
            _ => CheckLevel::Off,
        }
    }

    /// Returns whether the deletion of an input's unread records stops the application.
    pub(in crate::runtime) fn needs_all_records(self, is_internal: bool) -> bool {
        self >= if is_internal { CheckLevel::State } else { CheckLevel::Records }
    }
}

impl TopicRole {
    fn of(plan: &Plan, topic: &InternalTopic, settings: &TopicSettings) -> TopicRole {
        let Some(store) = &topic.store else { return TopicRole::Repartition };
        let expires = settings.has_retention && store.kind.kept().is_some();
        TopicRole::Changelog { group: plan.group_with(&store.name).unwrap_or_default(), expires }
    }
}

impl TrackedTopic {
    pub(super) fn new(name: String, role: TopicRole, is_guarded: bool) -> TrackedTopic {
        TrackedTopic { name, role, is_guarded, id: 0, generation: 0, logs: Vec::new() }
    }

    /// Returns the topics of an application. Those that match a pattern may come and go, so its sources are left out.
    pub(super) fn all(plan: &Plan, shape: &Shape, settings: &TopicSettings) -> Vec<TrackedTopic> {
        let shape = shape.newest();
        let topic = |name: &String, role, least| TrackedTopic::new(name.clone(), role, settings.check_level >= least);
        let is_source =
            |name: &&String| plan.patterns().next().is_none() && shape.internal.iter().all(|it| it.name != **name);
        let for_sources = if shape.internal.is_empty() { CheckLevel::Topics } else { CheckLevel::State };
        let sources = shape.groups.iter().flat_map(|group| group.inputs.keys()).filter(is_source);
        let results: BTreeSet<&String> = plan.outputs().filter(|it| !it.internal).map(|it| &it.name).collect_tree();
        let mut all: Vec<_> = sources.map(|name| topic(name, TopicRole::Source, for_sources)).collect();
        all.extend(
            shape.internal.iter().map(|it| topic(&it.name, TopicRole::of(plan, it, settings), CheckLevel::State)),
        );
        all.extend(results.into_iter().map(|name| topic(name, TopicRole::Result, CheckLevel::Topics)));
        all
    }

    /// Returns the number under which seals have it. One topic can be a source and a result.
    pub(super) fn key(&self) -> u32 {
        digest(self.name.as_bytes()) ^ u32::from(self.role == TopicRole::Source)
    }

    pub(super) fn place(&self, partition: usize) -> TopicPartition {
        TopicPartition::new(&self.name, partition as i32)
    }

    pub(super) fn identify(&mut self, found: &TopicDescription) {
        TopicIdentity { id: self.id, generation: self.generation } = TopicIdentity::of(found);
        self.logs = vec![None; found.partitions.len()];
    }
}

pub(super) fn lineage(topics: &[TrackedTopic]) -> u32 {
    let numbers = topics.iter().flat_map(|topic| [topic.key(), topic.id, topic.generation.cast_unsigned()]);
    digest(&numbers.flat_map(u32::to_be_bytes).collect::<Vec<u8>>())
}

/// Returns the topics that exist and that the login may describe, or else a guarded one that stays missing.
pub(super) async fn describe(
    client: &Client,
    host: &Host,
    topics: &[TrackedTopic],
) -> Result<Result<BTreeMap<String, TopicDescription>, IntegrityError>, RequestError> {
    let mut looks = 0;
    loop {
        let results = client.admin().describe(Vec::from_iter(topics.iter().map(|it| Topic::named(&it.name)))).await?;
        let mut found = BTreeMap::new();
        let mut missing = None;
        for (topic, result) in topics.iter().zip(results) {
            match result {
                Ok(description) => drop(found.insert(topic.name.clone(), description)),
                Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
                    missing = missing.or(topic.is_guarded.then_some(topic));
                }
                Err(error) if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => {}
                Err(error) => return Err(error),
            }
        }
        looks += 1;
        match missing {
            None => return Ok(Ok(found)),
            Some(topic) if looks == LOOKS_MAX => return Ok(Err(IntegrityError::Missing { topic: topic.name.clone() })),
            Some(_) => host.sleep(LOOK_PAUSE).await,
        }
    }
}
