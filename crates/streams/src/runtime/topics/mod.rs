//! The topics of an application on the cluster: how many partitions the user's have, and the internal ones, which are made here.

pub(super) mod integrity;
mod renamed;
mod settings;
mod shape;

use super::error::StreamsError;
use super::progress::{ProgressRule, progress_topic};
use super::settings::Options;
use crate::plan::Plan;
use integrity::StartCheck;
use ottla_client::{Client, Route};
use ottla_host::{CollectTree, Host};
use ottla_messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use ottla_messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponseTopic};
use ottla_wire::ErrorCode;
pub(super) use settings::{ByStore, TopicSettings};
pub use shape::ShapeError;
pub(super) use shape::{InternalTopic, Shape, TaskId};
use std::collections::BTreeMap;
use std::time::Duration;

/// Tries to make the topics, each after a pause.
const TRIES_MAX: u32 = 60;
const PAUSE: Duration = Duration::from_millis(250);

/// Works out the shape of an application, and makes its internal topics unless they exist.
pub(super) async fn prepare(
    client: &Client,
    host: &Host,
    plan: &Plan,
    application: &str,
    options: &Options,
) -> Result<Shape, StreamsError> {
    find_matching(client, plan, application).await?;
    let check = StartCheck { client, host, plan, application, settings: &options.topics };
    check.outer_topics().await?;
    let read = (0..plan.processors.len()).flat_map(|id| plan.topics(id));
    let outer = read.chain(plan.outputs()).filter(|topic| !topic.internal);
    let known = partitions(client, outer.map(|topic| topic.name.as_str())).await?;
    let shape = Shape::new(plan, application, &|topic| known.get(topic).copied())?;
    let mut tries = 0;
    loop {
        let known = partitions(client, shape.internal.iter().map(|topic| topic.name.as_str())).await?;
        let mut missing = Vec::new();
        for topic in &shape.internal {
            match known.get(&topic.name) {
                None => missing.push(topic),
                Some(has) if *has == topic.partitions => {}
                Some(has) => {
                    let (topic, needs) = (topic.name.clone(), topic.partitions);
                    return Err(StreamsError::Partitions { topic, has: *has, needs });
                }
            }
        }
        if missing.is_empty() {
            return Ok(shape);
        }
        if tries == 0 {
            check.internal_topics(&shape, &missing, &options.topics.added_stores).await?;
        }
        if tries == 0 && !options.accepts_change {
            renamed::check(client, application, &shape, &missing).await?;
        }
        let missing = missing.iter().map(|it| creatable(&it.name, it.partitions, options.topics.of(it), options));
        create(client, missing.collect(), tries >= TRIES_MAX).await?;
        tries += 1;
        host.tasks.sleep_until(host.clock.monotonic() + PAUSE).await;
    }
}

/// Creates the progress topic unless it exists. Returns `Off` if the application runs without it.
///
/// An empty topic can replace a deleted one, because the first commit of each task writes all its offsets.
pub(super) async fn prepare_progress(
    client: &Client,
    application: &str,
    options: &Options,
) -> Result<ProgressRule, StreamsError> {
    let rule = options.topics.progress;
    let name = progress_topic(application);
    let mut tries = 0;
    while rule != ProgressRule::Off && partitions(client, [&*name].into_iter()).await?.is_empty() {
        if tries > 0 {
            client.host().sleep(PAUSE).await;
        }
        let topic = creatable(&name, 1, options.topics.of_progress(), options);
        match create(client, vec![topic], tries >= TRIES_MAX).await {
            Err(error @ StreamsError::Create { .. }) if rule == ProgressRule::Optional => {
                tracing::warn!(%error, "the application runs without a progress topic, so its offsets can expire");
                return Ok(ProgressRule::Off);
            }
            created => created?,
        }
        tries += 1;
    }
    Ok(rule)
}

/// Finds the topics that match the patterns of sources.
async fn find_matching(client: &Client, plan: &Plan, application: &str) -> Result<(), StreamsError> {
    if plan.patterns().next().is_none() {
        return Ok(());
    }
    let request = MetadataRequest { topics: None, allow_auto_topic_creation: false, ..MetadataRequest::default() };
    let reply = client.call(&Route::Any, &request).await?;
    let topics = reply.body().map_err(StreamsError::Answer)?.topics;
    let topics = topics.iter().filter(|topic| !topic.is_internal && !topic.partitions.is_empty());
    let names = topics
        .filter_map(|topic| Some(topic.name.as_ref()?.to_string()))
        .filter(|name| plan.matches(application, name));
    plan.find_topics(&names.collect_tree());
    Ok(())
}

/// Returns the partitions of the topics that exist.
async fn partitions<'a>(
    client: &Client,
    names: impl Iterator<Item = &'a str>,
) -> Result<BTreeMap<String, i32>, StreamsError> {
    let topic = |name: &'a str| MetadataRequestTopic { name: Some(name.into()), ..MetadataRequestTopic::default() };
    let topics: Vec<_> = names.map(topic).collect();
    if topics.is_empty() {
        return Ok(BTreeMap::new());
    }
    let request =
        MetadataRequest { topics: Some(topics), allow_auto_topic_creation: false, ..MetadataRequest::default() };
    let reply = client.call(&Route::Any, &request).await?;
    let count = |topic: &MetadataResponseTopic<'_>| {
        let name = topic.name.as_ref().filter(|_| !topic.partitions.is_empty())?.to_string();
        Some((name, i32::try_from(topic.partitions.len()).ok()?))
    };
    Ok(reply.body().map_err(StreamsError::Answer)?.topics.iter().filter_map(count).collect_tree())
}

fn creatable(
    name: &str,
    partitions: i32,
    settings: BTreeMap<String, String>,
    options: &Options,
) -> CreatableTopic<'static> {
    let setting =
        |(name, value): (String, String)| CreatableTopicConfig { name: name.into(), value: Some(value.into()) };
    CreatableTopic {
        name: name.to_owned().into(),
        num_partitions: partitions,
        replication_factor: options.replication,
        configs: settings.into_iter().map(setting).collect(),
        ..CreatableTopic::default()
    }
}

/// Asks the controller to make topics. Only a refusal that will last is an error, unless this is the last try.
async fn create(client: &Client, topics: Vec<CreatableTopic<'static>>, is_last: bool) -> Result<(), StreamsError> {
    let request = CreateTopicsRequest { topics, ..CreateTopicsRequest::default() };
    let reply = match client.call(&Route::Controller, &request).await {
        Ok(reply) => reply,
        Err(error) if is_last => return Err(error.into()),
        Err(_) => return Ok(()),
    };
    for result in reply.body().map_err(StreamsError::Answer)?.topics {
        let code = ErrorCode::from_code(result.error_code);
        if code == ErrorCode::NONE || code == ErrorCode::TOPIC_ALREADY_EXISTS || code.retriable() && !is_last {
            continue;
        }
        let reason = result.error_message.map_or_else(|| code.text().to_owned(), |text| text.to_string());
        return Err(StreamsError::Create { topic: result.name.to_string(), reason });
    }
    Ok(())
}
