"""The lane `stored`: a small directory of each stored format opens, and all that it holds goes on."""
import argparse
import pathlib

from . import stored, stored_copies, stored_guarded, stored_stamps
from .sql import stored as sql_stored
from .stored_operators import ALL_OPERATORS
from .stored_views import FIRST_VIEWS
from .tally import Tally
from .tier import stored as tier_stored

RENEWABLE = {"stamps": stored_stamps, "views": FIRST_VIEWS, "operators": ALL_OPERATORS}
PARTS = {"platform": stored, "tiered": tier_stored, "copies": stored_copies, "guarded": stored_guarded, "sql": sql_stored} | RENEWABLE


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    if options.renew:
        name = options.only or "stamps"
        return tally.check(f"{name}.tar.xz is written anew", lambda: RENEWABLE[name].record(folder))
    return all([PARTS[name].run(folder / name, tally) for name in (options.only.split(",") if options.only else PARTS)])
