//! The Access pages.

use super::browser::{Browser, forms, links};
use super::world::{World, logged_in};
use crate::site::{Got, Site};

#[track_caller]
fn shows(got: &Got, parts: &[&str]) {
    let words = got.words();
    parts.iter().for_each(|part| assert!(words.contains(part), "{part:?} is not in {words}"));
}

/// Follows the first link that has `part`, and sends the form there as it is filled.
async fn click_through(browser: &mut Browser, page: &Got, part: &str) -> Got {
    let link = links(&page.text).into_iter().find(|link| link.contains(part)).expect(part);
    let (action, fields) = forms(&browser.get(&link).await.text).pop().unwrap();
    browser.post(&action, &fields.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect::<Vec<_>>()).await
}

#[tokio::test]
async fn answer_names_its_rules_and_leads_to_their_change() {
    let world = World::start().await;
    let console = world.console(&[]).await;
    let (mut admin, mut alice) = (logged_in(&console, "admin").await, logged_in(&console, "alice").await);
    let asked = admin.get("/access?user=alice&kind=topic&name=orders").await;
    shows(
        &asked,
        &["alice may Read and Describe topic orders.", "allows alice Read on topic orders, which includes Describe"],
    );
    let allowed = click_through(&mut admin, &asked, "operation=Write").await;
    shows(
        &allowed,
        &["alice may Read, Write and Describe", "--add --allow-principal User:alice --operation Write --topic orders"],
    );
    let removed = click_through(&mut admin, &allowed, "operation=Read").await;
    shows(&removed, &["alice may Write and Describe", "--remove --allow-principal User:alice --operation Read"]);
    shows(
        &alice.get("/access?user=alice&name=orders").await,
        &["alice may Write and Describe", "You may not see the rules"],
    );
    shows(&admin.get("/access?user=admin&name=orders").await, &["admin may do everything", "You are a super user"]);
}

#[tokio::test]
async fn wrong_rule_is_refused_in_words() {
    let world = World::start().await;
    let console = world.console(&[]).await;
    let mut admin = logged_in(&console, "admin").await;
    let rule = |operation, name| {
        [("effect", "deny"), ("user", "*"), ("operation", operation), ("kind", "group"), ("name", name)]
    };
    shows(&admin.post("/access/add-rule", &rule("Write", "a")).await, &["A group has no operation Write"]);
    shows(&admin.post("/access/add-rule", &rule("Read", " ")).await, &["needs a user and the name"]);
    shows(&admin.post("/access/remove-rule", &rule("Read", "a")).await, &["There is no rule"]);
    shows(&admin.get("/access?user=a&name=b&host=shop").await, &["not by a host name"]);
}

#[tokio::test]
async fn user_is_added_logs_in_and_is_deleted() {
    let world = World::start().await;
    let console = world.console(&[]).await;
    let (mut admin, mut carol) = (logged_in(&console, "admin").await, Browser::at(console.url()));
    let added = admin
        .post("/access/password", &[("user", "carol"), ("password", "hunter2"), ("mechanism", "SCRAM-SHA-256")])
        .await;
    shows(&added, &["carol SCRAM-SHA-256", "--entity-name carol --add-config 'SCRAM-SHA-256=[password=PASSWORD]'"]);
    assert_eq!((added.text.contains("hunter2"), carol.log_in("carol", "hunter2").await.status), (false, 303));
    assert_eq!(admin.post("/access/delete-user", &[("user", "carol"), ("confirm", "")]).await.status, 400);
    shows(&click_through(&mut admin, &added, "delete-user").await, &["The user carol is deleted.", "No user has"]);
    assert_eq!(carol.log_in("carol", "hunter2").await.status, 401);
}

#[tokio::test]
async fn quota_is_removed_only_by_the_form_that_has_shown_it() {
    let site = Site::start().await;
    let (user, write, read) =
        (("user", "<default>"), ("producer_byte_rate", "1000000"), ("consumer_byte_rate", "2000000"));
    shows(&site.post("/access/quota", &[user, write]).await, &["--entity-type users --entity-default --add-config"]);
    shows(&site.post("/access/quota", &[user, read]).await, &["each other user 1.0 MB/s 2.0 MB/s"]);
    let whole = site.post("/access/quota", &[user, read, ("whole", "true")]).await;
    shows(&whole, &["each other user 2.0 MB/s", "--delete-config producer_byte_rate"]);
    assert_eq!(site.post("/access/quota", &[user, ("request_percentage", "much")]).await.status, 400);
    shows(&site.get("/access").await, &["This cluster has no authorizer"]);
}

#[tokio::test]
async fn password_of_a_token_is_shown_once() {
    let world = World::start().await;
    let console = world.console(&[]).await;
    let mut alice = logged_in(&console, "alice").await;
    assert_eq!(alice.post("/access/new-token", &[("owner", "admin"), ("hours", "1")]).await.status, 403);
    let created = alice.post("/access/new-token", &[("hours", "1")]).await.words();
    let [id, password] = [1, 3].map(|at| created.split('"').nth(at).unwrap());
    let list = alice.post("/access/renew-token", &[("id", id)]).await;
    shows(&list, &["The token expires in", id]);
    assert!(password.len() == 88 && !list.text.contains(password));
    shows(
        &click_through(&mut alice, &list, "end-token").await,
        &["The token of alice has ended.", "You see no token."],
    );
}
