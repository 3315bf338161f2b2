"""Prints the committed records of all topics whose names begin with a prefix, one JSON line each: ADDRESS PREFIX."""
import json
import sys

from confluent_kafka import (  # type: ignore[import-not-found]
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    TopicPartition,
)

PATIENCE_S = 120


def text(value: bytes | None) -> str | None:
    return None if value is None else value.decode(errors="backslashreplace")


def main(address: str, prefix: str) -> None:
    consumer = Consumer({"bootstrap.servers": address, "group.id": "unused", "enable.auto.commit": False,
                         "enable.partition.eof": True, "isolation.level": "read_committed", "fetch.wait.max.ms": 10})
    topics = consumer.list_topics(timeout=PATIENCE_S).topics
    unread = {(name, number) for name in topics if name.startswith(prefix) for number in topics[name].partitions}
    consumer.assign([TopicPartition(name, number, OFFSET_BEGINNING) for name, number in unread])
    while unread:
        record = consumer.poll(PATIENCE_S)
        if record is None:
            raise SystemExit(f"no end of {sorted(unread)}")
        place = (record.topic(), record.partition())
        if record.error() and record.error().code() != KafkaError._PARTITION_EOF:
            raise SystemExit(str(record.error()))
        if record.error():
            unread.discard(place)
        elif place in unread:
            headers = [[name, text(value)] for name, value in record.headers() or []]
            print(json.dumps([record.topic(), text(record.key()), text(record.value()), headers]))


if __name__ == "__main__":
    main(*sys.argv[1:])
