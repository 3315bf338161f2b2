//! Typed keys and values. They are one test, because a process has one registry.

use apache_avro::AvroSchema;
use ottla_client::{Decode, Encode, Place};
use ottla_registry::Registry;
use ottla_registry::schema::Import;
use ottla_registry::schema::protobuf::ProtobufSchema;
use ottla_registry::serde::{Avro, HasJsonSchema, Json, Protobuf, use_registry};
use ottla_testing::Broker;
use prost_reflect::{MessageDescriptor, ReflectMessage, prost};
use serde::{Deserialize, Serialize};

#[derive(AvroSchema, Serialize, Deserialize, Debug, PartialEq)]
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
    let registry = Registry::local(broker.address(), &[]).await.unwrap();
    use_registry(registry.url(), &[]).unwrap();
    let known = || {
        assert_eq!(write("a", &Avro(order())).unwrap(), b"\0\0\0\0\x01\x06");
        assert_eq!(read(b"\0\0\0\0\x01\x06"), Ok(Avro(order())));
        assert_eq!(read(b"\0\0\0\0\x01\x06"), Ok(Avro(NewOrder { note: None, cents: 3 })));
        assert_eq!(write("j", &Json(order())).unwrap(), b"\0\0\0\0\x02{\"cents\":3}");
        assert_eq!(read(b"\0\0\0\0\x02{\"cents\":3}"), Ok(Json(order())));
        // The imported file has the id 3.
        assert_eq!(write("p", &Protobuf(Payment { cents: 3 })).unwrap(), b"\0\0\0\0\x04\x02\x02\x08\x03");
        assert_eq!(read(b"\0\0\0\0\x04\x02\x02\x08\x03"), Ok(Protobuf(Payment { cents: 3 })));
    };
    known();
    assert!(write("a", &Avro(7_i64)).unwrap_err().contains("incompatible"));
    assert!(read::<Avro<Order>>(b"\0\0\0\0\x63\x06").unwrap_err().contains("40403"));
    assert!(read::<Avro<Order>>(b"\0\0\0\0\x02\x06").unwrap_err().contains("is JSON, not AVRO"));
    assert!(read::<Json<Order>>(b"{}").unwrap_err().contains("Unknown magic byte"));
    drop(registry);
    known();
}
