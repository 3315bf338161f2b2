"""Reads three records as a member of a group. The next run continues after them."""
from confluent_kafka import Consumer, KafkaException

consumer = Consumer({"bootstrap.servers": "localhost:9092", "group.id": "readers", "auto.offset.reset": "earliest"})
consumer.subscribe(["greetings"])
for record in consumer.consume(3):
    if record.error():
        raise KafkaException(record.error())
    print(f"read {record.key().decode()}: {record.value().decode()}")
consumer.close()  # Commits the offsets.
