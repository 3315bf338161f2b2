//! Logins at the REST proxy: tokens of an identity provider, editors, and https.

use super::provider::Provider;
use super::world::{PASSWORD, World, until};
use ottla_client::Topic;
use ottla_client::admin::{Acl, ResourceKind};
use ottla_net::http::{HttpEndpoint, basic, request};
use ottla_net::tls::Authority;
use ottla_proxy::{RestConfig, RestProxy};
use ottla_testing::Broker;
use serde_json::{Value, json};
use std::time::Duration;

const RECORD: &str = r#"{"records":[{"value":"YQ=="}]}"#;

/// A proxy, and what its clients trust.
struct Site {
    proxy: RestProxy,
    authority: Option<String>,
}

impl Site {
    async fn start(settings: &[(&str, &str)]) -> Site {
        let given = [("listeners", "http://127.0.0.1:0"), ("schema.registry.url", "")].iter().chain(settings);
        let given = given.map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let (host, config) =
            (ottla_host::real::host_of_caller().unwrap(), RestConfig::parse(&given.collect()).unwrap());
        Site { proxy: RestProxy::start(&host, &config).await.unwrap(), authority: None }
    }

    /// Starts a proxy whose own user is the super user admin.
    async fn before(world: &World, settings: &[(&str, &str)]) -> Site {
        let own = [
            ("bootstrap.servers", world.sasl.as_str()),
            ("client.security.protocol", "SASL_PLAINTEXT"),
            ("client.sasl.mechanism", "PLAIN"),
            ("client.sasl.username", "admin"),
            ("client.sasl.password", PASSWORD),
            ("ottla.console.login.mechanisms", "PLAIN,SCRAM-SHA-256"),
        ];
        Site::start(&[&own, settings].concat()).await
    }

    /// Sends `METHOD PATH`, and returns the status and the body. None if there is no response.
    async fn call(&self, authorization: &str, line: &str, body: &str) -> Option<(u16, String)> {
        let (method, path) = line.split_once(' ').unwrap();
        let mut request = request(method.parse().unwrap(), path, body.to_owned()).unwrap();
        request.headers_mut().insert("authorization", authorization.parse().unwrap());
        request.headers_mut().insert("content-type", "application/vnd.kafka.binary.v2+json".parse().unwrap());
        let trust = |name: &str| match name {
            "ssl.truststore.type" => Some("PEM".to_owned()),
            "ssl.truststore.certificates" => self.authority.clone(),
            _ => None,
        };
        let (scheme, port) = (if self.authority.is_some() { "https" } else { "http" }, self.port());
        let endpoint = HttpEndpoint::new(&format!("{scheme}://127.0.0.1:{port}"), &trust).unwrap();
        let host = ottla_host::real::host_of_caller().unwrap();
        let response = endpoint.call(&host, request, Duration::from_secs(90)).await.ok()?;
        Some((response.status().as_u16(), String::from_utf8_lossy(response.body()).into_owned()))
    }

    async fn status(&self, authorization: &str, line: &str, body: &str) -> u16 {
        self.call(authorization, line, body).await.unwrap().0
    }

    fn port(&self) -> String {
        self.proxy.url().rsplit(':').next().unwrap().to_owned()
    }
}

fn settings(provider: &Provider) -> Vec<(&str, &str)> {
    vec![("ottla.console.oidc.issuer", &provider.url), ("ottla.console.oidc.client.id", "console")]
}

#[tokio::test]
async fn bearer_of_a_token_has_the_rights_of_the_kafka_user_that_it_names() {
    let (world, provider) = (World::start().await, Provider::start().await);
    world.admin.create(Topic::named("payments")).await.unwrap();
    let site = Site::before(&world, &settings(&provider)).await;
    let alice = format!("Bearer {}", provider.token(&json!({"sub": "alice"})));
    let only_orders = Some((200, r#"["orders"]"#.to_owned()));
    until("alice sees her topic", async || site.call(&alice, "GET /topics", "").await == only_orders).await;
    assert_eq!(site.status(&alice, "POST /topics/orders", RECORD).await, 403, "she may only read");
}

/// Returns the status of a request for the partitions of `orders` with a token.
async fn status_of(site: &Site, provider: &Provider, claims: &Value) -> u16 {
    site.status(&format!("Bearer {}", provider.token(claims)), "GET /topics/orders/partitions", "").await
}

#[tokio::test]
async fn denial_of_a_group_holds_for_a_bearer_whose_groups_are_at_user_info_or_unknown() {
    let world = World::start().await;
    let provider = Provider::start().await;
    let site = Site::before(&world, &settings(&provider)).await;
    let unknown = json!({"sub": "alice", "hasgroups": true});
    until("no rule depends on groups", async || status_of(&site, &provider, &unknown).await == 200).await;
    world.admin.create(Acl::deny("Group:guests").on(ResourceKind::Topic, "orders")).await.unwrap();
    let guest = json!({"sub": "alice", "info": {"sub": "00u1", "groups": ["guests"]}});
    until("the denial holds", async || status_of(&site, &provider, &guest).await == 403).await;
    for (claims, status) in [
        (json!({"sub": "alice", "info": {"sub": "alice"}}), 200),
        (json!({"sub": "alice", "hasgroups": true}), 401),
        (json!({"sub": "alice"}), 401),
    ] {
        assert_eq!(status_of(&site, &provider, &claims).await, status, "{claims}");
    }
}

#[tokio::test]
async fn bearer_needs_user_info_only_if_that_may_have_groups() {
    let broker = Broker::start().await;
    let person = json!({"sub": "dana"});
    for (description, reads_user_info, claims, status) in [
        (json!({}), "true", &person, 401),
        (json!({"is_down": true}), "true", &person, 503),
        (json!({"is_down": true}), "true", &json!({"sub": "dana", "groups": []}), 200),
        (json!({"is_down": true}), "true", &json!({"sub": "shop", "client_id": "shop"}), 200),
        (json!({"msgraph_host": "graph.example"}), "true", &person, 200),
        (json!({"userinfo_endpoint": null}), "true", &person, 200),
        (json!({}), "false", &person, 200),
    ] {
        let provider = Provider::describing(description.clone()).await;
        let own = vec![
            ("bootstrap.servers", broker.address()),
            ("ottla.console.oidc.groups.claim", "groups"),
            ("ottla.console.oidc.userinfo.enable", reads_user_info),
        ];
        let site = Site::start(&[own, settings(&provider)].concat()).await;
        let bearer = format!("Bearer {}", provider.token(claims));
        assert_eq!(site.status(&bearer, "GET /topics", "").await, status, "{description} {claims}");
    }
}

#[tokio::test]
async fn token_with_any_fault_is_refused() {
    let (world, provider) = (World::start().await, Provider::start().await);
    let site = Site::before(&world, &settings(&provider)).await;
    let faults =
        [("forged", json!(1)), ("aud", json!("x")), ("iss", json!("x")), ("exp", json!(5)), ("sub", json!(""))];
    for (claim, value) in faults.into_iter().chain([("harmless", json!(1))]) {
        let mut claims = json!({"sub": "admin"});
        claims[claim] = value;
        let status = site.status(&format!("Bearer {}", provider.token(&claims)), "GET /topics", "").await;
        assert_eq!(status, if claim == "harmless" { 200 } else { 401 }, "{claim}");
    }
}

#[tokio::test]
async fn without_sasl_an_address_beyond_loopback_takes_changes_only_from_editors() {
    let (broker, provider) = (Broker::start().await, Provider::start().await);
    let own = vec![
        ("bootstrap.servers", broker.address()),
        ("listeners", "http://0.0.0.0:0"),
        ("ottla.console.editors", "alice"),
    ];
    let site = Site::start(&[own, settings(&provider)].concat()).await;
    let [alice, bob] = ["alice", "bob"].map(|name| format!("Bearer {}", provider.token(&json!({"sub": name}))));
    assert_eq!([site.status("", "GET /topics", "").await, site.status(&bob, "GET /topics", "").await], [401, 200]);
    assert_eq!(site.status(&bob, "POST /topics/orders", RECORD).await, 403);
    assert_eq!(site.status(&alice, "POST /topics/orders", RECORD).await, 200);
}

#[tokio::test]
async fn https_listener_takes_logins_and_gives_out_encrypted_addresses() {
    let (world, now) = (World::start().await, ottla_host::real::host_of_caller().unwrap().clock.wall());
    let authority = Authority::new("test", now).unwrap();
    let own = authority.sign("proxy", &["127.0.0.1".to_owned()], now, 1).unwrap();
    let https = [
        ("listeners", "https://127.0.0.1:0"),
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.key", &own.key),
        ("ssl.keystore.certificate.chain", &own.certificate),
    ];
    let (mut site, admin) = (Site::before(&world, &https).await, basic("admin", PASSWORD));
    let admin = admin.to_str().unwrap();
    assert_eq!(site.call(admin, "GET /topics", "").await, None, "plain HTTP gets no response");
    site.authority = Some(authority.certificate);
    assert_eq!(site.status("", "GET /topics", "").await, 401);
    let (status, created) = site.call(admin, "POST /consumers/g", r#"{"name":"i"}"#).await.unwrap();
    assert!(status == 200 && created.contains(&format!("https://127.0.0.1:{}/consumers/g/", site.port())), "{created}");
}
