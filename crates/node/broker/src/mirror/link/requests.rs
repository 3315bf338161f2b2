//! The requests of a link. They are a consumer's, in the newest version that the source has.

use super::held::{Around, Held};
use ottla_client::{Connection, Reply};
use ottla_log::epochs::EpochEnd;
use ottla_messages::api::ApiKey;
use ottla_messages::api::Request;
use ottla_messages::fetch::{self, FetchPartition, FetchRequest, FetchTopic, ForgottenTopic, PartitionData};
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ottla_messages::metadata::MetadataRequest;
use ottla_messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use ottla_mirror::partition::SourceLog;
use ottla_mirror::status::Trouble;
use ottla_replica::fetch::Request as Wanted;
use ottla_wire::ids::{LeaderEpoch, Offset};
use ottla_wire::{ApiVersion, ErrorCode, Uuid};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

/// Time for a response, which may be large and come from far away.
const RESPONSE_MAX: Duration = Duration::from_secs(30);
/// The replica id of consumers.
const CONSUMER: i32 = -1;
/// The timestamp that stands for the log start.
const EARLIEST: i64 = -2;
/// The size limit of a probe, and the time that the source has to find a batch.
const PROBE_BYTES: i32 = 1 << 16;
const PROBE_WAIT_MS: i32 = 100;

/// The result of a partition that was asked about, but is missing from the response.
pub(super) const UNANSWERED: ErrorCode = ErrorCode::UNKNOWN_SERVER_ERROR;

/// Results by topic and partition.
pub(super) struct Results<T>(BTreeMap<(String, i32), Result<T, ErrorCode>>);

impl<T: Copy> Results<T> {
    fn new() -> Results<T> {
        Results(BTreeMap::new())
    }

    fn insert(&mut self, topic: &str, partition: i32, result: Result<T, ErrorCode>) {
        self.0.insert((topic.to_owned(), partition), result);
    }

    /// A result is never removed, because a partition is held twice after two quick changes of its state.
    pub(super) fn of(&self, held: &Held) -> Option<Result<T, ErrorCode>> {
        let partition = &held.copy.partition;
        self.0.get(&(partition.topic().to_string(), partition.index().0)).copied()
    }
}

/// How the source names a topic.
pub(super) struct Named {
    pub(super) name: Arc<str>,
    pub(super) id: Uuid,
}

pub(super) fn unreachable(error: &dyn Display) -> Trouble {
    Trouble::new(
        format!("A broker of the source does not respond as expected: {error}."),
        "Check that it runs, and that every broker here reaches its advertised address.",
    )
}

/// Explains an error that the source has for one partition.
pub(super) fn refused(code: ErrorCode) -> Trouble {
    let remedy = match code {
        ErrorCode::TOPIC_AUTHORIZATION_FAILED => "Allow the mirror's login Read and Describe on the topic there.",
        _ => "It is tried again. If this lasts, check the state of the source.",
    };
    Trouble::new(format!("The source refuses to serve the partition: {}.", code.name()), remedy)
}

pub(super) async fn call<R: Request>(
    around: &Around,
    connection: &Connection,
    request: &R,
    version: Option<ApiVersion>,
) -> Result<Reply<R::Api>, Trouble> {
    connection
        .call(request, version, around.host.clock.monotonic() + RESPONSE_MAX)
        .await
        .map_err(|error| unreachable(&error))
}

/// Returns the id of the cluster that a connection leads to. An address may pass to another cluster at any time.
pub(super) async fn cluster_id(around: &Around, connection: &Connection) -> Result<String, Trouble> {
    let request = MetadataRequest { topics: Some(Vec::new()), ..MetadataRequest::default() };
    let reply = call(around, connection, &request, None).await?;
    Ok(reply.body().map_err(|error| unreachable(&error))?.cluster_id.unwrap_or_default().into_owned())
}

fn result<T>(code: i16, value: T) -> Result<T, ErrorCode> {
    if code == 0 { Ok(value) } else { Err(ErrorCode::from_code(code)) }
}

/// Asks where an epoch ends in each partition. Only a partition that was not asked about has no result.
pub(super) async fn epoch_ends(
    around: &Around,
    connection: &Connection,
    asked: &[&Held],
) -> Result<Results<EpochEnd>, Trouble> {
    let mut topics: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    let mut ends = Results::new();
    for held in asked {
        let Some(Some(epoch)) = held.decide(|follower, log| follower.question(log)) else { continue };
        let (partition, current_leader_epoch) = (held.copy.partition.index().0, held.route.epoch.0);
        let one = OffsetForLeaderPartition { partition, current_leader_epoch, leader_epoch: epoch.0 };
        topics.entry(held.copy.partition.topic()).or_default().push(one);
        ends.insert(held.copy.partition.topic(), partition, Err(UNANSWERED));
    }
    if topics.is_empty() || connection.versions(ApiKey::OffsetForLeaderEpoch).is_none() {
        return Ok(Results::new());
    }
    let topics = topics.into_iter().map(|(name, partitions)| OffsetForLeaderTopic { topic: name.into(), partitions });
    let request = OffsetForLeaderEpochRequest { replica_id: CONSUMER, topics: topics.collect() };
    let reply = call(around, connection, &request, None).await?;
    for topic in reply.body().map_err(|error| unreachable(&error))?.topics {
        for one in topic.partitions {
            let end = EpochEnd { epoch: LeaderEpoch(one.leader_epoch), end: Offset(one.end_offset) };
            ends.insert(&topic.topic, one.partition, result(one.error_code, end));
        }
    }
    Ok(ends)
}

/// Returns None if the source cannot say where an epoch ends.
pub(super) fn known_end(result: Option<Result<EpochEnd, ErrorCode>>) -> Result<Option<EpochEnd>, ErrorCode> {
    match result.transpose() {
        // Before Kafka 2.3 only brokers may ask.
        Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED) => Ok(None),
        end => Ok(end?.filter(|end| end.epoch.0 >= 0 && end.end >= Offset(0))),
    }
}

/// Asks for the log start of each partition.
pub(super) async fn starts(
    around: &Around,
    connection: &Connection,
    asked: &[Held],
) -> Result<Results<Offset>, Trouble> {
    let mut topics: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for held in asked {
        let (partition_index, current_leader_epoch) = (held.copy.partition.index().0, held.route.epoch.0);
        let one = ListOffsetsPartition { partition_index, current_leader_epoch, timestamp: EARLIEST };
        topics.entry(held.copy.partition.topic()).or_default().push(one);
    }
    let topics = topics.into_iter().map(|(name, partitions)| ListOffsetsTopic { name: name.into(), partitions });
    let request =
        ListOffsetsRequest { replica_id: CONSUMER, topics: topics.collect(), ..ListOffsetsRequest::default() };
    let reply = call(around, connection, &request, None).await?;
    let mut starts = Results::new();
    for topic in reply.body().map_err(|error| unreachable(&error))?.topics {
        for one in topic.partitions {
            starts.insert(&topic.name, one.partition_index, result(one.error_code, Offset(one.offset)));
        }
    }
    Ok(starts)
}

/// Returns the source's offsets in a response.
pub(super) fn source_log(data: &PartitionData<'_>) -> SourceLog {
    SourceLog {
        start: Offset(data.log_start_offset),
        stable: Offset(data.last_stable_offset),
        watermark: Offset(data.high_watermark),
    }
}

/// Fetches the first batches of one partition, outside of the session. Returns the source's offsets if it has no batch.
pub(super) async fn probe(
    around: &Around,
    connection: &Connection,
    held: &Held,
    from: Offset,
    version: ApiVersion,
) -> Result<Option<SourceLog>, Trouble> {
    let reply = call(around, connection, &probe_request(held, from), Some(version)).await?;
    let response = reply.body().map_err(|error| unreachable(&error))?;
    let Some(data) = response.responses.first().and_then(|topic| topic.partitions.first()) else { return Ok(None) };
    let is_served = data.error_code == 0 && data.preferred_read_replica < 0 && response.throttle_time_ms == 0;
    let is_empty = data.high_watermark >= 0 && data.records.is_none_or(|records| records.bytes().is_empty());
    Ok((is_served && is_empty).then(|| source_log(data)))
}

fn probe_request(held: &Held, from: Offset) -> FetchRequest<'_> {
    let partitions = vec![FetchPartition {
        partition: held.copy.partition.index().0,
        current_leader_epoch: held.route.epoch.0,
        fetch_offset: from.0,
        partition_max_bytes: PROBE_BYTES,
        ..FetchPartition::default()
    }];
    let topic =
        FetchTopic { topic: (&**held.copy.partition.topic()).into(), topic_id: held.route.topic_id, partitions };
    FetchRequest {
        replica_id: CONSUMER,
        max_wait_ms: PROBE_WAIT_MS,
        min_bytes: 1,
        topics: vec![topic],
        ..FetchRequest::default()
    }
}

/// Builds a fetch with `read_uncommitted`. `names` has the source's name for each of our topic ids.
pub(super) fn fetch<'a>(
    around: &Around,
    wanted: &Wanted,
    names: &'a BTreeMap<Uuid, Named>,
    version: ApiVersion,
    wait: Duration,
) -> FetchRequest<'a> {
    // A throttled mirror takes a second's share at a time, and not a burst with a long pause.
    let share =
        around.throttles.mirror_limit().map_or(i32::MAX, |limit| i32::try_from(limit.max(1)).unwrap_or(i32::MAX));
    let mut request = FetchRequest {
        replica_id: CONSUMER,
        max_wait_ms: wait.as_millis() as i32,
        min_bytes: 1,
        max_bytes: around.bytes_max.min(share),
        session_id: wanted.session_id,
        session_epoch: wanted.session_epoch,
        ..FetchRequest::default()
    };
    for wants in wanted.wants.chunk_by(|one, other| one.partition.topic == other.partition.topic) {
        let Some(named) = names.get(&wants[0].partition.topic) else { continue };
        let partitions = wants.iter().map(|want| FetchPartition {
            partition: want.partition.index.0,
            current_leader_epoch: want.epoch.0,
            fetch_offset: want.at.end.0,
            last_fetched_epoch: want
                .at
                .last_epoch
                .filter(|_| version.can(fetch::DIVERGING_EPOCH))
                .map_or(-1, |epoch| epoch.0),
            partition_max_bytes: around.partition_bytes_max,
            ..FetchPartition::default()
        });
        request.topics.push(FetchTopic {
            topic: (&*named.name).into(),
            topic_id: named.id,
            partitions: partitions.collect(),
        });
    }
    for forgotten in wanted.forgotten.chunk_by(|one, other| one.topic == other.topic) {
        let Some(named) = names.get(&forgotten[0].topic) else { continue };
        let partitions = forgotten.iter().map(|one| one.index.0).collect();
        request.forgotten_topics_data.push(ForgottenTopic {
            topic: (&*named.name).into(),
            topic_id: named.id,
            partitions,
        });
    }
    request
}
