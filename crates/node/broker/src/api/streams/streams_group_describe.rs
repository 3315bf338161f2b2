//! StreamsGroupDescribe: streams groups with their topology, members, and current and target tasks (KIP-1071, KIP-1331).

use crate::api::call::Call;
use crate::api::cluster::rights;
use crate::api::context::RequestContext;
use crate::api::context::groups::streams::{
    self, Description, Layout, MemberDescription, Role, TaskOffsets, Tasks, by_subtopology,
};
use crate::api::context::groups::{Answer, Command, Fault};
use ottla_messages::records::group::streams_group_topology as stored;
use ottla_messages::streams_group_describe::{
    Assignment, DescribedGroup, Endpoint, KeyValue, Member, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
    Subtopology, TaskIds, TaskOffset, TopicInfo, Topology,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_wire::ErrorCode;
use std::borrow::Cow;
use std::sync::Arc;

/// The status of a topology description that was asked for and is not stored.
const NOT_STORED: i8 = 1;

type Request<'a> = StreamsGroupDescribeRequest<'a>;

/// Returns one result per group, with unauthorized groups first.
pub(crate) async fn handle<'a>(cx: &RequestContext, call: Call<'a, Request<'a>>) -> StreamsGroupDescribeResponse<'a> {
    let mut groups = Vec::with_capacity(call.request.group_ids.len());
    let mut allowed: Vec<Arc<str>> = Vec::new();
    for id in &call.request.group_ids {
        if !super::is_served(cx) {
            groups.push(failed(id, ErrorCode::UNSUPPORTED_VERSION));
        } else if !call.may(cx, Resource::Group(id)) {
            groups.push(failed(id, ErrorCode::GROUP_AUTHORIZATION_FAILED));
        } else if id.is_empty() {
            groups.push(failed(id, ErrorCode::INVALID_GROUP_ID));
        } else {
            allowed.push(Arc::from(&**id));
        }
    }
    for (ids, answer) in cx.coordinators.groups(allowed, Command::DescribeStreams).await {
        match answer {
            Ok(Answer::DescribedStreams(all)) => {
                groups.extend(ids.iter().zip(all).map(|(id, description)| described(cx, &call, id, description)));
            }
            Ok(_) => groups.extend(ids.iter().map(|id| failed(id, ErrorCode::UNKNOWN_SERVER_ERROR))),
            Err(fault) => groups.extend(ids.iter().map(|id| failed(id, fault.code()))),
        }
    }
    StreamsGroupDescribeResponse { groups, ..StreamsGroupDescribeResponse::default() }
}

fn described<'a>(
    cx: &RequestContext,
    call: &Call<'_, Request<'_>>,
    id: &str,
    found: Result<Description, Fault>,
) -> DescribedGroup<'a> {
    let group = match found {
        Ok(group) => group,
        Err(fault) => {
            return DescribedGroup { error_message: Some(fault.to_string().into()), ..failed(id, fault.code()) };
        }
    };
    let topology = group.topology.as_deref().map(|one| topology(one, &group.layout));
    let may_see = |topic: &Cow<'_, str>| cx.access.allows(call.peer, Operation::Describe, Resource::Topic(topic));
    let may_see_all = topology.iter().flat_map(|one| one.subtopologies.iter().flatten()).all(|one| {
        let internal = one.repartition_source_topics.iter().chain(&one.state_changelog_topics).map(|topic| &topic.name);
        one.source_topics.iter().chain(&one.repartition_sink_topics).chain(internal).all(may_see)
    });
    if !may_see_all {
        let message = "The described group uses topics that the client is not authorized to describe.";
        return DescribedGroup {
            error_message: Some(message.into()),
            ..failed(id, ErrorCode::TOPIC_AUTHORIZATION_FAILED)
        };
    }
    let asks_rights = call.request.include_authorized_operations;
    DescribedGroup {
        group_state: group.state.into(),
        group_epoch: group.epoch,
        assignment_epoch: group.target_epoch,
        topology,
        members: group.members.iter().map(member).collect(),
        authorized_operations: if asks_rights { rights::on_group(cx, call.peer, id) } else { rights::NOT_ASKED },
        topology_description_status: if call.request.include_topology_description { NOT_STORED } else { 0 },
        assignor_name: Some("sticky".into()),
        ..failed(id, ErrorCode::NONE)
    }
}

fn text<'a>(text: &str) -> Cow<'a, str> {
    Cow::Owned(text.to_owned())
}

/// Shows a topology, with the partition counts of its internal topics once they exist.
fn topology<'a>(topology: &streams::Topology, layout: &Layout) -> Topology<'a> {
    let names = |names: &[Cow<'_, str>]| {
        let mut names: Vec<_> = names.iter().map(|name| text(name)).collect();
        names.sort_unstable();
        names
    };
    let topics = |topics: &[stored::TopicInfo<'_>]| {
        let mut topics: Vec<_> = topics.iter().map(|one| topic(one, layout)).collect();
        topics.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        topics
    };
    let subtopologies = topology.subtopologies.iter().map(|(id, one)| Subtopology {
        subtopology_id: text(id),
        source_topics: names(&one.source_topics),
        repartition_sink_topics: names(&one.repartition_sink_topics),
        state_changelog_topics: topics(&one.state_changelog_topics),
        repartition_source_topics: topics(&one.repartition_source_topics),
    });
    Topology { epoch: topology.epoch, subtopologies: Some(subtopologies.collect()) }
}

fn topic<'a>(topic: &stored::TopicInfo<'_>, layout: &Layout) -> TopicInfo<'a> {
    TopicInfo {
        name: text(&topic.name),
        partitions: layout.partitions(&topic.name).unwrap_or(topic.partitions),
        replication_factor: topic.replication_factor,
        topic_configs: topic
            .topic_configs
            .iter()
            .map(|one| KeyValue { key: text(&one.key), value: text(&one.value) })
            .collect(),
    }
}

fn member<'a>(MemberDescription { member, target, progress }: &MemberDescription) -> Member<'a> {
    Member {
        member_id: text(&member.id),
        member_epoch: member.epoch,
        instance_id: member.instance.as_deref().map(text),
        rack_id: member.rack.as_deref().map(text),
        client_id: text(&member.client.id),
        client_host: text(&member.client.host),
        topology_epoch: member.topology_epoch,
        process_id: text(&member.process),
        user_endpoint: member.endpoint.as_ref().map(|one| Endpoint { host: text(&one.host), port: one.port }),
        client_tags: member.tags.iter().map(|(key, value)| KeyValue { key: text(key), value: text(value) }).collect(),
        task_offsets: offsets(progress.offsets.as_deref()),
        task_end_offsets: offsets(progress.ends.as_deref()),
        assignment: assignment(&member.assigned),
        target_assignment: assignment(target),
        is_classic: false,
    }
}

fn offsets<'a>(offsets: Option<&TaskOffsets>) -> Vec<TaskOffset<'a>> {
    let all = offsets.into_iter().flatten();
    all.map(|(task, offset)| TaskOffset {
        subtopology_id: text(&task.subtopology),
        partition: task.partition,
        offset: *offset,
    })
    .collect()
}

fn assignment<'a>(tasks: &Tasks) -> Assignment<'a> {
    let [active_tasks, standby_tasks, warmup_tasks] = Role::ALL.map(|role| {
        let lists = by_subtopology(tasks.of(role)).into_iter();
        lists.map(|(id, partitions)| TaskIds { subtopology_id: text(id), partitions }).collect()
    });
    Assignment { active_tasks, standby_tasks, warmup_tasks }
}

fn failed<'a>(id: &str, code: ErrorCode) -> DescribedGroup<'a> {
    DescribedGroup { error_code: code.code(), group_id: text(id), ..DescribedGroup::default() }
}
