"""Nexmark's queries as views and in Flink SQL, over the same backlog. Both sides keep the exact result, so neither has watermarks."""
import functools
import json
import os
import re
import statistics
from collections.abc import Callable

from .. import cache
from ..expect import equal
from ..lake.readers import DUCKDB
from ..sql import nexmark
from ..sql_figures import PARTITIONS
from ..sql_flink import json_statements
from .bench import RunCost, ViewBench

# Their OVER is ordered by no time with a watermark. Flink refuses the first, and fails in the second.
NOT_IN_FLINK = {6, 11}
# The keys of the results whose rows change. Those without a key are written as change events.
KEYS = {4: "category", 5: "", 7: "", 8: "id, began", 9: "id", 15: "bid_day", 16: "channel, bid_day", 17: "auction, bid_day", 18: "auction, bidder",
        19: "auction, place"}
# Patterns in PostgreSQL's dialect, and what Flink has for them.
SPELLINGS = {
    r"DATE_BIN\(INTERVAL '(\d+) seconds', (\w+), TIMESTAMP '[^']*'\)": r"TIMESTAMPADD(SECOND, -CAST(MOD(SECOND(\2), \1) AS INT), FLOOR(\2 TO SECOND))",
    r"INTERVAL '(\d+) seconds'": r"INTERVAL '\1' SECOND",
    r"GENERATE_SERIES\(0, 4\)": "UNNEST(ARRAY[0, 1, 2, 3, 4])",
    r"TO_CHAR\(placed, 'HH24:MI'\)": "DATE_FORMAT(placed, 'HH:mm')",
    r"SPLIT_PART\((\w+, '/'), (\d)\)": r"SPLIT_INDEX(\1, \2 - 1)",
    r"'\\2', 'g'": "'$2'",
    r"REGEXP_LIKE": "REGEXP",
    r"\bLENGTH": "CHAR_LENGTH",
    r"\bperiod\b": "`period`",
    r"\s+": " ",
}
FLINK_TYPES = {"VARCHAR": "STRING", "TIMESTAMP": "TIMESTAMP(3)"}


class NexmarkBench:
    """`TPC_QUERIES` chooses queries by their numbers."""

    def __init__(self, bench: ViewBench) -> None:
        self.bench = bench
        self.duckdb = cache.python_module("duckdb", f"duckdb=={DUCKDB}").connect(config={"threads": 1})
        self.duckdb.execute(f"{nexmark.tables(bench.bids)}; {nexmark.FUNCTIONS}")
        self.tables = {table: {name: of for name, of, *_ in self.duckdb.execute(f"DESCRIBE {table}").fetchall()}
                       for (table,) in self.duckdb.execute("SHOW TABLES").fetchall()}
        for table, columns in self.tables.items():
            listed = ", ".join(f"{name} {of}" for name, of in columns.items())
            bench.sql(f"CREATE STREAM {table} ({listed}) WITH (VALUE_FORMAT='JSON', PARTITIONS={PARTITIONS})")
            bench.produce(table.upper(), ((None, row) for (row,) in self.duckdb.execute(f"SELECT to_json(t) FROM {table} t").fetchall()))

    def compare(self) -> None:
        chosen = os.environ.get("TPC_QUERIES")
        numbers = map(int, chosen.split(",")) if chosen else sorted(set(nexmark.QUERIES) - NOT_IN_FLINK)
        costs = [self._costs(number) for number in numbers]
        ours, theirs = (statistics.geometric_mean(side) for side in zip(*costs, strict=True))
        self.bench.costs["Nexmark, geometric mean"] = {"view": ours, "Flink SQL": theirs}
        least = min(other / own for own, other in costs)
        print(f"     geometric means: view {ours:.1f}, Flink SQL {theirs:.1f}: {theirs / ours:.1f} times, and at least {least:.1f} times")

    def _costs(self, number: int) -> tuple[float, float]:
        """Both sides must have as many rows as DuckDB. The lane `sql` compares the values of the views."""
        bench, select = self.bench, nexmark.QUERIES[number]
        [(rows,)] = self.duckdb.execute(f"SELECT COUNT(*) FROM ({select})").fetchall()
        ours = bench.median_cost("ottla", f"q{number}", functools.partial(bench.run_view, select),
                                 lambda view: equal(bench.rows(f"SELECT COUNT(*) FROM {view}"), [(rows,)]))
        theirs = bench.median_cost("Flink SQL", f"q{number}", functools.partial(self._run_flink, number),
                                   lambda topic: equal(self._flink_rows(number, topic), rows))
        print(f"     q{number}: view {ours}, Flink SQL {theirs}: {float(theirs) / float(ours):.1f} times; {rows} rows", flush=True)
        return float(ours), float(theirs)

    def _run_flink(self, number: int, topic: str, check: Callable[[], None]) -> RunCost:
        self.bench.node.create_topic(topic)
        select = nexmark.QUERIES[number]
        for pattern, spelling in SPELLINGS.items():
            select = re.sub(pattern, spelling, select)
        columns = {table: ", ".join(f"`{name}` {FLINK_TYPES.get(of, of)} NOT NULL" for name, of in own.items()) for table, own in self.tables.items()}
        return self.bench.run_flink_job(json_statements(self.bench.node.address, columns, select, KEYS.get(number), topic), check)

    def _flink_rows(self, number: int, topic: str) -> int:
        records = self.bench.records(topic)
        if number not in KEYS:
            return sum(1 for _ in records)
        if KEYS[number]:
            return sum(1 for value in dict(records).values() if value)
        return sum(-1 if json.loads(value)["op"] == "d" else 1 for _, value in records if value)
