"""How the CPU for a record grows with the groups of a view, in memory and on disk."""
import functools
import json
import random

from ..connect.worker import Worker
from ..expect import equal
from ..sql_figures import PARTITIONS
from .bench import ViewBench

# A group takes about this much of the budget.
GROUP_BYTES = 70
# The state is so many times the small budget.
EXCESS = 10


class ScalingBench:
    """Sums over one backlog, by columns that have a two-hundredth, a twentieth and a half as many values as it has records."""

    def __init__(self, bench: ViewBench) -> None:
        self.bench = bench
        self.groups = {"few": bench.bids // 200, "more": bench.bids // 20, "most": bench.bids // 2}

    def compare(self) -> None:
        bench = self.bench
        bench.sql(f"CREATE STREAM sales (few BIGINT, more BIGINT, most BIGINT, cents BIGINT) WITH (VALUE_FORMAT='JSON', PARTITIONS={PARTITIONS})")
        dice = random.Random(1)
        rows = ({name: dice.randrange(count) for name, count in self.groups.items()} | {"cents": 1} for _ in range(bench.bids))
        bench.produce("SALES", ((None, json.dumps(row)) for row in rows))
        for column in self.groups:
            self._measure(column, "the default budget")
        budget = self.groups["most"] * GROUP_BYTES // EXCESS
        usual = bench.worker
        bench.worker = Worker(bench.node, "sql-small", {"ottla.state.dir": str(bench.node.directory / "sql-small"), "ottla.state.memory.bytes": str(budget)})
        bench.worker.start()
        self._measure("most", f"a budget of {budget >> 20} MiB")
        bench.worker.stop()
        bench.worker = usual

    def _measure(self, column: str, budget: str) -> None:
        def check(view: str) -> None:
            equal(bench.rows(f"SELECT SUM(cents) FROM {view}"), [(bench.bids,)])

        bench = self.bench
        select = f"SELECT {column}, SUM(cents) AS cents FROM sales GROUP BY 1"
        cost = bench.median_cost("ottla", column, functools.partial(bench.run_view, select), check)
        print(f"     {self.groups[column]} values with {budget}: {cost} CPU s per million records, worker + broker", flush=True)
