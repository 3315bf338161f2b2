//! Schemas, with a real registry.

use super::{AUTHORIZER, USER, filled, shows, submit};
use crate::site::{Got, Site};
use ottla_client::admin::{Acl, Operation, ResourceKind};
use ottla_registry::Registry;
use ottla_testing::Broker;

async fn start(settings: &[(&str, &str)]) -> (Site, Registry) {
    let broker = Broker::with(settings).await;
    let registry = Registry::local(broker.address(), &[]).await.expect("the registry starts");
    (Site::before(broker, &[("ottla.console.schema.registry.url", registry.url())]).await, registry)
}

async fn check(site: &Site, subject: &str, fields: &str) -> Got {
    let schema = format!(r#"{{"type":"record","name":"Order","fields":[{{"name":"id","type":"long"}}{fields}]}}"#);
    site.post("/new-schema", &[("subject", subject), ("format", "AVRO"), ("schema", &schema)]).await
}

#[tokio::test]
async fn schema_is_checked_then_registered_and_compared() {
    let (site, _registry) = start(&[]).await;
    filled(&site, "orders", 0).await;
    let checked = check(&site, "orders-value", "").await;
    shows(&site.get("/schemas").await, 200, "0 subjects");
    shows(&submit(&site, &checked, "/new-schema/register", &[]).await, 200, "with the id 1");
    let refused = check(&site, "orders-value", r#",{"name":"note","type":"string"}"#).await;
    shows(&refused, 400, "does not accept this schema");
    assert!(!refused.text.contains("/new-schema/register"));
    shows(&check(&site, "orders-value", ",nonsense").await, 400, "does not accept this schema");
    let checked = check(&site, "orders-value", r#",{"name":"note","type":"string","default":""}"#).await;
    let page = submit(&site, &checked, "/new-schema/register", &[]).await;
    shows(&page, 200, r#"{"name": "id", "type": "long"}, + {"name": "note", "type": "string", "default": ""}"#);
    site.until("/schemas", "orders-value orders Avro 2 2").await;
    shows(&site.get("/topics/orders/schemas").await, 200, "orders-value, version 2");
    assert_eq!(site.get("/schemas/orders-value?version=9").await.status, 404);
}

#[tokio::test]
async fn hostile_subject_and_schema_stay_text() {
    let (site, _registry) = start(&[]).await;
    let field = ",{\"name\":\"a\",\"type\":\"int\",\"doc\":\"</pre></textarea><img src=//x>\u{202e}\"}";
    let checked = check(&site, "<img>/?#", field).await;
    let page = submit(&site, &checked, "/new-schema/register", &[]).await;
    shows(&page, 200, "</pre></textarea><img src=//x>U+202E");
    let (list, form) = (site.get("/schemas").await, site.get("/new-schema?subject=%3Cimg%3E%2F%3F%23").await);
    shows(&list, 200, "<img>/?# Avro");
    assert!([checked, page, list, form].iter().all(|got| !got.text.contains("<img")));
}

#[tokio::test]
async fn rights_on_the_topic_of_schemas_decide() {
    let (site, _registry) = start(&AUTHORIZER).await;
    let grant = async |operation| {
        site.client.admin().create(Acl::allow(USER).to(operation).on(ResourceKind::Topic, "_schemas")).await.unwrap();
    };
    grant(Operation::Describe).await;
    assert_eq!(site.until("/schemas", "the right Read").await.status, 403);
    grant(Operation::Read).await;
    assert!(!site.until("/schemas", "0 subjects").await.text.contains("/new-schema"));
    let fields = [("subject", "a"), ("format", "AVRO"), ("schema", "\"int\"")];
    shows(&site.post("/new-schema/register", &fields).await, 403, "the right Write");
}

#[tokio::test]
async fn missing_or_stopped_registry_names_its_setting() {
    shows(&Site::start().await.get("/schemas").await, 200, "ottla.console.schema.registry.url=");
    let (site, registry) = start(&[]).await;
    registry.stop().await;
    shows(&site.get("/schemas").await, 503, "Start it, or correct ottla.console.schema.registry.url.");
}
