//! The rule for addresses on a cluster without SASL, https, and the audit.

use super::browser::Browser;
use super::world::{World, config, logged_in, start, until};
use ottla_client::admin::{Acl, AclFilter, Operation, ResourceKind};
use ottla_client::{Client, Start};
use ottla_net::tls::Authority;
use ottla_testing::Broker;
use ottla_web::login::ScramUsers;
use ottla_wire::sasl::Secret;
use ottla_wire::sasl::scram::{Credential, ScramMechanism};
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const EVERYWHERE: (&str, &str) = ("listeners", "http://0.0.0.0:0");

/// Users whose password is their name.
struct Stored(Mutex<Vec<&'static str>>);

impl ScramUsers for Stored {
    fn credential(&self, mechanism: ScramMechanism, user: &str) -> Option<Credential> {
        self.0.lock().contains(&user).then(|| Credential::of_password(mechanism, &Secret::new(user), b"salt", 1))
    }

    fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }
}

#[tokio::test]
async fn login_link_exists_only_where_there_is_no_other_way_to_log_in() {
    let alone = config(&[("bootstrap.servers", "127.0.0.1:1")], &[EVERYWHERE]);
    let with_users = |names| alone.clone().with_users(Arc::new(Stored(Mutex::new(names))));
    let loopback = config(&[("bootstrap.servers", "127.0.0.1:1")], &[]);
    for (config, count) in [(alone.clone(), 1), (with_users(vec![]), 1), (with_users(vec!["alice"]), 0), (loopback, 0)]
    {
        assert_eq!(start(&config).await.unwrap().login_links().len(), count);
    }
    let world = World::start().await;
    let console = world.console(&[EVERYWHERE]).await;
    assert!(console.login_links().is_empty());
    assert_eq!(Browser::at(console.url()).get_once("/login/link?token=").await.status, 401);
}

#[tokio::test]
async fn only_the_whole_token_of_the_link_logs_in_and_it_leaves_the_address() {
    let broker = Broker::start().await;
    let console = start(&config(&[("bootstrap.servers", broker.address())], &[EVERYWHERE])).await.unwrap();
    let link = console.login_links().remove(0);
    let path = &link[link.find("/login").unwrap()..];
    let mut browser = Browser::at(console.url());
    for wrong in ["/login/link", &path[..path.len() - 1], &format!("{path}A")] {
        assert_eq!(browser.get_once(wrong).await.status, 401);
    }
    assert!(!browser.is_logged_in().await);
    let got = browser.get_once(path).await;
    assert_eq!([got.header("location"), got.header("referrer-policy")], ["/", "no-referrer"]);
    assert_eq!(browser.post("/access/quota", &[("user", "shop"), ("producer_byte_rate", "1000")]).await.status, 200);
    let mut other = Browser::at(console.url());
    other.post_once("/login", &[("token", &link)]).await;
    assert!(other.is_logged_in().await, "the form takes a pasted link");
}

#[tokio::test]
async fn without_sasl_stored_users_log_in_and_only_editors_change() {
    let (broker, users) = (Broker::start().await, Arc::new(Stored(Mutex::new(vec!["alice", "bob"]))));
    let config = config(&[("bootstrap.servers", broker.address())], &[EVERYWHERE, ("editors", "alice")]);
    let console = start(&config.with_users(users.clone())).await.unwrap();
    let (mut alice, mut bob) = (Browser::at(console.url()), Browser::at(console.url()));
    assert!(!alice.is_logged_in().await, "the listener decides, although the request comes from loopback");
    assert_eq!(alice.log_in("alice", "bob").await.status, 401);
    assert_eq!([alice.log_in("alice", "alice").await.status, bob.log_in("bob", "bob").await.status], [303, 303]);
    let quota = [("user", "shop"), ("producer_byte_rate", "1000")];
    assert_eq!(
        [bob.post("/access/quota", &quota).await.status, alice.post("/access/quota", &quota).await.status],
        [403, 200]
    );
    let seen = bob.get("/access/quotas").await.words();
    assert!(seen.contains("user shop") && !seen.contains("Set a quota"), "{seen}");
    users.0.lock().pop();
    assert!(!bob.is_logged_in().await && alice.is_logged_in().await);
}

#[tokio::test]
async fn console_without_a_login_serves_only_loopback_names() {
    let console = start(&config(&[("bootstrap.servers", "127.0.0.1:1")], &[])).await.unwrap();
    for (host, status) in [("localhost:1", "200"), ("shop.example", "403"), ("127.0.0.1.shop.example", "403")] {
        let mut socket = tokio::net::TcpStream::connect(&console.url()["http://".len()..]).await.unwrap();
        let request = format!("GET /access/add-rule HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
        socket.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        socket.read_to_string(&mut response).await.unwrap();
        assert_eq!(response.split(' ').nth(1), Some(status), "{host}");
    }
}

#[tokio::test]
async fn https_listener_has_a_cookie_that_never_travels_unencrypted() {
    let now = ottla_host::real::host_of_caller().unwrap().clock.wall();
    let authority = Authority::new("test", now).unwrap();
    let own = authority.sign("console", &["127.0.0.1".to_owned()], now, 1).unwrap();
    let https = ("listeners", "https://127.0.0.1:0");
    let error = start(&config(&[("bootstrap.servers", "127.0.0.1:1")], &[https])).await.err().unwrap();
    assert!(error.to_string().contains("ottla.console.ssl.keystore.location"), "{error}");
    let world = World::start().await;
    let keys = [
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.key", &own.key),
        ("ssl.keystore.certificate.chain", &own.certificate),
    ];
    let console = world.console(&[&keys[..], &[https]].concat()).await;
    let mut alice = Browser::at(console.url());
    alice.tls =
        [("ssl.truststore.type", "PEM".to_owned()), ("ssl.truststore.certificates", authority.certificate)].into();
    let got = alice.log_in("alice", super::world::PASSWORD).await;
    assert!(got.header("set-cookie").starts_with("__Host-") && got.header("set-cookie").ends_with("; Secure"));
    assert!(alice.is_logged_in().await);
}

/// Returns the first entries of the topic `audit`, each as its user, principal, address, action and result.
async fn audit(client: &Client, count: usize) -> Vec<String> {
    let mut consumer = client.reader().topics(["audit"]).start_at(Start::Earliest).start().await.unwrap();
    let mut entries = Vec::new();
    while entries.len() < count {
        let record = consumer.next().await.unwrap().unwrap();
        let entry: serde_json::Value = serde_json::from_slice(record.value().unwrap()).unwrap();
        entries.push(
            ["user", "principal", "from", "action", "result"].map(|name| entry[name].as_str().unwrap()).join(" "),
        );
    }
    entries
}

#[tokio::test]
async fn audit_topic_has_logins_and_changes_with_their_results() {
    let world = World::start().await;
    let console = world.console(&[("audit.topic", "audit")]).await;
    let rule = [("effect", "allow"), ("user", "bob"), ("operation", "Read"), ("kind", "topic"), ("name", "orders")];
    assert_eq!(Browser::at(console.url()).log_in("alice", "wrong").await.status, 401);
    assert_eq!(logged_in(&console, "alice").await.post("/access/add-rule", &rule).await.status, 403);
    assert_eq!(logged_in(&console, "admin").await.post("/access/add-rule", &rule).await.status, 200);
    let added = AclFilter::only(Acl::allow("User:bob").to(Operation::Read).on(ResourceKind::Topic, "orders"));
    until("the rule is there", async || world.admin.list(added.clone()).await.unwrap().len() == 1).await;
    let entries = tokio::time::timeout(std::time::Duration::from_secs(90), audit(&world.client, 4)).await.unwrap();
    assert_eq!(entries[0], "alice User:alice 127.0.0.1 log in done");
    assert!(
        entries[1].starts_with("alice User:alice 127.0.0.1 add ACL")
            && entries[1].contains("CLUSTER_AUTHORIZATION_FAILED")
    );
    assert_eq!(entries[3], "admin User:admin 127.0.0.1 add ACL done");
}
