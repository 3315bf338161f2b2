"""The lanes of tiered storage."""
import argparse
import pathlib

from ..tally import Tally
from . import judge, s3, stores
from .figures import run as run_figures

__all__ = ["run", "run_figures", "run_short"]


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `tier`. `--only` takes one part: minio, seaweedfs, kafka-alone or kafka-mixed."""
    kinds = [kind for kind in (stores.Minio, stores.Seaweed) if (options.only or "") in kind.name.lower()]
    return all(s3.run(kind, folder / kind.name, tally, is_short=False) for kind in kinds) and judge.run(options, folder, tally)


def run_short(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `tier-short`."""
    return s3.run(stores.Minio, folder, tally, is_short=True)
