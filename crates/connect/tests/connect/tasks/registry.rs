//! The converters for Avro, Protobuf and JSON Schema with a registry.

use super::sinks::DEAD;
use super::world::World;
use ottla_client::NewRecord;
use ottla_registry::Registry;
use ottla_registry::client::{RegistryClient, Wanted};
use ottla_registry::schema::Format;

/// The GUID of the Avro schema `"string"`.
const STRING_GUID: u128 = 0x095d71cf_1255_6b9d_5e33_0ad575b3df5d;

fn converter(class: &str, url: &str) -> String {
    format!("value.converter={class} value.converter.schema.registry.url={url}")
}

#[tokio::test]
async fn records_pass_through_each_format() {
    let world = World::start().await;
    let registry = Registry::local(world.broker.address(), &[]).await.unwrap();
    for class in ["Avro", "Protobuf", "JsonSchema"] {
        let converter = converter(class, registry.url());
        let hoist = "transforms=h transforms.h.type=HoistField$Value transforms.h.field=line";
        world.append(class, "a\nb\n");
        world.topics.create(class, 1).await;
        let _source =
            world.run(&format!("FileStreamSource name=in{class} file=DIR/{class} topic={class} {converter} {hoist}"));
        let _sink = world.run(&format!("Table name=out{class} directory=DIR topics={class} {converter}"));
        assert_eq!(world.lines(&format!("{class}-0"), 2).await, ["0:Struct{line=a}", "1:Struct{line=b}"]);
    }
}

#[tokio::test]
async fn unknown_schema_makes_a_dead_letter_but_a_wrong_url_does_not() {
    let world = World::start().await;
    let registry = Registry::local(world.broker.address(), &[]).await.unwrap();
    let [right, wrong] = ["", "/nowhere"].map(|path| converter("Avro", &format!("{}{path}", registry.url())));
    world.topics.create("t", 1).await;
    world.append("in", "a\n");
    let _source = world.run(&format!("FileStreamSource file=DIR/in topic=t {right}"));
    assert_eq!(world.topics.values("t", 1).await, ["\0\0\0\0\x01\x02a"]);
    world.topics.send("t", 0, "\0\0\0\0\x63\x02b plain").await;
    let header = [&[1], &STRING_GUID.to_be_bytes()[..]].concat();
    let producer = world.topics.client.producer().start().await.unwrap();
    drop(producer.enqueue(NewRecord::to("t").value("\x02c").header("__value_schema_id", &header)).await.unwrap());
    producer.close().await.unwrap();

    let sink = format!("Table directory=DIR topics=t {DEAD} errors.restart.max=0 value.converter.max.retries=0");
    let (_misled, news) = world.run(&format!("{sink} {wrong}"));
    news.fails_with("the schema registry is not available").await;
    let _sink = world.run(&format!("{sink} {right}"));
    assert_eq!(world.lines("t-0", 2).await, ["0:a", "4:c"]);
    let letters = world.topics.records("dead", 2).await;
    let [unknown, plain] = &letters[..] else { panic!("{} dead letters", letters.len()) };
    assert!(unknown.headers["__connect.errors.exception.message"].contains("40403"));
    assert!(plain.headers["__connect.errors.exception.message"].contains("Unknown magic byte"));
}

#[tokio::test]
async fn source_keeps_the_id_of_a_subject_with_an_earlier_spelling() {
    let world = World::start().await;
    let registry = Registry::local(world.broker.address(), &[]).await.unwrap();
    let client = RegistryClient::new(&[("schema.registry.url".into(), registry.url().into())].into()).unwrap();
    let proto = r#"syntax = "proto3"; message ConnectDefault { string line = 1; }"#;
    let json = r#"{"properties":{"line":{"connect.index":0,"type":"string"}},"type":"object"}"#;
    for (class, format, text) in [("Protobuf", Format::Protobuf, proto), ("JsonSchema", Format::Json, json)] {
        let wanted = Wanted::Text(format, text.into());
        let (_, earlier) = client.version(&ottla_connect::host(), &format!("{class}-value"), &wanted).await.unwrap();
        let converter = converter(class, registry.url());
        let hoist = "transforms=h transforms.h.type=HoistField$Value transforms.h.field=line";
        world.append(class, "a\n");
        world.topics.create(class, 1).await;
        let _source =
            world.run(&format!("FileStreamSource name=in{class} file=DIR/{class} topic={class} {converter} {hoist}"));
        assert_eq!(world.topics.values(class, 1).await[0].as_bytes()[1..5], earlier.id.to_be_bytes());
    }
}
