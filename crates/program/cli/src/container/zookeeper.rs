//! Containers that were set up for a broker with ZooKeeper. One such broker can run without it; a cluster of them cannot.

use super::sources::Sources;
use super::variables::{Settings, Variables, items, set_default};
use crate::failure::Failure;
use ottla_metadata::BrokerConfig;
use std::path::Path;

/// Settings that need several brokers if they are above 1.
const NEED_PEERS: [&str; 3] = ["offsets.topic.replication.factor", "default.replication.factor", "min.insync.replicas"];
/// The authorizers that kept their rules in ZooKeeper.
const AUTHORIZERS: [&str; 2] = ["kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"];
const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
/// Each release of Kafka writes this file to its log directories.
const CHECKPOINT: &str = "replication-offset-checkpoint";
const METADATA_LOG: &str = "__cluster_metadata-0";
const CLUSTER_REMEDY: &str = "set KAFKA_PROCESS_ROLES and KAFKA_CONTROLLER_QUORUM_VOTERS on each broker";

/// Returns whether the container was set up for a broker with ZooKeeper.
pub(super) fn is_expected(variables: &Variables) -> bool {
    ["KAFKA_ZOOKEEPER_CONNECT", "KAFKA_CFG_ZOOKEEPER_CONNECT"].iter().any(|name| variables.get(name).is_some())
}

/// Returns a warning if the settings name a ZooKeeper that other brokers may share. Fails if they show that others do.
///
/// The first broker of a cluster may look like a single one, so the warning says what happens to a cluster.
pub(super) fn check_alone(settings: &Settings) -> Result<Option<String>, Failure> {
    let Some(server) = shared_server(settings) else { return Ok(None) };
    if let Some(name) = sign_of_peers(settings) {
        return Err(Failure::new(format!(
            "{name}={} suggests that several brokers share the ZooKeeper at {server}. Ottla uses no ZooKeeper, so each \
             would become a separate cluster. For one cluster, {CLUSTER_REMEDY}. If this is the only broker, remove \
             zookeeper.connect (KAFKA_ZOOKEEPER_CONNECT)",
            settings[name]
        )));
    }
    Ok(Some(format!(
        "Ottla uses no ZooKeeper, so {server} is ignored and this broker is a cluster of its own. Other brokers with the \
         same zookeeper.connect are NOT in this cluster and do not share its topics. For one cluster, {CLUSTER_REMEDY}"
    )))
}

/// Returns a ZooKeeper outside of the container.
fn shared_server(settings: &Settings) -> Option<&str> {
    let is_local = |server: &str| matches!(server.split([':', '/']).next(), Some("localhost" | "127.0.0.1"));
    items(settings.get("zookeeper.connect")?).find(|server| !is_local(server))
}

/// Returns a setting that a single broker would not have.
fn sign_of_peers(settings: &Settings) -> Option<&'static str> {
    let number = |name: &str| settings.get(name).and_then(|text| text.trim().parse::<i32>().ok()).unwrap_or(0);
    // People count brokers from 0 or 1, or from a round number such as 101. An id such as 42 says nothing.
    let is_later = |name: &&str| (2..=9).contains(&(number(name) % 100));
    NEED_PEERS.into_iter().find(|name| number(name) > 1).or_else(|| ["broker.id", "node.id"].into_iter().find(is_later))
}

/// Replaces the settings that ended with ZooKeeper's releases by those with the same effect.
pub(super) fn modernize(sources: &Sources<'_>, settings: &mut Settings) {
    // ZooKeeper chose the id of such a broker.
    settings.retain(|name, value| name != "broker.id" || !matches!(value.trim(), "" | "-1"));
    let authorizer = settings.get_mut("authorizer.class.name");
    if let Some(class) = authorizer.filter(|class| AUTHORIZERS.contains(&class.trim())) {
        AUTHORIZER.clone_into(class);
    }
    let mut take = |name: &str| settings.remove(name).map(|value| value.trim().to_owned()).filter(|it| !it.is_empty());
    let host = take("host.name");
    let advertised_host = take("advertised.host.name");
    let advertised_port = take("advertised.port");
    let given_port = take("port").or_else(|| sources.variables.get("KAFKA_PORT").map(str::to_owned));
    let port = given_port.and_then(|port| port.parse::<u16>().ok()).unwrap_or(9092);
    let has_listeners = settings.contains_key("listeners");
    let is_named = advertised_host.is_some() || advertised_port.is_some();
    if is_named || (!has_listeners && shared_server(settings).is_some()) {
        let host = advertised_host.or(host.filter(|host| host != "0.0.0.0")).unwrap_or_else(|| own_address(sources));
        let advertised = format!("PLAINTEXT://{host}:{}", advertised_port.unwrap_or_else(|| port.to_string()));
        set_default(settings, "advertised.listeners", &advertised);
        set_default(settings, "listeners", &format!("PLAINTEXT://:{port}"));
    }
}

/// Returns the IPv4 address at which other containers reach this one, or `localhost` if the engine has not written it down.
pub(super) fn own_address(sources: &Sources<'_>) -> String {
    let name = sources.variables.get("HOSTNAME").unwrap_or_default();
    let hosts = sources.files.read("/etc/hosts".as_ref()).unwrap_or_default();
    let own = hosts.lines().filter(|line| line.split_whitespace().skip(1).any(|word| word == name));
    let mut addresses = own.filter_map(|line| line.split_whitespace().next()?.parse::<std::net::Ipv4Addr>().ok());
    addresses.next().map_or_else(|| "localhost".to_owned(), |address| address.to_string())
}

/// Refuses to start a controller on the data of a broker whose topics only ZooKeeper knows. It would set all logs aside.
///
/// A broker that has migrated to KRaft keeps `version=0` too. It has a metadata log, and its controllers are other nodes.
pub(super) fn refuse_data(sources: &Sources<'_>, config: &BrokerConfig) -> Result<(), Failure> {
    let has_metadata = sources.files.exists(&Path::new(&config.metadata_log_dir).join(METADATA_LOG));
    if !config.roles.controller || (has_metadata && config.quorum.voters.len() != 1) {
        return Ok(());
    }
    for dir in config.log_dirs.iter().chain([&config.metadata_log_dir]) {
        let is_zookeepers = match sources.properties(&Path::new(dir).join("meta.properties")) {
            Ok(Some(meta)) => meta.contains_key("broker.id") && meta.get("version").is_none_or(|it| it.trim() == "0"),
            Ok(None) => !has_metadata && sources.files.exists(&Path::new(dir).join(CHECKPOINT)),
            // The checks of the format and of the broker report a directory that cannot be read.
            Err(_) => false,
        };
        if is_zookeepers {
            return Err(Failure::new(format!(
                "{dir} has the data of a broker that ran with ZooKeeper, and nothing in it was changed. Ottla cannot read \
                 the topics from ZooKeeper. Mount an empty volume, or first migrate the broker to KRaft with Kafka 3.9"
            )));
        }
    }
    Ok(())
}
