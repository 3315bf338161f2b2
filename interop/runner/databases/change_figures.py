"""Measures the connectors for changes beside Debezium. The figures mean something only for a release build on a quiet machine."""
import argparse
import contextlib
import functools
import json
import time
from collections.abc import Iterator
from subprocess import PIPE
from typing import NamedTuple

from .. import cache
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
# The other lanes start Java quickly. Here it gets its whole compiler, and the collector and heap of Kafka's scripts.
JAVA = "-XX:TieredStopAtLevel=4 -XX:-UseSerialGC -XX:+UseG1GC -Xms256m -Xmx2g"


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


def _measure(node: Node, database: Database, kind: str, rounds: int) -> Figures:
    name, rows = f"{kind}{database.port}", ROWS_PER_ROUND * rounds
    topic = topic_prefix(database, name) + "items"
    own = {"slot.name": name, "schema.history.internal.kafka.bootstrap.servers": node.address,
           "schema.history.internal.kafka.topic": f"{name}-history"}
    node.tool("topics", "--create", "--topic", topic)
    with ChangesWorker(node, name, SETTINGS) as worker:
        worker.environment["_JAVA_OPTIONS"] = JAVA
        worker.start(kind)
        with _probe(node, topic, 1) as first:
            began, before = time.time(), cpu_s(worker.running().pid)
            worker.configure(name, connector(database, name) | own)
        _wait_for(node, topic, rows)
        copied, start = cpu_s(worker.running().pid), _end(node, topic)
        for low in range(0, rows // 2, BULK_ROWS):
            database.sql(f"update items set version = version + 1 where id >= {low} and id < {low + BULK_ROWS}")
        _wait_for(node, topic, start + rows // 2)
        changed, seconds = cpu_s(worker.running().pid), min(2 * rounds, 10)
        with _probe(node, topic, CHANGES_PER_S * seconds) as paced:
            _pace(database, seconds)
        figures = Figures(1000 * (first["first_s"] - began), rows / (copied - before), rows // 2 / (changed - copied),
                          paced["p99_ms"], memory_mib(worker.running().pid))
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
