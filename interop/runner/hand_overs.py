"""The lane `hand-overs`: planned changes of leader lose and double no record of producers without idempotence."""
import argparse
import collections
import itertools
import json
import pathlib
import threading
from typing import Any

from . import processes
from .nodes import SETTINGS, Cluster
from .site import kafka
from .tally import Tally
from .waiting import PATIENCE_S, until

TOPIC = "orders"
CHANGES = 100
# Records of each producer that are acknowledged between two changes, and that may be unacknowledged at a time.
BETWEEN = 50
UNACKNOWLEDGED_MAX = 500


@processes.scope()
def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Changes the leader of one partition on the three nodes that `--nodes` names. They have the default timeouts."""
    kinds = options.nodes.split(",") if options.nodes else [options.server] * 3
    story = Story(Cluster(folder, kinds, dict.fromkeys([*SETTINGS, "min.insync.replicas"]) | {"ottla.http.listener": ""}), folder)
    if not tally.check(f"the leader changes {CHANGES} times by stops, elections and reassignments", story.change_leaders):
        return False
    checks = {"each record with acks=all is stored once": lambda: story.count("all"),
              "each record with acks=1 is stored once": lambda: story.count("1"),
              "no node has warned": story.read_logs}
    passed = [tally.check(name, check) for name, check in checks.items()]
    return all(passed)


class Writer(threading.Thread):
    """Writes numbers with librdkafka's defaults, apart from `acks`, which is also their key."""

    def __init__(self, address: str, acks: str) -> None:
        super().__init__(daemon=True)
        self.acks = acks
        self.producer = kafka().Producer({"bootstrap.servers": address, "acks": acks, "log_level": 0})
        self.ending = threading.Event()
        self.sent = 0
        self.acknowledged = 0

    def run(self) -> None:
        while not self.ending.wait(0.002):
            if len(self.producer) < UNACKNOWLEDGED_MAX:
                self.producer.produce(TOPIC, str(self.sent), self.acks, on_delivery=self._delivered)
                self.sent += 1
            self.producer.poll(0)
        self.producer.flush(PATIENCE_S)

    def _delivered(self, error: object, _record: object) -> None:
        self.acknowledged += error is None

    def await_progress(self) -> None:
        """Waits until the present leader has acknowledged records."""
        goal = self.sent + BETWEEN
        until(f"records with acks={self.acks} are acknowledged", lambda: self.acknowledged >= goal)


class Story:
    """A cluster and its two writers."""

    def __init__(self, cluster: Cluster, folder: pathlib.Path) -> None:
        self.cluster = cluster
        self.plan = folder / "plan.json"
        self.writers: dict[str, Writer] = {}

    def change_leaders(self) -> None:
        """Makes all changes while both writers are busy."""
        self.cluster.start()
        self.cluster.tool("topics", "--create", "--topic", TOPIC, "--replica-assignment", "1:2:3")
        for acks in ("all", "1"):
            self.writers[acks] = Writer(self.cluster.address, acks)
            self.writers[acks].start()
        try:
            for change in itertools.islice(itertools.cycle([self._elect, self._restart, self._elect, self._remove]), CHANGES):
                for writer in self.writers.values():
                    writer.await_progress()
                leader = self.cluster.leader(TOPIC).number
                change(leader, [leader % 3 + 1, (leader + 1) % 3 + 1])
                until("three replicas are in sync", self._is_whole)
        finally:
            for writer in self.writers.values():
                writer.ending.set()
                writer.join()

    def count(self, acks: str) -> None:
        """Compares the partition with what one writer has sent."""
        writer = self.writers[acks]
        assert writer.acknowledged == writer.sent, f"{writer.acknowledged} of {writer.sent} records are acknowledged"
        stored = collections.Counter(int(record.value()) for record in self._read() if record.key() == acks.encode())
        lost = writer.sent - len(stored)
        doubled = stored.total() - len(stored)
        print(f"     acks={acks}: {writer.sent} records, {lost} lost, {doubled} doubled", flush=True)
        assert lost == doubled == 0

    def read_logs(self) -> None:
        """Looks for warnings and errors of Ottla's nodes."""
        lines = [line for node in self.cluster.nodes if node.server == "ottla" for line in node.log.read_text().splitlines()]
        warnings = [line for line in lines if "WARN" in line or "ERROR" in line]
        assert not warnings, "\n".join(warnings[:10])

    def _elect(self, leader: int, others: list[int]) -> None:
        self._reassign([*others, leader])
        self.cluster.tool("leader-election", "--election-type", "preferred", "--topic", TOPIC, "--partition", "0")
        self._await_successor(leader)

    def _restart(self, leader: int, _others: list[int]) -> None:
        node = self.cluster.nodes[leader - 1]
        node.stop()
        self._await_successor(leader)
        self.cluster.start_again([node])

    def _remove(self, leader: int, others: list[int]) -> None:
        self._reassign(others)
        self._await_successor(leader)
        self._reassign([*others, leader])

    def _await_successor(self, leader: int) -> None:
        until(f"node {leader} has a successor", lambda: self.cluster.leader(TOPIC).number != leader)

    def _is_whole(self) -> bool:
        return self.cluster.tool("topics", "--describe", "--topic", TOPIC).split("Isr: ")[1].split()[0].count(",") == 2

    def _reassign(self, replicas: list[int]) -> None:
        self.plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": TOPIC, "partition": 0, "replicas": replicas}]}))
        self.cluster.tool("reassign-partitions", "--execute", "--additional", "--reassignment-json-file", str(self.plan))

    def _read(self) -> list[Any]:
        """Returns all records. A last one with acks=all ensures that they are committed."""
        producer = self.writers["all"].producer
        producer.produce(TOPIC, "end")
        assert producer.flush(PATIENCE_S) == 0
        consumer = kafka().Consumer({"bootstrap.servers": self.cluster.address, "group.id": "count", "enable.auto.commit": False})
        try:
            consumer.assign([kafka().TopicPartition(TOPIC, 0, 0)])
            records: list[Any] = []
            while not records or records[-1].value() != b"end":
                record = consumer.poll(PATIENCE_S)
                assert record is not None and record.error() is None, "the partition cannot be read"
                records.append(record)
            return records
        finally:
            consumer.close()
