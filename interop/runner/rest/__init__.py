"""The REST proxy: scripts as users have them, a fuzzer, and streams whose node is killed."""
import argparse
import pathlib

from ..tally import Tally
from . import fuzz, kills, scripts, start

PARTS = {"start": start.run, "scripts": scripts.run, "fuzz": fuzz.run, "kills": kills.run}


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs all parts, or the one that `--only` names."""
    return all(part(options, folder / name, tally) for name, part in PARTS.items() if options.only in (None, name))
