"""A broker and a MongoDB server, with the configs of connectors and the clients that fill and read topics."""
import functools
from collections.abc import Iterable
from typing import Any, NamedTuple

from ..connect.worker import Settings, Worker
from ..servers import Node
from ..site import kafka
from ..waiting import PATIENCE_S, until
from .mongod import Mongod, original_plugin

PACKAGE = "com.mongodb.kafka.connect"
JSON = "org.apache.kafka.connect.json.JsonConverter"
BYTES = "org.apache.kafka.connect.converters.ByteArrayConverter"

Text = str | bytes | None


class Consumed(NamedTuple):
    key: bytes | None
    value: bytes | None
    headers: dict[str, bytes]


def with_original() -> Settings:
    """Returns the settings with which Apache Kafka's worker finds MongoDB's connectors, which have no manifest."""
    return {"plugin.path": str(original_plugin()), "plugin.discovery": "only_scan"}


def converters(converter: str, *, has_schemas: bool = False) -> Settings:
    return {f"{part}.converter{name}": value for part in ("key", "value")
            for name, value in (("", converter), (".schemas.enable", str(has_schemas).lower()))}


def running(worker: Worker, name: str, settings: Settings) -> None:
    worker.configure(name, settings)
    worker.wait_for(name, "RUNNING", "RUNNING")


def wait_for_token(worker: Worker, name: str) -> None:
    until(f"{name} has an offset", lambda: (body := worker.call("GET", f"/connectors/{name}/offsets").body) and body.get("offsets"))


class Rig:
    def __init__(self, node: Node, server: Mongod) -> None:
        self.node = node
        self.server = server
        self.client = server.client

    def sink(self, database: str, topics: str, settings: Settings | None = None) -> Settings:
        return {"connector.class": f"{PACKAGE}.MongoSinkConnector", "connection.uri": self.server.uri, "database": database,
                "topics": topics} | (settings or {})

    def source(self, database: str, collection: str, settings: Settings | None = None) -> Settings:
        return {"connector.class": f"{PACKAGE}.MongoSourceConnector", "connection.uri": self.server.uri, "database": database,
                "collection": collection} | (settings or {})

    @functools.cached_property
    def producer(self) -> Any:
        return kafka().Producer({"bootstrap.servers": self.node.address, "enable.idempotence": True, "log_level": 0,
                                 "queue.buffering.max.messages": 0})

    def admin(self) -> Any:
        return kafka().admin.AdminClient(self.node.client)

    def produce(self, topic: str, records: Iterable[tuple[Text, Text]]) -> None:
        errors: list[object] = []
        for key, value in records:
            self.producer.produce(topic, value, key, on_delivery=lambda error, _: errors.append(error))
        assert self.producer.flush(PATIENCE_S) == 0 and not any(errors), set(map(str, errors))

    def topics(self) -> set[str]:
        return set(self.producer.list_topics(timeout=PATIENCE_S).topics)

    def consume(self, topic: str) -> list[Consumed]:
        """Returns the committed records of a topic with one partition."""
        if topic not in self.topics():
            return []
        consumer = kafka().Consumer({"bootstrap.servers": self.node.address, "group.id": "none", "enable.auto.commit": False,
                                     "enable.partition.eof": True, "fetch.wait.max.ms": 10})
        consumer.assign([kafka().TopicPartition(topic, 0, 0)])
        records = []
        while (message := consumer.poll(PATIENCE_S)) is not None and not message.error():
            records.append(Consumed(message.key(), message.value(), dict(message.headers() or [])))
        consumer.close()
        return records

    def wait_for_records(self, topic: str, count: int) -> list[Consumed]:
        until(f"{topic} has {count} records", lambda: len(self.consume(topic)) >= count, lambda: len(self.consume(topic)), pause_s=0.2)
        return self.consume(topic)

    def wait_for_documents(self, database: str, collection: str, count: int) -> list[dict[str, Any]]:
        target = self.client[database][collection]
        until(f"{database}.{collection} has {count} documents", lambda: target.count_documents({}) >= count,
              lambda: target.count_documents({}), pause_s=0.2)
        return list(target.find())
