"""The lanes of `ottla consume`, `ottla produce` and Confluent's console scripts."""
import argparse
import functools
import pathlib

from ..tally import Tally
from . import figures, random_copies, reading, schemas, writing
from .user import started

EDIT = "an edit of random records changes one field in another cluster"


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the checks whose names have the words of `--only`, against the server of `--server`."""
    with started(folder, options.server) as user:
        checks = {check.__name__.replace("_", " "): check for check in (*writing.CHECKS, *reading.CHECKS, *schemas.CHECKS)}
        passed = [tally.check(f"terminal: {name}", functools.partial(check, user))
                  for name, check in checks.items() if (options.only or "") in name]
    if (options.only or "") in EDIT:
        with started(folder / "source", options.server) as source, started(folder / "target", options.server) as target:
            passed.append(tally.check(f"terminal: {EDIT}", lambda: random_copies.edit_changes_one_field(source, target, options.rounds)))
    return all(passed)


def run_figures(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Measures both commands beside kcat."""
    with started(folder, options.server) as user:
        return tally.check("terminal: a large file is streamed", lambda: figures.measure(user, min(options.megabytes, 1000)))
