"""A cluster is restored from its object store onto empty nodes, while the former one still runs."""
import base64
import pathlib
import re
import shutil
from collections.abc import Callable
from typing import Any

from .. import processes
from ..nodes import Cluster, Peer
from ..programs import ottla_binary
from ..servers import random_id
from ..site import Site, kafka
from ..tally import Tally
from ..waiting import until
from . import stores

PARTITIONS = 2
# Three records fill a segment, so each transaction of four spans two segments.
PADDING = b" " * 300_000
TRANSACTION = 4
WITHIN_S = 90
SETTINGS = {
    "remote.log.storage.system.enable": "true",
    "remote.log.manager.task.interval.ms": "300",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "3",
    "offsets.topic.num.partitions": "3",
    "transaction.state.log.num.partitions": "1",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}
Records = dict[tuple[int, int], bytes]


@processes.scope()
def run(folder: pathlib.Path, tally: Tally, *, is_on_s3: bool) -> bool:
    """Runs the story on MinIO, or with further restores on a directory."""
    server = stores.Minio(folder / "minio") if is_on_s3 else None
    story = Story(folder, server)
    checks: dict[str, Callable[[], None]] = {
        "a cluster saves its metadata and offsets without secrets": story.fill,
        "a directory with data and the former cluster id are refused": story.refuse,
        "three nodes are formatted from the store, one after an interrupted attempt": story.restore,
        "topics, ids, settings, ACLs, quotas and offsets are back": story.check_metadata,
        "all copied records are served, also read-committed": story.check_records,
        "the former cluster copies and deletes no more": story.check_fence,
        "new transactions are written with new producer ids, and copied": story.write_more,
    }
    if not server:
        checks["the restored cluster is restored on one broker, which does not start without --from-tier"] = story.restore_again
        checks["segments alone give topics that delete nothing"] = story.restore_segments
    return all(tally.check(f"restore from {'MinIO' if server else 'a directory'}: {name}", check) for name, check in checks.items())


class Story:
    """The former cluster and its successors over one store."""

    def __init__(self, folder: pathlib.Path, server: stores.Store | None) -> None:
        self.folder = folder
        self.server = server
        self.root = folder / "store"
        self.root.mkdir(parents=True)
        self.settings = SETTINGS | (stores.settings(server.port, "site/") if server else {"rsm.config.storage.root": str(self.root)})
        self.clusters: list[Cluster] = []
        self.old = self._cluster(["ottla"] * 3, {"log.retention.ms": "-1"})
        # The default retention of these nodes would delete every record.
        self.new = self._cluster(["ottla"] * 3, {"log.retention.ms": "1"})
        self.new_id = random_id()
        self.ends: list[int] = []
        self.copied: Records = {}

    def _cluster(self, kinds: list[str], settings: dict[str, str]) -> Cluster:
        self.clusters.append(Cluster(self.folder / f"cluster-{len(self.clusters)}", kinds, self.settings | settings))
        return self.clusters[-1]

    def _keys(self) -> set[str]:
        if self.server:
            return set(self.server.all_keys("site/"))
        return {str(path.relative_to(self.root)) for path in self.root.glob("[!.]*/**/*") if path.is_file()}

    def _saved(self, pattern: str) -> bytes:
        keys = [key for key in self._keys() if re.search(f"ottla/{pattern}", key)]
        return b"".join(self.server.get(key) if self.server else (self.root / key).read_bytes() for key in keys)

    def fill(self) -> None:
        """The marker of the last transaction stays in the active segments."""
        self.old.start()
        address = self.old.address
        self.old.tool("topics", "--create", "--topic", "plain", "--partitions", "3", "--replication-factor", "2")
        self.old.tool("acls", "--add", "--allow-principal", "User:alice", "--operation", "Read", "--topic", "orders")
        for setting in ("producer_byte_rate=12345", "SCRAM-SHA-256=[password=alice-secret]"):
            self.old.tool("configs", "--alter", "--entity-type", "users", "--entity-name", "alice", "--add-config", setting)
        self.old.tool("topics", "--create", "--topic", "orders", "--partitions", str(PARTITIONS),
                      "--config", "remote.storage.enable=true", "--config", "segment.bytes=1048576")
        _write(address, ["kept", "aborted", "kept", "cut"])
        self.ends = _until_copied(address, 4 * TRANSACTION)
        self.copied = {place: value for place, value in _read(address, "read_uncommitted").items() if place[1] < self.ends[place[0]]}
        assert any(value.startswith(b"cut") for value in self.copied.values()), "no transaction is cut off"
        for group, offset in (("early", 2), ("late", 20)):
            consumer = _consumer(address, {"group.id": group})
            consumer.commit(offsets=[kafka().TopicPartition("orders", 0, offset)], asynchronous=False)
            consumer.close()
        until("the offsets are saved", lambda: all(name in self._saved(".*/offsets/") for name in (b"early", b"late")))
        until("the metadata is saved", lambda: self._has_saved_topic(b"__consumer_offsets"))

    def _has_saved_topic(self, name: bytes) -> bool:
        """Another broker saves the metadata than the offsets, so either can be first."""
        lists = re.findall(rb'"records":\[(.*?)\]', self._saved(".*/metadata"))
        return any(name in base64.b64decode(record.strip(b'"')) for records in lists for record in records.split(b","))

    def refuse(self) -> None:
        """A refused command claims nothing."""
        node = self.new.nodes[0]
        old_id = re.findall("cluster.id=(.*)", (self.old.nodes[0].data / "meta.properties").read_text())[0]
        assert "needs a new --cluster-id" in _refusal(self.new, node, old_id)
        assert "has no cluster other" in _refusal(self.new, node, self.new_id, "other")
        assert "9.9" in _refusal(self.new, node, self.new_id, "--release-version=9.9")
        (node.data / "orders-0").mkdir(parents=True)
        assert "needs empty log directories" in _refusal(self.new, node, self.new_id)
        shutil.rmtree(node.data)
        assert not self._saved(".*/claim")

    def restore(self) -> None:
        """A killed command leaves its marker and a part of the logs."""
        torn = self.new.nodes[1].data / "__remote_log_metadata-0"
        torn.mkdir(parents=True)
        (torn / f"{0:020}.log").write_bytes(b"torn")
        (torn.parent / "ottla-restoring").touch()
        for node in self.new.nodes:
            report = _format(self.new, node, self.new_id)
            for words in (f"orders-0: offsets 0 to {self.ends[0] - 1}, until 2", "not tiered: plain.", "the end: late.", "SCRAM users"):
                assert words in report, f"{words!r} is not in {report}"
        self.new.start_again(self.new.nodes)

    def check_metadata(self) -> None:
        """The offset of the group `late` is limited to the copied records."""
        described = [one.tool("topics", "--describe", "--topic", "orders") for one in (self.old, self.new)]
        assert len({re.findall(r"TopicId: (\S+)", text)[0] for text in described}) == 1, described
        assert "retention.ms=-1" in described[1] and "segment.bytes=1048576" in described[1], described[1]
        assert "User:alice" in self.new.tool("acls", "--list")
        user = self.new.tool("configs", "--describe", "--entity-type", "users")
        assert "12345" in user and "SCRAM" not in user, user
        assert [self.new.committed(group, "orders", 1) for group in ("early", "late")] == [[2], [self.ends[0]]]

    def check_records(self) -> None:
        """The transaction whose marker is lost counts as aborted."""
        assert _read(self.new.address, "read_uncommitted") == self.copied
        assert _read(self.new.address, "read_committed") == self._kept()
        self.new.wait_until_whole()
        assert not self.new.tool("topics", "--describe", "--unavailable-partitions")

    def _kept(self) -> Records:
        return {place: value for place, value in self.copied.items() if value.startswith(b"kept")}

    def check_fence(self) -> None:
        """The former cluster closes segments, and then deletes the topic."""
        def segments() -> set[str]:
            return {key for key in self._keys() if "ottla/" not in key}

        before = segments()
        _write(self.old.address, ["late"])
        self.old.tool("topics", "--delete", "--topic", "orders")
        until("the brokers are fenced", lambda: all(f"cluster {self.new_id} was restored" in node.log.read_text() for node in self.old.nodes))
        # The deletion of a segment is recorded just before its objects would be deleted.
        until("a deletion is due", lambda: any(_starts_deletion(value) for value in _values(self.old.address)))
        self.check_records()
        assert segments() == before, segments() ^ before
        assert all(node.log.read_text().count("was restored") == 1 for node in self.old.nodes)
        self.old.kill()

    def write_more(self) -> None:
        """A transactional id of the former cluster is used again."""
        address = self.new.address
        _write(address, ["new"])
        read = _read(address, "read_committed")
        assert {place: value for place, value in read.items() if not value.startswith(b"new")} == self._kept()
        assert len(read) == len(self._kept()) + PARTITIONS * TRANSACTION
        producers = self.new.tool("transactions", "describe-producers", "--topic", "orders", "--partition", "0").splitlines()[1:]
        assert len({line.split()[0] for line in producers if line.strip()}) == 2, producers
        self.ends = _until_copied(address, max(self.ends) + TRANSACTION)

    def restore_again(self) -> None:
        """The store has two clusters now, of which only one is not claimed."""
        expected = {place: value for place, value in _read(self.new.address, "read_uncommitted").items() if place[1] < self.ends[place[0]]}
        until("the metadata is saved", lambda: self._saved(f"{self.new_id}/metadata"))
        self.new.kill()
        self._start_empty()
        pair = self._cluster(["ottla:controller", "ottla:broker"], {})
        controller, broker = pair.nodes
        third_id = random_id()
        assert "needs a new --cluster-id" in _refusal(pair, broker, self.new_id)
        assert "name their node ids" in _refusal(pair, controller, third_id)
        shutil.copytree(self.root / "ottla" / self.new_id, self.root / "ottla" / "other")
        assert "several clusters" in _refusal(pair, controller, third_id, "--brokers=2")
        _format(pair, controller, third_id, self.new_id, "--brokers=2")
        controller.start("ottla")
        broker.join("", third_id)
        broker.launch("ottla")
        assert broker.running().wait(WITHIN_S) != 0 and "format them with --from-tier" in broker.log_tail()
        shutil.rmtree(broker.data)
        _format(pair, broker, third_id)
        pair.start_again([broker])
        assert _read(pair.address, "read_uncommitted") == expected
        assert pair.committed("early", "orders", 1) == [2]
        self.copied = expected
        pair.kill()

    def _start_empty(self) -> None:
        """An empty node with the same cluster id does not replace what is saved."""
        empty = self._cluster(["ottla"], {})
        [node] = empty.nodes
        node.join(node.voter, self.new_id)
        empty.start_again([node])
        empty.tool("topics", "--create", "--topic", "orders", "--config", "remote.storage.enable=true")
        until("it finds the former cluster", lambda: "saves nothing for a restore" in node.log_tail(), within_s=30)
        empty.kill()

    def restore_segments(self) -> None:
        """Kafka's plug-in writes nothing but segments."""
        shutil.rmtree(self.root / "ottla")
        single = self._cluster(["ottla"], {"log.retention.ms": "1"})
        assert "from segments alone" in _format(single, single.nodes[0], random_id())
        single.start_again(single.nodes)
        assert "retention.ms=-1" in single.tool("topics", "--describe", "--topic", "orders")
        assert _read(single.address, "read_uncommitted") == self.copied


def _format(cluster: Cluster, node: Peer, cluster_id: str, *words: str) -> str:
    """The first of the words may be the former cluster id."""
    voters = ["--initial-controllers", ",".join(one.voter for one in cluster.controllers)] if node in cluster.controllers else []
    command = [ottla_binary(), "storage", "format", "--config", str(node.properties), f"--cluster-id={cluster_id}", *voters]
    return processes.output([*command, "--from-tier", *words])


def _refusal(cluster: Cluster, node: Peer, cluster_id: str, *words: str) -> str:
    try:
        report = _format(cluster, node, cluster_id, *words)
    except RuntimeError as error:
        return str(error)
    raise AssertionError(f"the node was formatted: {report}")


def _write(address: str, transactions: list[str]) -> None:
    """Writes transactions whose values begin with their name."""
    producer = kafka().Producer({"bootstrap.servers": address, "transactional.id": "writer", "batch.num.messages": 1, "log_level": 0})
    producer.init_transactions(WITHIN_S)
    for turn, name in enumerate(transactions):
        producer.begin_transaction()
        for number in range(PARTITIONS * TRANSACTION):
            producer.produce("orders", f"{name} {turn} {number}".encode() + PADDING, partition=number % PARTITIONS)
        producer.flush(WITHIN_S)
        (producer.abort_transaction if name == "aborted" else producer.commit_transaction)(WITHIN_S)


def _until_copied(address: str, end: int) -> list[int]:
    """Waits until each partition is copied up to an offset, and returns the offsets after the copies."""
    ends: list[int] = []

    def is_copied() -> bool:
        lines = Site(address).tool("get-offsets", "--topic", "orders", "--time", "latest-tiered").split()
        ends[:] = [int(line.split(":")[2]) + 1 for line in lines]
        return len(ends) == PARTITIONS and min(ends) >= end

    until("the segments are copied", is_copied, lambda: ends, within_s=WITHIN_S)
    return ends


def _consumer(address: str, settings: dict[str, str]) -> Any:
    return kafka().Consumer({"bootstrap.servers": address, "group.id": "unused", "enable.auto.commit": False, "log_level": 0,
                             "auto.offset.reset": "error", "enable.partition.eof": True, "fetch.wait.max.ms": 50} | settings)


def _read(address: str, isolation: str, topic: str = "orders", partitions: int = PARTITIONS) -> Records:
    """Reads a topic until each partition has no open transaction and is at its end."""
    consumer = _consumer(address, {"isolation.level": isolation})
    consumer.assign([kafka().TopicPartition(topic, index, 0) for index in range(partitions)])
    records: Records = {}
    ended: set[int] = set()

    def is_at_end() -> bool:
        for message in consumer.consume(100, 0.1):
            if not message.error():
                records[message.partition(), message.offset()] = message.value().rstrip(b" ")
                continue
            assert message.error().code() == kafka().KafkaError._PARTITION_EOF, message.error()
            if message.offset() >= consumer.get_watermark_offsets(kafka().TopicPartition(topic, message.partition()), cached=True)[1]:
                ended.add(message.partition())
        return len(ended) == partitions

    try:
        until(f"{topic} is read", is_at_end, lambda: sorted(records), pause_s=0, within_s=WITHIN_S)
    finally:
        consumer.close()
    return records


def _values(address: str) -> list[bytes]:
    return list(_read(address, "read_uncommitted", "__remote_log_metadata", 3).values())


def _starts_deletion(value: bytes) -> bool:
    """Returns whether a record of the metadata topic is an update to DELETE_SEGMENT_STARTED."""
    return value[1] == 1 and value[-2] == 2
