//! Rights, checked for every row of the routes, so that a new page is covered without a new test.

use super::browser::{Browser, forms, links};
use super::world::{World, logged_in, until};
use crate::site::Got;
use ottla_client::admin::{
    Acl, AclFilter, At, Configs, LogOffsets, Operation, Quota, QuotaFilter, ResourceKind, Topics, User, Users,
};
use ottla_client::{Groups, NewRecord, Offsets, Topic, TopicPartition};
use ottla_console::Console;
use ottla_net::http::Method;
use ottla_wire::sasl::scram::ScramMechanism;
use std::collections::{BTreeMap, BTreeSet};

/// Is a part of everything that alice and bob may not see.
const SECRET: &str = "zsecret";
/// What every user may send.
const OPEN: [&str; 2] = ["/login", "/logout"];

/// Returns a cluster in which alice may read `orders`, bob may describe the group `billing`, and all else is secret.
async fn world() -> World {
    let world = World::start().await;
    let admin = &world.admin;
    admin.create(Topic::named("zsecret-one").partitions(1)).await.unwrap();
    admin.create(Acl::allow("User:bob").to(Operation::Describe).on(ResourceKind::Group, "billing")).await.unwrap();
    admin.create(Acl::allow("User:zsecret-user").on(ResourceKind::Topic, "orders")).await.unwrap();
    admin.alter(User::named("zsecret-user").password(ScramMechanism::Sha256, "a")).await.unwrap();
    admin.alter(Quota::client(Some("zsecret-client")).set("producer_byte_rate", 1e6)).await.unwrap();
    let producer = world.client.producer().start().await.unwrap();
    for (topic, value) in [("orders", "one"), ("orders", "two"), ("zsecret-one", "zsecret-value")] {
        producer.send(NewRecord::to(topic).value(value)).await.unwrap();
    }
    for group in ["billing", "zsecret-one", "zsecret-group"] {
        admin
            .alter(Offsets::of(group).topic("orders", At::Offset(1)).topic("zsecret-one", At::Earliest))
            .await
            .unwrap();
    }
    world
}

/// Returns the paths of all rows of a method. The parameter `name` is each of the names in turn, and a further one is 0.
fn paths(method: &Method, names: &[&str]) -> BTreeSet<String> {
    let rows = Console::routes().into_iter().filter(|(of, path)| method == of && !OPEN.contains(&path.as_str()));
    let rows =
        rows.map(|(_, path)| ["{partition}", "{offset}", "{part}"].iter().fold(path, |path, it| path.replace(it, "0")));
    rows.flat_map(|path| names.iter().map(move |name| path.replace("{name}", name))).collect()
}

/// Loads every row with names that are no secret, and then every link. Links that differ only in values count twice.
async fn crawl(browser: &mut Browser) -> BTreeMap<String, Got> {
    let mut waiting: Vec<String> = paths(&Method::GET, &["orders", "billing", "1"]).into_iter().collect();
    waiting
        .extend(["/jump?to=z", "/topics?find=z", "/groups?find=z", "/access?user=alice&name=orders"].map(String::from));
    let (mut pages, mut shapes) = (BTreeMap::new(), BTreeMap::<String, u32>::new());
    while let Some(path) = waiting.pop() {
        let shape: String = path.split('&').map(|part| part.split('=').next().unwrap()).collect();
        if pages.contains_key(&path) || *shapes.entry(shape).and_modify(|count| *count += 1).or_insert(1) > 2 {
            continue;
        }
        let got = browser.get_once(&path).await;
        waiting.extend(links(&got.text));
        waiting.extend(Some(got.header("location").to_owned()).filter(|to| to.starts_with('/')));
        pages.insert(path, got);
    }
    pages
}

/// Returns a browser of the super user, once the survey has found the secrets.
async fn seeing_all(console: &Console) -> Browser {
    let mut admin = logged_in(console, "admin").await;
    until("the survey has the groups", async || admin.get("/groups").await.text.contains("zsecret-group")).await;
    admin
}

#[tokio::test]
async fn user_with_one_acl_sees_no_other_name() {
    let world = world().await;
    let console = world.console(&[]).await;
    seeing_all(&console).await;
    for (user, own, other) in [("alice", "/topics", "/groups"), ("bob", "/groups", "/topics")] {
        let pages = crawl(&mut logged_in(&console, user).await).await;
        let is_leak = |got: &Got| format!("{:?}{}", got.headers, got.text).contains(SECRET);
        let leaks: Vec<_> =
            pages.iter().filter(|(_, got)| is_leak(got)).map(|(path, got)| (path, got.words())).collect();
        assert!(leaks.is_empty(), "{user} sees {leaks:#?}");
        let names = |path: &str| ["orders", "billing"].iter().filter(|name| pages[path].text.contains(**name)).count();
        assert_eq!((names(own), names(other)), (1, 0), "{user}");
    }
}

#[tokio::test]
async fn hidden_name_looks_like_one_that_does_not_exist() {
    let world = world().await;
    let console = world.console(&[]).await;
    seeing_all(&console).await;
    let mut alice = logged_in(&console, "alice").await;
    for path in paths(&Method::GET, &["zsecret-one"]).into_iter().filter(|path| path.contains(SECRET)) {
        let (hidden, absent) = (alice.get(&path).await, alice.get(&path.replace("-one", "-two")).await);
        assert_eq!((hidden.status, hidden.words()), (absent.status, absent.words().replace("-two", "-one")), "{path}");
    }
}

#[tokio::test]
async fn stranger_gets_only_the_login_page() {
    let world = World::start().await;
    let console = world.console(&[]).await;
    let mut stranger = Browser::at(console.url());
    stranger.cookies = logged_in(&console, "admin").await.cookies;
    stranger.cookies.values_mut().for_each(|value| value.push('x'));
    for path in paths(&Method::GET, &["orders"]) {
        let got = stranger.get(&path).await;
        assert!(got.text.contains("<h1>Log in</h1>") && !got.text.contains(&world.sasl), "{path}: {}", got.words());
    }
}

/// Returns all that an action could change.
async fn state(world: &World) -> String {
    let admin = &world.admin;
    let mut topics: Vec<_> = admin.list(Topics::all()).await.unwrap();
    topics.retain(|topic| !topic.name.starts_with("__"));
    let mut state = format!("{topics:?}");
    for topic in ["orders", "zsecret-one"] {
        state += &format!("{:?}", admin.describe(Configs::topic(topic)).await);
        for at in [At::Earliest, At::Latest] {
            state += &format!("{:?}", admin.describe(LogOffsets::of([TopicPartition::new(topic, 0)], at)).await);
        }
    }
    for group in admin.list(Groups::all()).await.unwrap() {
        state += &format!("{} {:?}", group.name, admin.describe(Offsets::of(&group.name)).await);
    }
    let (acls, quotas) = (admin.list(AclFilter::all()).await, admin.list(QuotaFilter::all()).await);
    format!("{state} {acls:?} {quotas:?} {:?}", admin.list(Users::all()).await)
}

#[tokio::test]
async fn no_change_without_origin_session_and_right() {
    let world = world().await;
    let (console, read_only) = (world.console(&[]).await, world.console(&[("read.only", "true")]).await);
    let restricted = world.console(&[("editors", "alice")]).await;
    let mut admin = seeing_all(&console).await;
    let mut posts: Vec<_> = crawl(&mut admin).await.values().flat_map(|got| forms(&got.text)).collect();
    posts.extend(paths(&Method::POST, &["orders", "billing", "1"]).into_iter().map(|path| (path, Vec::new())));
    posts.retain(|(path, _)| !OPEN.contains(&path.as_str()));
    let from = |origin: Option<&str>| Browser {
        headers: Vec::from_iter(origin.map(|it| ("origin", it.into()))),
        ..admin.clone()
    };
    let mut refused = [
        (from(None), 403, "does not come from a page of the console"),
        (from(Some("http://127.0.0.1:1")), 403, "does not come from a page of the console"),
        (Browser::at(console.url()), 401, "Log in"),
        (logged_in(&read_only, "admin").await, 403, "read-only"),
        (logged_in(&restricted, "admin").await, 403, "ottla.console.editors"),
    ];
    let (mut nobody, before) = (logged_in(&console, "nobody").await, state(&world).await);
    for (path, fields) in BTreeSet::from_iter(posts) {
        let fields: Vec<_> = fields.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        for (browser, status, words) in &mut refused {
            let got = browser.post_once(&path, &fields).await;
            assert!(got.status == *status && got.words().contains(*words), "{path}: {} {}", got.status, got.words());
        }
        let got = nobody.post_once(&path, &fields).await;
        // Kafka lets every user make a token for themselves.
        assert!(got.status >= 400 || path == "/access/new-token", "{path} {fields:?}: {} {}", got.status, got.words());
    }
    assert_eq!(state(&world).await, before);
}
