"""The lanes of the container image: its archive is unpacked, and run as containers without an engine."""
import argparse
import functools
import itertools
import pathlib
from collections.abc import Callable, Iterator

from ..tally import Tally
from . import archive, chart, compose, java, life, modules, parts, rules
from .archive import Image

Check = tuple[str, Callable[[Image, pathlib.Path], None]]


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs all checks whose names hold `--only`."""
    checks = itertools.chain(archive.CHECKS, life.CHECKS, rules.CHECKS, modules.checks(), compose.checks(), chart.CHECKS, parts.CHECKS, java.CHECKS)
    return _run((check for check in checks if (options.only or "") in check[0]), folder, tally)


def run_short(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the checks that need one node and little CPU."""
    return _run(itertools.chain(life.CHECKS, rules.SHORT_CHECKS, modules.checks(), chart.SHORT_CHECKS), folder, tally)


def _run(checks: Iterator[Check], folder: pathlib.Path, tally: Tally) -> bool:
    image = archive.unpack(archive.build(folder / "built"), folder / "unpacked")
    for number, (name, check) in enumerate(checks):
        place = folder / str(number)
        place.mkdir()
        if not tally.check(name, functools.partial(check, image, place)):
            return False
    return True
