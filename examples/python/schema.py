"""Registers an Avro schema, writes a purchase with it, and reads the first purchase of the topic."""
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

SCHEMA = """{"type": "record", "name": "Purchase",
             "fields": [{"name": "customer", "type": "string"}, {"name": "cents", "type": "long"}]}"""

registry = SchemaRegistryClient({"url": "http://localhost:8081"})
context = SerializationContext("purchases", MessageField.VALUE)

producer = Producer({"bootstrap.servers": "localhost:9092"})
producer.produce("purchases", value=AvroSerializer(registry, SCHEMA)({"customer": "Ada", "cents": 1250}, context))
producer.flush()

consumer = Consumer({"bootstrap.servers": "localhost:9092", "group.id": "purchases", "enable.auto.commit": False})
consumer.assign([TopicPartition("purchases", 0, OFFSET_BEGINNING)])
purchase = AvroDeserializer(registry)(consumer.poll().value(), context)
print(f"{purchase['customer']} paid {purchase['cents']} cents")
consumer.close()
