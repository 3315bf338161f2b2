"""The lane `mirror-figures`: a mirror beside MirrorMaker 2. The source and the target are one node of Ottla for both."""
import argparse
import json
import pathlib
import random
import time
from collections.abc import Callable

from .. import cache, comparison, processes
from ..processes import Process
from ..servers import write_properties
from ..tally import Tally
from ..waiting import until
from . import records, sites
from .sites import MirrorSite

RECORDS = 500_000
RECORD_BYTES = 1000
PARTITIONS = 8
TOPIC = "load"
# MirrorMaker compresses as the producer does, in large batches. It delivers at least once, which is its cheaper mode.
MIRRORMAKER = {
    "clusters": "old,new", "old->new.enabled": "true", "old->new.topics": TOPIC,
    "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
    "new.producer.compression.type": "lz4", "new.producer.batch.size": "262144",
    "emit.heartbeats.enabled": "false", "sync.topic.acls.enabled": "false", "plugin.discovery": "service_load", "replication.factor": "1",
} | {f"{topic}.replication.factor": "1" for topic in (
    "checkpoints.topic", "heartbeats.topic", "offset-syncs.topic", "offset.storage", "status.storage", "config.storage")}

# Starts the copy from a source to a target, and returns the processes that it adds, by their roles.
StartCopy = Callable[[MirrorSite, MirrorSite], dict[str, int]]


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Only a wrong copy fails."""
    count = options.records or RECORDS
    return tally.check("both copies equal their sources", lambda: comparison.print_table(count, {
        "Ottla": _measure("ottla", _start_mirror, folder / "ottla", count),
        "MirrorMaker 2": _measure("MirrorMaker", _start_mirrormaker, folder / "mirrormaker", count)}))


@processes.scope()
def _measure(side: str, start_copy: StartCopy, folder: pathlib.Path, count: int) -> comparison.RunFigures:
    """The source's CPU is left out, because most of it serves the producer."""
    topic = CopiedTopic(folder, count)
    pids = {"target broker": topic.target.nodes[0].running().pid} | start_copy(topic.source, topic.target)
    records.write(topic.source, TOPIC, ["the start of the copy is not measured"], PARTITIONS)
    topic.target.until_copied(topic.source, TOPIC)
    figures = comparison.measure(side, "bursts", pids, topic.copy_burst)
    topic.check_last_burst()
    return figures


def _start_mirror(source: MirrorSite, target: MirrorSite) -> dict[str, int]:
    target.mirror("old", source)
    target.mirrors("old", "--start", "--topics", TOPIC)
    return {}


def _start_mirrormaker(source: MirrorSite, target: MirrorSite) -> dict[str, int]:
    file = target.folder / "mirrormaker.properties"
    write_properties(file, MIRRORMAKER | {"old.bootstrap.servers": source.address, "new.bootstrap.servers": target.address})
    return {"worker": Process(cache.java("connect", "org.apache.kafka.connect.mirror.MirrorMaker", str(file)), file.with_suffix(".log")).pid}


class CopiedTopic:
    """A source and a target, and a topic on the source that gets bursts of JSON."""

    def __init__(self, folder: pathlib.Path, count: int) -> None:
        # The bursts of a long warm-up must leave the disk. Each partition keeps twice its share of the last burst.
        retention = {"log.segment.bytes": str(32 << 20), "log.retention.bytes": str(2 * count * RECORD_BYTES // PARTITIONS),
                     "log.retention.check.interval.ms": "5000", "log.segment.delete.delay.ms": "1000"}
        self.source = sites.ottla(folder / "source", settings=retention)
        self.target = sites.ottla(folder / "target", settings=retention)
        self.source.create(TOPIC, PARTITIONS)
        self.count = count
        self.payloads = folder / "payloads"
        self.payloads.write_text("\n".join(_payloads()))
        # The offsets at which the last burst begins.
        self.starts: list[int] = []

    def copy_burst(self) -> float:
        """Produces at the highest rate, and returns the seconds until the target has the records."""
        self.starts = self.source.ends(TOPIC)
        began = time.monotonic()
        self.source.tool("producer-perf-test", "--topic", TOPIC, "--num-records", str(self.count), "--throughput", "-1", "--payload-file",
                         str(self.payloads), "--command-property", "compression.type=lz4", "batch.size=131072", "linger.ms=2")
        ends = self.source.ends(TOPIC)
        until("the burst is copied", lambda: self.target.ends(TOPIC) == ends, lambda: (self.target.ends(TOPIC), ends))
        return time.monotonic() - began

    def check_last_burst(self) -> None:
        wanted = self._last_burst(self.source)
        assert sum(map(len, wanted)) == self.count, f"the source has {sum(map(len, wanted))} records of the last burst"
        records.check_equal("the copy", self._last_burst(self.target), wanted)

    def _last_burst(self, site: MirrorSite) -> list[list[str]]:
        return [[message.value().decode() for message in messages] for messages in records.read(site, TOPIC, PARTITIONS, self.starts)]


def _payloads() -> list[str]:
    """Returns lines in which names and words repeat, so that LZ4 finds something to compress."""
    rng = random.Random(1)
    words = [rng.randbytes(4).hex() for _ in range(40)]
    return [json.dumps({f"field_{number}": rng.choice(words) + rng.randbytes(3).hex() for number in range(40)})[:RECORD_BYTES] for _ in range(2000)]
