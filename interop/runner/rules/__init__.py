"""What a broker demands of its clients and knows about them: rules, the schema check, and telemetry."""
import argparse
import pathlib

from ..tally import Tally
from . import apache, clients, schemas

PARTS = {"schemas": schemas.run, "clients": clients.run, "kafka": apache.run}


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs all parts, or the one that `--only` names."""
    return all(PARTS[name](folder / name, tally) for name in ([options.only] if options.only else PARTS))
