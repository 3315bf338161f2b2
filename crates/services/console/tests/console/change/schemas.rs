//! Schemas, with a real registry.

use super::{AUTHORIZER, USER, filled, shows, submit};
use crate::records::stored;
use crate::site::{Got, Site};
use ottla_client::NewRecord;
use ottla_client::admin::{Acl, Operation, ResourceKind};
use ottla_net::http::{Failover, Method, request};
use ottla_registry::Registry;
use ottla_registry::client::RegistryClient;
use ottla_testing::Broker;
use serde_json::json;
use std::time::Duration;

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
    shows(&site.post("/schemas/a/delete", &[("confirm", "a")]).await, 403, "the right Write");
}

#[tokio::test]
async fn missing_or_stopped_registry_names_its_setting() {
    shows(&Site::start().await.get("/schemas").await, 200, "ottla.console.schema.registry.url=");
    let (site, registry) = start(&[]).await;
    registry.stop().await;
    shows(&site.get("/schemas").await, 503, "Start it, or correct ottla.console.schema.registry.url.");
}

async fn register(site: &Site, subject: &str, format: &str, schema: &str) {
    let fields = [("subject", subject), ("format", format), ("schema", schema)];
    shows(&site.post("/new-schema/register", &fields).await, 200, "with the id");
}

const ORDER: &str = r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}"#;

#[tokio::test]
async fn record_is_written_with_the_schemas_of_its_topic() {
    let (site, _registry) = start(&[]).await;
    filled(&site, "t", 0).await;
    register(&site, "t-key", "PROTOBUF", "syntax = \"proto3\"; message Key { string name = 1; }").await;
    register(&site, "t-value", "AVRO", ORDER).await;
    shows(&site.get("/topics/t/write").await, 200, r#"{ "id": 0 } Format of the value Avro Order, version 1"#);
    let refused = site.post("/topics/t/write", &[("value", r#"{"id":"seven"}"#), ("headers", "a: 1")]).await;
    shows(&refused, 400, r#"does not fit t-value, version 1: value.id must be a 64-bit integer, not "seven"."#);
    assert!(refused.words().contains(r#"{"id":"seven"}"#) && refused.words().contains("a: 1"));
    let written = site.post("/topics/t/write", &[("key", r#"{"name":"k"}"#), ("value", r#"{"id":7}"#)]).await;
    shows(&written, 200, "Its value has the schema t-value, version 1.");
    let expected = (Some(b"\0\0\0\0\x01\0\x0a\x01k".into()), Some(b"\0\0\0\0\x02\x0e".into()), vec![]);
    assert_eq!(stored(&site, "t").await, [expected]);
    let plain = site.post("/topics/t/write", &[("value", r#"{"id":8}"#), ("value_format", "text")]).await;
    shows(&plain, 200, r#"≠ JSON{"id":8}"#);
    assert_eq!(plain.text.matches('≠').count(), 1);
}

#[tokio::test]
async fn record_keeps_its_id_in_a_header_and_skips_rules_only_on_request() {
    let (site, registry) = start(&[]).await;
    filled(&site, "t", 0).await;
    let contract = json!({"schema": ORDER, "ruleSet": {"domainRules": [{"name": "mask", "type": "CEL"}]}});
    let client = RegistryClient::new(&[("schema.registry.url".to_owned(), registry.url().to_owned())].into()).unwrap();
    let post = request(Method::POST, "/subjects/t-value/versions", contract.to_string()).unwrap();
    let failover = Failover::Always(Duration::from_secs(60));
    client.nodes().call(site.client.host(), &post, failover, |_, _| Ok(())).await.unwrap();
    let producer = site.client.producer().start().await.unwrap();
    producer.send(NewRecord::to("t").value("\x02").header("__value_schema_id", b"\0\0\0\0\x01")).await.unwrap();
    shows(&site.post("/topics/t/write", &[("value", r#"{"id":7}"#)]).await, 400, "the rule mask (CEL)");
    shows(&site.post("/topics/t/write", &[("value", r#"{"id":7}"#), ("value_format", "no-rules")]).await, 200, "Wrote");
    assert_eq!(stored(&site, "t").await[1..], [(None, Some(vec![14]), vec!["__value_schema_id".to_owned()])]);
}

#[tokio::test]
async fn text_is_written_only_on_request_if_the_registry_cannot_tell() {
    let (site, registry) = start(&[]).await;
    filled(&site, "t", 0).await;
    shows(
        &site.post("/topics/t/write", &[("value", "1"), ("value_format", "schema")]).await,
        400,
        "no subject t-value",
    );
    let url = format!("{}/elsewhere", registry.url());
    let astray = Site::with(&[], &[("ottla.console.schema.registry.url", &url)]).await;
    filled(&astray, "t", 0).await;
    shows(&astray.post("/topics/t/write", &[("value", "1")]).await, 503, "Nothing was written");
    registry.stop().await;
    shows(&site.get("/topics/t/write").await, 200, "The schema registry does not respond");
    shows(&site.post("/topics/t/write", &[("value", "1")]).await, 503, "Nothing was written");
    shows(&site.post("/topics/t/write", &[("value", "2"), ("value_format", "text")]).await, 200, "at offset 0");
}

#[tokio::test]
async fn topic_whose_subject_has_another_name_asks_for_it() {
    let (site, _registry) = start(&[]).await;
    filled(&site, "t", 0).await;
    register(&site, "Order", "AVRO", ORDER).await;
    shows(&site.post("/topics/t/write?value_subject=Order", &[("value", r#"{"id":1}"#)]).await, 200, "Avro, schema 1");
    shows(&site.get("/topics/t/write").await, 200, "written with a schema, but the registry has no subject t-value");
    shows(&site.post("/topics/t/write?value_subject=Odrer", &[("value", "1")]).await, 400, "no subject Odrer");
}

#[tokio::test]
async fn version_and_subject_are_deleted_after_a_confirmation_and_their_records_stay_readable() {
    let (site, registry) = start(&[]).await;
    filled(&site, "t", 0).await;
    register(&site, "t-value", "AVRO", "\"int\"").await;
    register(&site, "t-value", "AVRO", "\"long\"").await;
    site.post("/topics/t/write", &[("value", "4711")]).await;
    let confirm = [("confirm", "t-value")];
    shows(&site.get("/schemas/t-value/versions/2/delete").await, 200, "Version 1 becomes the latest");
    shows(&site.post("/schemas/t-value/versions/2/delete", &[]).await, 400, "Type t-value to confirm");
    shows(&site.post("/schemas/t-value/versions/latest/delete", &confirm).await, 404, "A version is a number");
    shows(&site.post("/schemas/t-value/versions/2/delete", &confirm).await, 200, "Avro, 1 version");
    shows(&site.post("/schemas/t-value/delete", &confirm).await, 200, "0 subjects");
    let later = Site::before(site.broker, &[("ottla.console.schema.registry.url", registry.url())]).await;
    shows(&later.get("/topics/t/records").await, 200, "Avro4711");
}
