//! Clients whose security protocol is not that of the listener: each has one line in the broker's log, which says so.

use super::PATIENCE;
use super::process::Server;
use ottla_host::WallClock;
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

/// A node with TLS on the listener between brokers, and its files.
struct Secured {
    server: Server,
    dir: tempfile::TempDir,
}

fn node_pem(authority: &Authority, host: &str, from: WallClock) -> String {
    let node = authority.sign("node", &[host.to_owned()], from, 30).unwrap();
    node.certificate + &node.key
}

impl Secured {
    fn start(authority: &Authority, node: &str) -> Secured {
        let dir = tempfile::tempdir().unwrap();
        let [keys, trust] =
            ["key", "trust"].map(|kind| format!("ssl.{kind}store.location={}/{kind}", dir.path().display()));
        std::fs::write(dir.path().join("key"), node).unwrap();
        std::fs::write(dir.path().join("trust"), &authority.certificate).unwrap();
        std::fs::write(dir.path().join("client"), format!("security.protocol=SSL\n{trust}")).unwrap();
        let protocols = "listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT";
        let advertised = "advertised.listeners=PLAINTEXT://127.0.0.1:0";
        Secured { server: Server::start_with(&[protocols, advertised, &keys, &trust]), dir }
    }

    fn until_says(&self, line: &str, code: i32, words: &str) {
        let line: Vec<&str> = line.split(' ').collect();
        super::until(|| {
            let mut tool = super::tool(&self.server, line[0], &line[1..]);
            let done = tool.arg("--command-config").arg(self.dir.path().join("client")).output().unwrap();
            Some(format!("{done:?}")).filter(|text| done.status.code() != Some(code) || !text.contains(words))
        });
    }
}

#[test]
fn refused_renewal_is_a_finding_and_a_reason_not_to_stop() {
    let now = ottla_host::Runtime::start(1).unwrap().host().clock.wall();
    let authority = Authority::new("ca", now).unwrap();
    let node = Secured::start(&authority, &node_pem(&authority, "127.0.0.1", now));
    std::fs::write(node.dir.path().join("key"), node_pem(&authority, "other.invalid", now)).unwrap();
    node.until_says("health", 1, "certificate-refused");
    node.until_says("safe-to-stop 1", 1, "not valid for name");
    let alter = "configs --alter --broker 1 --add-config";
    node.until_says(&format!("{alter} ssl.enabled.protocols=TLSv1.3"), 1, "not valid for name");
    std::fs::write(node.dir.path().join("key"), node_pem(&authority, "127.0.0.1", now)).unwrap();
    node.until_says("safe-to-stop 1", 0, "may be stopped");
    node.until_says(&format!("{alter} ssl.trustmanager.algorithm=Spiffe"), 1, "it takes PKIX");
}

#[test]
fn expired_listener_is_critical() {
    let long_ago = WallClock(1_600_000_000_000);
    let authority = Authority::new("ca", long_ago).unwrap();
    Secured::start(&authority, &node_pem(&authority, "127.0.0.1", long_ago)).until_says("health", 1, "has expired on");
}
