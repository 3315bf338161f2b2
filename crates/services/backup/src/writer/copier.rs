//! Fetches as a consumer with `read_uncommitted`, and streams the batches into one pack.

use super::task::{Fetched, Phase, Task};
use crate::archive::Archive;
use crate::error::BackupError;
use crate::format::pack::{CHUNK_BYTES, Chunk, Pack};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use ottla_client::{Client, Connection, Route};
use ottla_host::CollectTree;
use ottla_messages::api::ApiKey;
use ottla_messages::fetch::{self, FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use ottla_wire::ids::BrokerId;
use ottla_wire::{ApiVersion, ErrorCode, Uuid};
use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;
use tokio::sync::mpsc;

/// A pack ends with the response that passes this size, or this time.
const PACK_BYTES: usize = 128 << 20;
const PACK_TIME: Duration = Duration::from_secs(20);
const RESPONSE_BYTES: i32 = 4 << 20;
const RESPONSE_TIME: Duration = Duration::from_secs(15);
/// The time that a broker gets to read remote records.
const REMOTE_WAIT_MS: i32 = 5000;
const PARTITIONS_PER_FETCH: usize = 1000;
/// Chunks that wait for the store while the next fetch is under way.
const CHUNKS_QUEUED: usize = 4;

/// The connections of one writer.
pub(super) struct Copier {
    archive: Archive,
    client: Client,
    connections: BTreeMap<i32, Connection>,
}

impl Copier {
    pub(super) fn new(archive: &Archive, client: &Client) -> Copier {
        Copier { archive: archive.clone(), client: client.clone(), connections: BTreeMap::new() }
    }

    /// Advances the tasks by one pack for the state `number`. After an error, the tasks are ahead of the store and must be dropped.
    pub(super) async fn fill_pack(&mut self, number: u64, tasks: &mut [Task]) -> Result<Option<Pack>, BackupError> {
        let (sender, mut receiver) = mpsc::channel(CHUNKS_QUEUED);
        let archive = self.archive.clone();
        let chunks = Box::pin(stream::poll_fn(move |cx| receiver.poll_recv(cx)));
        futures_util::future::join(archive.write_pack(number, chunks), self.fetch_all(tasks, sender)).await.0
    }

    /// Advances the tasks as far as one pack would, and returns their batches.
    pub(super) async fn read(&mut self, tasks: &mut [Task]) -> Vec<Chunk> {
        let (sender, mut receiver) = mpsc::channel(CHUNKS_QUEUED);
        let chunks = stream::poll_fn(move |cx| receiver.poll_recv(cx)).collect();
        futures_util::future::join(chunks, self.fetch_all(tasks, sender)).await.0
    }

    async fn fetch_all(&mut self, tasks: &mut [Task], chunks: mpsc::Sender<Chunk>) {
        let clock = self.archive.host().clock.clone();
        let deadline = clock.monotonic() + PACK_TIME;
        let mut bytes = 0;
        while bytes < PACK_BYTES && clock.monotonic() < deadline {
            let Some(leader) = tasks.iter().find(|task| task.is_open()).map(|task| task.leader) else { return };
            let mut led: Vec<&mut Task> =
                tasks.iter_mut().filter(|task| task.is_open() && task.leader == leader).collect();
            let count = led.len().min(PARTITIONS_PER_FETCH);
            let fetched = self.fetch(leader, &mut led[..count]).await.unwrap_or_else(|error| {
                led.iter_mut().for_each(|task| task.phase = Phase::Failed(error.to_string()));
                Vec::new()
            });
            for chunk in fetched {
                bytes += chunk.batches.len();
                if chunks.send(chunk).await.is_err() {
                    return;
                }
            }
        }
    }

    async fn fetch(
        &mut self,
        leader: i32,
        tasks: &mut [&mut Task],
    ) -> Result<Vec<Chunk>, Box<dyn Error + Send + Sync>> {
        let host = self.archive.host();
        let connection = match self.connections.remove(&leader).filter(Connection::is_open) {
            Some(connection) => connection,
            None => Box::pin(self.client.open(&Route::Broker(BrokerId(leader)))).await?,
        };
        let newest = connection.versions(ApiKey::Fetch).map_or(0, |both| both.max);
        let lacks_ids = tasks.iter().any(|task| topic_id(task).is_zero());
        let version = ApiVersion(if lacks_ids { newest.min(fetch::TOPIC_IDS.since - 1) } else { newest });
        let reply =
            connection.call(&request(tasks, version), Some(version), host.clock.monotonic() + RESPONSE_TIME).await?;
        self.connections.insert(leader, connection);
        let response = reply.body()?;
        let pause = Duration::from_millis(u64::try_from(response.throttle_time_ms).unwrap_or(0));
        if response.responses.is_empty() && pause.is_zero() {
            return Err(format!("its leader responds with {}", ErrorCode::from_code(response.error_code).name()).into());
        }
        let chunks = take_in(&response, reply.frame(), tasks);
        if !pause.is_zero() {
            host.sleep(pause.min(PACK_TIME)).await;
        }
        Ok(chunks)
    }
}

fn topic_id(task: &Task) -> Uuid {
    Uuid::parse(&task.topic_id).unwrap_or_default()
}

fn request<'a>(tasks: &'a [&mut Task], version: ApiVersion) -> FetchRequest<'a> {
    let wants_records = |task: &Task| task.phase == Phase::Copying && task.cursor.end < task.target;
    let partition = |task: &&mut Task| FetchPartition {
        partition: task.partition,
        current_leader_epoch: task.epoch,
        fetch_offset: task.fetch_offset(),
        last_fetched_epoch: if version.can(fetch::DIVERGING_EPOCH) { task.last_epoch() } else { -1 },
        partition_max_bytes: CHUNK_BYTES as i32,
        ..FetchPartition::default()
    };
    let topic = |tasks: &'a [&mut Task]| FetchTopic {
        topic: tasks[0].topic.as_str().into(),
        topic_id: topic_id(tasks[0]),
        partitions: tasks.iter().map(partition).collect(),
    };
    // A compacted topic has no remote records, and may have no batch to wait for.
    let may_wait = tasks.iter().any(|task| wants_records(task) && !task.is_compacted);
    FetchRequest {
        max_wait_ms: if may_wait { REMOTE_WAIT_MS } else { 0 },
        min_bytes: 1,
        max_bytes: RESPONSE_BYTES,
        topics: tasks.chunk_by(|one, other| one.topic == other.topic).map(topic).collect(),
        ..FetchRequest::default()
    }
}

fn take_in(response: &FetchResponse<'_>, frame: &Bytes, tasks: &mut [&mut Task]) -> Vec<Chunk> {
    let all = response.responses.iter().flat_map(|topic| topic.partitions.iter().map(move |data| (topic, data)));
    let by_place: BTreeMap<_, _> =
        all.map(|(topic, data)| ((&*topic.topic, topic.topic_id, data.partition_index), data)).collect_tree();
    let is_final = response.has_no_result();
    let mut chunks = Vec::new();
    for task in tasks {
        let found = by_place.get(&("", topic_id(task), task.partition));
        let Some(data) = found.or_else(|| by_place.get(&(task.topic.as_str(), Uuid::ZERO, task.partition))).copied()
        else {
            continue;
        };
        match ErrorCode::from_code(data.error_code) {
            ErrorCode::NONE if data.diverging_epoch.epoch >= 0 => task.phase = Phase::Truncated,
            ErrorCode::NONE => {
                let batches = frame.slice_ref(data.records.map(|records| records.bytes()).unwrap_or_default());
                chunks.extend(task.fetched(&Fetched { batches, watermark: data.high_watermark, is_final }));
            }
            ErrorCode::OFFSET_OUT_OF_RANGE => task.out_of_range(),
            ErrorCode::TOPIC_AUTHORIZATION_FAILED => task.phase = Phase::Forbidden,
            code => task.phase = Phase::Failed(format!("its leader responds with {}", code.name())),
        }
    }
    chunks
}

#[cfg(test)]
mod tests {
    use super::{Bytes, FetchResponse, Phase, Task, take_in};
    use ottla_messages::fetch::{FetchableTopicResponse, PartitionData};

    #[test]
    fn redirect_does_not_end_the_copy_of_a_compacted_log() {
        for (preferred_read_replica, phase) in [(2, Phase::Copying), (-1, Phase::Done)] {
            let mut task = Task { topic: "t".into(), is_compacted: true, target: 5, ..Task::default() };
            task.begin();
            let partitions = vec![PartitionData { high_watermark: 5, preferred_read_replica, ..Default::default() }];
            let responses = vec![FetchableTopicResponse { topic: "t".into(), partitions, ..Default::default() }];
            take_in(&FetchResponse { responses, ..FetchResponse::default() }, &Bytes::new(), &mut [&mut task]);
            assert_eq!(task.phase, phase);
        }
    }
}
