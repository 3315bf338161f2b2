//! Logins at an identity provider.

use super::browser::Browser;
use super::provider::Provider;
use super::world::{PASSWORD, World, config, logged_in, start, until};
use ottla_client::Topic;
use ottla_client::admin::{Acl, Operation, ResourceKind};
use ottla_console::Console;
use ottla_testing::Broker;
use serde_json::{Value, json};

fn settings(provider: &Provider) -> Vec<(&str, &str)> {
    vec![("oidc.issuer", &provider.url), ("oidc.client.id", "console"), ("oidc.client.secret", "s+t")]
}

/// Goes to the provider, and returns the way back.
async fn approved(browser: &mut Browser, provider: &Provider, claims: Value) -> String {
    provider.approve(browser.get_once("/login/provider?next=%2Ftopics").await.header("location"), claims)
}

/// Starts a console on all addresses for a cluster without SASL.
async fn open_console(broker: &Broker, provider: &Provider) -> Console {
    let settings = [settings(provider), vec![("listeners", "http://0.0.0.0:0")]].concat();
    start(&config(&[("bootstrap.servers", broker.address())], &settings)).await.unwrap()
}

#[tokio::test]
async fn person_gets_the_rights_of_the_groups_user_by_a_token_that_ends_with_the_session() {
    let (world, provider) = (World::start().await, Provider::start().await);
    world.admin.create(Topic::named("payments")).await.unwrap();
    let console =
        world.console(&[settings(&provider), vec![("oidc.group.users", "ops:admin,dev:alice")]].concat()).await;
    let (mut dana, mut admin) = (Browser::at(console.url()), logged_in(&console, "admin").await);
    let back = approved(&mut dana, &provider, json!({"sub": "admin", "groups": ["sales"]})).await;
    assert!(dana.get(&back).await.words().contains("admin is in none of the groups"));
    let back = approved(&mut dana, &provider, json!({"sub": "dana", "groups": ["dev"]})).await;
    let topics = dana.get(&back).await.words();
    assert!(topics.contains("dana") && topics.contains("orders") && !topics.contains("payments"), "{topics}");
    assert!(admin.get("/access/tokens").await.words().contains("alice"));
    dana.post("/logout", &[]).await;
    until("the token ends", async || !admin.get("/access/tokens").await.words().contains("alice")).await;
}

#[tokio::test]
async fn acls_of_a_group_hold_for_its_people() {
    let world = World::start().await;
    let provider = Provider::start().await;
    world.admin.create(Topic::named("payments")).await.unwrap();
    world.admin.create(Acl::allow("Group:pay").to(Operation::Read).on(ResourceKind::Topic, "payments")).await.unwrap();
    world.admin.create(Acl::deny("Group:pay").on(ResourceKind::Topic, "orders")).await.unwrap();
    let console = world.console(&settings(&provider)).await;
    let mut alice = Browser::at(console.url());
    let back = approved(&mut alice, &provider, json!({"sub": "alice", "groups": ["pay"]})).await;
    let topics = alice.get(&back).await.words();
    assert!(topics.contains("payments") && !topics.contains("orders"), "{topics}");
    assert!(alice.get("/topics/payments/history").await.words().contains("You may not see the history"));
}

#[tokio::test]
async fn groups_are_found_in_either_token_or_at_user_info() {
    let broker = Broker::start().await;
    let provider = Provider::start().await;
    let own = [settings(&provider), vec![("oidc.groups.claim", "realm.roles"), ("editors", "Group:ops")]].concat();
    let console = start(&config(&[("bootstrap.servers", broker.address())], &own)).await.unwrap();
    let member = json!({"sub": "dana", "realm": {"roles": ["ops"]}});
    // An editor gets as far as the check of the empty form.
    for (claims, status) in [
        (member.clone(), 400),
        (json!({"sub": "dana", "access": member}), 400),
        (json!({"sub": "dana", "info": member}), 400),
        (json!({"sub": "Group:ops"}), 403),
        (json!({"sub": "other", "info": member}), 401),
        (json!({"sub": "dana", "_claim_names": {"realm.roles": "src1"}}), 401),
        (json!({"sub": "dana", "access": {"_claim_names": {"realm": "src1"}}}), 401),
    ] {
        let mut browser = Browser::at(console.url());
        let back = approved(&mut browser, &provider, claims.clone()).await;
        browser.get_once(&back).await;
        assert_eq!(browser.post("/access/add-rule", &[]).await.status, status, "{claims}");
    }
}

#[tokio::test]
async fn name_that_the_id_token_lacks_comes_from_user_info() {
    let broker = Broker::start().await;
    let provider = Provider::start().await;
    let own = [settings(&provider), vec![("oidc.user.claim", "email")]].concat();
    let console = start(&config(&[("bootstrap.servers", broker.address())], &own)).await.unwrap();
    for (info, shown) in [
        (json!({"sub": "7", "email": "dana@example.com"}), "dana@example.com"),
        (json!({"sub": "8", "email": "dana@example.com"}), "about another person"),
        (json!({"sub": "7"}), "states no email"),
    ] {
        let mut browser = Browser::at(console.url());
        let back = approved(&mut browser, &provider, json!({"sub": "7", "groups": [], "info": info})).await;
        assert!(browser.get(&back).await.words().contains(shown), "{info}");
        assert_eq!(browser.is_logged_in().await, shown.contains('@'), "{info}");
    }
}

#[tokio::test]
async fn token_with_any_fault_logs_nobody_in() {
    let (broker, provider) = (Broker::start().await, Provider::start().await);
    let console = open_console(&broker, &provider).await;
    let faults =
        [("forged", json!(1)), ("nonce", json!("x")), ("aud", json!("x")), ("iss", json!("x")), ("exp", json!(5))];
    for (claim, value) in faults.into_iter().chain([("azp", json!("x")), ("sub", json!("")), ("harmless", json!(1))]) {
        let (mut browser, mut claims) = (Browser::at(console.url()), json!({"sub": "dana"}));
        claims[claim] = value;
        let back = approved(&mut browser, &provider, claims).await;
        browser.get_once(&back).await;
        assert_eq!(browser.is_logged_in().await, claim == "harmless", "{claim}");
    }
}

#[tokio::test]
async fn code_counts_only_in_the_browser_that_has_asked_for_it() {
    let (broker, provider) = (Broker::start().await, Provider::start().await);
    let console = open_console(&broker, &provider).await;
    let (mut dana, mut other) = (Browser::at(console.url()), Browser::at(console.url()));
    let back = approved(&mut dana, &provider, json!({"sub": "dana"})).await;
    assert_eq!(other.get_once(&back).await.status, 401, "without a cookie");
    let own = approved(&mut other, &provider, json!({"sub": "other"})).await;
    assert_eq!(other.get_once(&back).await.status, 401, "with the state of another browser");
    assert_eq!(other.get_once(&own.replace("code=1", "code=0")).await.status, 401, "with another's code");
    assert_eq!(other.get_once(&own).await.header("location"), "/topics");
    assert_eq!(other.post("/access/quota", &[]).await.status, 403, "nobody is an editor");
}

#[tokio::test]
async fn console_without_the_form_takes_no_password() {
    let (world, provider) = (World::start().await, Provider::start().await);
    let console = world.console(&[settings(&provider), vec![("login.form", "false")]].concat()).await;
    let got = Browser::at(console.url()).log_in("admin", PASSWORD).await;
    assert!(got.status == 401 && got.words().contains("Log in with 127.0.0.1") && !got.text.contains("<form"));
}

#[tokio::test]
async fn login_behind_a_proxy_stays_below_the_base_path() {
    let (world, provider) = (World::start().await, Provider::start().await);
    let console = world.console(&[settings(&provider), vec![("base.path", "/kafka")]].concat()).await;
    let mut browser = Browser::at(console.url());
    browser.headers.push(("x-forwarded-proto", "https".to_owned()));
    assert_eq!(browser.get_once("/groups").await.header("location"), "/kafka/login?next=%2Fkafka%2Fgroups");
    let left = browser.get_once("/kafka/login/provider?next=%2Fkafka%2Fgroups").await;
    let back = provider.approve(left.header("location"), json!({"sub": "alice"}));
    assert!(back.starts_with("/kafka/login/done?"), "{back}");
    let entered = browser.get_once(&back).await;
    let cookie = entered.header("set-cookie");
    assert!(cookie.starts_with("__Secure-ottla-session") && cookie.contains("; Path=/kafka;"), "{cookie}");
    assert_eq!((entered.header("location"), browser.is_logged_in().await), ("/kafka/groups", true));
}
