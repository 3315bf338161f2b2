"""Measures the connectors for changes beside Debezium. The figures mean something only for a release build on a quiet machine."""
import argparse
import contextlib
import functools
import itertools
import json
import time
from collections.abc import Iterator
from subprocess import PIPE
from typing import NamedTuple

from .. import cache, peer
from ..connect import Checks
from ..connect.figures import SETTINGS
from ..processes import Process, cpu_s, memory_mib
from ..servers import Node
from ..waiting import until
from .debezium import ChangesWorker
from .servers import Database, MySql, Postgres
from .writers import connector, fill, topic_prefix

ROWS_PER_ROUND = 200_000
CHANGES_PER_S = 5000
PACED_ROWS = 10
BULK_ROWS = 1000
# Segments roll during the run for latency.
SEGMENT_BYTES = 32 << 20


class Figures(NamedTuple):
    first_record_ms: float
    rows_per_cpu_s: float
    changes_per_cpu_s: float
    p99_ms: float
    peak_mb: float


def checks(options: argparse.Namespace) -> Checks:
    return {f"{name} beside Debezium": functools.partial(compare, kind, options.rounds)
            for name, kind in (("PostgreSQL", Postgres), ("MySQL", MySql))}


def compare(kind: type[Database], rounds: int, node: Node) -> None:
    """Both workers have the same settings, write in transactions, and read the same table one after the other."""
    with kind(node.directory) as database:
        fill(database, "items", ROWS_PER_ROUND * rounds)
        ours, theirs = (_measure(node, database, worker, rounds) for worker in ("ottla", "debezium"))
    print(f"     Ottla: {ours.rows_per_cpu_s / theirs.rows_per_cpu_s:.1f} times the rows and "
          f"{ours.changes_per_cpu_s / theirs.changes_per_cpu_s:.1f} times the changes per CPU second, "
          f"{ours.p99_ms / theirs.p99_ms:.2f} of the p99, 1/{theirs.peak_mb / ours.peak_mb:.1f} of the memory")


class Snapshot(NamedTuple):
    first_record_ms: float
    cpu_s: float


class Capture:
    """A worker with one connector at a time."""

    def __init__(self, node: Node, database: Database, worker: ChangesWorker, rows: int) -> None:
        self.node = node
        self.database = database
        self.worker = worker
        self.rows = rows
        self.names = (f"run{worker.port}_{number}" for number in itertools.count())
        self.name = ""
        self.topic = ""

    def snapshot(self) -> Snapshot:
        """Replaces the connector with a new one, which copies the table."""
        if self.name:
            self._remove()
        self.name = next(self.names)
        self.topic = topic_prefix(self.database, self.name) + "items"
        self.node.create_topic(self.topic, 1, f"segment.bytes={SEGMENT_BYTES}", "file.delete.delay.ms=0")
        own = {"slot.name": self.name, "schema.history.internal.kafka.bootstrap.servers": self.node.address,
               "schema.history.internal.kafka.topic": f"{self.name}-history"}
        with _probe(self.node, self.topic, 1) as first:
            began = time.time()
            before = cpu_s(self.worker.running().pid)
            self.worker.configure(self.name, connector(self.database, self.name) | own)
        _wait_for(self.node, self.topic, self.rows)
        return Snapshot(1000 * (first["first_s"] - began), cpu_s(self.worker.running().pid) - before)

    def change_half(self) -> float:
        """Returns the worker's CPU for a change of half of the rows."""
        self.node.delete_records(self.topic)
        before = cpu_s(self.worker.running().pid)
        start = _end(self.node, self.topic)
        for low in range(0, self.rows // 2, BULK_ROWS):
            self.database.sql(f"update items set version = version + 1 where id >= {low} and id < {low + BULK_ROWS}")
        _wait_for(self.node, self.topic, start + self.rows // 2)
        return cpu_s(self.worker.running().pid) - before

    def _remove(self) -> None:
        self.worker.call("DELETE", f"/connectors/{self.name}")
        self.node.tool("topics", "--delete", "--topic", self.topic)
        if isinstance(self.database, Postgres):
            self.database.sql("select pg_drop_replication_slot(slot_name) from pg_replication_slots where not active")


def _measure(node: Node, database: Database, kind: str, rounds: int) -> Figures:
    rows = ROWS_PER_ROUND * rounds
    with ChangesWorker(node, f"{kind}{database.port}", SETTINGS) as worker:
        worker.start(kind)
        capture = Capture(node, database, worker, rows)
        snapshot = peer.warm(kind, "snapshots", capture.snapshot, lambda run: run.cpu_s)
        changes_s = peer.warm(kind, "changes", capture.change_half)
        with _probe(node, capture.topic, CHANGES_PER_S * peer.LATENCY_S) as paced:
            _pace(database, peer.LATENCY_S)
        figures = Figures(snapshot.first_record_ms, rows / snapshot.cpu_s, rows // 2 / changes_s, paced["p99_ms"], memory_mib(worker.running().pid))
    print(f"     {kind}: first record after {figures.first_record_ms:.0f} ms; {figures.rows_per_cpu_s:.0f} of {rows} rows and "
          f"{figures.changes_per_cpu_s:.0f} changes per CPU second; p99 {figures.p99_ms:.0f} ms at {CHANGES_PER_S} changes/s; "
          f"peak memory {figures.peak_mb:.0f} MB", flush=True)
    return figures


def _pace(database: Database, seconds: int) -> None:
    """Each row gets the time just before its commit as its version."""
    began = time.monotonic()
    for low in range(0, CHANGES_PER_S * seconds, PACED_ROWS):
        time.sleep(max(0, began + low / CHANGES_PER_S - time.monotonic()))
        database.sql(f"update items set version = {time.time_ns() // 1000} where id >= {low} and id < {low + PACED_ROWS}")
    if (late_s := time.monotonic() - began - seconds) > 0.1 * seconds:
        print(f"     the writer has ended {late_s:.1f} s late, so the rate was lower")


@contextlib.contextmanager
def _probe(node: Node, topic: str, count: int) -> Iterator[dict[str, float]]:
    """Watches the records that arrive during the block. The results are there after it."""
    program = cache.python_program("librdkafka", cache.INTEROP / "lanes" / "databases" / "delays.py")
    results: dict[str, float] = {}
    with Process([*program, node.address, topic, str(count)], stdout=PIPE) as probe:
        probe.read_line()
        yield results
        results.update(json.loads(probe.finish()))


def _end(node: Node, topic: str) -> int:
    return int(node.tool("get-offsets", "--topic", topic).strip().rpartition(":")[2])


def _wait_for(node: Node, topic: str, end: int) -> None:
    """The markers of transactions have offsets too, so it also waits until the topic is still."""
    ends = [-1]

    def has_grown() -> bool:
        ends.append(_end(node, topic))
        return ends[-1] > ends[-2] or ends[-1] >= end

    while ends[-1] < end or ends[-1] != ends[-2]:
        time.sleep(0.5)
        until(f"{topic} reaches {end}", has_grown, lambda: ends[-1], pause_s=0.5)
