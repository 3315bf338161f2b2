"""The lane `client-figures`: `ottla-client` and Confluent's Rust client produce and consume the same load on one broker."""
import argparse
import functools
import itertools
import pathlib
import statistics
from subprocess import PIPE
from typing import NamedTuple

from .expect import equal
from .processes import Process, cpu_s, memory_mib
from .programs import rust_programs
from .servers import Node
from .tally import Tally

# The projects in `lanes/rust`, with the crate that each measures.
CLIENTS = {"ottla": "ottla-client", "confluent": "confluent-kafka"}
RECORDS = 4_000_000
# The bytes of a record, and the divisor of its number of records.
SIZES = {100: 1, 1000: 4}
# By default, both clients use acks=all, idempotence, checksums and automatic commits. But only `ottla-client` lets a waiting
# batch grow beyond 16 KiB, so the other producer settings give both clients the same batches.
PRODUCER_SETTINGS = {
    "defaults": [],
    "batches of 16 KiB": ["batch.size=16384", "linger.ms=5"],
    "batches of 256 KiB": ["batch.size=262144", "linger.ms=5"],
}
PARTITIONS = 6
RUNS = 3


class ClientCost(NamedTuple):
    """The CPU time and the memory are those of the client's whole process."""

    cpu_s_per_million: float
    records_per_s: float
    memory_mib: float


class RecordLoad(NamedTuple):
    records: int
    record_bytes: int
    producer_settings: list[str]


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the checks whose names hold `--only`. A missed goal is printed, and only wrong records fail."""
    bench = ClientBench(folder, options.server)
    checks = {f"{size} bytes, {name}: both clients write and read every record":
              functools.partial(bench.compare, RecordLoad((options.records or RECORDS) // divisor, size, settings))
              for name, settings in PRODUCER_SETTINGS.items() for size, divisor in SIZES.items()}
    return all(tally.check(name, check) for name, check in checks.items() if (options.only or "") in name)


class ClientBench:
    """One broker, and the program of each client."""

    def __init__(self, folder: pathlib.Path, server: str) -> None:
        self.programs = {client: rust_programs(client) / f"{client}-load" for client in CLIENTS}
        self.topics = (f"load-{number}" for number in itertools.count())
        self.node = Node(folder, {"log.segment.delete.delay.ms": "0"})
        self.node.start_new(server)

    def compare(self, load: RecordLoad) -> None:
        """Prints the median of each figure. The clients take turns, so that a change of the machine's speed affects both."""
        runs = [self._run_once(load) for _ in range(RUNS)]
        for direction in "produce", "consume":
            medians = {client: ClientCost(*map(statistics.median, zip(*(run[direction, client] for run in runs), strict=True))) for client in CLIENTS}
            for client, cost in medians.items():
                spent = [run[direction, client].cpu_s_per_million for run in runs]
                print(f"     {direction} {CLIENTS[client]:15} {cost.cpu_s_per_million:5.2f} CPU s per million records ({min(spent):.2f} to {max(spent):.2f}), "
                      f"{cost.records_per_s:10,.0f} records/s, {cost.memory_mib:3.0f} MiB")
            if medians["ottla"].cpu_s_per_million >= medians["confluent"].cpu_s_per_million:
                print(f"     MISSED the goal that ottla-client needs less CPU to {direction}")

    def _run_once(self, load: RecordLoad) -> dict[tuple[str, str], ClientCost]:
        topics = {client: next(self.topics) for client in CLIENTS}
        costs = {}
        for client, topic in topics.items():
            self.node.create_topic(topic, PARTITIONS)
            costs["produce", client] = self._measure(client, "produce", topic, load)
            equal(sum(self.node.ends(topic)), load.records)
        # The cost of a consumer depends on the size of the batches, so both consumers read the same topic.
        for client in CLIENTS:
            costs["consume", client] = self._measure(client, "consume", topics["confluent"], load)
        for topic in topics.values():
            self.node.tool("topics", "--delete", "--topic", topic)
        return costs

    def _measure(self, client: str, direction: str, topic: str, load: RecordLoad) -> ClientCost:
        settings = load.producer_settings if direction == "produce" else []
        command = [str(self.programs[client]), direction, self.node.address, topic, str(load.records), str(load.record_bytes), *settings]
        with Process(command, self.node.directory / f"{client}.log", stdin=PIPE, stdout=PIPE) as process:
            seconds = float(process.read_line())
            return ClientCost(cpu_s(process.pid) / load.records * 1e6, load.records / seconds, memory_mib(process.pid))
