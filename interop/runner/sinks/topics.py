"""The topics and the worker of a check."""
import json
from collections.abc import Iterable
from typing import Self

from .. import processes
from ..connect.worker import Settings, Worker
from ..programs import ottla_binary
from ..servers import Node
from ..waiting import until

ELASTIC = "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector"
OPEN_SEARCH = "io.aiven.kafka.connect.opensearch.OpensearchSinkConnector"
CONFLUENT_HTTP = "io.confluent.connect.http.HttpSinkConnector"
AIVEN_HTTP = "io.aiven.kafka.connect.http.HttpSinkConnector"
JSON = {"value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false"}


class SinkWorker(Worker):
    """It runs within a `with` block. Its group is not that of a sink of the same name."""

    def __init__(self, node: Node, name: str, settings: Settings | None = None) -> None:
        super().__init__(node, f"{name}-workers", settings)

    def __enter__(self) -> Self:
        self.start()
        return self

    def sink(self, name: str, kind: str, settings: Settings) -> None:
        """Configures a sink of JSON. Without other settings, it reads the topic of its name."""
        self.configure(name, {"connector.class": kind, "topics": name} | JSON | settings)

    def task(self, name: str) -> str:
        """Returns the state of the first task and its trace."""
        status, body, _ = self.call("GET", f"/connectors/{name}/status")
        return f"{body['tasks'][0]['state']}: {body['tasks'][0].get('trace', '')}" if status == 200 and body["tasks"] else ""

    def wait_for_words(self, name: str, state: str, words: str) -> None:
        until(f"{name} is {state} with {words!r}", lambda: (task := self.task(name)).startswith(state) and words in task,
              lambda: self.task(name))

    def committed(self, name: str) -> int:
        """Returns the sum of a sink's offsets."""
        status, body, _ = self.call("GET", f"/connectors/{name}/offsets")
        return sum(entry["offset"]["kafka_offset"] for entry in body["offsets"]) if status == 200 else 0

    def wait_for_commit(self, name: str, count: int) -> None:
        until(f"{name} has committed {count} records", lambda: self.committed(name) == count,
              lambda: (self.committed(name), self.task(name)), pause_s=0.2)


def dead_letters(topic: str) -> Settings:
    return {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": topic,
            "errors.deadletterqueue.topic.replication.factor": "1", "errors.deadletterqueue.context.headers.enable": "true"}


def producer(node: Node, topic: str) -> list[str]:
    """Returns the command that takes the results of `lines`."""
    return [ottla_binary(), "console-producer", "--bootstrap-server", node.address, "--topic", topic,
            "--reader-property", "parse.key=true", "--reader-property", "null.marker=null"]


def lines(records: Iterable[tuple[str, object]]) -> str:
    return "".join(f"{key}\t{json.dumps(value)}\n" for key, value in records)


def produce(node: Node, topic: str, records: Iterable[tuple[str, object]]) -> None:
    processes.output(producer(node, topic), lines(records))


def consume(node: Node, topic: str) -> list[str]:
    """Returns headers and value of each record of a topic with one partition."""
    count = node.tool("get-offsets", "--topic", topic).strip().rpartition(":")[2]
    if count == "0":
        return []
    return node.tool("console-consumer", "--topic", topic, "--partition", "0", "--offset", "earliest", "--max-messages", count,
                     "--formatter-property", "print.headers=true").splitlines()
