"""The lane `postgresql`: PostgreSQL's clients get the same from Ottla as from a real PostgreSQL with the same rows."""
import argparse
import pathlib

from ..databases.servers import Postgres
from ..tally import Tally
from . import catalog, clients, guards, secured, statements
from .twins import Twins

# The checks that wait for no timeout, and that hold on a slow machine.
SHORT = "clients:,catalog:,drivers:,statements:,a transaction,a dropped view,an incomplete result"


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the checks whose names hold a part of `--only`."""
    folder.mkdir(parents=True, exist_ok=True)
    with Postgres(folder) as database:
        twins = Twins(folder / "open", database)
        if not tally.check("psql creates a view", twins.start):
            return False
        checks = clients.checks(twins) | catalog.checks(twins) | guards.checks(twins) | statements.checks(twins) | secured.checks(folder / "secured")
        parts = (options.only or "").split(",")
        outcomes = [tally.check(name, check) for name, check in checks.items() if any(part in name for part in parts)]
        return all(outcomes)
