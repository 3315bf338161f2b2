"""A cluster with transactions, a compacted topic, a queue, Avro and a connector loses all its disks."""
import pathlib
import random
from collections.abc import Callable

from .. import cache, processes, replicas
from ..background import repeated
from ..expect import contains, equal
from ..mirrors import records
from ..waiting import until
from .platform import Platform, call

LINES = 20
# A null header, an empty one, and timestamps that are decades apart in one batch.
EDGES = [{"value": b"\0\0\0\0\1\2", "headers": [("null", None), ("empty", b"")], "timestamp": time, "partition": 0} for time in (1, 1_700_000_000_000)]


class Story:
    """Both clusters have the same settings, so the new one begins its own backup beside that of the old one."""

    def __init__(self, folder: pathlib.Path, nodes: int, kills: int) -> None:
        self.location = str(folder / "backups")
        self.old, self.new = (Platform(folder / name, nodes, {"ottla.backup.location": self.location}) for name in ("old", "new"))
        self.file = self.old.nodes[0].directory / "lines.txt"
        self.kills = kills
        # A request starts the worker, which creates its topics before the restore.
        self.looks_first = False
        self.promised: list[list[str]] = []
        self.ends: dict[str, list[int]] = {}
        self.table: dict[bytes, bytes] = {}

    def fill(self) -> None:
        old = self.old
        old.start()
        old.create("mixed", records.PARTITIONS)
        old.create("table", records.PARTITIONS, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
        old.create("avro", 2)
        for topic in ("jobs", "lines", "last"):
            old.create(topic, 1)
        old.create("bulk", 3)
        equal(old.register("avro"), 1)
        old.produce("avro", EDGES)
        records.write(old, "jobs", [str(number) for number in range(10)], 1)
        old.tool("consumer-groups", "--group", "readers", "--topic", "jobs", "--reset-offsets", "--to-offset", "7", "--execute")
        old.tool("configs", "--alter", "--group", "workers", "--add-config", "share.auto.offset.reset=earliest")
        old.tool("console-share-consumer", "--topic", "jobs", "--group", "workers", "--max-messages", "10")
        self.file.write_text("".join(f"{number}\n" for number in range(LINES)))
        call("PUT", f"{old.worker}/connectors/lines/config", {"connector.class": "FileStreamSource", "file": str(self.file), "topic": "lines"})
        until("the connector has read its file", lambda: len(records.values(old, "lines", 1)[0]) == LINES)
        until("its offsets are stored", lambda: call("GET", f"{old.worker}/connectors/lines/offsets")["offsets"])

    def work(self) -> None:
        old = self.old
        load = records.Mixed(old, "mixed", "table")
        for step in (load.write, load.transact, load.transact, load.transact):
            step()
        until("each broker has written a pack of one point", self._is_shared, pause_s=2)
        with repeated(load.write, load.transact, pause_s=0.05):
            for node in random.Random(1).choices(old.nodes, k=self.kills):
                old.restart(node)
        load.finish()
        self.promised = _values(old, "mixed")
        self.table = _table(old)
        self.ends = {topic: old.ends(topic) for topic in ("mixed", "avro", "jobs", "lines", "bulk")}
        # The second point that ends from now on has begun after now.
        for count in (1, 2):
            records.write(old, "last", ["x"], 1)
            self._until_listed(old, ["last", "1", str(count)])
        old.cluster.kill()
        contains(old.tool("backup", "--from", self.location, "--verify"), "All points are whole")

    def _is_shared(self) -> bool:
        states = [pack.name.split("-")[0] for pack in pathlib.Path(self.location).glob("*/packs/0*")]
        if any(states.count(state) >= len(self.old.nodes) for state in states):
            return True
        self.old.produce("bulk", ({"value": bytes(500_000), "partition": number % 3} for number in range(15)))
        return False

    def _until_listed(self, site: Platform, words: list[str]) -> None:
        def listing() -> str:
            return site.attempt("backup", "--from", self.location, "--list").stdout

        until(f"a point has {words}", lambda: words in [line.split() for line in listing().splitlines()], listing, pause_s=0.5)

    def restore(self) -> None:
        new = self.new
        new.start()
        equal(call("GET", f"{new.registry}/subjects"), [])
        if self.looks_first:
            equal(call("GET", f"{new.worker}/connectors"), [])
        contains(new.tool("restore", "--from", self.location, "--dry-run"), "Nothing was changed")
        assert "mixed" not in new.tool("topics", "--list")
        contains(new.tool("restore", "--from", self.location), "`ottla connectors resume lines`. It is a source")
        new.cluster.wait_until_whole()
        equal({topic: new.ends(topic) for topic in self.ends}, self.ends)
        for topic, ends in self.ends.items():
            for partition, end in enumerate(ends):
                logs = [list(replicas.batches(node.data / f"{topic}-{partition}", 0, end)) for node in (self.old.nodes[0], *new.nodes)]
                assert all(log == logs[0] for log in logs), f"{topic}-{partition} differs"
        records.check_equal("mixed", _values(new, "mixed"), self.promised)
        equal(_table(new), self.table)
        equal(new.committed("readers", "jobs", 1), [7])
        contains(new.tool("restore", "--from", self.location), "Nothing was changed")

    def platform(self) -> None:
        new = self.new
        equal(new.schema_name(1), "avro")
        equal(new.register("other"), 2)
        until("the connector is stopped", lambda: call("GET", f"{new.worker}/connectors/lines/status")["connector"]["state"] == "STOPPED")
        equal(call("GET", f"{new.worker}/connectors/lines/offsets")["offsets"][0]["offset"], {"position": self.file.stat().st_size})

    def console(self) -> None:
        new = self.new
        records.write(new, "last", ["x"], 1)
        self._until_listed(new, ["last", "1", "3"])
        new.tool("topics", "--delete", "--topic", "last")
        until("the console offers the deleted topic", lambda: "topic=last" in new.page("/~backups"), pause_s=0.5)
        new.page("/~backups/restore", {"from": self.location, "topic": "last"})
        until("the topic is back", lambda: "takes writes" in new.page("/~backups"), lambda: new.page("/~backups"), pause_s=0.5)
        equal(new.ends("last"), [3])

    def _java(self, tool: str, *words: str) -> list[str]:
        return processes.output(cache.java("tools", f"org.apache.kafka.tools.consumer.{tool}", "--bootstrap-server", self.new.address, *words)).split()

    def java(self) -> None:
        records.write(self.new, "jobs", ["10"], 1)
        equal(self._java("ConsoleConsumer", "--topic", "jobs", "--group", "readers", "--max-messages", "4"), ["7", "8", "9", "10"])
        equal(self._java("ConsoleShareConsumer", "--topic", "jobs", "--group", "workers", "--max-messages", "1"), ["10"])

    def apache(self) -> None:
        new = self.new
        new.cluster.kill()
        for node in new.nodes:
            node.server = "kafka"
        new.cluster.start_again(new.nodes)
        records.check_equal("mixed", _values(new, "mixed"), self.promised)
        equal(_table(new), self.table)
        records.write(new, "jobs", ["11"], 1)
        equal(new.ends("jobs"), [12])

    def checks(self) -> dict[str, Callable[[], None]]:
        return {"the platform has its data": self.fill,
                "the backup follows the load, and is whole when the cluster is lost": self.work,
                "the restored batches equal the originals byte for byte": self.restore,
                "schema ids keep their meaning, and the connector is stopped at its offset": self.platform}


def _values(site: Platform, topic: str) -> list[list[str]]:
    return [[f"{message.offset()} {message.value()}" for message in messages] for messages in records.read(site, topic)]


def _table(site: Platform) -> dict[bytes, bytes]:
    last = {message.key(): message.value() for messages in records.read(site, "table") for message in messages}
    return {key: value for key, value in last.items() if value is not None}


def rehearsal(folder: pathlib.Path, _rounds: int) -> dict[str, Callable[[], None]]:
    """One node with a point each second."""
    story = Story(folder, 1, 0)
    for site in (story.old, story.new):
        site.nodes[0].add_settings({"ottla.backup.interval.ms": 1000})
    return story.checks() | {"the console restores a deleted topic": story.console}


def after_a_look(folder: pathlib.Path, _rounds: int) -> dict[str, Callable[[], None]]:
    """Like the rehearsal, into a cluster whose operator has listed its connectors."""
    story = Story(folder, 1, 0)
    story.looks_first = True
    story.old.nodes[0].add_settings({"ottla.backup.interval.ms": 1000})
    return story.checks()


def three_nodes(folder: pathlib.Path, rounds: int) -> dict[str, Callable[[], None]]:
    """Three nodes with the backup's default settings, under kill -9."""
    story = Story(folder, 3, rounds)
    return story.checks() | {"Java's consumer and share consumer go on": story.java, "Apache Kafka opens the files": story.apache}
