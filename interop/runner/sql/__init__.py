"""Continuous SQL: `ottla sql`, and stored queries in Ottla's Connect workers."""
import argparse
import pathlib
from collections.abc import Callable

from .. import processes
from ..tally import Tally
from . import (
    captured,
    chains,
    database_views,
    distinct,
    errors,
    failover,
    judge,
    kills,
    order,
    ordinary,
    partners,
    query_files,
    reads,
    slow_views,
    state,
    stored,
    topics,
    tpc,
    views,
)

Checks = dict[str, Callable[[], None]]

PARTS: dict[str, Callable[[pathlib.Path, argparse.Namespace], Checks]] = {
    "errors": lambda folder, _options: errors.checks(folder),
    "distinct": lambda folder, _options: distinct.checks(folder),
    "topics": lambda folder, _options: topics.checks(folder),
    "order": lambda folder, _options: order.checks(folder),
    "ordinary": lambda folder, _options: ordinary.checks(folder),
    "partners": lambda folder, _options: partners.checks(folder),
    "chains": lambda folder, options: chains.checks(folder, range(options.seed, options.seed + options.rounds)),
    "state": lambda folder, _options: state.checks(folder),
    "views": lambda folder, _options: views.checks(folder),
    "reads": lambda folder, _options: reads.checks(folder),
    "files": lambda _folder, _options: query_files.checks(),
    "duckdb": lambda folder, options: judge.checks(folder, range(options.seed, options.seed + options.rounds)),
    "tpch": lambda folder, _options: tpc.checks(folder, "TPC-H"),
    "tpcds": lambda folder, _options: tpc.checks(folder, "TPC-DS"),
    "tpch-views": lambda folder, _options: tpc.view_checks(folder, "TPC-H"),
    "nexmark-views": lambda folder, _options: tpc.view_checks(folder, "Nexmark"),
    "database-views": lambda folder, options: database_views.checks(folder, options.rounds),
    "captured-views": lambda folder, _options: captured.checks(folder),
    "slow-views": lambda folder, _options: slow_views.checks(folder),
    "stored": lambda folder, _options: stored.checks(folder),
    "kafka": lambda folder, options: judge.checks_with_kafka(folder, options.seed),
    "failover": lambda folder, _options: failover.checks(folder),
    "kills": lambda folder, options: kills.checks(folder, options.rounds),
}


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `sql`. `--only` takes some parts, with commas between them."""
    if options.renew and not tally.check(f"{stored.ARCHIVE.name} is written anew", lambda: stored.record(folder / "recorded")):
        return False
    return all(_tell(part, options, folder, tally) for part in (options.only.split(",") if options.only else PARTS))


def run_short(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `sql-short`, which always has the same seeds."""
    rounds = {"errors": 0, "topics": 0, "distinct": 0, "order": 0, "ordinary": 0, "partners": 0, "state": 0, "views": 0, "chains": 1, "files": 0, "duckdb": 2}
    return all(_tell(part, argparse.Namespace(seed=1, rounds=count), folder, tally) for part, count in rounds.items())


@processes.scope()
def _tell(part: str, options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    return all(tally.check(f"{part}: {name}", check) for name, check in PARTS[part](folder / part, options).items())
