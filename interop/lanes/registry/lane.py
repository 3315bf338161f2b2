"""The serializers of confluent-kafka register, read and evolve schemas of all three kinds. Arguments: URL USER PASSWORD BROKER."""
import json
import sys
from collections.abc import Callable
from typing import Any

from confluent_kafka import KafkaError, Producer, schema_registry
from confluent_kafka.admin import AdminClient, NewTopic
from confluent_kafka.schema_registry import SchemaRegistryClient, SchemaRegistryError, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

URL, USER, PASSWORD, BROKER = sys.argv[1:]
Order = dict[str, Any]
Options = dict[str, Any]
# A serializer, a deserializer, and the order as they take it.
Codec = tuple[Any, Any, Any]
CLIENT = SchemaRegistryClient({"url": URL, "basic.auth.user.info": f"{USER}:{PASSWORD}"})
ADMIN = AdminClient({"bootstrap.servers": BROKER})
PRODUCER = Producer({"bootstrap.servers": BROKER})


def avro(order: Order, options: Options) -> Codec:
    fields = [{"name": name, "type": "int" if isinstance(value, int) else "string", "default": value} for name, value in order.items()]
    schema = json.dumps({"type": "record", "name": "Order", "fields": fields})
    return AvroSerializer(CLIENT, schema, conf=options), AvroDeserializer(CLIENT), order


def json_schema(order: Order, options: Options) -> Codec:
    properties = {name: {"type": "integer" if isinstance(value, int) else "string"} for name, value in order.items()}
    schema = json.dumps({"title": "Order", "type": "object", "properties": properties, "additionalProperties": False})
    return JSONSerializer(schema, CLIENT, conf=options), JSONDeserializer(None, schema_registry_client=CLIENT), order


def protobuf(order: Order, options: Options) -> Codec:
    """The message imports a second file, which the serializer registers as a reference."""
    fields: list[Any] = [{"name": name, "number": number, "type": "TYPE_INT32" if isinstance(value, int) else "TYPE_STRING"}
                         for number, (name, value) in enumerate(order.items(), 1)]
    fields.append({"name": "note", "number": 9, "type": "TYPE_MESSAGE", "type_name": ".Note"})
    pool, file = descriptor_pool.DescriptorPool(), descriptor_pb2.FileDescriptorProto
    pool.Add(file(name="shop/note.proto", syntax="proto3", message_type=[{"name": "Note"}]))
    pool.Add(file(name="order.proto", syntax="proto3", dependency=["shop/note.proto"],
                  message_type=[{"name": "Order", "field": [field | {"label": "LABEL_OPTIONAL"} for field in fields]}]))
    message = message_factory.GetMessageClass(pool.FindMessageTypeByName("Order"))
    return ProtobufSerializer(message, CLIENT, options), ProtobufDeserializer(message, schema_registry_client=CLIENT), message(**order)


def round_trip(kind: Callable[[Order, Options], Codec], order: Order, options: Options) -> None:
    serialize, deserialize, value = kind(order, options)
    context = SerializationContext(kind.__name__, MessageField.VALUE, {})
    CLIENT.clear_caches()
    payload = serialize(value, context)
    CLIENT.clear_caches()
    assert deserialize(payload, context) == value


def evolve(kind: Callable[[Order, Options], Codec]) -> None:
    round_trip(kind, {"item": "green tea"}, {})
    round_trip(kind, {"item": "green tea", "count": 2}, {"schema.id.serializer": header_schema_id_serializer})
    round_trip(kind, {"item": "green tea"}, {"auto.register.schemas": False})
    round_trip(kind, {"item": "green tea", "count": 2}, {"auto.register.schemas": False, "use.latest.version": True})
    try:
        round_trip(kind, {"item": 5}, {})
    except SchemaRegistryError as error:
        assert error.http_status_code == 409, error
    assert CLIENT.get_versions(f"{kind.__name__}-value") == [1, 2]


def pass_check(kind: Callable[[Order, Options], Codec], strategy: str) -> None:
    """The broker takes what the serializer writes, with the id in front or in a header, and refuses a schema of another subject."""
    topic = f"checked-{kind.__name__}-{strategy}"
    java = f"io.confluent.kafka.serializers.subject.{strategy.title().replace('_', '')}NameStrategy"
    settings = {"confluent.value.schema.validation": "true", "confluent.value.subject.name.strategy": java}
    ADMIN.create_topics([NewTopic(topic, 1, config=settings)])[topic].result()
    named = {"subject.name.strategy": getattr(schema_registry, f"{strategy}_subject_name_strategy")}
    assert write(topic, kind({"checked": 1}, named)) is None
    assert write(topic, kind({"checked": 1}, named | {"schema.id.serializer": header_schema_id_serializer})) is None
    elsewhere = {"subject.name.strategy": lambda *_: f"other-{kind.__name__}"}
    assert write(topic, kind({"other": 1}, elsewhere)) == KafkaError.INVALID_RECORD


def write(topic: str, codec: Codec) -> int | None:
    serialize, _, value = codec
    headers: dict[str, Any] = {}
    payload = serialize(value, SerializationContext(topic, MessageField.VALUE, headers))
    errors: list[Any] = []
    PRODUCER.produce(topic, payload, headers=headers, on_delivery=lambda error, _: errors.append(error))
    assert PRODUCER.flush(180) == 0
    return int(errors[0].code()) if errors[0] else None


# With subjects by record name, the three formats share this one.
CLIENT.set_compatibility("Order", "NONE")
for each in (avro, json_schema, protobuf):
    evolve(each)
    print(f"ok   confluent-kafka registers, reads by id and by GUID, and evolves {each.__name__}")
    for naming in ("topic", "record", "topic_record"):
        pass_check(each, naming)
    print(f"ok   its {each.__name__} passes the broker's schema check with each strategy for subjects")
