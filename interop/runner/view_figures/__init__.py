"""The lane `view-figures`: the CPU of materialized views beside Kafka Streams and Flink SQL, their latency, and the cost of large and of idle ones."""
import argparse
import functools
import pathlib

from ..programs import REPOSITORY
from ..sql_figures import PARTITIONS
from ..sql_state_figures import ROWS, StateBench
from ..tally import Tally
from . import picture
from .bench import FLINK_QUERIES, SUMS, ViewBench
from .live import LiveBench
from .nexmark import NexmarkBench
from .scaling import ScalingBench

PICTURE = REPOSITORY / "docs" / "reference" / "views-cpu.svg"


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the checks whose names hold a part of `--only`. Only wrong rows fail. `--renew` draws the picture of the manual."""
    records = options.records or ROWS
    bench = ViewBench(folder, records)
    state = functools.partial(StateBench, bench.node, bench.kafka, "MATERIALIZED VIEW")
    live = LiveBench(bench)
    checks = {f"streams: {name}": functools.partial(bench.beside_streams, name) for name in SUMS}
    checks |= {f"flink: {name}": functools.partial(bench.beside_flink, name) for name in FLINK_QUERIES}
    checks |= {"nexmark: each query that both sides run": lambda: NexmarkBench(bench).compare(),
               "scaling: more groups, and a state beyond the budget": lambda: ScalingBench(bench).compare(),
               "latency: 100 groups": functools.partial(live.latency, 100, 1000, options.seconds),
               "latency: a million groups": functools.partial(live.latency, 1_000_000, 10_000, options.seconds),
               "growth: a change, a read by key and a restart": lambda: state().sizes(records),
               "memory: a state beyond the budget": lambda: state().memory(records, [(1, PARTITIONS)]),
               "idle: each view takes the next record": live.idle_views}
    has_passed = all(tally.check(name, check) for name, check in checks.items() if any(part in name for part in (options.only or "").split(",")))
    if options.renew and has_passed and bench.costs:
        PICTURE.write_text(picture.draw(bench.costs))
    return has_passed
