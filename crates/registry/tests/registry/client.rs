//! The settings by which the client chooses a subject and a schema.

use ottla_client::data::Part;
use ottla_host::real::host_of_caller;
use ottla_registry::Registry;
use ottla_registry::client::{ClientError, Definition, RegistryClient};
use ottla_testing::Broker;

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
    let rule =
        serde_json::json!({"name": "mask", "kind": "TRANSFORM", "type": "CEL_FIELD", "mode": "WRITE", "expr": "0"});
    let body = serde_json::json!({"schema": schema, "ruleSet": {"domainRules": [rule]}});
    assert_eq!(super::nodes::call(&registry, "POST /subjects/t-value/versions", body).await["id"], 1);
    assert!(is_refused(&id(&registry, "", "t", "int").await, "the rule mask (CEL_FIELD)"));
    assert_eq!(id(&registry, "rule.executors._default_.disabled=true", "t", "int").await, Ok(1));
}
