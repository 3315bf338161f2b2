//! The properties files of a secured node, of its Connect worker and of its administrator.

use super::roster::{Machine, Roster};
use ottla_web::NODE_USER;
use std::fmt::Write as _;
use std::path::Path;

/// Returns a `server.properties`. `prefix` begins each path.
pub(super) fn server(roster: &Roster, machine: &Machine, prefix: &str, secret: &str) -> String {
    let (id, address) = (machine.id, &machine.address);
    let (mut roles, mut listeners) = ("broker", vec![("CLIENTS", address.clients()), ("BROKERS", address.brokers())]);
    if machine.is_controller {
        roles = "broker,controller";
        listeners.push(("CONTROLLER", address.controller()));
    }
    let port = |at: &str| at.rsplit(':').next().unwrap_or_default().to_owned();
    let bound: Vec<String> = listeners.iter().map(|(name, at)| format!("{name}://:{}", port(at))).collect();
    let advertised: Vec<String> = listeners.iter().map(|(name, at)| format!("{name}://{at}")).collect();
    let controllers: Vec<String> = roster.controllers().map(|controller| controller.address.controller()).collect();
    let (bound, advertised, controllers) = (bound.join(","), advertised.join(","), controllers.join(","));
    let replication = replication(roster, machine);
    format!(
        "process.roles={roles}
node.id={id}
listeners={bound}
advertised.listeners={advertised}
listener.security.protocol.map=CLIENTS:SASL_SSL,BROKERS:SSL,CONTROLLER:SSL
inter.broker.listener.name=BROKERS
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers={controllers}
log.dirs={prefix}data
{replication}
# Nodes know each other by certificates of ca.pem, clients log in with a password.
ssl.keystore.type=PEM
ssl.keystore.location={prefix}node.pem
ssl.truststore.type=PEM
ssl.truststore.location={prefix}ca.pem
ssl.client.auth=required
listener.name.clients.sasl.enabled.mechanisms=SCRAM-SHA-512

# Others get their rights by `ottla acls`.
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:CN=node

# A schema registry of this node, such as schema.registry.listeners=https://:8081, follows these logins and rights.
schema.registry.ottla.login.enable=true
schema.registry.ottla.login.node.secret={secret}
ottla.console.connect.basic.auth.user.info={NODE_USER}:{secret}
ottla.console.connect.ssl.truststore.type=PEM
ottla.console.connect.ssl.truststore.location={prefix}ca.pem
"
    )
}

/// Returns a `connect-distributed.properties` for a machine.
pub(super) fn worker(roster: &Roster, machine: &Machine, prefix: &str, secret: &str) -> String {
    let (address, replicas) = (&machine.address, roster.replicas);
    let (brokers, clients, host) = (address.brokers(), address.clients(), &address.host);
    let mut text = format!(
        "bootstrap.servers={brokers}
group.id=connect-cluster
listeners=https://:8083
rest.advertised.host.name={host}

# Requests need the login of a Kafka user, with Read on connect-configs to look and Write to change.
ottla.login.enable=true
ottla.login.node.secret={secret}
ottla.console.login.client.bootstrap.servers={clients}
ottla.console.login.client.security.protocol=SASL_SSL
ottla.console.login.mechanisms=SCRAM-SHA-512

"
    );
    for store in ["config", "offset", "status"] {
        let topic = if store == "status" { "connect-status".to_owned() } else { format!("connect-{store}s") };
        let _ = writeln!(text, "{store}.storage.topic={topic}\n{store}.storage.replication.factor={replicas}");
    }
    text += "\n# The worker and its connectors have all rights, by the certificate of the node.\n";
    let trust = [("ssl.truststore.type", "PEM".to_owned()), ("ssl.truststore.location", format!("{prefix}ca.pem"))];
    let key = [("ssl.keystore.type", "PEM".to_owned()), ("ssl.keystore.location", format!("{prefix}node.pem"))];
    for client in ["", "producer.", "consumer."] {
        let _ = writeln!(text, "{client}security.protocol=SSL");
        text.extend(key.iter().chain(&trust).map(|(name, value)| format!("{client}{name}={value}\n")));
    }
    text += "\n# A converter with schemas, such as io.confluent.connect.avro.AvroConverter, reaches the registry with these.\n";
    text += "ottla.schema.registry.url=https://localhost:8081\n";
    for part in ["key", "value"] {
        let _ = writeln!(text, "{part}.converter=org.apache.kafka.connect.json.JsonConverter");
        let _ = writeln!(text, "{part}.converter.schema.registry.url=https://localhost:8081");
        let _ = writeln!(text, "{part}.converter.basic.auth.user.info={NODE_USER}:{secret}");
        text.extend(trust.iter().map(|(name, value)| format!("{part}.converter.schema.registry.{name}={value}\n")));
    }
    text
}

/// Returns the lines of a cluster that keeps serving while one node is missing, as far as it has the machines for that.
fn replication(roster: &Roster, machine: &Machine) -> String {
    let (replicas, in_sync) = (roster.replicas, roster.replicas.saturating_sub(1).max(1));
    let mut text = "\n".to_owned();
    for topics in ["default", "offsets.topic", "transaction.state.log", "share.coordinator.state.topic"] {
        let _ = writeln!(text, "{topics}.replication.factor={replicas}");
    }
    for name in ["min.insync.replicas", "transaction.state.log.min.isr", "share.coordinator.state.topic.min.isr"] {
        let _ = writeln!(text, "{name}={in_sync}");
    }
    if machine.is_controller && !machine.is_in_root {
        text +=
            "# The replacement of a lost controller takes over its vote.\ncontroller.quorum.auto.join.enable=true\n";
    }
    text
}

/// Returns the administrator's client settings.
pub(super) fn admin(roster: &Roster, dir: &Path, password: &str) -> String {
    let urls = |port: u16| {
        let url = |machine: &Machine| {
            format!("https://{}:{port}", machine.address.clients().rsplit_once(':').unwrap_or_default().0)
        };
        let mut urls = Vec::from_iter(roster.machines.iter().map(url));
        urls.dedup();
        urls.join(",")
    };
    let [registries, workers] = [8081, 8083].map(urls);
    let module = "org.apache.kafka.common.security.scram.ScramLoginModule";
    format!(
        "security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location={}/ca.pem
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config={module} required username=\"admin\" password=\"{password}\";
# Ottla's commands use this login also at Connect and at the schema registry, but only on these hosts.
connect.basic.auth.credentials.source=SASL_INHERIT
connect.url={workers}
basic.auth.credentials.source=SASL_INHERIT
# Add this line once the registry runs. A registry that is named must respond.
#schema.registry.url={registries}
",
        escaped(dir)
    )
}

/// Returns a path as a properties file has it. Java reads those files as Latin-1.
pub(super) fn escaped(path: &Path) -> String {
    let escape = |unit: u16| match u8::try_from(unit) {
        Ok(byte @ b' '..=b'~') if byte != b'\\' => char::from(byte).to_string(),
        Ok(_) | Err(_) => format!("\\u{unit:04x}"),
    };
    path.to_string_lossy().encode_utf16().map(escape).collect()
}
