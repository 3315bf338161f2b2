"""A mirror beside MirrorMaker 2, between the same source and a target each. All brokers are Ottla."""
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import subprocess
import time
from collections.abc import Callable

from .. import cache
from ..monitoring.world import kafka, producer
from ..waiting import until
from . import records, sites
from .sites import Site

PARTITIONS = 8
RECORD_BYTES = 1000
LIVE_S = 8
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


def _cpu_s(pid: int) -> float:
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def _peak_mb(pid: int) -> float:
    return int(pathlib.Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1000


class Trial:
    """A source with a backlog, and a group that lags in it."""

    def __init__(self, folder: pathlib.Path, stack: contextlib.ExitStack, megabytes: int) -> None:
        self.folder = folder
        self.stack = stack
        self.megabytes = megabytes
        # 50 MB/s at the full size.
        self.rate = megabytes * 50
        self.payloads = folder / "payloads"
        chance = random.Random(1)
        words = [chance.randbytes(4).hex() for _ in range(40)]
        lines = (json.dumps({f"field_{number}": chance.choice(words) + chance.randbytes(3).hex() for number in range(40)}) for _ in range(2000))
        self.payloads.write_text("\n".join(line[:RECORD_BYTES] for line in lines))

    def _load(self, source: Site, count: int, rate: int) -> list[str]:
        return source.command("producer-perf-test", "--topic", "load", "--num-records", str(count), "--throughput", str(rate), "--payload-file",
                              str(self.payloads), "--command-property", "compression.type=lz4", "batch.size=131072", "linger.ms=2")

    def copy(self, name: str, start: Callable[[Site, Site], list[int]]) -> Figures:
        """`start` begins the copy, and returns the processes that it has started."""
        with contextlib.ExitStack() as stack:
            source, target = (sites.ottla(self.folder / name / side, stack) for side in ("source", "target"))
            source.create("load", PARTITIONS)
            source.create("probe", 1)
            broker = target.nodes[0].process.pid
            memory_before = _peak_mb(broker)
            pids = [broker, *start(source, target)]
            # The start of the JVM does not count.
            records.write(source, "probe", ["0"], 1)
            until("the copy has begun", lambda: target.ends("probe") == [1])
            cpu_before = sum(map(_cpu_s, pids))
            cache.output(self._load(source, self.megabytes * 1000, -1))
            until("the load is copied", lambda: target.ends("load") == source.ends("load"), pause_s=0.3)
            cpu = sum(map(_cpu_s, pids)) - cpu_before
            repeated = self._repeated(source, target)
            lag_ms = self._lag_ms(source, target)
            return Figures(cpu / (self.megabytes / 1000), sum(map(_peak_mb, pids)) - memory_before, repeated, lag_ms)

    def _repeated(self, source: Site, target: Site) -> str:
        """Both copies have the same offsets here, so the difference is what the group reads twice."""
        behind = min(20_000, self.megabytes * 100) // PARTITIONS
        for words in (("--to-latest",), ("--shift-by", f"-{behind}")):
            source.tool("consumer-groups", "--group", "behind", "--topic", "load", "--reset-offsets", *words, "--execute")
        wanted = source.committed("behind", "load", PARTITIONS)
        with contextlib.suppress(AssertionError):
            until("the group is copied", lambda: target.committed("behind", "load", PARTITIONS) == wanted, within_s=7, pause_s=0.5)
        found = target.committed("behind", "load", PARTITIONS)
        return f"{sum(wanted) - sum(found):,}" if min(found) >= 0 else "no offsets within 7 s"

    def _lag_ms(self, source: Site, target: Site) -> float:
        """Returns the 99th percentile of the time from a probe's send on the source to its arrival from the target."""
        sender = producer(source.address, {"linger.ms": 0, "socket.nagle.disable": True})
        times: list[float] = []
        settings = {"bootstrap.servers": target.address, "group.id": "probe", "enable.auto.commit": False, "log_level": 0}
        with contextlib.closing(kafka().Consumer(settings)) as consumer:
            consumer.assign([kafka().TopicPartition("probe", 0, 0)])
            sender.list_topics("probe")
            consumer.poll(30)
            with subprocess.Popen(self._load(source, self.rate * LIVE_S, self.rate), stdout=subprocess.DEVNULL) as load, \
                    records.threads(lambda: sender.produce("probe", str(time.monotonic())), pause_s=0.01):
                while load.poll() is None:
                    message = consumer.poll(0.1)
                    if message is not None and message.error() is None:
                        times.append(time.monotonic() - float(message.value()))
        return sorted(times)[len(times) * 99 // 100] * 1000

    def mirror(self, source: Site, target: Site) -> list[int]:
        """Starts a mirror."""
        target.mirror("old", source)
        target.mirrors("old", "--start", "--topics", ".*")
        return []

    def mirrormaker(self, source: Site, target: Site) -> list[int]:
        """Starts MirrorMaker 2."""
        file = self.folder / "mirrormaker.properties"
        file.write_text(MIRRORMAKER.format(source=source.address, target=target.address))
        with (self.folder / "mirrormaker.log").open("wb") as log:
            process = subprocess.Popen(cache.java("mirrormaker", "org.apache.kafka.connect.mirror.MirrorMaker", str(file), heap="1g"),
                                       stdout=log, stderr=log)
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        return [process.pid]

    def stop_and_switch(self) -> list[float]:
        """Returns the seconds of both commands on as many partitions as there are megabytes."""
        with contextlib.ExitStack() as stack:
            source, target = (sites.ottla(self.folder / "many" / side, stack) for side in ("source", "target"))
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
    with contextlib.ExitStack() as stack:
        trial = Trial(folder, stack, megabytes)
        ours = trial.copy("mirror", trial.mirror)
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
