//! Groups: listed from all brokers, described and deleted by their coordinators.

pub(super) mod coordinators;
pub(super) mod dead_letters;
pub(super) mod lag;
pub(super) mod members;
pub(super) mod offsets;
pub(super) mod pending;
mod several;
pub(super) mod share;
pub(super) mod streams;

use crate::admin::boxed;
use crate::admin::{Admin, Delete, Describe, List, is_unsupported, item, missing, only, read};
use crate::cluster::{RequestError, Route};
use crate::group::{Partitions, read_assignment};
use crate::partition::TopicPartition;
use crate::pipeline::pipelined;
use ottla_host::CollectTree;
use ottla_messages::api::ApiKey;
use ottla_messages::consumer_group_describe::{self, ConsumerGroupDescribeRequest};
use ottla_messages::delete_groups::DeleteGroupsRequest;
use ottla_messages::describe_groups::{self, DescribeGroupsRequest};
use ottla_messages::list_groups::{ListGroupsRequest, ListedGroup};
use ottla_wire::ErrorCode;
use several::{ByGroup, Question};

/// Type of a group with the protocol of KIP-848.
const CONSUMER: &str = "consumer";
/// Type of a group whose members assign partitions themselves.
const CLASSIC: &str = "classic";
/// ConsumerGroupDescribe's number for a member whose protocol the coordinator does not tell.
const UNKNOWN_MEMBER: i8 = -1;
/// ConsumerGroupDescribe's number for a member that speaks the protocol of KIP-848.
const MODERN_MEMBER: i8 = 1;
/// State of a classic group that does not exist, with brokers before 4.0.
const DEAD: &str = "Dead";

/// Groups of the cluster.
#[derive(Clone, Default, Debug)]
pub struct Groups {
    states: Vec<String>,
    kinds: Vec<String>,
}

/// One group.
#[derive(Clone, Debug)]
pub struct Group {
    name: String,
}

/// A group in a list.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupListing {
    /// Its id.
    pub name: String,
    /// What its members are: `consumer`, `connect`, or nothing.
    pub protocol: String,
    /// `Stable`, `Empty`, …
    pub state: String,
    /// `classic`, `consumer`, `share` or `streams`. Empty with brokers before 3.8.
    pub kind: String,
}

/// A consumer group or a share group as its coordinator has it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupDescription {
    /// Its id.
    pub name: String,
    /// `classic`, `consumer` or `share`.
    pub kind: &'static str,
    /// What its members are: `consumer`, `connect`, or nothing.
    pub protocol: String,
    /// `Stable`, `Empty`, …
    pub state: String,
    /// Assignor in use, empty if there is none.
    pub assignor: String,
    /// Epoch of the group and epoch of the assignment that it moves to (KIP-848).
    pub epochs: Option<(i32, i32)>,
    /// Its members.
    pub members: Vec<MemberDescription>,
}

/// A member of a consumer group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MemberDescription {
    /// Its id.
    pub id: String,
    /// `group.instance.id` of a static member.
    pub instance: Option<String>,
    /// Its `client.id`.
    pub client: String,
    /// Address that it connects from.
    pub host: String,
    /// Partitions that it reads. Empty if the group is not one of consumers.
    pub assigned: Partitions,
    /// Partitions that it is to read (KIP-848).
    pub target: Option<Partitions>,
    /// Its epoch (KIP-848).
    pub epoch: Option<i32>,
    /// Whether it speaks the protocol of KIP-848 and not the classic one (KIP-1099). None if the coordinator does not tell.
    pub is_modern: Option<bool>,
}

impl Groups {
    /// All groups.
    #[must_use]
    pub fn all() -> Groups {
        Groups::default()
    }

    /// Only groups in this state, or in others given the same way.
    #[must_use]
    pub fn in_state(mut self, state: impl Into<String>) -> Groups {
        self.states.push(state.into());
        self
    }

    /// Only groups of this type, or of others given the same way (from Kafka 3.8 on).
    #[must_use]
    pub fn of_kind(mut self, kind: impl Into<String>) -> Groups {
        self.kinds.push(kind.into());
        self
    }
}

impl Group {
    /// The group with this id.
    pub fn named(name: impl Into<String>) -> Group {
        Group { name: name.into() }
    }

    fn subject(&self) -> String {
        format!("group {}", self.name)
    }
}

impl List for Groups {
    /// Sorted by name.
    type Found = Vec<GroupListing>;

    fn list(self, admin: &Admin) -> impl Future<Output = Result<Vec<GroupListing>, RequestError>> + Send {
        boxed(async move {
            let request = ListGroupsRequest {
                states_filter: self.states.iter().map(|state| state.as_str().into()).collect(),
                types_filter: self.kinds.iter().map(|kind| kind.as_str().into()).collect(),
            };
            let mut found = Vec::new();
            for (broker, reply) in admin.ask_all(&request).await? {
                let response = read(&reply)?;
                item(format_args!("groups of broker {broker}"), response.error_code, None)?;
                found.extend(response.groups.iter().map(listing));
            }
            found.sort_by(|left, right| left.name.cmp(&right.name));
            // A group that moves meanwhile is in the lists of two brokers.
            found.dedup_by(|left, right| left.name == right.name);
            Ok(found)
        })
    }
}

impl Describe for Group {
    type Description = GroupDescription;

    /// Asks as KIP-848 has it, and as the classic protocol has it if the group is one of those.
    fn describe(self, admin: &Admin) -> impl Future<Output = Result<GroupDescription, RequestError>> + Send {
        boxed(async move {
            let modern = match modern(admin, &self).await {
                Err(error) if is_unsupported(&error) => None,
                Err(error) if error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => Some(error),
                described => return described,
            };
            match classic(admin, &self).await {
                // The first answer says more about a group that does not exist.
                Err(error) if error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => Err(modern.unwrap_or(error)),
                described => described,
            }
        })
    }
}

impl Describe for Vec<Group> {
    type Description = Vec<Result<GroupDescription, RequestError>>;

    /// Sends one request for hundreds of groups to each coordinator, and another for the classic ones among them.
    async fn describe(self, admin: &Admin) -> Result<Self::Description, RequestError> {
        let groups: Vec<&str> = self.iter().map(|group| group.name.as_str()).collect();
        several::ask::<Group>(admin, &groups).await
    }
}

impl Question for Group {
    type Found = GroupDescription;

    async fn ask(admin: &Admin, route: &Route, groups: &[&str]) -> Result<ByGroup<GroupDescription>, RequestError> {
        let (mut results, mut others) = (Vec::new(), Vec::new());
        match admin.once(None, route, &modern_request(groups)).await {
            Err(error) if is_unsupported(&error) => others.extend(groups.iter().map(|&group| group.to_owned())),
            reply => {
                for found in &read(&reply?)?.groups {
                    match of_modern(found) {
                        Err(error) if is_unsupported(&error) || error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => {
                            others.push(found.group_id.to_string());
                        }
                        result => results.push((found.group_id.to_string(), result)),
                    }
                }
            }
        }
        if !others.is_empty() {
            let others: Vec<&str> = others.iter().map(String::as_str).collect();
            let reply = admin.once(None, route, &classic_request(&others)).await?;
            results.extend(read(&reply)?.groups.iter().map(|found| (found.group_id.to_string(), of_classic(found))));
        }
        Ok(results)
    }
}

impl Delete for Vec<Group> {
    type Deleted = Vec<Result<(), RequestError>>;

    /// Each group is deleted by its own coordinator.
    async fn delete(self, admin: &Admin) -> Result<Self::Deleted, RequestError> {
        Ok(pipelined(self.iter().map(|group| boxed(delete(admin, group)))).await)
    }
}

impl Delete for Group {
    type Deleted = ();

    async fn delete(self, admin: &Admin) -> Result<(), RequestError> {
        only(vec![self].delete(admin).await?)
    }
}

async fn delete(admin: &Admin, group: &Group) -> Result<(), RequestError> {
    let request = DeleteGroupsRequest { groups_names: vec![group.name.as_str().into()] };
    let reply = admin.ask(&Route::Group(group.name.clone()), &request).await?;
    let response = read(&reply)?;
    let found = response.results.iter().find(|result| result.group_id == group.name);
    let found = found.ok_or_else(|| missing(group.subject()))?;
    item(group.subject(), found.error_code, found.error_message.as_deref())
}

async fn modern(admin: &Admin, group: &Group) -> Result<GroupDescription, RequestError> {
    let reply = admin.ask(&Route::Group(group.name.clone()), &modern_request(&[&group.name])).await?;
    let response = read(&reply)?;
    let found = response.groups.iter().find(|found| found.group_id == group.name);
    of_modern(found.ok_or_else(|| missing(group.subject()))?)
}

fn modern_request<'a>(groups: &[&'a str]) -> ConsumerGroupDescribeRequest<'a> {
    let group_ids = groups.iter().map(|&group| group.into()).collect();
    ConsumerGroupDescribeRequest { group_ids, ..ConsumerGroupDescribeRequest::default() }
}

fn of_modern(found: &consumer_group_describe::DescribedGroup<'_>) -> Result<GroupDescription, RequestError> {
    item(format_args!("group {}", found.group_id), found.error_code, found.error_message.as_deref())?;
    Ok(GroupDescription {
        name: found.group_id.to_string(),
        kind: CONSUMER,
        protocol: CONSUMER.to_owned(),
        state: found.group_state.to_string(),
        assignor: found.assignor_name.to_string(),
        epochs: Some((found.group_epoch, found.assignment_epoch)),
        members: found.members.iter().map(modern_member).collect(),
    })
}

async fn classic(admin: &Admin, group: &Group) -> Result<GroupDescription, RequestError> {
    let reply = admin.ask(&Route::Group(group.name.clone()), &classic_request(&[&group.name])).await?;
    let response = read(&reply)?;
    let found = response.groups.iter().find(|found| found.group_id == group.name);
    of_classic(found.ok_or_else(|| missing(group.subject()))?)
}

fn classic_request<'a>(groups: &[&'a str]) -> DescribeGroupsRequest<'a> {
    let groups = groups.iter().map(|&group| group.into()).collect();
    DescribeGroupsRequest { groups, ..DescribeGroupsRequest::default() }
}

fn of_classic(found: &describe_groups::DescribedGroup<'_>) -> Result<GroupDescription, RequestError> {
    item(format_args!("group {}", found.group_id), found.error_code, found.error_message.as_deref())?;
    if found.group_state == DEAD {
        item(format_args!("group {}", found.group_id), ErrorCode::GROUP_ID_NOT_FOUND.code(), None)?;
    }
    let is_consumer = found.protocol_type == CONSUMER;
    let members = found.members.iter().map(|member| classic_member(member, is_consumer));
    Ok(GroupDescription {
        name: found.group_id.to_string(),
        kind: CLASSIC,
        protocol: found.protocol_type.to_string(),
        state: found.group_state.to_string(),
        assignor: found.protocol_data.to_string(),
        epochs: None,
        members: members.collect::<Result<_, _>>()?,
    })
}

fn modern_member(member: &consumer_group_describe::Member<'_>) -> MemberDescription {
    let partitions = |assignment: &consumer_group_describe::Assignment<'_>| {
        let topics = assignment.topic_partitions.iter();
        let places = topics.flat_map(|topic| {
            topic.partitions.iter().map(|partition| TopicPartition::new(topic.topic_name.as_ref(), *partition))
        });
        places.collect_tree()
    };
    MemberDescription {
        id: member.member_id.to_string(),
        instance: member.instance_id.as_deref().map(str::to_owned),
        client: member.client_id.to_string(),
        host: member.client_host.to_string(),
        assigned: partitions(&member.assignment),
        target: Some(partitions(&member.target_assignment)),
        epoch: Some(member.member_epoch),
        is_modern: Some(member.member_type).filter(|kind| *kind != UNKNOWN_MEMBER).map(|kind| kind == MODERN_MEMBER),
    }
}

fn classic_member(
    member: &describe_groups::DescribedGroupMember<'_>,
    is_consumer: bool,
) -> Result<MemberDescription, RequestError> {
    let unreadable = |error| RequestError::Unreadable {
        peer: format!("member {}", member.member_id).into(),
        api: ApiKey::DescribeGroups,
        error,
    };
    let bytes: &[u8] = if is_consumer { &member.member_assignment } else { &[] };
    Ok(MemberDescription {
        id: member.member_id.to_string(),
        instance: member.group_instance_id.as_deref().map(str::to_owned),
        client: member.client_id.to_string(),
        host: member.client_host.to_string(),
        assigned: read_assignment(bytes).map_err(unreadable)?.partitions,
        target: None,
        epoch: None,
        is_modern: None,
    })
}

fn listing(group: &ListedGroup<'_>) -> GroupListing {
    GroupListing {
        name: group.group_id.to_string(),
        protocol: group.protocol_type.to_string(),
        state: group.group_state.to_string(),
        kind: group.group_type.to_string(),
    }
}
