//! The requests of a member, written, and their answers read.

use super::{
    Answer, Assignor, MemberError, MemberSettings, Partitions, Request, Standing, StreamsMember, Subscriber, bytes,
    streams,
};
use crate::cluster::{Metadata, RequestError};
use crate::connection::{Connection, Reply};
use crate::partition::{TopicPartition, by_topic};
use ottla_host::Monotonic;
use ottla_messages::api::{Api, ApiKey};
use ottla_messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, RequestTopicPartitions};
use ottla_messages::heartbeat::HeartbeatRequest;
use ottla_messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse};
use ottla_messages::leave_group::{self, LeaveGroupRequest, MemberIdentity};
use ottla_messages::streams_group_describe::StreamsGroupDescribeRequest;
use ottla_messages::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};
use ottla_wire::error::ErrorCode;
use ottla_wire::{ApiVersion, DecodeError, EncodeError, Uuid};
use std::sync::Arc;
use std::time::Duration;

/// One who asks the coordinator, with all that is known of it.
pub(super) struct Asker<'a> {
    pub(super) settings: &'a MemberSettings,
    /// Topics that the member reads.
    pub(super) topics: &'a [String],
    pub(super) metadata: Arc<Metadata>,
    /// The member's id in a KIP-848 group.
    pub(super) member: &'a str,
    /// Why it joins again.
    pub(super) reason: Option<&'a str>,
    /// Whether the last request has failed, so that its response may be lost.
    pub(super) has_failed: bool,
}

/// An answer, whose topics may have to be looked up.
pub(super) enum Told {
    Answer(Answer),
    /// An assignment by topic ids, some of which metadata does not know yet.
    Heartbeat {
        epoch: i32,
        interval: Duration,
        assignment: Vec<(Uuid, Vec<i32>)>,
    },
}

impl Asker<'_> {
    /// Sends a request to the coordinator and reads the answer.
    pub(super) async fn ask(
        &self,
        connection: &Connection,
        request: &Request,
        deadline: Monotonic,
    ) -> Result<Told, MemberError> {
        let answer = match request {
            Request::Join { member, generation, owned, last } => {
                let standing = Standing { topics: self.topics, owned, generation: *generation, last };
                let request = self.join(member, &standing)?;
                let reply = connection.call(&request, None, deadline).await.map_err(RequestError::from)?;
                joined(&read(connection, &reply)?, self.settings)?
            }
            Request::Sync { member, generation, protocol, assignments } => {
                let assignments = assignments.iter().map(|(member, assignment)| SyncGroupRequestAssignment {
                    member_id: member.as_str().into(),
                    assignment: assignment.into(),
                });
                let request = SyncGroupRequest {
                    group_id: self.settings.group.as_str().into(),
                    generation_id: *generation,
                    member_id: member.as_str().into(),
                    group_instance_id: self.instance(),
                    protocol_type: Some(self.settings.protocol_type().into()),
                    protocol_name: Some(protocol.as_str().into()),
                    assignments: assignments.collect(),
                };
                let reply = connection.call(&request, None, deadline).await.map_err(RequestError::from)?;
                let response = read(connection, &reply)?;
                match ErrorCode::from_code(response.error_code) {
                    ErrorCode::NONE => {
                        let share = self.share(&response.assignment)?;
                        self.learn(protocol, &share, *generation);
                        Answer::Synced(share.partitions)
                    }
                    error => refused(error),
                }
            }
            Request::Beat { member, generation } => {
                let request = HeartbeatRequest {
                    group_id: self.settings.group.as_str().into(),
                    generation_id: *generation,
                    member_id: member.as_str().into(),
                    group_instance_id: self.instance(),
                };
                let reply = connection.call(&request, None, deadline).await.map_err(RequestError::from)?;
                match ErrorCode::from_code(read(connection, &reply)?.error_code) {
                    ErrorCode::NONE => Answer::Beaten,
                    error => refused(error),
                }
            }
            Request::Heartbeat { epoch, owned, .. } if let Some(member) = &self.settings.streams => {
                self.streams_heartbeat(connection, &**member, (*epoch, owned.as_ref()), deadline).await?
            }
            Request::Heartbeat { epoch, owned, subscribe } => {
                let request = self.heartbeat(*epoch, owned.as_ref(), *subscribe);
                let reply = connection.call(&request, None, deadline).await.map_err(RequestError::from)?;
                return self.beaten(&read(connection, &reply)?);
            }
            Request::Leave { member } => {
                let request = self.leave(member, connection);
                connection.call(&request, None, deadline).await.map_err(RequestError::from)?;
                Answer::Beaten
            }
            Request::Assign { .. } => unreachable!("the member itself shares out the partitions"),
        };
        Ok(Told::Answer(answer))
    }

    async fn streams_heartbeat(
        &self,
        connection: &Connection,
        member: &dyn StreamsMember,
        (epoch, owned): (i32, Option<&Partitions>),
        deadline: Monotonic,
    ) -> Result<Answer, MemberError> {
        let mut request = streams::heartbeat(self.settings, self.member, epoch);
        if epoch >= 0 {
            member.report(&mut request, owned);
        }
        let reply = connection.call(&request, None, deadline).await.map_err(RequestError::from)?;
        let mut response = read(connection, &reply)?;
        // The coordinator sends an assignment only once, even if the response with it is lost.
        if self.has_failed && epoch > 0 && response.error_code == 0 && response.active_tasks.is_none() {
            let request = StreamsGroupDescribeRequest { group_ids: vec![request.group_id], ..Default::default() };
            let described = connection.call(&request, None, deadline).await.map_err(RequestError::from)?;
            streams::add_assignment(&mut response, &read(connection, &described)?, self.member);
        }
        streams::answer(&self.settings.group, member, &response)
    }

    /// Hands the share of this member to its assignor.
    fn learn(&self, protocol: &str, share: &super::Share, generation: i32) {
        if let Some(assignor) = self.settings.assignors.iter().find(|assignor| assignor.name() == protocol) {
            assignor.assigned(share, generation);
        }
    }

    fn share(&self, assignment: &[u8]) -> Result<super::Share, MemberError> {
        if !self.settings.is_raw() {
            return bytes::read_assignment(assignment).map_err(foreign);
        }
        let partitions = Partitions::from([TopicPartition::new(self.settings.group.as_str(), 0)]);
        Ok(super::Share { partitions, user_data: assignment.to_vec() })
    }

    fn instance(&self) -> Option<std::borrow::Cow<'_, str>> {
        self.settings.instance.as_deref().map(Into::into)
    }

    fn join<'r>(&'r self, member: &'r str, standing: &Standing<'_>) -> Result<JoinGroupRequest<'r>, MemberError> {
        let rack = self.settings.rack.as_deref();
        let protocol = |assignor: &'r Arc<dyn Assignor>| -> Result<JoinGroupRequestProtocol<'r>, EncodeError> {
            let metadata = if assignor.is_raw() {
                assignor.user_data(standing).unwrap_or_default().into()
            } else {
                bytes::subscription(&**assignor, standing, rack)?.into()
            };
            Ok(JoinGroupRequestProtocol { name: assignor.name().into(), metadata })
        };
        let protocols: Result<_, EncodeError> = self.settings.assignors.iter().map(protocol).collect();
        Ok(JoinGroupRequest {
            group_id: self.settings.group.as_str().into(),
            session_timeout_ms: millis(self.settings.session_timeout),
            rebalance_timeout_ms: millis(self.settings.poll_interval),
            member_id: member.into(),
            group_instance_id: self.instance(),
            protocol_type: self.settings.protocol_type().into(),
            protocols: protocols.map_err(|error| RequestError::from(crate::connection::CallError::Encode(error)))?,
            reason: self.reason.map(Into::into),
        })
    }

    fn heartbeat(&self, epoch: i32, owned: Option<&Partitions>, subscribe: bool) -> ConsumerGroupHeartbeatRequest<'_> {
        let is_joining = epoch == 0;
        let names = || self.topics.iter().map(|topic| topic.as_str().into()).collect();
        ConsumerGroupHeartbeatRequest {
            group_id: self.settings.group.as_str().into(),
            member_id: self.member.into(),
            member_epoch: epoch,
            instance_id: self.instance(),
            rack_id: self.settings.rack.as_deref().filter(|_| is_joining).map(Into::into),
            rebalance_timeout_ms: if is_joining || (subscribe && owned.is_some()) {
                millis(self.settings.poll_interval)
            } else {
                -1
            },
            subscribed_topic_names: subscribe.then(names),
            server_assignor: self.settings.remote_assignor.as_deref().filter(|_| subscribe).map(Into::into),
            topic_partitions: owned.map(|owned| self.by_id(owned)),
            ..Default::default()
        }
    }

    fn beaten(
        &self,
        response: &ottla_messages::consumer_group_heartbeat::ConsumerGroupHeartbeatResponse<'_>,
    ) -> Result<Told, MemberError> {
        let error = ErrorCode::from_code(response.error_code);
        if error.is_error() {
            return Ok(Told::Answer(refused(error)));
        }
        let epoch = response.member_epoch;
        let interval = Duration::from_millis(u64::try_from(response.heartbeat_interval_ms).unwrap_or_default());
        Ok(match &response.assignment {
            None => Told::Answer(Answer::Heartbeat { epoch, interval, assignment: None }),
            Some(assignment) => {
                let topics = assignment.topic_partitions.iter();
                let assignment = topics.map(|topic| (topic.topic_id, topic.partitions.clone())).collect();
                Told::Heartbeat { epoch, interval, assignment }
            }
        })
    }

    fn by_id(&self, partitions: &Partitions) -> Vec<RequestTopicPartitions> {
        let topics = by_topic(partitions.iter().map(|place| (place, ()))).into_iter();
        let known = topics.filter_map(|(topic, partitions)| Some((self.metadata.topic(topic)?.id, partitions)));
        known
            .map(|(topic_id, partitions)| RequestTopicPartitions {
                topic_id,
                partitions: partitions.into_iter().map(|(partition, ())| partition).collect(),
            })
            .collect()
    }

    fn leave<'r>(&'r self, member: &'r str, connection: &Connection) -> LeaveGroupRequest<'r> {
        let group_id = self.settings.group.as_str().into();
        let versions = connection.versions(ApiKey::LeaveGroup);
        if versions.is_none_or(|versions| !ApiVersion(versions.max).can(leave_group::BATCHED)) {
            return LeaveGroupRequest { group_id, member_id: member.into(), ..Default::default() };
        }
        let identity = MemberIdentity {
            member_id: member.into(),
            group_instance_id: self.instance(),
            reason: Some("the consumer is being closed".into()),
        };
        LeaveGroupRequest { group_id, members: vec![identity], ..Default::default() }
    }
}

fn joined(response: &JoinGroupResponse<'_>, settings: &MemberSettings) -> Result<Answer, MemberError> {
    let error = ErrorCode::from_code(response.error_code);
    if error.is_error() {
        return Ok(Answer::Refused { error, member: response.member_id.to_string() });
    }
    let subscriber = if settings.is_raw() { bytes::raw_subscriber } else { bytes::subscriber };
    let members = || response.members.iter().map(subscriber).collect::<Result<Vec<Subscriber>, _>>();
    // A static leader that comes back keeps the assignment that the coordinator has.
    let leads = response.leader == response.member_id && !response.skip_assignment;
    Ok(Answer::Joined {
        member: response.member_id.to_string(),
        generation: response.generation_id,
        protocol: response.protocol_name.as_deref().unwrap_or_default().to_owned(),
        members: if leads { Some(members().map_err(foreign)?) } else { None },
    })
}

/// Names the partitions of an assignment. Returns None if a topic is not known.
pub(super) fn named(metadata: &Metadata, assignment: &[(Uuid, Vec<i32>)]) -> Option<Partitions> {
    let mut partitions = Partitions::new();
    for (id, numbers) in assignment {
        let topic = metadata.topic_of(*id)?;
        partitions.extend(numbers.iter().map(|number| TopicPartition::new(&*topic.name, *number)));
    }
    Some(partitions)
}

fn read<'r, A: Api>(connection: &Connection, reply: &'r Reply<A>) -> Result<A::Response<'r>, RequestError> {
    reply.body().map_err(|error| RequestError::Unreadable { peer: connection.peer().into(), api: A::KEY, error })
}

fn foreign(error: DecodeError) -> MemberError {
    MemberError::Foreign(error)
}

fn refused(error: ErrorCode) -> Answer {
    Answer::Refused { error, member: String::new() }
}

fn millis(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}
