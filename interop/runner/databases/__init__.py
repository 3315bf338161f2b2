"""The connectors for databases, against PostgreSQL, MySQL and MariaDB."""
import argparse
import pathlib
from collections.abc import Callable

from ..connect import Checks, run_checks
from ..tally import Tally
from . import change_options, connections, first_snapshot, kills, mysql, outbox, postgres, tables

Parts = dict[str, Callable[[argparse.Namespace], Checks]]

PARTS: Parts = {
    "postgres": postgres.checks,
    "mysql": mysql.checks,
    "tables": tables.checks,
    "connections": connections.checks,
    "options": change_options.checks,
    "first snapshot": first_snapshot.checks,
    "kills": kills.checks,
    "outbox": outbox.checks,
}

SHORT = "postgres: topics"

WITH_DEBEZIUM: Parts = {
    "postgres": postgres.debezium_checks,
    "mysql": mysql.debezium_checks,
    "options": change_options.debezium_checks,
}


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `databases`."""
    return run_checks(options, folder, tally, _checks(PARTS, options))


def run_short(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `databases-short`: the check of `databases` that the gate runs."""
    checks = {name: check for name, check in _checks(PARTS, options).items() if SHORT in name}
    return run_checks(options, folder, tally, checks)


def run_with_debezium(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `databases-debezium`: what needs Java's worker."""
    return run_checks(options, folder, tally, _checks(WITH_DEBEZIUM, options))


def _checks(parts: Parts, options: argparse.Namespace) -> Checks:
    return {f"{part}: {name}": check for part, checks in parts.items() for name, check in checks(options).items()}
