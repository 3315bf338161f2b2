"""Writes three records, and waits until the broker has acknowledged them."""
from confluent_kafka import KafkaError, KafkaException, Message, Producer


def report(error: KafkaError | None, record: Message) -> None:
    if error:
        raise KafkaException(error)
    print(f"wrote {record.key().decode()}: {record.value().decode()}")


producer = Producer({"bootstrap.servers": "localhost:9092", "enable.idempotence": True})
for language, greeting in [("en", "Hello"), ("fr", "Bonjour"), ("es", "Hola")]:
    producer.produce("greetings", key=language, value=greeting, on_delivery=report)
producer.flush()
