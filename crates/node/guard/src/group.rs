//! The ledger of a writer that is only a client: the metadata of a group's offsets. It needs no right beyond reading.
//!
//! The offsets are -1, which stands for none. So the group has no lag, and no mirror or backup copies the notes.

use crate::ledger::{Ledger, LedgerError};
use crate::notes::Notes;
use ottla_client::admin::{Offsets, TopicDescription, Topics};
use ottla_client::{Client, RequestError, Route};
use ottla_host::BoxFuture;
use ottla_messages::api::Request;
use ottla_messages::offset_commit::{OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_messages::offset_fetch::{self, OffsetFetchApi, OffsetFetchRequest, OffsetFetchRequestGroup};
use ottla_wire::{ApiVersion, EncodeError, Encoder, ErrorCode};
use parking_lot::Mutex;

/// An offset is deleted with its topic, so this one is preferred.
const LASTING_TOPIC: &str = "__consumer_offsets";
const SUFFIX: &str = ".guard";

/// The notes in one group.
pub struct GroupLedger {
    client: Client,
    group: String,
    /// The topic that took the last commit. Lock order: a leaf.
    topic: Mutex<Option<TopicDescription>>,
}

/// Asks for all offsets of a group, in the layout of any version.
struct AllOffsets<'a>(&'a str);

impl Request for AllOffsets<'_> {
    type Api = OffsetFetchApi;

    fn encode(&self, out: &mut Encoder, version: ApiVersion) -> Result<(), EncodeError> {
        let group_id = self.0.into();
        let request = if version.can(offset_fetch::BATCHED) {
            let group = OffsetFetchRequestGroup { group_id, topics: None, ..OffsetFetchRequestGroup::default() };
            OffsetFetchRequest { groups: vec![group], ..OffsetFetchRequest::default() }
        } else {
            OffsetFetchRequest { group_id, topics: None, ..OffsetFetchRequest::default() }
        };
        request.encode(out, version)
    }
}

impl GroupLedger {
    /// Names the group `NAME.guard`. The name begins with `ottla-`, by which the tools find it.
    #[must_use]
    pub fn new(client: &Client, name: &str) -> GroupLedger {
        GroupLedger { client: client.clone(), group: format!("{name}{SUFFIX}"), topic: Mutex::default() }
    }

    /// Returns the name of the ledger that a group is, if it is one.
    #[must_use]
    pub fn name_in(group: &str) -> Option<&str> {
        group.strip_suffix(SUFFIX).filter(|name| name.starts_with("ottla-"))
    }

    async fn fetch(&self) -> Result<Notes, LedgerError> {
        let reply = self.client.call(&Route::Group(self.group.clone()), &AllOffsets(&self.group)).await;
        let reply = reply.map_err(|error| self.failure(&error))?;
        let response = reply.body().map_err(|error| LedgerError::Unavailable(error.to_string()))?;
        self.check(ErrorCode::from_code(
            response.groups.first().map_or(response.error_code, |group| group.error_code),
        ))?;
        let older = response.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| &partition.metadata);
        let newer = response.groups.iter().flat_map(|group| &group.topics).flat_map(|topic| &topic.partitions);
        Ok(Notes::parse(older.chain(newer.map(|partition| &partition.metadata)).filter_map(Option::as_deref)))
    }

    /// Returns false if the topic is gone, or if this user may not read it.
    async fn commit(&self, topic: &TopicDescription, text: &str) -> Result<bool, LedgerError> {
        let partition = OffsetCommitRequestPartition {
            partition_index: 0,
            committed_offset: -1,
            committed_leader_epoch: -1,
            committed_metadata: Some(text.into()),
        };
        let topic = OffsetCommitRequestTopic {
            name: topic.name.as_str().into(),
            topic_id: topic.id,
            partitions: vec![partition],
        };
        let request = OffsetCommitRequest {
            group_id: self.group.as_str().into(),
            generation_id_or_member_epoch: -1,
            topics: vec![topic],
            ..OffsetCommitRequest::default()
        };
        let reply = self.client.call(&Route::Group(self.group.clone()), &request).await;
        let reply = reply.map_err(|error| self.failure(&error))?;
        let response = reply.body().map_err(|error| LedgerError::Unavailable(error.to_string()))?;
        let result = response.topics.iter().flat_map(|topic| &topic.partitions).next();
        match result.map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |result| ErrorCode::from_code(result.error_code)) {
            ErrorCode::TOPIC_AUTHORIZATION_FAILED
            | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
            | ErrorCode::UNKNOWN_TOPIC_ID => Ok(false),
            code => self.check(code).map(|()| true),
        }
    }

    fn check(&self, code: ErrorCode) -> Result<(), LedgerError> {
        match code {
            ErrorCode::NONE => Ok(()),
            ErrorCode::GROUP_AUTHORIZATION_FAILED => Err(self.denial()),
            code => Err(LedgerError::Unavailable(format!("the group {} returns {}", self.group, code.name()))),
        }
    }

    fn failure(&self, error: &RequestError) -> LedgerError {
        if error.code() == Some(ErrorCode::GROUP_AUTHORIZATION_FAILED) {
            return self.denial();
        }
        LedgerError::Unavailable(format!("the group {}: {error}", self.group))
    }

    fn denial(&self) -> LedgerError {
        LedgerError::Denied(format!("give this user Read on the group {} and on a topic", self.group))
    }
}

impl Ledger for GroupLedger {
    fn read(&self) -> BoxFuture<'_, Result<Notes, LedgerError>> {
        Box::pin(async move {
            if let Ok(notes) = self.fetch().await {
                return Ok(notes);
            }
            // The admin client waits for a coordinator that moves or loads.
            self.client.admin().describe(Offsets::of(&self.group)).await.map_err(|error| self.failure(&error))?;
            self.fetch().await
        })
    }

    fn write<'a>(&'a self, notes: &'a Notes) -> BoxFuture<'a, Result<(), LedgerError>> {
        Box::pin(async move {
            let text = notes.text();
            let known = self.topic.lock().clone();
            if let Some(topic) = known
                && self.commit(&topic, &text).await?
            {
                return Ok(());
            }
            let mut topics = self.client.admin().list(Topics::all()).await.map_err(|error| self.failure(&error))?;
            topics.sort_by_key(|topic| topic.name != LASTING_TOPIC);
            for topic in topics {
                if self.commit(&topic, &text).await? {
                    *self.topic.lock() = Some(topic);
                    return Ok(());
                }
            }
            Err(self.denial())
        })
    }

    fn is_durable(&self) -> bool {
        false
    }
}
