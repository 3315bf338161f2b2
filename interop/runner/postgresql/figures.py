"""The lane `read-figures`: reads of a view that changes, by key and as a whole, beside those of a table in PostgreSQL."""
import argparse
import json
import os
import pathlib
import random
import statistics
import time

from .. import processes
from ..background import repeated
from ..databases.servers import Postgres
from ..expect import equal
from ..sql.site import start_services
from ..tally import Tally
from ..view_figures.bench import is_at_rest
from ..waiting import until
from .twins import Twins

ROWS = 1_000_000
CHANGES_PER_S = 1000
CHANGE_PAUSE_S = 0.05
CATCH_UP_S = 1800


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Only wrong rows fail."""
    folder.mkdir(parents=True, exist_ok=True)
    with Postgres(folder, {"shared_buffers": "512MB"}) as database:
        return tally.check("reads of a view that changes", ReadBench(Twins(folder / "node", database), folder, options.records or ROWS, options.seconds).run)


class ReadBench:
    def __init__(self, twins: Twins, folder: pathlib.Path, rows: int, seconds: float) -> None:
        self.twins = twins
        self.folder = folder
        self.rows = rows
        self.seconds = seconds

    def run(self) -> None:
        twins, dice = self.twins, random.Random(1)
        twins.node.start_new("ottla")
        start_services(twins.site)
        twins.site.create_topic("clicks")
        twins.site.produce("clicks", ({"value": json.dumps({"id": number, "cents": number % 100})} for number in range(self.rows)))
        twins.psql(twins.ours, "CREATE MATERIALIZED VIEW totals AS SELECT id, count(*) AS n, sum(cents) AS cents FROM clicks GROUP BY id")
        until("the view has its rows", lambda: "(1 row)" in twins.psql(twins.ours, "SELECT 1 FROM totals LIMIT 1"), pause_s=1, within_s=CATCH_UP_S)
        until("the worker has indexed the rows", lambda: is_at_rest(twins.site.workers[0].running().pid), within_s=CATCH_UP_S)
        twins.database.sql(f"""CREATE TABLE totals AS SELECT id::numeric, 1::bigint AS n, (id % 100)::numeric AS cents
            FROM generate_series(0, {self.rows - 1}) id;
            ALTER TABLE totals ADD PRIMARY KEY (id); ANALYZE totals""")
        producer = twins.site.producer()

        def changed() -> list[int]:
            return [dice.randrange(self.rows) for _ in range(int(CHANGES_PER_S * CHANGE_PAUSE_S))]

        def click() -> None:
            for number in changed():
                producer.produce("clicks", json.dumps({"id": number, "cents": 1}))
            producer.flush()

        with repeated(click, pause_s=CHANGE_PAUSE_S):
            self._measure("Ottla", twins.ours, [twins.node.running().pid, twins.site.workers[0].running().pid])
        print(f"     the node has used at most {processes.memory_mib(twins.node.running().pid):.0f} MiB")
        with repeated(lambda: twins.database.sql("UPDATE totals SET n = n + 1 WHERE id = ANY (%s::numeric[])", changed()), pause_s=CHANGE_PAUSE_S):
            assert twins.database.process
            self._measure("PostgreSQL", twins.theirs, [twins.database.process.pid])

    def _measure(self, side: str, url: str, servers: list[int]) -> None:
        """The first round warms up. The CPU of the servers includes that of the changes."""
        self._by_key(url, f"{side}-warm")
        before_s = sum(map(_cpu_with_children_s, servers))
        times_ms = self._by_key(url, side)
        used_s = sum(map(_cpu_with_children_s, servers)) - before_s
        print(f"     {side}, by key: median {statistics.median(times_ms):.2f} ms, p99 {statistics.quantiles(times_ms, n=100)[-1]:.2f} ms, "
              f"{len(times_ms) / used_s:.0f} reads for each CPU second")
        began = time.monotonic()
        lines = self.twins.psql(url, "SELECT * FROM totals").count("\n")
        print(f"     {side}, a whole read by psql: {self.rows / (time.monotonic() - began):.0f} rows a second")
        equal(lines, self.rows + 2)

    def _by_key(self, url: str, name: str) -> list[float]:
        """Returns the time of each read of one connection, in ms."""
        script = self.folder / "read.sql"
        script.write_text(f"\\set id random(0, {self.rows - 1})\nSELECT n AS found FROM totals WHERE id = :id \\gset\n")
        processes.output([str(Postgres.programs() / "pgbench"), "-n", "-M", "prepared", "-T", str(round(self.seconds)), "-f", str(script),
                          "--log", f"--log-prefix={self.folder / name}", url])
        return [int(line.split()[2]) / 1000 for log in self.folder.glob(f"{name}.[0-9]*") for line in log.read_text().splitlines()]


def _cpu_with_children_s(pid: int) -> float:
    """PostgreSQL has a process for each connection, whose time counts for its parent once it has ended."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
