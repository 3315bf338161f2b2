//! Clients and a real broker with certificates, made on the spot.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

use ottla_client::{Client, Config, NewRecord, Route, Start, Wait};
use ottla_host::real::host_of_caller;
use ottla_host::{Runtime, WallClock};
use ottla_messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_net::tls::{Authority, Certified};
use ottla_testing::{Broker, ErrorCode, Node};
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;

const JAAS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

fn now() -> WallClock {
    host_of_caller().unwrap().clock.wall()
}

fn sign(authority: &Authority, name: &str) -> Certified {
    authority.sign(name, &["127.0.0.1".to_owned()], now(), 1).unwrap()
}

/// Settings of a broker whose clients come by a listener with this protocol. Other brokers would come without encryption.
fn listeners(authority: &Authority, protocol: &str) -> [(&'static str, String); 8] {
    let node = sign(authority, "node");
    let listeners = "CLIENTS://127.0.0.1:0,PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0";
    [
        ("listeners", listeners.to_owned()),
        ("listener.security.protocol.map", format!("CLIENTS:{protocol},PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT")),
        ("inter.broker.listener.name", "PLAINTEXT".to_owned()),
        ("ssl.keystore.type", "PEM".to_owned()),
        ("ssl.keystore.certificate.chain", node.certificate),
        ("ssl.keystore.key", node.key),
        ("ssl.truststore.type", "PEM".to_owned()),
        ("ssl.truststore.certificates", authority.certificate.clone()),
    ]
}

async fn broker(authority: &Authority, protocol: &str, settings: &[(&str, &str)]) -> Broker {
    let own = listeners(authority, protocol);
    let own: Vec<(&str, &str)> = own.iter().map(|(name, value)| (*name, value.as_str())).collect();
    Broker::with(&[&own, settings].concat()).await
}

/// Settings of a client that trusts an authority.
fn client(address: &str, protocol: &str, trusted: &Authority) -> Config {
    let config = Client::config().bootstrap(address).set("security.protocol", protocol);
    config.set("ssl.truststore.type", "PEM").set("ssl.truststore.certificates", &trusted.certificate)
}

async fn refusal(config: Config) -> String {
    config.connect().await.err().expect("the connection is refused").to_string()
}

#[tokio::test]
async fn records_of_all_sizes_pass_an_encrypted_connection() {
    let authority = Authority::new("ca", now()).unwrap();
    let broker = broker(&authority, "SSL", &[]).await;
    let client = client(broker.address(), "SSL", &authority).connect().await.unwrap();
    let producer = client.producer().start().await.unwrap();
    let sizes = [0, 1, 1000, 16 << 10, 100_000, 900_000];
    for size in sizes {
        producer.send(NewRecord::to("a").partition(0).value(vec![7_u8; size])).await.unwrap();
    }
    let mut reader = client.reader().topics(["a"]).start_at(Start::Earliest).start().await.unwrap();
    for size in sizes {
        let record = reader.next().await.unwrap().unwrap();
        assert_eq!(record.value::<Vec<u8>>().unwrap(), vec![7; size]);
    }
}

#[tokio::test]
async fn broker_has_to_be_trusted_and_to_have_the_name_by_which_it_is_called() {
    let authority = Authority::new("ca", now()).unwrap();
    let broker = broker(&authority, "SSL", &[]).await;
    let foreign = Authority::new("foreign", now()).unwrap();
    let error = refusal(client(broker.address(), "SSL", &foreign)).await;
    assert!(error.contains("no encrypted connection") && error.contains("which is not trusted"), "{error}");
    let by_name = broker.address().replace("127.0.0.1", "localhost");
    let error = refusal(client(&by_name, "SSL", &authority)).await;
    assert!(error.contains("localhost"), "{error}");
    let unchecked = client(&by_name, "SSL", &authority).set("ssl.endpoint.identification.algorithm", "");
    unchecked.connect().await.unwrap();
}

#[tokio::test]
async fn client_is_known_by_its_certificate_where_one_is_demanded() {
    let authority = Authority::new("ca", now()).unwrap();
    let settings = [
        ("ssl.client.auth", "required"),
        ("ssl.principal.mapping.rules", "RULE:^CN=(.*)$/$1/U,DEFAULT"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:ANONYMOUS;User:ALICE"),
    ];
    let broker = broker(&authority, "SSL", &settings).await;
    let config = || client(broker.address(), "SSL", &authority);
    let error = refusal(config()).await;
    assert!(error.contains("ssl.keystore.location"), "{error}");
    let send = async |name: &str| {
        let own = sign(&authority, name);
        let config = config().set("ssl.keystore.type", "PEM").set("ssl.keystore.key", own.key);
        let client = config.set("ssl.keystore.certificate.chain", own.certificate).connect().await.unwrap();
        let producer = client.producer().start().await.map_err(|error| error.to_string())?;
        producer.send(NewRecord::to("a").partition(0).value("x")).await.map_err(|error| error.to_string())
    };
    assert_eq!(send("alice").await.unwrap().offset, Some(0));
    let error = send("bob").await.unwrap_err();
    assert!(error.contains("AUTHORIZATION_FAILED"), "{error}");
    let foreign = sign(&Authority::new("foreign", now()).unwrap(), "alice");
    let config = config().set("ssl.keystore.type", "PEM").set("ssl.keystore.key", foreign.key);
    let error = refusal(config.set("ssl.keystore.certificate.chain", foreign.certificate)).await;
    assert!(error.contains("refuses the encrypted connection"), "{error}");
}

#[tokio::test]
#[expect(clippy::disallowed_methods, reason = "the test writes the files, not the client")]
async fn certificates_are_read_from_the_files_that_librdkafka_names() {
    let authority = Authority::new("ca", now()).unwrap();
    let broker = broker(&authority, "SSL", &[("ssl.client.auth", "required")]).await;
    let (dir, own) = (tempfile::tempdir().unwrap(), sign(&authority, "alice"));
    for (name, text) in [("5ed36f99.0", &authority.certificate), ("own.crt", &own.certificate), ("own.key", &own.key)] {
        std::fs::write(dir.path().join(name), text).unwrap();
    }
    let config = |trusted, key| {
        let files = [("ssl.ca.location", trusted), ("ssl.certificate.location", "own.crt"), ("ssl.key.location", key)];
        let config = Client::config().bootstrap(broker.address()).set("security.protocol", "ssl");
        files.iter().fold(config, |config, (name, file)| config.set(name, dir.path().join(file).display()))
    };
    for trusted in ["5ed36f99.0", "."] {
        config(trusted, "own.key").connect().await.unwrap();
    }
    let error = refusal(config(".", "lost.key")).await;
    assert!(error.starts_with("ssl.key.location") && error.contains("lost.key"), "{error}");
}

#[tokio::test]
async fn password_is_sent_encrypted_and_no_certificate_is_needed_with_it() {
    let authority = Authority::new("ca", now()).unwrap();
    let users = format!("{JAAS} user_alice=\"secret\";");
    let settings = [
        ("ssl.client.auth", "required"),
        ("listener.name.clients.sasl.enabled.mechanisms", "PLAIN"),
        ("listener.name.clients.plain.sasl.jaas.config", &users),
    ];
    let broker = broker(&authority, "SASL_SSL", &settings).await;
    let config = client(broker.address(), "SASL_SSL", &authority).set("sasl.mechanism", "PLAIN");
    config.set("sasl.username", "alice").set("sasl.password", "secret").connect().await.unwrap();
}

#[test]
fn client_without_tls_learns_that_the_listener_speaks_it() {
    let runtime = Runtime::start(1).unwrap();
    let settings = runtime.block_on(async { listeners(&Authority::new("ca", now()).unwrap(), "SSL") });
    let node = Node::start(&settings.each_ref().map(|(name, value)| (*name, value.as_str())));
    let error = Client::config().bootstrap(&node.address.to_string()).connect().wait().err().unwrap().to_string();
    assert!(error.contains("speaks TLS"), "{error}");
}

#[test]
fn end_of_a_listeners_certificate_is_a_metric() {
    let runtime = Runtime::start(1).unwrap();
    let (settings, now) = runtime.block_on(async { (listeners(&Authority::new("ca", now()).unwrap(), "SSL"), now()) });
    let node = Node::start(&settings.each_ref().map(|(name, value)| (*name, value.as_str())));
    let expires = |listener: &str| {
        node.metric(&format!("ottla_listener_certificate_expiry_timestamp_seconds{{listener=\"{listener}\"}}"))
    };
    let left_s = expires("CLIENTS").unwrap() - now.0 as f64 / 1000.0;
    assert!((86_000.0..=86_400.0).contains(&left_s), "{left_s}");
    assert_eq!(expires("PLAINTEXT"), None);
}

#[tokio::test]
async fn client_with_tls_gets_no_connection_to_a_listener_without() {
    let authority = Authority::new("ca", now()).unwrap();
    let plain = Broker::start().await;
    let config = client(plain.address(), "SSL", &authority).connect_timeout(Duration::ZERO);
    assert!(refusal(config).await.contains("no encrypted connection"));
}

#[tokio::test]
async fn handshake_that_stalls_is_ended() {
    let authority = Authority::new("ca", now()).unwrap();
    let broker = broker(&authority, "SSL", &[]).await;
    let mut silent = TcpStream::connect(broker.address()).await.unwrap();
    // The broker begins to wait once it has taken the connection; after that it has the time ahead at once.
    let mut byte = [0];
    loop {
        broker.advance(Duration::from_secs(31));
        let read = tokio::time::timeout(Duration::from_millis(50), silent.read(&mut byte)).await;
        if let Ok(read) = read {
            assert_eq!(read.unwrap(), 0);
            return;
        }
    }
}

/// Changes settings of the only listener for clients; returns code and text.
async fn alter(client: &Client, settings: &[(&str, &str)]) -> (i16, String) {
    let configs = settings.iter().map(|(name, value)| {
        let name = format!("listener.name.clients.{name}").into();
        AlterableConfig { name, config_operation: 0, value: Some((*value).into()) }
    });
    let resource = AlterConfigsResource { resource_type: 4, resource_name: "1".into(), configs: configs.collect() };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let reply = client.call(&Route::Any, &request).await.unwrap();
    let response = &reply.body().unwrap().responses[0];
    (response.error_code, response.error_message.as_deref().unwrap_or_default().to_owned())
}

#[tokio::test]
async fn changed_settings_of_certificates_hold_for_new_connections_and_after_a_restart() {
    let [old, new] = ["old", "new"].map(|name| Authority::new(name, now()).unwrap());
    let mut broker = broker(&old, "SSL", &[]).await;
    let address = broker.address().to_owned();
    let open = client(&address, "SSL", &old).connect().await.unwrap();
    let node = sign(&new, "node");
    let (code, text) = alter(&open, &[("ssl.keystore.key", &node.key)]).await;
    assert_eq!(code, ErrorCode::INVALID_REQUEST.code(), "the key of another certificate");
    assert!(text.starts_with("listener CLIENTS cannot be encrypted: "), "{text}");
    assert!(!text.contains("BEGIN"), "a secret is shown: {text}");
    client(&address, "SSL", &old).connect().await.unwrap();

    let both = [("ssl.keystore.key", &*node.key), ("ssl.keystore.certificate.chain", &*node.certificate)];
    assert_eq!(alter(&open, &both).await, (0, String::new()));
    client(&address, "SSL", &new).connect().await.unwrap();
    refusal(client(&address, "SSL", &old)).await;
    assert_eq!(alter(&open, &both).await, (0, String::new()), "an open connection stays");
    broker.restart().await;
    client(&address, "SSL", &new).connect().await.unwrap();
}
