"""The lane `stored`: a small directory of each stored format opens, and all that it holds goes on."""
import argparse
import pathlib

from . import stored, stored_copies, stored_guarded, stored_stamps
from .sql import stored as sql_stored
from .stored_operators import ALL_OPERATORS
from .stored_views import FIRST_VIEWS
from .tally import Tally
from .tier import stored as tier_stored

PARTS = {"platform": stored.run, "tiered": tier_stored.run, "copies": stored_copies.run, "guarded": stored_guarded.run, "sql": sql_stored.run,
         "stamps": stored_stamps.run, "views": FIRST_VIEWS.run, "operators": ALL_OPERATORS.run}
RECORDERS = {"stamps": stored_stamps.record, "views": FIRST_VIEWS.record, "operators": ALL_OPERATORS.record}


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    if options.renew:
        name = options.only or "stamps"
        return tally.check(f"{name}.tar.xz is written anew", lambda: RECORDERS[name](folder))
    return all([PARTS[name](folder / name, tally) for name in (options.only.split(",") if options.only else PARTS)])
