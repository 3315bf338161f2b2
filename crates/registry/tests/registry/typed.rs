//! Typed keys and values. They are one test, because a process has one registry.

use apache_avro::AvroSchema;
use ottla_client::{Client, Decode, Encode, NewRecord, Place, Start};
use ottla_registry::Registry;
use ottla_registry::schema::Import;
use ottla_registry::schema::protobuf::ProtobufSchema;
use ottla_registry::serde::{Avro, HasJsonSchema, Json, Protobuf, use_registry};
use ottla_streams::{Decision, Streams, StreamsBuilder};
use ottla_testing::Broker;
use ottla_testing::ports::ReservedPorts;
use prost_reflect::{MessageDescriptor, ReflectMessage, prost};
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;

#[derive(AvroSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
struct Order {
    cents: i32,
}

#[derive(AvroSchema, Serialize, Deserialize, Debug, PartialEq)]
#[serde(rename = "Order")]
struct NewOrder {
    #[avro(default = "null")]
    note: Option<String>,
    cents: i64,
}

#[derive(prost::Message, PartialEq)]
#[prost(prost_path = "prost")]
struct Payment {
    #[prost(int32, tag = "1")]
    cents: i32,
}

impl HasJsonSchema for Order {
    fn json_schema() -> serde_json::Value {
        serde_json::json!({"type": "object", "properties": {"cents": {"type": "integer"}}})
    }
}

impl ReflectMessage for Payment {
    fn descriptor(&self) -> MessageDescriptor {
        let import = Import { name: "shop/card.proto".into(), text: "message Card {}".into() };
        let text = r#"syntax = "proto3"; import "shop/card.proto"; message A { Card card = 1; } message Payment { int32 cents = 1; }"#;
        ProtobufSchema::parse(text, &[import]).unwrap().descriptor().unwrap().messages().nth(1).unwrap()
    }
}

fn write(topic: &str, value: &impl Encode) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    value.encode(&Place::value(topic), &mut bytes).map(|_| bytes).map_err(|error| error.to_string())
}

fn read<T: for<'a> Decode<'a>>(bytes: &[u8]) -> Result<T, String> {
    T::decode(&Place::value("t"), Some(bytes)).map_err(|error| error.to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn typed_values_have_confluents_bytes_and_need_the_registry_once() {
    let order = || Order { cents: 3 };
    assert!(write("a", &Avro(order())).unwrap_err().contains("use_registry"));
    let broker = Broker::start().await;
    let reserved = ReservedPorts::new(1);
    let listeners = format!("http://{}", reserved.address(0));
    let registry = Registry::local(broker.address(), &[("listeners", &listeners)]).await.unwrap();
    use_registry(registry.url(), &[("max.retries", "0")]).unwrap();
    let known = || {
        assert_eq!(write("a", &Avro(order())).unwrap(), b"\0\0\0\0\x01\x06");
        assert_eq!(read(b"\0\0\0\0\x01\x06"), Ok(Avro(order())));
        assert_eq!(read(b"\0\0\0\0\x01\x06"), Ok(Avro(NewOrder { note: None, cents: 3 })));
        assert_eq!(write("j", &Json(order())).unwrap(), b"\0\0\0\0\x02{\"cents\":3}");
        assert_eq!(read(b"\0\0\0\0\x02{\"cents\":3}"), Ok(Json(order())));
        assert_eq!(write("", &Protobuf(Payment { cents: 3 })).unwrap(), b"\0\0\0\0\0\x02\x02\x08\x03");
        // The imported file has the id 3.
        assert_eq!(write("p", &Protobuf(Payment { cents: 3 })).unwrap(), b"\0\0\0\0\x04\x02\x02\x08\x03");
        assert_eq!(read(b"\0\0\0\0\x04\x02\x02\x08\x03"), Ok(Protobuf(Payment { cents: 3 })));
    };
    known();
    assert!(write("a", &Avro(7_i64)).unwrap_err().contains("incompatible"));
    assert!(read::<Avro<Order>>(b"\0\0\0\0\x63\x06").unwrap_err().contains("40403"));
    assert!(read::<Avro<Order>>(b"\0\0\0\0\x02\x06").unwrap_err().contains("is JSON, not AVRO"));
    assert!(read::<Json<Order>>(b"{}").unwrap_err().contains("Unknown magic byte"));
    let url = registry.url().to_owned();
    drop(registry);
    known();
    streams_sum_orders_once_the_registry_is_back(&broker, &[("listeners", &url)]).await;
}

/// The application reads Avro, keeps Avro in a store, and writes JSON and Protobuf. Its handler would skip any bad record.
async fn streams_sum_orders_once_the_registry_is_back(broker: &Broker, address: &[(&str, &str)]) {
    let client = Client::connect(broker.address()).await.unwrap();
    let producer = client.producer().start().await.unwrap();
    for _ in 0..2 {
        producer.send(NewRecord::to("a").key("ann").value(Avro(Order { cents: 3 }))).await.unwrap();
    }
    let (builder, (tried, mut tries)) = (StreamsBuilder::new(), tokio::sync::watch::channel(0));
    let orders = builder.stream::<String, Avro<Order>>("a").peek(move |_, _| tried.send_modify(|count| *count += 1));
    let sums = orders.group_by_key().reduce(|_, order, sum| sum.0.cents += order.0.cents).named("totals").to_stream();
    sums.map_values(|_, sum| Json(Order { cents: sum.as_ref().unwrap().0.cents })).to("sums-json");
    sums.map_values(|_, sum| Protobuf(Payment { cents: sum.as_ref().unwrap().0.cents })).to("sums-protobuf");
    let state = tempfile::tempdir().unwrap();
    let streams = Streams::new("sums", builder.build().unwrap()).bootstrap(broker.address()).exactly_once();
    let streams = streams.set("state.dir", state.path().display()).on_error(|_| Decision::Skip);
    let running = spawn_blocking(|| streams.start().unwrap()).await.unwrap();
    tries.wait_for(|count| *count > 2).await.unwrap();
    let registry = Registry::local(broker.address(), address).await.unwrap();
    let reader = client.reader().topics(["sums-json", "sums-protobuf"]).set("isolation.level", "read_committed");
    let (mut reader, mut sums) = (reader.start_at(Start::Earliest).start().await.unwrap(), [0, 0]);
    while sums != [6, 6] {
        let record = reader.next().await.unwrap().unwrap();
        match record.topic {
            "sums-json" => sums[0] = record.value::<Json<Order>>().unwrap().0.cents,
            _ => sums[1] = record.value::<Protobuf<Payment>>().unwrap().0.cents,
        }
        assert!(sums.iter().all(|sum| *sum <= 6), "{sums:?}");
    }
    let subjects = super::nodes::call(&registry, "GET /subjects?subjectPrefix=sums-", serde_json::Value::Null).await;
    assert_eq!(subjects, serde_json::json!(["sums-json-value", "sums-protobuf-value", "sums-totals-changelog-value"]));
    spawn_blocking(|| running.close().unwrap()).await.unwrap();
}
