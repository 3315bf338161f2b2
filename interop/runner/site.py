"""A cluster as its clients see it, whichever servers it has: through Ottla's tools, and through librdkafka."""
import contextlib
import importlib
import json
import subprocess
from collections.abc import Iterable
from typing import Any, ClassVar

from . import cache, processes
from .programs import ottla_binary
from .waiting import PATIENCE_S


def kafka() -> Any:
    """Returns the module `confluent_kafka`, with `admin`."""
    module = cache.python_module("confluent_kafka", cache.PYTHON_CLIENTS["librdkafka"][0])
    importlib.import_module("confluent_kafka.admin")
    return module


def coordinator_partition(key: str, partitions: int) -> int:
    """Returns the partition of an internal topic that has a group or another key, by Java's String.hashCode."""
    code = 0
    for letter in key:
        code = (31 * code + ord(letter)) % 2**32
    return min(code, 2**32 - code) % partitions


class Site:
    """The brokers at an address. Each node and each cluster of the lanes is one."""

    # What `tool` passes on to `processes.output`.
    TOOL_OPTIONS: ClassVar[dict[str, Any]] = {}

    def __init__(self, address: str) -> None:
        self.address = address

    @property
    def client(self) -> dict[str, Any]:
        """The settings of a quiet client of librdkafka."""
        return {"bootstrap.servers": self.address, "log_level": 0}

    def command(self, name: str, *words: str) -> list[str]:
        """Returns the command line of one of Ottla's tools."""
        return [ottla_binary(), name, "--bootstrap-server", self.address, *words]

    def tool(self, name: str, *words: str, input_text: str | None = None, code: int = 0) -> str:
        """Returns the output of a tool that has to end with `code`."""
        return processes.output(self.command(name, *words), input_text, code=code, **self.TOOL_OPTIONS)

    def attempt(self, name: str, *words: str) -> subprocess.CompletedProcess[str]:
        """Runs a tool that may fail."""
        return processes.run(self.command(name, *words))

    def create_topic(self, topic: str, partitions: int = 1, *settings: str, replicas: int | None = None) -> None:
        factor = ["--replication-factor", str(replicas)] if replicas else []
        self.tool("topics", "--create", "--topic", topic, "--partitions", str(partitions), *factor, *(f"--config={each}" for each in settings))

    def ends(self, topic: str) -> list[int]:
        """Returns the high watermarks of the partitions whose leaders respond."""
        lines = self.attempt("get-offsets", "--topic", topic).stdout.split()
        return [int(line.split(":")[2]) for line in lines if line.startswith(f"{topic}:")]

    def delete_records(self, topic: str) -> None:
        """Deletes all records of a topic, so that a long warm-up does not fill the disk."""
        partitions = [{"topic": topic, "partition": number, "offset": end} for number, end in enumerate(self.ends(topic))]
        self.tool("delete-records", "--offset-json-file", "/dev/stdin", input_text=json.dumps({"version": 1, "partitions": partitions}))

    def committed(self, group: str, topic: str, partitions: int) -> list[int]:
        """Returns a group's offsets."""
        with contextlib.closing(kafka().Consumer(self.client | {"group.id": group})) as consumer:
            places = [kafka().TopicPartition(topic, partition) for partition in range(partitions)]
            return [found.offset for found in consumer.committed(places, PATIENCE_S)]

    def producer(self, settings: dict[str, Any] | None = None) -> Any:
        return kafka().Producer(self.client | {"client.id": "shop"} | (settings or {}))

    def produce(self, topic: str, records: Iterable[dict[str, Any]], settings: dict[str, Any] | None = None) -> None:
        """Writes records, each with the arguments of `Producer.produce`, and fails unless all are acknowledged."""
        producer = self.producer(settings)
        errors: list[object] = []
        for record in records:
            while len(producer) >= 50_000:
                producer.poll(0.05)
            producer.produce(topic, on_delivery=lambda error, _: errors.append(error), **record)
        assert producer.flush(PATIENCE_S) == 0 and not any(errors), next(filter(None, errors), "no response")
