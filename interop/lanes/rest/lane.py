"""Confluent's serializers judge the bytes of the REST proxy, in both directions. Usage: lane.py PROXY BROKER REGISTRY"""
import json
import sys
from collections.abc import Callable
from typing import Any

import requests
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import json_format
from google.protobuf.type_pb2 import Field, Type

PROXY, BROKER, REGISTRY = sys.argv[1:]
PATIENCE_S = 90
STREAMED = 20_000
AVRO = json.dumps({"type": "record", "name": "shop.Order", "fields": [
    {"name": "id", "type": "long"}, {"name": "note", "type": ["null", "string"]}, {"name": "code", "type": "bytes"},
    {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}},
    {"name": "prices", "type": {"type": "map", "values": {"type": "array", "items": "double"}}}]})
JSON_SCHEMA = json.dumps({"title": "Order", "type": "object", "properties": {"id": {"type": "integer"}}, "required": ["id"]})

session = requests.Session()
session.trust_env = False
registry = SchemaRegistryClient({"url": REGISTRY})
cluster = session.get(f"{PROXY}/v3/clusters").json()["data"][0]["metadata"]["self"]


def post(url: str, body: object, media_type: str = "application/json") -> Any:
    response = session.post(url, data=json.dumps(body), headers={"Content-Type": media_type}, timeout=PATIENCE_S)
    assert response.ok, response.text
    return response.json() if response.content else None


def exchange(name: str, native: object, as_json: object, serialize: Callable[..., bytes], deserialize: Callable[..., object]) -> None:
    """A native record is read through the proxy, and a record of the proxy is read natively."""
    context, media_type = SerializationContext(name, MessageField.VALUE), f"application/vnd.kafka.{name}.v2+json"
    post(f"{cluster}/topics", {"topic_name": name, "partitions_count": 1})
    producer = Producer({"bootstrap.servers": BROKER})
    producer.produce(name, serialize(native, context))
    assert producer.flush(PATIENCE_S) == 0

    instance = post(f"{PROXY}/consumers/{name}", {"format": name, "auto.offset.reset": "earliest", "fetch.min.bytes": 1})["base_uri"]
    post(f"{instance}/assignments", {"partitions": [{"topic": name, "partition": 0}]})
    read = session.get(f"{instance}/records?timeout=60000", headers={"Accept": media_type}).json()
    assert [record["value"] for record in read] == [as_json], read

    result = post(f"{cluster}/topics/{name}/records", {"value": {"data": as_json}})
    assert result.get("offset") == 1, result
    post(f"{PROXY}/topics/{name}", {"value_schema_id": result["value"]["schema_id"], "records": [{"value": as_json}]}, media_type)
    consumer = Consumer({"bootstrap.servers": BROKER, "group.id": "native"})
    consumer.assign([TopicPartition(name, 0, 1)])
    assert [deserialize(record.value(), context) for record in consumer.consume(2, PATIENCE_S)] == [native, native]
    consumer.close()
    print(f"ok   python: {name} passes between the proxy and Confluent's serializers", flush=True)


def stream() -> None:
    """`requests` sends its whole body before it reads a result."""
    post(f"{cluster}/topics", {"topic_name": "stream", "partitions_count": 2})
    body = (json.dumps({"partition_id": number % 2, "value": {"type": "JSON", "data": number}}).encode() for number in range(STREAMED))
    response = session.post(f"{cluster}/topics/stream/records", data=body, headers={"Content-Type": "application/json"}, timeout=PATIENCE_S)
    results = [json.loads(line) for line in response.text.splitlines()]
    assert [(result["partition_id"], result["offset"]) for result in results] == [(number % 2, number // 2) for number in range(STREAMED)]
    print(f"ok   python: a stream of {STREAMED} records has its results in order", flush=True)


order = {"id": -2**53 - 1, "note": "grün", "code": b"\x00\xff", "state": "PAID", "prices": {"eur": [1.5, 0.1]}}
exchange("avro", order, order | {"note": {"string": "grün"}, "code": "\x00\xff"}, AvroSerializer(registry, AVRO), AvroDeserializer(registry))
exchange("jsonschema", {"id": 7}, {"id": 7}, JSONSerializer(JSON_SCHEMA, registry), JSONDeserializer(JSON_SCHEMA))
message = Type(name="Order", oneofs=["a"], fields=[Field(kind=Field.TYPE_INT64, number=1, type_url="x", packed=True)])
exchange("protobuf", message, json_format.MessageToDict(message, always_print_fields_with_no_presence=True),
         ProtobufSerializer(Type, registry), ProtobufDeserializer(Type))
stream()
