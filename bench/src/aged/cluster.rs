//! Builds an old cluster of one node: moved log starts, many leader epochs, compacted topics, groups, users and ACLs.

use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use ottla_client::admin::{Acl, Operation, Records, ResourceKind};
use ottla_client::{Admin, RequestError, Topic, TopicPartition, Wait};
use ottla_messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, ScramCredentialUpsertion,
};
use ottla_messages::api::ApiKey;
use ottla_messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use ottla_messages::find_coordinator::FindCoordinatorRequest;
use ottla_messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic, OffsetCommitResponse,
};
use ottla_messages::produce::ProduceResponse;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;
use ottla_wire::{ApiVersion, Cursor};

use crate::failure::{Result, accept, said};
use crate::protocol::{Client, frame, topics};
use crate::server::{Kind, Server};

/// Objects in one request.
pub(super) const AT_ONCE: usize = 500;
/// One of so many topics is compacted.
pub(super) const COMPACTED_EVERY: usize = 4;
/// One of so many groups has a member that subscribes by a pattern.
const PATTERN_EVERY: usize = 50;
pub(super) const READY_WITHIN: Duration = Duration::from_secs(600);
const OWN_USER: &str = "User:ANONYMOUS";

const SETTINGS: &[(&str, &str)] = &[
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("allow.everyone.if.no.acl.found", "true"),
    ("group.consumer.max.session.timeout.ms", "3600000"),
    ("group.consumer.session.timeout.ms", "3600000"),
    ("log.cleaner.dedupe.buffer.size", "4194304"),
];

/// A running node with its clients.
pub(super) struct AgedCluster {
    pub(super) server: Server,
    pub(super) client: Client,
    pub(super) admin: Admin,
    /// The number of its topics, groups, users and ACLs.
    pub(super) size: usize,
}

pub(super) fn topic_name(number: usize) -> String {
    format!("aged.team{}.orders.v{number}", number % 200)
}

pub(super) fn acl(number: usize) -> Acl {
    Acl::allow(format!("User:app{number}")).to(Operation::Write).on(ResourceKind::Topic, topic_name(number))
}

/// Fails unless every part of a request has succeeded.
pub(super) fn all_done<T>(
    results: std::result::Result<Vec<std::result::Result<T, RequestError>>, RequestError>,
) -> Result<()> {
    results.map_err(said)?.into_iter().try_for_each(|result| result.map(drop).map_err(said))
}

/// Divides the numbers below `size` into requests.
pub(super) fn portions(size: usize) -> impl Iterator<Item = Range<usize>> {
    (0..size).step_by(AT_ONCE).map(move |first| first..size.min(first + AT_ONCE))
}

/// Repeats a request while it fails with a retriable code.
fn until_accepted(what: &str, mut request: impl FnMut() -> Result<i16>) -> Result<()> {
    let deadline = Instant::now() + READY_WITHIN;
    while let Err(error) = accept(|| what.to_owned(), request()?) {
        topics::retry(error, deadline)?;
        std::thread::sleep(Duration::from_millis(50));
    }
    Ok(())
}

impl AgedCluster {
    pub(super) fn build(kind: Kind, folder: &Path, size: usize, epochs: u8) -> Result<AgedCluster> {
        let mut server = Server::prepare_with(kind, folder, &[kind.settings(), SETTINGS].concat())?;
        server.format()?;
        server.start()?;
        let admin = ottla_client::Client::connect(&server.address().to_string()).wait().map_err(said)?.admin();
        let mut cluster = AgedCluster { client: server.connect()?, server, admin, size };
        cluster.create_topics()?;
        cluster.write_everywhere()?;
        for _ in 1..epochs {
            cluster.server.kill()?;
            cluster.start()?;
        }
        cluster.move_log_starts()?;
        cluster.add_groups()?;
        cluster.add_acls()?;
        portions(size).try_for_each(|numbers| cluster.add_users(numbers))?;
        Ok(cluster)
    }

    /// Starts the server, and writes to every topic.
    pub(super) fn start(&mut self) -> Result<()> {
        self.server.start()?;
        self.client = self.server.connect()?;
        self.write_everywhere()
    }

    /// Each write closes a segment of a compacted topic, and the lag keeps it from being compacted.
    fn create_topics(&self) -> Result<()> {
        let topic = |number: usize| match Topic::named(topic_name(number)).partitions(1) {
            plain if !number.is_multiple_of(COMPACTED_EVERY) => plain,
            plain => {
                plain.set("cleanup.policy", "compact").set("segment.ms", 1).set("min.compaction.lag.ms", 86_400_000)
            }
        };
        portions(self.size).try_for_each(|some| all_done(self.admin.create(some.map(topic).collect::<Vec<_>>()).wait()))
    }

    fn write_everywhere(&mut self) -> Result<()> {
        (0..self.size).try_for_each(|number| self.write(&topic_name(number)))
    }

    /// Writes two records of one key.
    pub(super) fn write(&mut self, topic: &str) -> Result<()> {
        let mut builder = BatchBuilder::new(Offset(0));
        for value in [b"old", b"new"] {
            builder.append(&NewRecord {
                timestamp: crate::wall_ms(),
                key: Some(b"key"),
                value: Some(value),
                headers: &[],
            })?;
        }
        let request = frame::produce(topic, -1, &[(0, &builder.finish())])?;
        until_accepted("a write", || {
            let response = self.client.exchange(request.clone(), true)?;
            let response = ProduceResponse::decode(&mut Cursor::new(&response), frame::PRODUCE)?;
            Ok(response.responses.iter().flat_map(|topic| &topic.partition_responses).map(|one| one.error_code).sum())
        })
    }

    fn move_log_starts(&self) -> Result<()> {
        for some in portions(self.size) {
            let plain = some.filter(|number| !number.is_multiple_of(COMPACTED_EVERY));
            let add = |records: Records, number| records.and_before(TopicPartition::new(topic_name(number), 0), 2);
            let deleted = self.admin.delete(plain.fold(Records::default(), add)).wait();
            all_done(deleted.map(|by_partition| by_partition.into_values().collect()))?;
        }
        Ok(())
    }

    fn add_groups(&mut self) -> Result<()> {
        // This creates the topic of the offsets.
        let find = FindCoordinatorRequest { key: "any".into(), ..Default::default() };
        self.client.call(ApiKey::FindCoordinator, ApiVersion(2), |out| find.encode(out, ApiVersion(2)))?;
        (0..self.size).try_for_each(|number| self.commit(number))?;
        (0..self.size).step_by(PATTERN_EVERY).try_for_each(|number| self.join_by_pattern(number))
    }

    /// Commits an offset for the group and the topic of this number.
    pub(super) fn commit(&mut self, number: usize) -> Result<()> {
        const VERSION: ApiVersion = ApiVersion(7);
        let partitions = vec![OffsetCommitRequestPartition { committed_offset: 2, ..Default::default() }];
        let request = OffsetCommitRequest {
            group_id: format!("group-{number}").into(),
            generation_id_or_member_epoch: -1,
            topics: vec![OffsetCommitRequestTopic {
                name: topic_name(number).into(),
                partitions,
                ..Default::default()
            }],
            ..Default::default()
        };
        until_accepted("a commit", || {
            let response = self.client.call(ApiKey::OffsetCommit, VERSION, |out| request.encode(out, VERSION))?;
            let response = OffsetCommitResponse::decode(&mut Cursor::new(&response), VERSION)?;
            Ok(response.topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.error_code).sum())
        })
    }

    fn join_by_pattern(&mut self, number: usize) -> Result<()> {
        const VERSION: ApiVersion = ApiVersion(1);
        let request = ConsumerGroupHeartbeatRequest {
            group_id: format!("pattern-{number}").into(),
            member_id: "member".into(),
            rebalance_timeout_ms: 3_600_000,
            subscribed_topic_regex: Some(format!("aged[.]team[0-9]+[.]orders[.]v{number}").into()),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        until_accepted("a join", || {
            let response =
                self.client.call(ApiKey::ConsumerGroupHeartbeat, VERSION, |out| request.encode(out, VERSION))?;
            Ok(ConsumerGroupHeartbeatResponse::decode(&mut Cursor::new(&response), VERSION)?.error_code)
        })
    }

    /// Afterwards only ACLs allow the use of topics and of the cluster.
    fn add_acls(&self) -> Result<()> {
        let operations = [Operation::Alter, Operation::AlterConfigs, Operation::ClusterAction];
        let mut own =
            operations.map(|one| Acl::allow(OWN_USER).to(one).on(ResourceKind::Cluster, "kafka-cluster")).to_vec();
        own.push(Acl::allow(OWN_USER).to(Operation::All).on_prefix(ResourceKind::Topic, "aged"));
        own.push(Acl::allow("User:admin").to(Operation::All).on(ResourceKind::Topic, "*"));
        all_done(self.admin.create(own).wait())?;
        portions(self.size).try_for_each(|some| all_done(self.admin.create(some.map(acl).collect::<Vec<_>>()).wait()))
    }

    /// Adds SCRAM users, whose passwords are not known.
    pub(super) fn add_users(&mut self, numbers: Range<usize>) -> Result<()> {
        const VERSION: ApiVersion = ApiVersion(0);
        let user = |number: usize| ScramCredentialUpsertion {
            name: format!("app{number}").into(),
            mechanism: 2,
            iterations: 4096,
            salt: frame::noise(24, number as u64 + 1).into(),
            salted_password: frame::noise(64, number as u64 + 1).into(),
        };
        let request =
            AlterUserScramCredentialsRequest { deletions: Vec::new(), upsertions: numbers.map(user).collect() };
        let response =
            self.client.call(ApiKey::AlterUserScramCredentials, VERSION, |out| request.encode(out, VERSION))?;
        let response = AlterUserScramCredentialsResponse::decode(&mut Cursor::new(&response), VERSION)?;
        response.results.iter().try_for_each(|result| accept(|| format!("the user {}", result.user), result.error_code))
    }
}
