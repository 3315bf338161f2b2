//! CreateTopics: creates topics in one atomic batch, and responds once this broker serves them (KIP-4, KIP-464,
//! KIP-525, KIP-516).

use super::within;
use crate::api::call::Call;
use crate::api::cluster::describe_configs::source_number;
use crate::api::cluster::table_rights;
use crate::api::context::RequestContext;
use ottla_host::CollectTree;
use ottla_messages::create_topics::{
    self, CreatableTopic, CreatableTopicConfigs, CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_metadata::controller::{Answer, Command, CreatedTopic, NewTopic, Refusal};
use ottla_metadata::mirror;
use ottla_metadata::settings::broker::lake;
use ottla_metadata::settings::{Layers, topic};
use ottla_wire::ErrorCode;
use std::collections::BTreeSet;

/// Returns one result per topic.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, CreateTopicsRequest<'a>>,
) -> CreateTopicsResponse<'a> {
    let request = &call.request;
    let right = |topic: &CreatableTopic<'_>| {
        if !may_create(cx, &call, topic) {
            return Err(Refusal::new(ErrorCode::TOPIC_AUTHORIZATION_FAILED, "Authorization failed."));
        }
        table_rights::check_new(cx, &call, topic)
    };
    let mut allowed = Vec::new();
    let mut refused = Vec::new();
    for topic in &request.topics {
        match right(topic) {
            Ok(()) => allowed.push(topic),
            Err(refusal) => refused.push(failed(topic.name.clone().into_owned(), &refusal)),
        }
    }
    let command = Command::CreateTopics {
        topics: allowed.iter().map(|topic| new_topic(topic)).collect(),
        validate_only: request.validate_only,
    };
    let limits = (request.timeout_ms, create_topics::THROTTLING_QUOTA);
    let answered = within::submit_charged(cx, &call, command, limits).await;
    let mut results: Vec<CreatableTopicResult<'a>> = match answered {
        Ok(Answer::CreatedTopics(outcomes)) => {
            outcomes.into_iter().map(|(name, outcome)| result(cx, &call, name, outcome)).collect()
        }
        Ok(_) => Vec::new(),
        Err(refusal) => {
            let names: BTreeSet<&str> = allowed.iter().map(|topic| topic.name.as_ref()).collect_tree();
            names.into_iter().map(|name| failed(name.to_owned(), &refusal)).collect()
        }
    };
    results.extend(refused);
    CreateTopicsResponse { topics: results, ..CreateTopicsResponse::default() }
}

fn may_create(cx: &RequestContext, call: &Call<'_, CreateTopicsRequest<'_>>, topic: &CreatableTopic<'_>) -> bool {
    // A mirror reads with its own login, so only those who manage mirrors may fill a topic from it.
    let is_mirror = topic.configs.iter().any(|config| config.name.starts_with(mirror::PREFIX));
    if is_mirror && !cx.access.allows(call.peer, Operation::AlterConfigs, Resource::Cluster) {
        return false;
    }
    cx.access.shows(call.peer, Operation::Create, Resource::Cluster) || call.may(cx, Resource::Topic(&topic.name))
}

fn new_topic(topic: &CreatableTopic<'_>) -> NewTopic {
    NewTopic {
        name: topic.name.clone().into_owned(),
        partitions: topic.num_partitions,
        replication_factor: topic.replication_factor,
        assignments: topic.assignments.iter().map(|one| (one.partition_index, one.broker_ids.clone())).collect(),
        configs: topic
            .configs
            .iter()
            .map(|config| (config.name.clone().into_owned(), config.value.clone().map(Into::into)))
            .collect(),
    }
}

fn failed<'a>(name: String, refusal: &Refusal) -> CreatableTopicResult<'a> {
    CreatableTopicResult {
        name: name.into(),
        error_code: refusal.code.code(),
        error_message: refusal.message.clone().map(Into::into),
        ..CreatableTopicResult::default()
    }
}

fn result<'a>(
    cx: &RequestContext,
    call: &Call<'_, CreateTopicsRequest<'_>>,
    name: String,
    outcome: Result<CreatedTopic, Refusal>,
) -> CreatableTopicResult<'a> {
    let created = match outcome {
        Ok(created) => created,
        Err(refusal) => return failed(name, &refusal),
    };
    let base = CreatableTopicResult { topic_id: created.id, error_message: None, ..CreatableTopicResult::default() };
    if !call.version.can(create_topics::CONFIGS) {
        return CreatableTopicResult { name: name.into(), ..base };
    }
    if !cx.access.shows(call.peer, Operation::DescribeConfigs, Resource::Topic(&name)) {
        let topic_config_error_code = ErrorCode::TOPIC_AUTHORIZATION_FAILED.code();
        return CreatableTopicResult { name: name.into(), topic_config_error_code, ..base };
    }
    CreatableTopicResult {
        name: name.into(),
        num_partitions: created.partitions,
        replication_factor: created.replication_factor,
        configs: Some(configs(cx, &created)),
        ..base
    }
}

/// Returns every setting that the new topic has, by name.
fn configs<'a>(cx: &RequestContext, created: &CreatedTopic) -> Vec<CreatableTopicConfigs<'a>> {
    let image = cx.cluster.image();
    let layers = Layers { topic: Some(&created.configs), ..cx.cluster.control.rules().layers(&image) };
    let rows = topic::ROWS.iter().filter(|row| !row.setting.internal).chain(lake::described(&layers));
    let mut configs: Vec<_> = rows
        .map(|row| layers.describe_topic(row))
        .map(|config| CreatableTopicConfigs {
            name: config.name,
            value: config.value.map(Into::into),
            read_only: config.read_only,
            config_source: source_number(config.source),
            is_sensitive: config.sensitive,
        })
        .collect();
    configs.sort_by(|one: &CreatableTopicConfigs<'_>, other| one.name.cmp(&other.name));
    configs
}
