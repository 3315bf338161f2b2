//! Clients whose security protocol is not that of the listener: each has one line in the broker's log, which says so.

use super::PATIENCE;
use super::process::Server;
use ottla_host::real::host_of_caller;
use ottla_net::tls::Authority;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

/// Sends bytes and reads until the broker closes the connection. Returns where the client was.
fn send(server: &Server, bytes: &[u8]) -> SocketAddr {
    let mut client = TcpStream::connect(server.address).unwrap();
    client.write_all(bytes).unwrap();
    // The broker may close with unread bytes, which resets the connection.
    let _ = client.read_to_end(&mut Vec::new());
    client.local_addr().unwrap()
}

/// Waits for a line about a client. A second one would come before that of the next client.
fn assert_one_line(server: &Server, bytes: &[u8], reason: &str) {
    let logged = || {
        let (client, begun) = (send(server, bytes).to_string(), Instant::now());
        while !server.log().contains(&client) {
            assert!(begun.elapsed() < PATIENCE, "{}", server.log());
            std::thread::sleep(Duration::from_millis(10));
        }
        client
    };
    let (first, _next) = (logged(), logged());
    let log = server.log();
    let lines: Vec<&str> = log.lines().filter(|line| line.contains(&first)).collect();
    assert!(lines.len() == 1 && lines[0].contains(reason), "{log}");
}

#[test]
fn client_with_tls_at_a_plain_listener_has_one_line() {
    let server = Server::start_with(&[]);
    // The begin of a ClientHello.
    assert_one_line(
        &server,
        b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
        "the client speaks TLS, which the listener does not",
    );
}

#[test]
fn client_without_tls_at_an_encrypted_listener_has_one_line() {
    let runtime = ottla_host::Runtime::start(1).unwrap();
    let now = runtime.block_on(async { host_of_caller().unwrap().clock.wall() });
    let node = Authority::new("ca", now).unwrap().sign("node", &["127.0.0.1".to_owned()], now, 1).unwrap();
    let server = Server::start_with(&[
        "listeners=PLAINTEXT://127.0.0.1:0,INTERNAL://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
        "listener.security.protocol.map=PLAINTEXT:SSL,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name=INTERNAL",
        &format!("ssl.keystore.certificate.chain={}", node.certificate),
        &format!("ssl.keystore.key={}", node.key),
    ]);
    // A request for the versions.
    assert_one_line(&server, b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff", "does not speak TLS");
}

#[test]
fn tools_trust_the_store_that_javas_property_names() {
    let now = ottla_host::Runtime::start(1).unwrap().host().clock.wall();
    let node = Authority::new("ca", now).unwrap().sign("node", &["127.0.0.1".to_owned()], now, 1).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let (store, settings) = (dir.path().join("node.pem"), dir.path().join("client.properties"));
    std::fs::write(&store, node.certificate + &node.key).unwrap();
    std::fs::write(&settings, "security.protocol=SSL").unwrap();
    let keystore = format!("ssl.keystore.location={}", store.display());
    let server = Server::start_with(&["listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT", &keystore]);
    let mut list = super::tool(&server, "topics", &["--list", "--command-config", settings.to_str().unwrap()]);
    let done = list.env("KAFKA_OPTS", format!("-Djavax.net.ssl.trustStore={}", store.display())).output().unwrap();
    assert!(done.status.success(), "{done:?}");
}
