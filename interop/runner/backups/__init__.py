"""Backups: `ottla.backup.location`, `ottla backup` and `ottla restore`, with Ottla and Apache Kafka as sources."""
import argparse
import functools
import pathlib
from collections.abc import Callable

from .. import processes
from ..tally import Tally
from . import apache, counts, growth, lost, stored, tiered

PARTS: dict[str, Callable[[pathlib.Path, int], dict[str, Callable[[], None]]]] = {
    "rehearsal": lost.rehearsal,
    "look": lost.after_a_look,
    "tiered": tiered.story,
    "stored": stored.story,
    "lost": lost.three_nodes,
    "counts": counts.story,
    "apache": apache.story,
}


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `backups`. `--only` takes some parts, with commas between them."""
    return all(_tell(name, options.rounds, folder, tally) for name in (options.only.split(",") if options.only else PARTS))


def run_short(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `backups-short`."""
    return all(_tell(name, 0, folder, tally) for name in ("rehearsal", "tiered", "stored"))


def run_growth(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `backup-growth`."""
    return bool(tally.check("a restore from ten times the points", functools.partial(growth.measure, folder, 20 * options.rounds)))


@processes.scope()
def _tell(part: str, rounds: int, folder: pathlib.Path, tally: Tally) -> bool:
    (folder / part).mkdir(parents=True)
    return all(tally.check(f"{part}: {name}", check) for name, check in PARTS[part](folder / part, rounds).items())
