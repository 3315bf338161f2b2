//! A broker with ACLs and a SASL listener, and consoles in front of it.

use super::browser::Browser;
use ottla_client::admin::{Acl, Operation, ResourceKind};
use ottla_client::{Admin, Client, Topic};
use ottla_console::{Console, ConsoleConfig, ConsoleError};
use ottla_testing::Broker;
use ottla_testing::ports::ReservedPorts;
use std::time::{Duration, Instant};

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required;";
/// The password of each PLAIN user. Most tests use these users, because SCRAM is slow without optimization.
pub(super) const PASSWORD: &str = "correct horse";

pub(super) struct World {
    pub(super) broker: Broker,
    /// A super user.
    pub(super) client: Client,
    pub(super) admin: Admin,
    /// The address of the SASL listener.
    pub(super) sasl: String,
    /// Keeps other tests from the port of that listener.
    _port: ReservedPorts,
}

impl World {
    /// Starts a broker with the topic `orders`, which alice may read.
    pub(super) async fn start() -> World {
        World::with(&[]).await
    }

    /// Like [`World::start`], with further settings of the broker.
    pub(super) async fn with(settings: &[(&str, &str)]) -> World {
        let port = ReservedPorts::new(1);
        let sasl = port.address(0).to_string();
        let users = ["admin", "alice", "bob", "nobody"].map(|name| format!("user_{name}=\"{PASSWORD}\""));
        let own: &[(&str, &str)] = &[
            ("listeners", &format!("PLAINTEXT://127.0.0.1:0,USERS://{sasl},CONTROLLER://127.0.0.1:0")),
            ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"),
            ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256"),
            ("listener.name.users.plain.sasl.jaas.config", &format!("{PLAIN} {};", users.join(" "))),
            ("listener.name.users.scram-sha-256.sasl.jaas.config", SCRAM),
            ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
            ("super.users", "User:ANONYMOUS;User:admin"),
            ("delegation.token.secret.key", "a long text"),
            ("connection.failed.authentication.delay.ms", "0"),
        ];
        let broker = Broker::with(&[own, settings].concat()).await;
        let client = Client::connect(broker.address()).await.unwrap();
        let admin = client.admin();
        admin.create(Topic::named("orders").partitions(1)).await.unwrap();
        admin.create(Acl::allow("User:alice").to(Operation::Read).on(ResourceKind::Topic, "orders")).await.unwrap();
        World { broker, client, admin, sasl, _port: port }
    }

    /// Starts a console whose own user is the super user admin. Settings have no prefix.
    pub(super) async fn console(&self, settings: &[(&str, &str)]) -> Console {
        let own = [
            ("bootstrap.servers", self.sasl.as_str()),
            ("security.protocol", "SASL_PLAINTEXT"),
            ("sasl.mechanism", "PLAIN"),
            ("sasl.username", "admin"),
            ("sasl.password", PASSWORD),
        ];
        let settings = [&[("login.mechanisms", "PLAIN,SCRAM-SHA-256")], settings].concat();
        start(&config(&own, &settings)).await.unwrap()
    }
}

/// Returns the settings of a console: those of its client, and its own without their prefix.
pub(super) fn config(client: &[(&str, &str)], settings: &[(&str, &str)]) -> ConsoleConfig {
    let own = [("listeners", "http://127.0.0.1:0")].iter().chain(settings);
    let own = own.map(|(name, value)| (format!("ottla.console.{name}"), (*value).to_owned()));
    let client = client.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    ConsoleConfig::parse(&own.chain(client).collect()).unwrap()
}

pub(super) async fn start(config: &ConsoleConfig) -> Result<Console, ConsoleError> {
    Console::start(ottla_host::real::host_of_caller().unwrap(), config).await
}

/// Returns a browser in which a PLAIN user has logged in.
pub(super) async fn logged_in(console: &Console, name: &str) -> Browser {
    let mut browser = Browser::at(console.url());
    let got = browser.log_in(name, PASSWORD).await;
    assert_eq!(got.status, 303, "{}", got.words());
    browser
}

/// Waits until something holds.
pub(super) async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let since = Instant::now();
    while !holds().await {
        assert!(since.elapsed() < Duration::from_secs(90), "never: {what}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
