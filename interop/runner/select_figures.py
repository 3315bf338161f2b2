"""The lane `select-figures`: a `SELECT` that ends beside DuckDB on the same lines in a file, and a seek by time in two histories."""
import argparse
import functools
import json
import pathlib
import random
import statistics
import sys
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from . import cache, processes
from .expect import equal
from .lake.readers import DUCKDB
from .processes import cpu_s
from .servers import Node
from .tally import Tally

RECORDS = 2_000_000
PARTITIONS = 4
RECORD_EVERY_MS = 20
RECENT_MS = 300_000
RUNS = 3
# A seek takes a few ticks of the broker's clock, so a figure is the mean of so many.
SEEKS = 20
# Both engines get the same text. The filter passes one record in a hundred.
QUERIES = {
    "filter": "SELECT id, customer, cents FROM orders WHERE cents >= 99000",
    "grouping": "SELECT country, status, COUNT(*) AS orders, SUM(cents) AS cents FROM orders GROUP BY country, status",
    "top ten": "SELECT id, customer, cents FROM orders ORDER BY cents DESC, id LIMIT 10",
}
CPU_RATIO_MAX = 1.5
MEMORY_MIB_MAX = 100
HISTORY_RATIO_MAX = 2
# A child inherits the peak memory of its parent, so a small process starts the command. It prints the command's CPU s and KiB.
MEASURE = ("import os, sys; _, status, used = os.wait4(os.posix_spawn(sys.argv[1], sys.argv[1:], os.environ), 0);"
           "print(used.ru_utime + used.ru_stime, used.ru_maxrss); sys.exit(status != 0)")


class CommandCost(NamedTuple):
    cpu_s: float
    memory_mib: float
    rows: list[Any]


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the checks whose names hold `--only`. A missed goal is printed, and only different rows fail."""
    bench = SelectBench(folder, options.records or RECORDS)
    checks = {f"{name}: the rows of DuckDB": functools.partial(bench.compare, query) for name, query in QUERIES.items()}
    checks["the last five minutes: the same rows in both histories"] = bench.recent
    return all(tally.check(name, check) for name, check in checks.items() if (options.only or "") in name)


class SelectBench:
    """The topic `orders`, the same lines in a file, and the topic `young` with the last tenth of them."""

    def __init__(self, folder: pathlib.Path, records: int) -> None:
        self.records = records
        self.end_ms = int(time.time() * 1000)
        self.node = Node(folder, {"log.retention.ms": "-1"})
        self.node.start_new("ottla")
        self.file = folder / "orders.jsonl"
        with self.file.open("w") as file:
            file.writelines(_orders(records, self.end_ms))
        for topic, first in ("orders", 0), ("young", records - records // 10):
            self.node.create_topic(topic, PARTITIONS)
            self._write(topic, first)

    def compare(self, query: str) -> None:
        program = pathlib.Path(cache.python_module("duckdb_cli", f"duckdb-cli=={DUCKDB}").__path__[0]) / "duckdb"
        on_file = query.replace("FROM orders", f"FROM read_ndjson('{self.file}')").replace("SUM(cents)", "SUM(cents)::BIGINT")
        command = [str(program), "-no-init", "-jsonlines", "-c", f"SET autoinstall_known_extensions = false; SET threads = 1; {on_file}"]
        pairs = [(self._select(query), _measured(command)) for _ in range(RUNS)]
        ours, theirs = (sorted(side, key=lambda cost: cost[0])[RUNS // 2] for side in zip(*pairs, strict=True))
        total_s, broker_s, own = ours
        memory_mib = max(cost.memory_mib for (_, _, cost), _ in pairs)
        print(f"     {self.records} records: {total_s:.2f} CPU s, of which the broker has {broker_s:.2f}; DuckDB {theirs.cpu_s:.2f}: "
              f"{_judged(total_s / theirs.cpu_s, CPU_RATIO_MAX, 'times')}; {_judged(memory_mib, MEMORY_MIB_MAX, 'MiB')}; DuckDB {theirs.memory_mib:.0f} MiB")
        assert own.rows
        order = (lambda rows: rows) if "ORDER BY" in query else functools.partial(sorted, key=json.dumps)
        equal(order(own.rows), order(theirs.rows))

    def recent(self) -> None:
        def mean_s(topic: str) -> float:
            runs = [self._select(f"SELECT COUNT(*) AS orders FROM {topic} WHERE ROWTIME > FROM_UNIXTIME({self.end_ms}) - INTERVAL '{recent_ms} milliseconds'")
                    for _ in range(SEEKS)]
            equal(runs[0][2].rows, [{"orders": recent_ms // RECORD_EVERY_MS}])
            return statistics.mean(total_s for total_s, _, _ in runs)

        # With few records, the shorter history has less than five minutes.
        recent_ms = min(RECENT_MS, self.records // 10 * RECORD_EVERY_MS)
        short_s, long_s = mean_s("young"), mean_s("orders")
        print(f"     the last {recent_ms // 1000} s: {short_s:.3f} CPU s among {self.records // 10} records, {long_s:.3f} among {self.records}: "
              f"{_judged(long_s / short_s, HISTORY_RATIO_MAX, 'times')}")

    def _select(self, query: str) -> tuple[float, float, CommandCost]:
        """Returns the CPU time of the command and the broker together, that of the broker, and the command's cost."""
        before_s = cpu_s(self.node.running().pid)
        cost = _measured(self.node.command("sql", "--json", query))
        broker_s = cpu_s(self.node.running().pid) - before_s
        return cost.cpu_s + broker_s, broker_s, cost

    def _write(self, topic: str, first: int) -> None:
        with self.file.open("rb") as file:
            records = ({"value": line[:-1], "key": b"%d" % number, "timestamp": _time_ms(number, self.records, self.end_ms)}
                       for number, line in enumerate(file) if number >= first)
            self.node.produce(topic, records, {"linger.ms": 100, "batch.size": 65536, "enable.idempotence": True})


def _measured(command: list[str]) -> CommandCost:
    *lines, usage = processes.output([sys.executable, "-S", "-c", MEASURE, *command], within_s=600).splitlines()
    seconds, kib = map(float, usage.split())
    return CommandCost(seconds, kib / 1024, [json.loads(line) for line in lines])


def _judged(figure: float, goal: float, unit: str) -> str:
    return f"{figure:.2f} {unit} (goal {goal}{'' if figure <= goal else ', MISSED'})"


def _time_ms(number: int, count: int, end_ms: int) -> int:
    return end_ms - (count - 1 - number) * RECORD_EVERY_MS


def _orders(count: int, end_ms: int) -> Iterator[str]:
    dice = random.Random(1)
    countries = ["DE", "FR", "GB", "US", "JP", "BR", "IN", "CA"]
    states = ["open", "paid", "shipped", "returned"]
    for number in range(count):
        bits = dice.getrandbits(64)
        placed = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(_time_ms(number, count, end_ms) // 1000))
        yield (f'{{"id":{number},"customer":"customer-{bits % 50_000}","country":"{countries[bits >> 20 & 7]}","status":"{states[bits >> 23 & 3]}",'
               f'"cents":{(bits >> 32) % 100_000},"weight":{(bits >> 25 & 127) / 8},"gift":{"true" if bits >> 19 & 1 else "false"},"placed":"{placed}"}}\n')
