"""The lanes of tiered storage."""
import argparse
import pathlib

from ..tally import Tally
from . import clouds, copies, guards, judge, restore, s3, stores, watch


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `tier`. `--only` takes one part: minio, seaweedfs, restore, watch, guards, clouds, copies, kafka-alone or kafka-mixed."""
    for name, part in {"watch": watch.run, "guards": guards.run, "clouds": clouds.run, "copies": copies.run}.items():
        if options.only in (None, "", name):
            has_passed = part(folder / name, tally)
            if options.only or not has_passed:
                return has_passed
    if options.only in (None, "", "restore"):
        is_restored = all(restore.run(folder / f"restore-{is_on_s3}", tally, is_on_s3=is_on_s3) for is_on_s3 in (False, True))
        if options.only or not is_restored:
            return is_restored
    kinds = [kind for kind in (stores.Minio, stores.Seaweed) if (options.only or "") in kind.name.lower()]
    return all(s3.run(kind, folder / kind.name, tally, is_short=False) for kind in kinds) and judge.run(options, folder, tally)


def run_short(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `tier-short`."""
    return (s3.run(stores.Minio, folder, tally, is_short=True) and restore.run(folder / "restore", tally, is_on_s3=False)
            and watch.run(folder / "watch", tally))
