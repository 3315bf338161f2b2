"""The S3 sink against MinIO. pyarrow and fastavro read its files."""
import argparse
import functools
import pathlib

from .. import processes
from ..connect import run_checks
from ..tally import Tally
from . import faults, formats
from .bucket import Bucket


@processes.scope()
def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `s3-sink`."""
    bucket = Bucket(folder / "minio")
    return run_checks(options, folder, tally, {
        "formats: pyarrow and fastavro read every type with every codec": functools.partial(formats.types, bucket),
        "formats: keys, headers, tombstones, dead letters and encryption": functools.partial(formats.companions, bucket),
        "a store that is away shows in the status, and a successor repeats the cut": functools.partial(faults.outage, bucket),
        f"{options.rounds} kills with cuts by the clock leave each record once": functools.partial(faults.kills, bucket, options.rounds),
    })


@processes.scope()
def run_figures(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `s3-sink-figures`."""
    bucket = Bucket(folder / "minio")
    return run_checks(options, folder, tally, {
        f"{kind}: 200 partitions take less than 200 MB": functools.partial(faults.memory, bucket, kind)
        for kind in ("ByteArrayFormat", "JsonFormat", "ParquetFormat")
    })
