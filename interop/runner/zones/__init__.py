"""Zones: consumers read in the rack of their subnet, leaders follow their pins, and a dead broker is replaced."""
import argparse
import pathlib

from ..tally import Tally
from . import operator, readers


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the part that `--only` names, or all."""
    parts = {"readers": readers.run, "more-readers": readers.run_more, "operator": operator.run, "kafka": operator.run_with_kafka}
    assert options.only in (None, *parts), f"the parts are {', '.join(parts)}"
    return all(part(folder / name, tally) for name, part in parts.items() if options.only in (None, name))
