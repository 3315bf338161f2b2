"""Apache Kafka with its LocalTieredStorage judges Ottla: each reads what the other has tiered, also within one cluster."""
import argparse
import json
import pathlib
from collections.abc import Callable
from subprocess import PIPE

from .. import cache, processes
from ..nodes import Cluster, Peer
from ..processes import Process
from ..servers import Node
from ..site import Site
from ..tally import Tally
from ..waiting import until
from . import raw

Check = tuple[str, Callable[[], object]]

TOPIC = "orders"
TOPIC_SETTINGS = ("remote.storage.enable=true", "segment.bytes=1048576", "local.retention.bytes=1500000", "retention.ms=-1",
                  "file.delete.delay.ms=0")
# One round writes about 1.3 MB.
ROUNDS = 6
SETTINGS = {
    "remote.log.storage.system.enable": "true",
    "remote.log.storage.manager.class.name": "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
    "remote.log.metadata.manager.listener.name": "PLAINTEXT",
    "remote.log.manager.task.interval.ms": "500",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "3",
    "log.retention.check.interval.ms": "500",
    "log.initial.task.delay.ms": "0",
    "offsets.topic.num.partitions": "3",
    "transaction.state.log.num.partitions": "3",
    "share.coordinator.state.topic.num.partitions": "3",
}


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Tells the stories whose names contain `--only`; false at the first check that fails."""
    stories: dict[str, Callable[[pathlib.Path], Story]] = {"kafka-alone": Alone, "kafka-mixed": Mixed}
    for name, begin in stories.items():
        if (options.only or "") in name:
            with processes.scope():
                if not all(tally.check(text, check) for text, check in begin(folder / name).checks()):
                    return False
    return True


def _settings(folder: pathlib.Path, replicas: int) -> dict[str, str]:
    (folder / "remote").mkdir(parents=True)
    return SETTINGS | {
        "remote.log.storage.manager.class.path": cache.jars("tiered"),
        "rsm.config.dir": str(folder / "remote"),
        "rlmm.config.remote.log.metadata.topic.replication.factor": str(replicas),
        "rlmm.config.remote.log.metadata.topic.min.isr": str(max(1, replicas - 1)),
    }


class Story(Site):
    """Nodes with one tiered partition, and the Java program that writes and reads it."""

    def __init__(self, folder: pathlib.Path, nodes: list[Node]) -> None:
        self.folder = folder
        super().__init__(",".join(node.address for node in nodes))
        command = [*cache.java_program(cache.INTEROP / "lanes" / "tiered", "Tiered"), self.address]
        self.java = Process(command, folder / "client.log", stdin=PIPE, stdout=PIPE)

    def checks(self) -> list[Check]:
        """Returns the steps with their names."""
        raise NotImplementedError

    def tell(self, command: str) -> int:
        """Lets the Java program carry out a command, and returns its number."""
        word, _, rest = self.java.ask(command).partition(" ")
        if word != "done":
            raise AssertionError(f"{command}: {rest}")
        return int(rest)

    def create(self, *words: str) -> None:
        """Creates the topic."""
        self.tool("topics", "--create", "--topic", TOPIC, *words, *(f"--config={setting}" for setting in TOPIC_SETTINGS))


class Alone(Story):
    """One node that changes from Apache Kafka to Ottla and back, twice."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.node = Node(folder / "node", _settings(folder, 1))
        super().__init__(folder, [self.node])
        self.seen: dict[str, object] = {}

    def checks(self) -> list[Check]:
        return [
            ("Apache Kafka tiers transactions", self._begin),
            ("Ottla returns the same batches and offsets from that directory", lambda: self._compare("ottla")),
            ("consumers read what Kafka tiered, also read-committed", lambda: self.tell("read")),
            ("a share group reads it", lambda: self.tell("share")),
            ("Ottla tiers further transactions", self._write),
            ("Apache Kafka returns the same batches and offsets from that directory", lambda: self._compare("kafka")),
            ("consumers read from Kafka what Ottla tiered, also read-committed", lambda: self.tell("read")),
            ("Kafka tiers behind Ottla, and deletes records inside a remote segment", self._write_and_delete),
            ("Ottla returns the same batches and offsets again", lambda: self._compare("ottla")),
        ]

    def _begin(self) -> None:
        self.node.start_new("kafka")
        self.create("--partitions", "1")
        self._write()

    def _write(self) -> None:
        self.tell(f"write {ROUNDS}")
        until("all closed segments are copied, and few are local", self._is_settled, self._marks)
        self.seen = self._look()

    def _write_and_delete(self) -> None:
        file = self.folder / "deleted.json"
        file.write_text(json.dumps({"version": 1, "partitions": [{"topic": TOPIC, "partition": 0, "offset": 333}]}))
        self.tool("delete-records", "--offset-json-file", str(file))
        self._write()

    def _is_settled(self) -> bool:
        """Returns whether neither server has anything left to copy or to delete locally."""
        try:
            sizes = {int(file.stem): file.stat().st_size for file in (self.node.data / f"{TOPIC}-0").glob("*.log")}
        except FileNotFoundError:
            return False
        is_copied = self._list(raw.EARLIEST_PENDING_UPLOAD).offset == max(sizes)
        return is_copied and sum(sizes.values()) - sizes[min(sizes)] < 1_500_000

    def _list(self, timestamp: int) -> raw.Listed:
        return raw.list_offset(self.node.address, TOPIC, timestamp)

    def _marks(self) -> dict[int, raw.Listed]:
        return {mark: self._list(mark) for mark in range(raw.EARLIEST_PENDING_UPLOAD, raw.LATEST)}

    def _look(self) -> dict[str, object]:
        """Returns the responses that both servers have to agree on."""
        first, count = self.tell("first-time"), self.tell("write 0")
        times = [0, *(first + 10 * record + 3 * (record % 2) for record in range(0, count + 97, 97))]
        start, end = self._list(raw.EARLIEST).offset, self._list(raw.LATEST).offset
        seen: dict[str, object] = {f"ListOffsets {mark}": listed for mark, listed in self._marks().items()}
        seen |= {f"ListOffsets {time}": self._list(time) for time in times}
        seen |= {f"Fetch {offset}": raw.fetch(self.node.address, TOPIC, offset).error for offset in (start - 1, end + 1)}
        seen |= {f"seek to {offset}": self._fetch(offset)[0] for offset in range(start, end, 131)}
        while start < end:
            for batch in self._fetch(start):
                start = raw.next_offset(batch)
                seen[f"batch before {start}"] = batch
        return seen

    def _fetch(self, offset: int) -> list[bytes]:
        batches: list[bytes] = []

        def has_fetched() -> bool:
            batches.extend(raw.fetch(self.node.address, TOPIC, offset).batches)
            return bool(batches)

        until(f"offset {offset} is fetched", has_fetched, lambda: raw.fetch(self.node.address, TOPIC, offset), within_s=60)
        return batches

    def _compare(self, server: str) -> None:
        self.node.stop()
        self.node.start(server)
        until(f"{server} knows the remote segments", self._is_settled, self._marks)
        seen = self._look()
        for name in self.seen | seen:
            if seen.get(name) != self.seen.get(name):
                raise AssertionError(f"{name}: {seen.get(name)!r:.200}, before {self.seen.get(name)!r:.200}")


class Mixed(Story):
    """Two nodes of Ottla and one of Apache Kafka, whose leaders alternate under load."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.cluster = Cluster(folder, ["ottla", "kafka", "ottla"], _settings(folder, 3))
        super().__init__(folder, list(self.cluster.nodes))

    def checks(self) -> list[Check]:
        return [
            ("Ottla tiers under load in a cluster with Apache Kafka", self._begin),
            ("a new replica on Kafka starts behind what Ottla tiered, and leads", lambda: self._lead(2, 1)),
            ("a new replica on Ottla starts behind what Kafka tiered, and leads", lambda: self._lead(3, 2)),
            ("leaders alternate, and each tiers", self._alternate),
            ("a replica on Kafka returns every acknowledged record once, also read-committed", self._read_at_end),
            ("a replica on Ottla does", lambda: self._read_from(1)),
        ]

    def _begin(self) -> None:
        self.cluster.start()
        self.create("--replica-assignment", "1", "--config=min.insync.replicas=1")
        self.tell("begin")
        self._until_tiered(self.cluster.nodes[0])

    def _until_tiered(self, leader: Peer) -> None:
        """Waits until a segment that this leader has written is in remote storage only."""
        def offset(mark: int) -> int:
            self.tell("progress")
            return raw.list_offset(leader.address, TOPIC, mark).offset

        until(f"{leader} serves", lambda: offset(raw.LATEST) >= 0)
        end = offset(raw.LATEST)
        until(f"{leader} tiers offset {end}", lambda: offset(raw.EARLIEST_LOCAL) > end, lambda: offset(raw.LATEST_TIERED), pause_s=0.5)

    def _elect(self, *replicas: int) -> Peer:
        """Moves the partition to these brokers, of which the first one leads."""
        file = self.folder / "assignment.json"
        file.write_text(json.dumps({"version": 1, "partitions": [{"topic": TOPIC, "partition": 0, "replicas": replicas}]}))
        self.tool("reassign-partitions", "--execute", "--reassignment-json-file", str(file))
        until("the partition has moved", lambda: TOPIC not in self.tool("reassign-partitions", "--list"), pause_s=0.5)
        self.tool("leader-election", "--election-type", "preferred", "--topic", TOPIC, "--partition", "0")
        leader: Peer = self.cluster.nodes[replicas[0] - 1]
        until(f"{leader} leads", lambda: self.cluster.leader(TOPIC) is leader)
        return leader

    def _lead(self, *replicas: int) -> None:
        leader = self._elect(*replicas)
        if min(int(file.stem) for file in (leader.data / f"{TOPIC}-0").glob("*.log")) == 0:
            raise AssertionError(f"{leader} has copied the remote records")
        self._until_tiered(leader)

    def _alternate(self) -> None:
        for replicas in ((2, 3, 1), (1, 2, 3), (2, 1, 3)):
            self._lead(*replicas)

    def _read_at_end(self) -> None:
        self.tell("end")
        self.tell("read")

    def _read_from(self, number: int) -> None:
        self._elect(number, 2)
        self.tell("read")
