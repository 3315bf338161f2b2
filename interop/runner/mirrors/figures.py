"""A mirror beside MirrorMaker 2, between the same source and a target each. All brokers are Ottla."""
import contextlib
import dataclasses
import json
import pathlib
import random
import time
from collections.abc import Callable

from .. import cache, peer, processes
from ..background import repeated
from ..processes import Process, cpu_s, memory_mib
from ..site import kafka
from ..waiting import until
from . import records, sites
from .sites import MirrorSite

PARTITIONS = 8
RECORD_BYTES = 1000
# Segments roll during the run for latency, and those of the warm-up leave the disk.
BROKER = {"log.segment.bytes": str(32 << 20), "log.retention.bytes": str(256 << 20), "log.retention.check.interval.ms": "5000",
          "log.segment.delete.delay.ms": "1000"}
MIRRORMAKER = """clusters=old,new
old.bootstrap.servers={source}
new.bootstrap.servers={target}
old->new.enabled=true
old->new.topics=load,probe
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
new.producer.compression.type=lz4
new.producer.batch.size=262144
sync.group.offsets.enabled=true
sync.group.offsets.interval.seconds=1
emit.checkpoints.interval.seconds=1
emit.heartbeats.enabled=false
sync.topic.acls.enabled=false
plugin.discovery=service_load
replication.factor=1
checkpoints.topic.replication.factor=1
heartbeats.topic.replication.factor=1
offset-syncs.topic.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
config.storage.replication.factor=1
"""


@dataclasses.dataclass
class Figures:
    """What one way to copy has cost."""

    cpu_per_gb: float
    memory_mb: float
    repeated: str
    lag_ms: float


class Trial:
    """A source with a backlog, and a group that lags in it."""

    def __init__(self, folder: pathlib.Path, megabytes: int) -> None:
        self.folder = folder
        self.megabytes = megabytes
        # 50 MB/s at the full size.
        self.rate = megabytes * 50
        self.payloads = folder / "payloads"
        chance = random.Random(1)
        words = [chance.randbytes(4).hex() for _ in range(40)]
        lines = (json.dumps({f"field_{number}": chance.choice(words) + chance.randbytes(3).hex() for number in range(40)}) for _ in range(2000))
        self.payloads.write_text("\n".join(line[:RECORD_BYTES] for line in lines))

    def _load(self, source: MirrorSite, count: int, rate: int) -> list[str]:
        return source.command("producer-perf-test", "--topic", "load", "--num-records", str(count), "--throughput", str(rate), "--payload-file",
                              str(self.payloads), "--command-property", "compression.type=lz4", "batch.size=131072", "linger.ms=2")

    def copy(self, name: str, start: Callable[[MirrorSite, MirrorSite], list[int]]) -> Figures:
        """`start` begins the copy, and returns the processes that it has started."""
        with processes.scope():
            source, target = (sites.ottla(self.folder / name / side, settings=BROKER) for side in ("source", "target"))
            source.create("load", PARTITIONS)
            source.create("probe", 1)
            broker = target.nodes[0].process.pid
            memory_before = memory_mib(broker)
            pids = [broker, *start(source, target)]
            # The start of the JVM does not count.
            records.write(source, "probe", ["0"], 1)
            until("the copy has begun", lambda: target.ends("probe") == [1])
            cpu = peer.warm(name, "copies", lambda: self._burst(source, target, pids))
            read_twice = self._repeated(source, target)
            lag_ms = self._lag_ms(source, target)
            return Figures(cpu / (self.megabytes / 1000), sum(map(memory_mib, pids)) - memory_before, read_twice, lag_ms)

    def _burst(self, source: MirrorSite, target: MirrorSite, pids: list[int]) -> float:
        before = sum(map(cpu_s, pids))
        processes.output(self._load(source, self.megabytes * 1000, -1))
        until("the load is copied", lambda: target.ends("load") == source.ends("load"), pause_s=0.3)
        return sum(map(cpu_s, pids)) - before

    def _repeated(self, source: MirrorSite, target: MirrorSite) -> str:
        """Both copies have the same offsets here, so the difference is what the group reads twice."""
        behind = min(20_000, self.megabytes * 100) // PARTITIONS
        for words in (("--to-latest",), ("--shift-by", f"-{behind}")):
            source.tool("consumer-groups", "--group", "behind", "--topic", "load", "--reset-offsets", *words, "--execute")
        wanted = source.committed("behind", "load", PARTITIONS)
        with contextlib.suppress(AssertionError):
            until("the group is copied", lambda: target.committed("behind", "load", PARTITIONS) == wanted, within_s=7, pause_s=0.5)
        found = target.committed("behind", "load", PARTITIONS)
        return f"{sum(wanted) - sum(found):,}" if min(found) >= 0 else "no offsets within 7 s"

    def _lag_ms(self, source: MirrorSite, target: MirrorSite) -> float:
        """Returns the 99th percentile of the time from a probe's send on the source to its arrival from the target."""
        sender = source.producer({"linger.ms": 0, "socket.nagle.disable": True})
        times: list[float] = []
        settings = {"bootstrap.servers": target.address, "group.id": "probe", "enable.auto.commit": False, "log_level": 0}
        with contextlib.closing(kafka().Consumer(settings)) as consumer:
            consumer.assign([kafka().TopicPartition("probe", 0, 0)])
            sender.list_topics("probe")
            consumer.poll(30)
            with Process(self._load(source, self.rate * peer.LATENCY_S, self.rate)) as load, \
                    repeated(lambda: sender.produce("probe", str(time.monotonic())), pause_s=0.01):
                while load.poll() is None:
                    message = consumer.poll(0.1)
                    if message is not None and message.error() is None:
                        times.append(time.monotonic() - float(message.value()))
        return sorted(times)[len(times) * 99 // 100] * 1000

    def mirror(self, source: MirrorSite, target: MirrorSite) -> list[int]:
        """Starts a mirror."""
        target.mirror("old", source)
        target.mirrors("old", "--start", "--topics", ".*")
        return []

    def mirrormaker(self, source: MirrorSite, target: MirrorSite) -> list[int]:
        """Starts MirrorMaker 2."""
        file = self.folder / "mirrormaker.properties"
        file.write_text(MIRRORMAKER.format(source=source.address, target=target.address))
        process = Process(cache.java("mirrormaker", "org.apache.kafka.connect.mirror.MirrorMaker", str(file)),
                          self.folder / "mirrormaker.log")
        return [process.pid]

    def stop_and_switch(self) -> list[float]:
        """Returns the seconds of both commands on as many partitions as there are megabytes."""
        with processes.scope():
            source, target = (sites.ottla(self.folder / "many" / side) for side in ("source", "target"))
            source.create("many", self.megabytes)
            target.tool("migrate", *source.origin)
            began = time.monotonic()
            target.mirrors("source", "--stop", "--topics", ".*")
            stopped = time.monotonic() - began
            target.mirrors("source", "--start", "--topics", ".*")
            began = time.monotonic()
            target.tool("migrate", *source.origin, "--switch")
            return [stopped, time.monotonic() - began]


def measure(folder: pathlib.Path, megabytes: int) -> None:
    """Prints the table."""
    folder.mkdir(parents=True)
    cache.jars("mirrormaker")
    with processes.scope():
        trial = Trial(folder, megabytes)
        ours = trial.copy("ottla", trial.mirror)
        stop_s, switch_s = trial.stop_and_switch()
        theirs = trial.copy("mirrormaker", trial.mirrormaker)
    rows = [(f"{megabytes} MB of 1 KB records, lz4", "mirror", f"MirrorMaker {cache.release('mirrormaker')}", "goal"),
            ("CPU s per GB of records, with the target broker", f"{ours.cpu_per_gb:.2f}", f"{theirs.cpu_per_gb:.2f}", "0.7"),
            ("added memory in MB, with the target broker", f"{ours.memory_mb:.0f}", f"{theirs.memory_mb:.0f}", "50"),
            ("records that a lagging group repeats", ours.repeated, theirs.repeated, "0"),
            (f"p99 in ms from send to arrival at {trial.rate / 1000:g} MB/s", f"{ours.lag_ms:.1f}", f"{theirs.lag_ms:.1f}", "20"),
            (f"stop of {megabytes} partitions in s", f"{stop_s:.1f}", "", "2"),
            (f"switch of {megabytes} quiet partitions in s", f"{switch_s:.1f}", "", "10")]
    for name, *cells in rows:
        print(f"     {name:<52}" + "".join(f"{cell:>24}" for cell in cells))
