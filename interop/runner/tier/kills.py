"""Leaders, followers and controllers are killed in each state of a copy and of a deletion, under load."""
import argparse
import base64
import contextlib
import dataclasses
import hashlib
import itertools
import pathlib
import time
from collections.abc import Iterator
from typing import Any

from .. import processes
from ..background import repeated
from ..nodes import Cluster, Peer
from ..servers import Node
from ..site import Site, kafka
from ..tally import Tally
from ..waiting import until
from . import stores

METADATA = "__remote_log_metadata"
STATES = ("COPY_SEGMENT_STARTED", "COPY_SEGMENT_FINISHED", "DELETE_SEGMENT_STARTED", "DELETE_SEGMENT_FINISHED")
ROLES = ("leader", "follower", "controller")
SUFFIXES = ("log", "indexes", "rsm-manifest")
SHORT_BYTES = 200_000
# One topic keeps all records, one expires them, and one is deleted while a node is dead.
TOPICS = {"kept": "retention.ms=-1", "short": f"retention.bytes={SHORT_BYTES}", "gone": "retention.ms=-1"}
PADDING = b" " * 1000
SETTINGS = {
    "remote.log.storage.system.enable": "true",
    "ottla.remote.storage.default": "true",
    "ottla.tier.leftover.delay.ms": "8000",
    "remote.log.manager.task.interval.ms": "500",
    # Copies take long enough to be interrupted.
    "remote.log.manager.copy.max.bytes.per.second": "300000",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
    "log.roll.ms": "1000",
    "log.local.retention.ms": "2000",
    "log.retention.check.interval.ms": "500",
    "log.segment.delete.delay.ms": "0",
    "broker.session.timeout.ms": "3000",
    "ottla.http.listener": "",
}


@processes.scope()
def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `tier-kills`. The store is a directory, or MinIO with `--only minio`."""
    server = stores.Minio(folder / "minio") if options.only == "minio" else None
    story = Story(folder, server)
    checks = {
        "another cluster tiers topics of the same names into the same store": story.fill_store,
        f"{options.rounds} times kill -9 while segments are copied and deleted": lambda: story.kill(options.rounds),
        "every acknowledged record within its retention is read back": story.check_records,
        "the store has exactly the objects of finished segments": story.check_objects,
        "the objects of the other cluster are unchanged": story.check_foreign,
    }
    return all(tally.check(name, check) for name, check in checks.items())


@dataclasses.dataclass
class Segment:
    """A remote segment as the metadata topic has it."""

    topic: str
    stem: str
    state: str


def _base64(identity: bytes) -> str:
    return base64.urlsafe_b64encode(identity).decode().rstrip("=")


class Metadata:
    """Follows the metadata topic."""

    def __init__(self, address: str) -> None:
        self.consumer = _consumer(address, METADATA)
        self.segments: dict[bytes, Segment] = {}
        self.interrupted = 0

    def changes(self) -> Iterator[Segment]:
        """Applies the records that have arrived, and yields their segments."""
        while (message := self.consumer.poll(0.05)) is not None:
            if not message.error() and (segment := self._apply(message.value())):
                yield segment

    def _apply(self, value: bytes) -> Segment | None:
        kind, name_end = value[1], 3 + value[3]
        topic, rest = value[4:name_end].decode(), value[name_end:]
        identity = rest[21:37]
        if kind == 0:
            stem = f"{topic}-{_base64(rest[:16])}/0/{int.from_bytes(rest[38:46], 'big'):020}-{_base64(identity)}"
            return self.segments.setdefault(identity, Segment(topic, stem, STATES[0]))
        segment = self.segments.get(identity) if kind == 1 else None
        if segment and value[-2] > STATES.index(segment.state):
            self.interrupted += segment.state == STATES[0] and value[-2] == 2
            segment.state = STATES[value[-2]]
        return segment

    def wait_for(self, state: str) -> None:
        """Returns as soon as a segment of the expiring topic enters a state."""
        list(self.changes())
        until(state, lambda: any((one.topic, one.state) == ("short", state) for one in self.changes()), pause_s=0)


def _consumer(address: str, topic: str) -> Any:
    consumer = kafka().Consumer({"bootstrap.servers": address, "group.id": "unused", "enable.auto.commit": False,
                                 "auto.offset.reset": "error", "enable.partition.eof": True, "log_level": 0})
    consumer.assign([kafka().TopicPartition(topic, 0, kafka().OFFSET_BEGINNING)])
    return consumer


class Story:
    """Three nodes over one bucket of a server, or else over one directory."""

    def __init__(self, folder: pathlib.Path, server: stores.Store | None) -> None:
        self.folder = folder
        self.server = server
        self.store = folder / "store"
        self.store.mkdir(parents=True)
        self.settings = SETTINGS | (stores.settings(server.port, "") if server else {"rsm.config.storage.root": str(self.store)})
        self.cluster = Cluster(folder, ["ottla"] * 3, self.settings)
        self.foreign: dict[str, str] = {}
        self.acknowledged: dict[str, dict[int, int]] = {topic: {} for topic in TOPICS}
        self.written = list(TOPICS)

    def objects(self) -> set[str]:
        """The names of the objects of segments in the store, also of unfinished ones."""
        if self.server:
            return set(self.server.keys(""))
        names = {str(path.relative_to(self.store)) for path in self.store.rglob("*") if path.is_file()}
        return {name for name in names if name.startswith((*TOPICS, ".partial"))}

    def _digests(self, names: set[str]) -> dict[str, str]:
        read = self.server.get if self.server else lambda name: (self.store / name).read_bytes()
        return {name: hashlib.sha256(read(name)).hexdigest() for name in names}

    def fill_store(self) -> None:
        """The other cluster has one node, which stops afterwards."""
        other = Node(self.folder / "other", self.settings)
        other.start_new("ottla")
        try:
            _create(other.address)
            client = other.producer()
            for topic in TOPICS:
                client.produce(topic, b"theirs")
            client.flush(60)
            until("its copies", lambda: sum(name.endswith("manifest") for name in self.objects()) == len(TOPICS), self.objects)
        finally:
            other.kill()
        self.foreign = self._digests(self.objects())

    @contextlib.contextmanager
    def _load(self) -> Iterator[None]:
        client = self.cluster.producer({"enable.idempotence": True})
        numbers = itertools.count()

        def note(error: Any, message: Any) -> None:
            if error is None and message.offset() is not None and message.offset() >= 0:
                self.acknowledged[message.topic()][message.offset()] = int(message.value())

        def write() -> None:
            for topic in self.written * 3:
                client.produce(topic, b"%d" % next(numbers) + PADDING, on_delivery=note)
            client.poll(0)

        with repeated(write, pause_s=0.1):
            yield
        client.flush(30)

    def _victim(self, role: str) -> Peer:
        leader: Peer = self.cluster.leader("short")
        follower: Peer = next(node for node in self.cluster.nodes if node is not leader)
        return {"leader": leader, "follower": follower}.get(role) or self.cluster.controller()

    def kill(self, rounds: int) -> None:
        """Twelve rounds have each role in each state."""
        self.cluster.start()
        _create(self.cluster.address)
        until("the metadata topic", lambda: METADATA in self.cluster.tool("topics", "--list"))
        self.metadata = Metadata(self.cluster.address)
        with self._load():
            for number, state, role in zip(range(rounds), itertools.cycle(STATES), itertools.cycle(ROLES), strict=False):
                victim = self._victim(role)
                if number == rounds - 1:
                    self.written = ["kept", "short"]
                self.metadata.wait_for(state)
                victim.kill()
                # In every other round, the others take over before the node returns.
                if number % 2 == 0 or number == rounds - 1:
                    self.metadata.wait_for(STATES[1])
                    self.metadata.wait_for(STATES[1])
                if number == rounds - 1:
                    self.cluster.tool("topics", "--delete", "--topic", "gone")
                self.cluster.start_again([victim])
                self.cluster.wait_until_whole()

    def check_records(self) -> None:
        """By now, the disks have no record at all."""
        def has_local_records() -> bool:
            return any(path.stat().st_size for node in self.cluster.nodes for path in node.data.glob("[ks]*-0/*.log"))

        until("all records have left the disks", lambda: not _despite_deletions(has_local_records))
        self.check_objects()
        for topic in ("kept", "short"):
            records = _read(self.cluster.address, topic)
            start = min(records)
            wrong = [offset for offset, number in self.acknowledged[topic].items() if offset >= start and records.get(offset) != number]
            assert not wrong, f"{topic} lacks the records at {wrong[:10]}"
            assert list(records) == list(range(start, start + len(records))), f"{topic} has a gap"
            assert list(records.values()) == sorted(set(records.values())), f"{topic} has a record twice or out of order"
            assert start == 0 if topic == "kept" else start > 0 and len(records) * len(PADDING) > 0.9 * SHORT_BYTES, (start, len(records))
            print(f"     {topic}: offsets {start} to {max(records)}", flush=True)
        print(f"     {len(self.metadata.segments)} copies, of which {self.metadata.interrupted} were interrupted", flush=True)

    def check_objects(self) -> None:
        """Waits until that has held for several checks of the retention."""
        def wrong() -> set[str]:
            list(self.metadata.changes())
            live = [one for one in self.metadata.segments.values() if one.state != STATES[3]]
            unsettled = {f"{one.stem} {one.state}" for one in live if one.state != STATES[1] or one.topic == "gone"}
            expected = {f"{one.stem}.{suffix}" for one in live for suffix in SUFFIXES}
            return unsettled | (expected ^ (self.objects() - set(self.foreign)))

        def is_settled() -> bool:
            before = self.objects()
            time.sleep(2)
            return not wrong() and self.objects() == before

        until("no object is left or missing", is_settled, lambda: sorted(wrong())[:10])

    def check_foreign(self) -> None:
        """Compares their bytes."""
        assert self._digests(set(self.foreign)) == self.foreign


def _despite_deletions(look: Any) -> bool:
    try:
        return bool(look())
    except FileNotFoundError:
        return True


def _create(address: str) -> None:
    for topic, retention in TOPICS.items():
        Site(address).tool("topics", "--create", "--topic", topic, "--partitions", "1", "--config", retention)


def _read(address: str, topic: str) -> dict[int, int]:
    consumer, records = _consumer(address, topic), {}
    while (message := consumer.poll(60)) is not None and not message.error():
        records[message.offset()] = int(message.value())
    assert message is not None and message.error().code() == kafka().KafkaError._PARTITION_EOF, message and message.error()
    consumer.close()
    return records
