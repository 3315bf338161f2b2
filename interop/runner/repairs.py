"""The lane `repairs`: the replica on node 3 is damaged or long absent, and agrees with the others again without an operator."""
import argparse
import contextlib
import functools
import itertools
import pathlib
import time

from . import processes
from .expect import contains, equal
from .nodes import Cluster
from .site import kafka
from .tally import Tally
from .waiting import PATIENCE_S, until

ROWS = {f"key-{number:02}": f"value-{number:02}" for number in range(12)}
# A compacted topic with this setting keeps all its records.
UNCOMPACTED = "min.compaction.lag.ms=86400000"


class ReplicatedTopic:
    """One partition with `ROWS` in several segments. Node 3 leads it."""

    def __init__(self, cluster: Cluster, name: str, *settings: str) -> None:
        self.cluster = cluster
        self.name = name
        self.node = cluster.nodes[2]
        self.times = itertools.count(int(time.time() - 3600) * 1000, 1000)
        cluster.tool("topics", "--create", "--topic", name, "--replica-assignment", "3:1:2",
                     *(f"--config={each}" for each in ("segment.ms=2500", *settings)))
        for key, value in ROWS.items():
            self.put(key, value)

    def put(self, key: str, value: str | None) -> None:
        self.cluster.produce(self.name, [{"key": key, "value": value, "timestamp": next(self.times)}], {"enable.idempotence": True})

    def read(self) -> dict[str, str] | None:
        """Returns the rows that a new consumer gets, or None if it meets an error."""
        settings = {"group.id": "reader", "enable.auto.commit": False, "enable.partition.eof": True, "check.crcs": True}
        rows = {}
        with contextlib.closing(kafka().Consumer(self.cluster.client | settings)) as consumer:
            consumer.assign([kafka().TopicPartition(self.name, 0, 0)])
            while not (record := consumer.poll(PATIENCE_S)).error():
                rows[record.key().decode()] = record.value()
        return {key: value.decode() for key, value in rows.items() if value} if record.error().name() == "_PARTITION_EOF" else None

    def segment_with(self, text: bytes, node: int = 3) -> pathlib.Path | None:
        for segment in (self.cluster.nodes[node - 1].data / f"{self.name}-0").glob("*.log"):
            with contextlib.suppress(FileNotFoundError):
                if text in segment.read_bytes():
                    return segment
        return None

    def lead_again(self) -> None:
        def leads() -> bool:
            self.cluster.attempt("leader-election", "--election-type", "preferred", "--topic", self.name, "--partition", "0")
            return self.cluster.leader(self.name) is self.node
        self.cluster.wait_until_whole()
        until("node 3 leads", leads)

    def verify(self, code: int) -> str:
        return self.cluster.tool("replica-verification", "--topics-include", self.name, code=code)


def flipped_byte(cluster: Cluster, policy: str) -> None:
    topic = ReplicatedTopic(cluster, f"flipped-{policy}", f"cleanup.policy={policy}", UNCOMPACTED)
    segment = topic.segment_with(b"value-04")
    assert segment
    with segment.open("r+b", 0) as file:
        file.seek(file.read().index(b"value-04"))
        file.write(b"V")
    until("a consumer gets all records", lambda: topic.read() == ROWS, pause_s=0.5)
    until("the segment is repaired", lambda: topic.segment_with(b"value-04"))
    topic.lead_again()
    equal(topic.read(), ROWS)
    contains(topic.verify(0), "1 equal")


def long_absence(cluster: Cluster) -> None:
    """Apache Kafka purges the tombstone meanwhile, and Ottla keeps it."""
    topic = ReplicatedTopic(cluster, "absent", "cleanup.policy=compact", "delete.retention.ms=1", "min.cleanable.dirty.ratio=0.01")

    def is_compacted(text: bytes) -> bool:
        topic.put("key-01", ROWS["key-01"])
        return not any(topic.segment_with(text, node) for node in (1, 2))

    topic.node.stop()
    topic.put("key-00", None)
    for number in range(3):
        topic.put("key-01", f"round-{number}")
        until("the others have compacted", functools.partial(is_compacted, f"round-{number}".encode()), pause_s=0.3)
    contains(topic.verify(2), "broker 3 is not compared, because it is down")
    cluster.start_again([topic.node])
    topic.lead_again()
    equal(topic.read(), {key: value for key, value in ROWS.items() if key != "key-00"})
    topic.verify(0)
    equal("copied anew" in topic.node.log.read_text(), cluster.nodes[0].server == "kafka")


def silent_difference(cluster: Cluster, policy: str, words: str) -> None:
    topic = ReplicatedTopic(cluster, f"different-{policy}", f"cleanup.policy={policy}", UNCOMPACTED)
    topic.node.stop()
    segment = topic.segment_with(b"value-04")
    assert segment
    segment.write_bytes(b"")
    cluster.start_again([topic.node])
    cluster.wait_until_whole()
    contains(topic.verify(1), words)


def lost_first_segment(cluster: Cluster) -> None:
    topic = ReplicatedTopic(cluster, "beheaded")
    topic.node.stop()
    for path in (topic.node.data / "beheaded-0").glob(f"{0:020}.*"):
        path.unlink()
    cluster.start_again([topic.node])
    cluster.wait_until_whole()
    contains(topic.verify(1), "broker 3 has offset 3")
    cluster.tool("configs", "--alter", "--topic", topic.name, "--add-config", "retention.ms=60000")
    until("retention explains the later start", lambda: cluster.attempt("replica-verification", "--topic", topic.name).returncode == 0)


@processes.scope()
def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """`--nodes kafka,kafka,ottla` has Apache Kafka as the source of the repairs."""
    kinds = options.nodes.split(",") if options.nodes else ["ottla"] * 3
    cluster = Cluster(folder, kinds, {"log.cleaner.backoff.ms": "300", "auto.leader.rebalance.enable": "false", "ottla.http.listener": ""})
    cluster.start()
    checks = {
        "a flipped byte on the leader is repaired": lambda: flipped_byte(cluster, "delete"),
        "so is one in a compacted topic": lambda: flipped_byte(cluster, "compact"),
        "a key that was deleted during an absence stays deleted": lambda: long_absence(cluster),
        "replica-verification finds missing records": lambda: silent_difference(cluster, "delete", "broker 3 has offset 6"),
        "replica-verification finds missing keys": lambda: silent_difference(cluster, "compact", "keys that differ: 3."),
        "replica-verification finds a lost first segment": lambda: lost_first_segment(cluster),
    }
    return all(tally.check(f"repairs: {name}", check) for name, check in checks.items())
