//! Settings of listeners, connections and requests.

use ottla_host::setting::{Kind, Setting, Valid};

const THREADS: &str = "threads are chosen by the number of processors";
const BETWEEN_NODES: &str = "connections between nodes have time limits of their own";
const NO_UNSTABLE: &str = "there are no unstable versions";
const BUFFERS: &str = "the operating system sizes socket buffers";

/// The rows, one a line.
#[rustfmt::skip]
pub(super) const ROWS: &[Setting] = &[
    Setting::new("num.io.threads", Kind::Int, "8").valid(Valid::AtLeast(1)).high().cluster_wide().without_effect(THREADS),
    Setting::new("background.threads", Kind::Int, "10").valid(Valid::AtLeast(1)).high().cluster_wide().without_effect(THREADS),
    Setting::new("request.timeout.ms", Kind::Int, "30000").high().without_effect(BETWEEN_NODES),
    Setting::new("socket.connection.setup.timeout.ms", Kind::Long, "10000").without_effect(BETWEEN_NODES),
    Setting::new("socket.connection.setup.timeout.max.ms", Kind::Long, "30000").without_effect(BETWEEN_NODES),
    Setting::new("config.providers", Kind::List, "").low().cluster_wide().doc("Names of the config providers that other settings may refer to."),
    Setting::new("max.incremental.fetch.session.cache.slots", Kind::Int, "1000").valid(Valid::AtLeast(0)).doc("Maximum number of fetch sessions that the broker keeps (KIP-227)."),
    Setting::new("fetch.max.bytes", Kind::Int, "57671680").valid(Valid::AtLeast(1024)).doc("Maximum size of a fetch response. The first batch is returned even if it is larger."),
    Setting::new("max.request.partition.size.limit", Kind::Int, "2000").valid(Valid::AtLeast(1)).doc("Maximum number of partitions in one DescribeTopicPartitions response."),
    Setting::new("unstable.api.versions.enable", Kind::Boolean, "false").high().internal().without_effect(NO_UNSTABLE),
    Setting::new("unstable.feature.versions.enable", Kind::Boolean, "false").high().internal().without_effect(NO_UNSTABLE),
    Setting::new("listeners", Kind::List, "PLAINTEXT://:9092").high().per_broker().doc("Where the broker listens, as NAME://host:port. An empty host stands for every address, IPv4 and IPv6; a host name is resolved at the start."),
    Setting::new("advertised.listeners", Kind::List, "").null().high().doc("Addresses that the broker publishes to clients. Defaults to `listeners`. If neither names a host, each client gets the address that it connected to."),
    Setting::new("listener.security.protocol.map", Kind::String, "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT").low().per_broker().doc("Security protocol of each listener name."),
    Setting::new("socket.send.buffer.bytes", Kind::Int, "102400").high().without_effect(BUFFERS),
    Setting::new("socket.receive.buffer.bytes", Kind::Int, "102400").high().without_effect(BUFFERS),
    Setting::new("socket.request.max.bytes", Kind::Int, "104857600").valid(Valid::AtLeast(1)).high().doc("Maximum size of a request; a larger one closes the connection."),
    Setting::new("socket.listen.backlog.size", Kind::Int, "50").valid(Valid::AtLeast(1)).doc("Connections that may wait to be accepted; 1024 when unset. The kernel lowers it to net.core.somaxconn."),
    Setting::new("max.connections.per.ip", Kind::Int, "2147483647").valid(Valid::AtLeast(0)).cluster_wide().doc("Maximum number of connections from one address."),
    Setting::new("max.connections.per.ip.overrides", Kind::String, "").cluster_wide().doc("Limits for single hosts, as host:count separated by commas; the host is an address or a name."),
    Setting::new("max.connections", Kind::Int, "2147483647").valid(Valid::AtLeast(0)).cluster_wide().by_listener().doc("Maximum number of connections to this broker. At the limit, new connections wait. The inter-broker listener is exempt if clients have a listener of their own."),
    Setting::new("max.connection.creation.rate", Kind::Int, "2147483647").valid(Valid::AtLeast(0)).cluster_wide().by_listener().doc("Maximum number of new connections per second."),
    Setting::new("connections.max.idle.ms", Kind::Long, "600000").doc("The broker closes a connection that has been idle for this time."),
    Setting::new("connection.failed.authentication.delay.ms", Kind::Int, "100").valid(Valid::AtLeast(0)).low().doc("Delay before the broker responds to a failed login."),
    Setting::new("queued.max.requests", Kind::Int, "500").valid(Valid::AtLeast(1)).high().without_effect("a connection stops being read at 16 unanswered requests"),
    Setting::new("queued.max.request.bytes", Kind::Long, "-1").doc("Memory for the requests of clients and their responses. At the limit, the broker stops reading large requests; -1 for a quarter of the memory of the process."),
    Setting::new("num.network.threads", Kind::Int, "3").valid(Valid::AtLeast(1)).high().cluster_wide().without_effect(THREADS),
    Setting::new("security.inter.broker.protocol", Kind::String, "PLAINTEXT").valid(Valid::OneOf(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"])).doc("Security protocol between brokers if inter.broker.listener.name is unset."),
    Setting::new("inter.broker.listener.name", Kind::String, "").null().doc("Name of the listener for traffic between brokers."),
];
