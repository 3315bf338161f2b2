//! Every request of the client in its lowest version: that of Kafka 2.1, or of the first release that has the request.

mod first;
mod later;

use ottla_client::{Client, Topic, TopicPartition};
use ottla_messages::api::API_TABLE;
use ottla_testing::{ApiKey, Broker, Fault};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

/// Each release, with the requests that the client sends to no older one. The story of the release has to send them all.
const FIRST_SENT: &str = "
    2.1: ApiVersions SaslHandshake SaslAuthenticate Metadata Produce Fetch ListOffsets FindCoordinator JoinGroup SyncGroup
        Heartbeat LeaveGroup OffsetCommit OffsetFetch DescribeGroups ListGroups DeleteGroups CreateTopics CreatePartitions
        DeleteTopics DeleteRecords InitProducerId AddPartitionsToTxn AddOffsetsToTxn TxnOffsetCommit EndTxn CreateAcls
        DescribeAcls DeleteAcls DescribeConfigs DescribeLogDirs AlterReplicaLogDirs CreateDelegationToken
        RenewDelegationToken ExpireDelegationToken DescribeDelegationToken
    2.2: ElectLeaders
    2.3: IncrementalAlterConfigs
    2.4: OffsetForLeaderEpoch AlterPartitionReassignments ListPartitionReassignments OffsetDelete
    2.6: DescribeClientQuotas AlterClientQuotas
    2.7: DescribeUserScramCredentials AlterUserScramCredentials UpdateFeatures
    2.8: DescribeCluster DescribeProducers WriteTxnMarkers
    3.0: DescribeTransactions ListTransactions
    3.3: DescribeQuorum UnregisterBroker
    3.7: ConsumerGroupHeartbeat ListConfigResources
    3.8: ConsumerGroupDescribe DescribeTopicPartitions
    3.9: AddRaftVoter RemoveRaftVoter
    4.1: ShareGroupHeartbeat ShareGroupDescribe ShareFetch ShareAcknowledge ReadShareGroupState ReadShareGroupStateSummary
        DescribeShareGroupOffsets AlterShareGroupOffsets DeleteShareGroupOffsets
    4.2: StreamsGroupHeartbeat StreamsGroupDescribe
    4.4: UnregisterController";
/// The release that a test broker is without limits.
const NEWEST: &str = "4.4";
const SETTINGS: [(&str, &str); 8] = [
    ("listeners", "CLIENTS://127.0.0.1:0,PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0"),
    ("listener.security.protocol.map", "CLIENTS:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"),
    ("inter.broker.listener.name", "PLAINTEXT"),
    ("listener.name.clients.sasl.enabled.mechanisms", "PLAIN"),
    ("listener.name.clients.plain.sasl.jaas.config", USERS),
    ("delegation.token.secret.key", "secret"),
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:alice;User:ANONYMOUS"),
];
const USERS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"a\";";
const LOGIN: &str =
    "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"alice\" password=\"a\";";

/// A client of a broker that speaks as one release does, with the topic `t` of one partition.
struct Old {
    client: Client,
    /// They count the requests that are new in the release, and change nothing.
    counters: Vec<(ApiKey, Fault)>,
    _broker: Broker,
}

impl Old {
    async fn start(release: &str) -> Old {
        let broker = if release == NEWEST {
            Broker::with(&SETTINGS).await
        } else {
            Broker::speaking_with(release, &SETTINGS).await
        };
        let new = first_sent().into_iter().filter(|(first, _)| *first == release).map(|(_, name)| name);
        let keys = new.map(|name| API_TABLE.iter().find(|api| api.name == name).unwrap().key);
        // Every connection begins with ApiVersions. A delayed response to it would not be limited to the release.
        let counted = keys.filter(|key| *key != ApiKey::ApiVersions);
        let counters = counted.map(|key| (key, broker.delay(key, Duration::ZERO).always().clone())).collect();
        let config = Client::config().bootstrap(broker.address()).set("security.protocol", "SASL_PLAINTEXT");
        let client = config.set("sasl.mechanism", "PLAIN").set("sasl.jaas.config", LOGIN).connect().await.unwrap();
        create(&client).await;
        Old { client, counters, _broker: broker }
    }

    /// Checks that the story has sent each request that is new in the release.
    #[track_caller]
    fn end(self) {
        let unsent = self.counters.iter().filter(|(_, counter)| counter.met() == 0);
        assert_eq!(unsent.map(|(key, _)| *key).collect::<Vec<_>>(), []);
    }
}

async fn create(client: &Client) {
    client.admin().create(Topic::named("t").partitions(1).replicas(1)).await.unwrap();
}

fn place() -> TopicPartition {
    TopicPartition::new("t", 0)
}

/// Returns the pairs of release and request.
fn first_sent() -> Vec<(&'static str, &'static str)> {
    let mut release = "";
    let mut pairs = Vec::new();
    for word in FIRST_SENT.split_whitespace() {
        match word.strip_suffix(':') {
            Some(next) => release = next,
            None => pairs.push((release, word)),
        }
    }
    pairs
}

/// Adds the words of all sources below a folder, without those of tests.
fn add_words(folder: &Path, words: &mut BTreeSet<String>) {
    for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.file_stem().is_some_and(|stem| stem == "tests") {
            continue;
        } else if path.is_dir() {
            add_words(&path, words);
            continue;
        }
        let text = std::fs::read_to_string(path).unwrap();
        words.extend(text.split(|letter: char| !letter.is_alphanumeric()).map(str::to_owned));
    }
}

#[test]
fn every_request_in_the_sources_of_the_client_has_a_release() {
    let mut words = BTreeSet::new();
    add_words(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"), &mut words);
    let sent = API_TABLE.iter().map(|api| api.name).filter(|name| words.contains(&format!("{name}Request")));
    assert_eq!(sent.collect::<BTreeSet<_>>(), first_sent().into_iter().map(|(_, name)| name).collect());
}
