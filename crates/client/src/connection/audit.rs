//! How Ottla's own servers write their events to a partition of the audit topic.

use super::Connection;
use ottla_auth::audit::{Destination, Record, TOPIC, WRITER_ID};
use ottla_host::{BoxFuture, Host};
use ottla_messages::metadata::MetadataRequest;
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::{Codec, Compression};
use ottla_wire::ids::Offset;
use ottla_wire::{ErrorCode, Records, Uuid};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

const COMMIT_MAX_MS: i32 = 5_000;
const RESPONSE_MAX: Duration = Duration::from_secs(7);

/// The leader of a partition of the audit topic.
pub struct Leader {
    /// A connection that only the writer uses, so that a stuck write delays no other request.
    pub connection: Connection,
    /// The id of the topic.
    pub topic_id: Uuid,
}

/// A server's way to the leaders.
pub trait Leaders: Send + Sync {
    /// Connects to the leader of a partition. The error is a text for the operator.
    fn connect(&self, index: i32) -> BoxFuture<'_, Result<Leader, String>>;
}

/// Writes one partition with `acks=all`.
pub struct Writer {
    host: Host,
    leaders: Arc<dyn Leaders>,
    index: i32,
    /// The leader of the latest write, if that has succeeded, with the id of its cluster. Lock order: a leaf.
    kept: Mutex<Option<(Leader, String)>>,
}

impl Destination for Writer {
    fn write<'a>(&'a self, records: &'a [Record]) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let kept = self.kept.lock().take();
            let (leader, cluster_id) = match kept {
                Some(kept) => kept,
                None => self.connect().await?,
            };
            self.produce(&leader, &self.batch(records, &cluster_id)?).await?;
            *self.kept.lock() = Some((leader, cluster_id));
            Ok(())
        })
    }
}

impl Writer {
    /// Returns a writer that connects at its first write.
    pub fn new(host: &Host, leaders: Arc<dyn Leaders>, index: i32) -> Writer {
        Writer { host: host.clone(), leaders, index, kept: Mutex::default() }
    }

    async fn connect(&self) -> Result<(Leader, String), String> {
        let leader = self.leaders.connect(self.index).await?;
        let request = MetadataRequest { topics: Some(Vec::new()), ..MetadataRequest::default() };
        let reply = leader.connection.call(&request, None, self.host.clock.monotonic() + RESPONSE_MAX).await;
        let reply = reply.map_err(|error| error.to_string())?;
        let cluster_id = reply.body().map_err(|error| error.to_string())?.cluster_id;
        Ok((leader, cluster_id.ok_or("its leader does not name its cluster")?.into_owned()))
    }

    fn batch(&self, records: &[Record], cluster_id: &str) -> Result<Vec<u8>, String> {
        let timestamp = self.host.clock.wall().0;
        let mut builder = BatchBuilder::new(Offset(0)).compression(Compression::of(Codec::Gzip));
        for event in records {
            let value = event.value_in(cluster_id);
            let record =
                NewRecord { timestamp, key: Some(event.key.as_bytes()), value: Some(value.as_bytes()), headers: &[] };
            builder.append(&record).map_err(|error| error.to_string())?;
        }
        Ok(builder.finish())
    }

    async fn produce(&self, leader: &Leader, batch: &[u8]) -> Result<(), String> {
        let partition_data = vec![PartitionProduceData { index: self.index, records: Some(Records::Bytes(batch)) }];
        let topic_data = vec![TopicProduceData { name: TOPIC.into(), topic_id: leader.topic_id, partition_data }];
        let request = ProduceRequest {
            transactional_id: Some(WRITER_ID.into()),
            acks: -1,
            timeout_ms: COMMIT_MAX_MS,
            topic_data,
        };
        let reply = leader.connection.call(&request, None, self.host.clock.monotonic() + RESPONSE_MAX).await;
        let reply = reply.map_err(|error| error.to_string())?;
        let response = reply.body().map_err(|error| error.to_string())?;
        let written = response.responses.first().and_then(|topic| topic.partition_responses.first());
        match written.map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |written| ErrorCode::from_code(written.error_code)) {
            ErrorCode::NONE => Ok(()),
            ErrorCode::TOPIC_AUTHORIZATION_FAILED => {
                Err(format!("this login needs an ACL for Write that names {TOPIC}"))
            }
            code => Err(format!("its leader responds with {}", code.name())),
        }
    }
}
