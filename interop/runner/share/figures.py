"""The lane `share-figures`: speed, CPU and memory of share groups at each server, with Kafka's Java clients as the load."""
import argparse
import itertools
import pathlib
import subprocess
from subprocess import PIPE

from .. import cache, peer, processes
from ..processes import Process, cpu_s, memory_mib
from ..servers import Node
from ..tally import Tally
from ..waiting import until
from .members import LANES, Member
from .queue import ALONE, SETTINGS, Queue

# Sizes for each of --rounds.
RECORDS = 200_000
SINGLE_RECORDS = 2000
IDLE_GROUPS = 4
PARTITIONS_OF_IDLE_GROUPS = 500
KEYS = 10_000
# Segments roll during a run for latency.
SEGMENT_BYTES = 4 << 20


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Prints the figures of Ottla and of Apache Kafka, or of the server in --only. `--rounds 0` is a tiny run that proves the lane."""
    servers = [options.only] if options.only else ["ottla", "kafka"]
    return all(Measured(folder / server, server, options.rounds).run(tally) for server in servers)


class Measured:
    """A node whose process alone counts."""

    def __init__(self, folder: pathlib.Path, server: str, rounds: int) -> None:
        self.server = server
        self.scale = rounds or 0.05
        self.node = Node(folder, SETTINGS | ALONE | {"log.segment.bytes": str(SEGMENT_BYTES)})
        self.runs = itertools.count()

    @processes.scope()
    def run(self, tally: Tally) -> bool:
        self.node.start_new(self.server)
        try:
            for measure in [self._rate, self._latency, self._single, self._memory] + [self._order] * (self.server == "ottla"):
                tally.ok(f"{self.server}: {measure()}")
            return True
        except (AssertionError, RuntimeError, subprocess.SubprocessError) as error:
            tally.fail(self.server, error)
            return False

    def _rate(self) -> str:
        count = int(RECORDS * self.scale)
        queue = Queue(self.node.address, "rate", 1)
        queue.site.tool("producer-perf-test", "--topic", queue.name, "--num-records", str(count), "--record-size", "1024",
                        "--throughput", "-1", "--command-property", "batch.size=65536")
        rate, cpu = peer.warm(self.server, "reads", lambda: self._read(queue, f"rate-{next(self.runs)}", count), lambda run: run[1])
        return f"1 KB records, 1 partition, 16 consumers: {rate:,.0f} records/s, {cpu:.2f} µs of broker CPU per record"

    def _order(self) -> str:
        count = int(RECORDS * self.scale / 2)
        queue = Queue(self.node.address, "keyed", 1)
        queue.site.tool("console-producer", "--topic", queue.name, "--reader-property", "parse.key=true", "--command-property",
                        "batch.size=65536", input_text="".join(f"{number % KEYS}\t{'x' * 100}\n" for number in range(count)))
        plain, _ = self._read(queue, "unordered", count)
        ordered, _ = self._read(queue, "ordered", count, "ottla.share.ordering=key")
        return f"100 B records, {KEYS:,} keys: {ordered:,.0f} records/s with order by key, {plain:,.0f} without"

    def _read(self, queue: Queue, group: str, count: int, *settings: str) -> tuple[float, float]:
        """Returns the rate that Kafka's tool reports, and the broker's µs of CPU per record."""
        queue.site.tool("configs", "--alter", "--entity-type", "groups", "--entity-name", group,
                        "--add-config", ",".join(["share.auto.offset.reset=earliest", *settings]))
        before = cpu_s(self.node.running().pid)
        said = processes.output(cache.java("tools", "org.apache.kafka.tools.ShareConsumerPerformance", "--bootstrap-server", queue.address,
                                           "--topic", queue.name, "--group", group, "--num-records", str(count), "--threads", "16",
                                           "--timeout", "100000", heap="1g"))
        *_, rate, read, _ = said.splitlines()[-1].split(", ")
        return float(rate), (cpu_s(self.node.running().pid) - before) * 1e6 / int(read)

    def _latency(self) -> str:
        seconds = int(peer.LATENCY_S * min(self.scale, 1))
        p99, _ = peer.warm(self.server, "round trips", lambda: self._java("latency", seconds), lambda run: run[1])
        return f"produce, deliver, commitSync, one at a time: p99 {p99 / 1000:.2f} ms"

    def _single(self) -> str:
        count, cpu = peer.warm(self.server, "acknowledgements", lambda: self._java("single", int(SINGLE_RECORDS * self.scale)), lambda run: run[1])
        return f"records acknowledged one by one, out of order: {cpu * 1e6 / count:.0f} µs of broker CPU each"

    def _java(self, load: str, count: int) -> tuple[int, float]:
        """Returns the number that a load prints, and the broker's seconds of CPU after the load was ready."""
        command = [*cache.java_program(LANES / "java", "Figures"), self.node.address, f"{load}-{next(self.runs)}", load, str(count)]
        with Process(command, stdin=PIPE, stdout=PIPE) as process:
            process.read_line()
            before = cpu_s(self.node.running().pid)
            said = process.finish("go\n")
        return int(said), cpu_s(self.node.running().pid) - before

    @processes.scope()
    def _memory(self) -> str:
        """Each group has one member that has accepted a few records of every partition."""
        groups = max(1, int(IDLE_GROUPS * self.scale))
        queue = Queue(self.node.address, "idle", PARTITIONS_OF_IDLE_GROUPS)
        records = [(f"key-{number}", 0) for number in range(10 * PARTITIONS_OF_IDLE_GROUPS)]
        queue.ends()  # Apache Kafka needs a while until it leads so many new partitions.
        queue.send(records)
        before, members = self._bytes(), []
        for number in range(groups):
            queue.site.tool("share-groups", "--group", f"idle-{number}", "--reset-offsets", "--topic", "idle", "--to-earliest", "--execute")
            members.append(Member("rust", queue, group=f"idle-{number}"))
        until("every record in every group", lambda: all(len(each.accepted) == len(records) for each in members))
        grown = self._bytes() - before
        kind = "resident memory" if self.server == "ottla" else "live heap"
        return f"{groups * PARTITIONS_OF_IDLE_GROUPS:,} idle share partitions: {grown / 1e6:.1f} MB of {kind}"

    def _bytes(self) -> int:
        pid = str(self.node.running().pid)
        if self.server == "kafka":
            return int(processes.output(["jcmd", pid, "GC.class_histogram"]).split()[-1])
        return int(memory_mib(self.node.running().pid, "RssAnon") * 2**20)
