//! Logins with a password, and how sessions end.

use super::browser::Browser;
use super::world::{PASSWORD, World, logged_in, until};
use ottla_client::TopicPartition;
use ottla_client::admin::User;
use ottla_client::consume::ReadRange;
use ottla_wire::sasl::scram::ScramMechanism::Sha256;

#[tokio::test]
async fn login_leads_to_the_page_of_the_link_and_logout_ends_the_session() {
    let world = World::start().await;
    let console = world.console(&[]).await;
    let mut alice = Browser::at(console.url());
    assert_eq!(alice.get_once("/topics?find=a").await.header("location"), "/login?next=%2Ftopics%3Ffind%3Da");
    let got = alice.post_once("/login", &[("name", "alice"), ("password", PASSWORD), ("next", "/topics?find=a")]).await;
    assert_eq!(got.header("location"), "/topics?find=a");
    assert!(got.header("set-cookie").ends_with("; Path=/; HttpOnly; SameSite=Lax"));
    let mut copy = alice.clone();
    assert!(copy.is_logged_in().await);
    assert!(alice.post("/logout", &[]).await.text.contains("<h1>Log in</h1>"));
    assert!(alice.cookies.is_empty() && !copy.is_logged_in().await);
}

#[tokio::test]
async fn wrong_name_looks_like_a_wrong_password_and_guessing_stops() {
    let world = World::start().await;
    let console = world.console(&[("login.mechanisms", "PLAIN")]).await;
    let mut browser = Browser::at(console.url());
    for (name, password) in [("alice", "wrong"), ("carol", PASSWORD), ("alice", ""), ("\0alice", PASSWORD)] {
        let got = browser.log_in(name, password).await;
        assert!(got.status == 401 && got.words().contains("The name or the password is wrong."), "{name:?}");
    }
    until("guessing is stopped", async || browser.log_in("alice", "wrong").await.status == 429).await;
    assert!(browser.cookies.is_empty());
    assert_eq!(browser.log_in("bob", PASSWORD).await.status, 303);
}

/// Returns the first event of the audit that is a denial.
async fn first_denial(world: &World) -> Option<String> {
    let range = ReadRange { offsets: 0..i64::MAX, bytes_max: 1 << 20, is_committed: false };
    let mut batches = world.client.read_range(&TopicPartition::new("__ottla_audit", 0), &range).await.ok()?;
    batches.find_map(|batch| {
        let batch = batch.unwrap();
        let mut events = batch.records().map(|record| String::from_utf8_lossy(record.value.unwrap()).into_owned());
        events.find(|event| event.contains(r#""status_code":"denied""#))
    })
}

#[tokio::test]
async fn right_password_is_no_denial_in_the_audit() {
    let world = World::with(&[("ottla.audit.enable", "true")]).await;
    let console = world.console(&[("login.mechanisms", "SCRAM-SHA-512,SCRAM-SHA-256,PLAIN")]).await;

    assert_eq!(logged_in(&console, "alice").await.get("/").await.status, 200);
    Browser::at(console.url()).log_in("nobody", "wrong").await;

    until("the audit has a denial", async || first_denial(&world).await.is_some()).await;
    let first = first_denial(&world).await.unwrap();
    assert!(first.contains("nobody"), "{first}");
}

#[tokio::test]
async fn session_ends_when_the_password_is_set_again() {
    let world = World::start().await;
    let console = world.console(&[("login.check.interval.ms", "0")]).await;
    let mut carol = Browser::at(console.url());
    world.admin.alter(User::named("carol").password(Sha256, "first")).await.unwrap();
    until("carol logs in", async || carol.log_in("carol", "first").await.status == 303).await;
    assert!(carol.is_logged_in().await);
    // The same password has a new salt. A console that had kept the password would stay logged in.
    world.admin.alter(User::named("carol").password(Sha256, "first")).await.unwrap();
    until("the session ends", async || !carol.is_logged_in().await).await;
}

#[tokio::test]
async fn session_outlasts_brokers_that_are_down() {
    let mut world = World::start().await;
    let console = world.console(&[("login.check.interval.ms", "0")]).await;
    let mut alice = logged_in(&console, "alice").await;
    world.broker.stop().await;
    assert!(alice.is_logged_in().await);
    let got = Browser::at(console.url()).log_in("alice", PASSWORD).await;
    assert!(got.status == 503 && !got.text.contains(&world.sasl), "{}", got.words());
}

#[tokio::test]
async fn page_that_refreshes_itself_does_not_keep_its_session() {
    let world = World::start().await;
    let console = world.console(&[("session.idle.ms", "500")]).await;
    let mut alice = logged_in(&console, "alice").await;
    alice.headers.push(("x-refresh", "1".to_owned()));
    until("the session ends", async || alice.get_once("/access/add-rule").await.status == 401).await;
}

#[tokio::test]
async fn each_cluster_has_its_own_login() {
    let (first, second) = (World::start().await, World::start().await);
    let eu = [
        ("cluster.eu.bootstrap.servers", second.broker.address()),
        ("cluster.eu.login.client.bootstrap.servers", second.sasl.as_str()),
        ("cluster.eu.login.client.security.protocol", "SASL_PLAINTEXT"),
        ("cluster.eu.login.mechanisms", "PLAIN"),
        ("cluster.open.bootstrap.servers", second.broker.address()),
        ("login.client.security.protocol", "SASL_PLAINTEXT"),
    ];
    second.admin.create(ottla_client::Topic::named("in-europe")).await.unwrap();
    let console = first.console(&eu).await;
    let mut admin = logged_in(&console, "admin").await;
    assert!(admin.get_once("/eu/topics").await.header("location").starts_with("/eu/login?next=%2Feu%2Ftopics"));
    let mut moved = admin.clone();
    moved.cookies = admin.cookies.iter().map(|(name, value)| (name.replace("--", "-eu-"), value.clone())).collect();
    assert_eq!(moved.get_once("/eu/topics").await.status, 303);
    let topics = admin.post("/eu/login", &[("name", "alice"), ("password", PASSWORD), ("next", "/eu/topics")]).await;
    assert!(topics.text.contains("orders") && !topics.text.contains("in-europe"), "{}", topics.words());
    assert!(admin.is_logged_in().await && admin.get("/open/topics").await.text.contains("in-europe"));
}
