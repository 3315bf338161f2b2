//! The settings by which the client chooses a subject and a schema.

use super::nodes::call;
use ottla_client::data::Part;
use ottla_host::real::host_of_caller;
use ottla_registry::Registry;
use ottla_registry::client::{ClientError, Definition, PartSchemaId, RegistryClient, SchemaCache, SchemaId};
use ottla_testing::Broker;
use serde_json::json;

/// Returns the id with which the values of a topic are written, if they have one field of the type `of`.
async fn id(registry: &Registry, settings: &str, topic: &str, of: &str) -> Result<i32, ClientError> {
    // The first node is of no use, so each request goes on to the second.
    let settings = format!("schema.registry.url={0}/nowhere,{0} {settings}", registry.url());
    let given = settings.split_whitespace().filter_map(|pair| pair.split_once('='));
    let client = RegistryClient::new(&given.map(|(name, value)| (name.into(), value.into())).collect()).unwrap();
    let text = format!(r#"{{"type":"record","name":"value","fields":[{{"name":"a","type":"{of}"}}]}}"#);
    let own = Definition { text, name: Some("value".into()), ..Definition::default() };
    Ok(client.schema_to_write(&host_of_caller().unwrap(), (topic, Part::Value), &own).await?.id)
}

fn is_refused(result: &Result<i32, ClientError>, text: &str) -> bool {
    matches!(result, Err(ClientError::Refused(why)) if why.contains(text))
}

#[tokio::test]
async fn settings_choose_the_schema_to_write_with() {
    let broker = Broker::start().await;
    let registry = Registry::local(broker.address(), &[]).await.unwrap();
    let given =
        async |settings: &str, of| id(&registry, &format!("auto.register.schemas=false {settings}"), "t", of).await;
    assert!(is_refused(&given("", "int").await, "40401"));
    assert_eq!([id(&registry, "", "t", "int").await, id(&registry, "", "t", "long").await], [Ok(1), Ok(2)]);
    assert!(is_refused(&id(&registry, "", "t", "string").await, "TYPE_MISMATCH"));
    assert_eq!([given("", "int").await, given("use.latest.version=true", "int").await], [Ok(1), Ok(2)]);
    assert!(is_refused(&given("use.schema.id=1", "long").await, "Incompatible schema 1"));
    assert_eq!(given("use.schema.id=1 id.compatibility.strict=false", "long").await, Ok(1));
}

#[tokio::test]
async fn strategy_chooses_the_subject() {
    let broker = Broker::start().await;
    let registry = Registry::local(broker.address(), &[]).await.unwrap();
    let by = |name| format!("value.subject.name.strategy=io.confluent.kafka.serializers.subject.{name}NameStrategy");
    assert_eq!(id(&registry, &by("Record"), "a", "int").await, Ok(1));
    assert!(is_refused(&id(&registry, &by("Record"), "b", "string").await, "/subjects/value/"));
    assert_eq!(id(&registry, &by("TopicRecord"), "b", "string").await, Ok(2));
    assert!(is_refused(&id(&registry, "", "b", "int").await, "/subjects/b-value/"));
}

#[tokio::test]
async fn schema_with_a_rule_for_writers_is_written_only_by_choice() {
    let broker = Broker::start().await;
    let registry = Registry::local(broker.address(), &[]).await.unwrap();
    let schema = r#"{"type":"record","name":"value","fields":[{"name":"a","type":"int"}]}"#;
    let rule = json!({"name": "mask", "kind": "TRANSFORM", "type": "CEL_FIELD", "mode": "WRITE", "expr": "0"});
    let body = json!({"schema": schema, "ruleSet": {"domainRules": [rule]}});
    assert_eq!(call(&registry, "POST /subjects/t-value/versions", body).await["id"], 1);
    assert!(is_refused(&id(&registry, "", "t", "int").await, "the rule mask (CEL_FIELD)"));
    assert_eq!(id(&registry, "rule.executors._default_.disabled=true", "t", "int").await, Ok(1));
}

#[tokio::test]
async fn id_and_imports_are_looked_up_in_the_context_of_the_subject() {
    let broker = Broker::start().await;
    let registry = Registry::local(broker.address(), &[]).await.unwrap();
    let mut guid = 0;
    for (context, topic, symbol) in [("", "orders", "PAID"), (":.hr:", "staff", "HIRED")] {
        let state = json!({"schema": json!({"type": "enum", "name": "State", "symbols": [symbol]}).to_string()});
        call(&registry, &format!("POST /subjects/{context}state/versions"), state).await;
        let record = json!({"type": "record", "name": "Row", "fields": [{"name": topic, "type": "State"}]});
        let body =
            json!({"schema": record.to_string(), "references": [{"name": "State", "subject": "state", "version": 1}]});
        let registered = call(&registry, &format!("POST /subjects/{context}{topic}-value/versions"), body).await;
        guid = u128::from_str_radix(&registered["guid"].as_str().unwrap().replace('-', ""), 16).unwrap();
    }
    let [whole, of_hr] = ["", "/contexts/hr"].map(|path| {
        let settings = [("schema.registry.url".to_owned(), format!("{}{path}", registry.url()))];
        SchemaCache::new(&host_of_caller().unwrap(), RegistryClient::new(&settings.into()).unwrap())
    });
    let read = async |cache: &SchemaCache, topic, id| {
        cache.reader_in(topic, &PartSchemaId::new(Part::Value, id)).await.unwrap().read_text(&[0], 1 << 20).unwrap()
    };
    assert_eq!(read(&whole, "orders", SchemaId::Number(2)).await, r#"{"orders":"PAID"}"#);
    assert_eq!(read(&whole, "staff", SchemaId::Number(2)).await, r#"{"staff":"HIRED"}"#);
    assert_eq!(read(&whole, "staff", SchemaId::Guid(guid)).await, r#"{"staff":"HIRED"}"#);
    assert_eq!(read(&of_hr, "dead-letters", SchemaId::Number(2)).await, r#"{"staff":"HIRED"}"#);
}

/// Returns a registry in which the id 1 is an enum with the one symbol `PAID` for `orders`, and `HIRED` for `staff`.
async fn with_two_contexts(broker: &Broker) -> (Registry, SchemaCache) {
    let registry = Registry::local(broker.address(), &[]).await.unwrap();
    for (subject, symbol) in [("orders", "PAID"), (":.hr:staff", "HIRED"), (":.hr:guests", "HIRED")] {
        let state = json!({"schema": json!({"type": "enum", "name": "State", "symbols": [symbol]}).to_string()});
        assert_eq!(call(&registry, &format!("POST /subjects/{subject}-value/versions"), state).await["id"], 1);
    }
    let settings = [("schema.registry.url", registry.url()), ("max.retries", "0")];
    let client = RegistryClient::new(&settings.map(|(name, value)| (name.to_owned(), value.to_owned())).into());
    (registry, SchemaCache::new(&host_of_caller().unwrap(), client.unwrap()))
}

async fn symbol(cache: &SchemaCache, topic: &str, origin: &str) -> Option<String> {
    let headers = [(&b"__connect.errors.topic"[..], Some(origin.as_bytes()))];
    let id = PartSchemaId::new(Part::Value, SchemaId::Number(1)).with_headers(headers.into_iter());
    let known = cache.learn_in(topic, std::slice::from_ref(&id)).await.unwrap();
    Some(known[&id].as_ref().ok()?.read_text(&[0], 99).unwrap().replace('"', ""))
}

#[tokio::test]
async fn dead_letter_has_the_schema_of_its_origin_unless_its_own_subject_has_the_id() {
    let broker = Broker::start().await;
    let (_registry, cache) = with_two_contexts(&broker).await;
    for (topic, origin, right) in [("dead", "staff", "HIRED"), ("dead", "orders", "PAID"), ("orders", "staff", "PAID")]
    {
        assert_eq!(symbol(&cache, topic, origin).await.unwrap(), right);
    }
}

#[tokio::test]
async fn id_of_another_topic_serves_in_an_outage_only_within_its_context() {
    let broker = Broker::start().await;
    for (known, in_outage) in [("orders", [None, Some("PAID")]), ("staff", [Some("HIRED"), None])] {
        let (registry, cache) = with_two_contexts(&broker).await;
        symbol(&cache, known, "").await.unwrap();
        registry.stop().await;
        assert_eq!(
            [symbol(&cache, "guests", "").await.as_deref(), symbol(&cache, "refunds", "").await.as_deref()],
            in_outage
        );
    }
}

#[tokio::test]
async fn repeated_lookup_sends_no_request() {
    let broker = Broker::start().await;
    let (registry, cache) = with_two_contexts(&broker).await;
    let (client, host) = (cache.client(), host_of_caller().unwrap());
    let is_known =
        async |topic| client.schema_of_record(&host, (topic, Part::Value), SchemaId::Number(1)).await.is_ok();
    assert_eq!(symbol(&cache, "orders", "").await.unwrap(), "PAID");
    for query in ["", "?permanent=true"] {
        call(&registry, &format!("DELETE /subjects/orders-value{query}"), serde_json::Value::Null).await;
    }
    assert_eq!([is_known("orders").await, is_known("refunds").await], [true, false]);
}
