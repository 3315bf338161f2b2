"""Scripts with curl and with Python, in front of Ottla or Apache Kafka."""
import argparse
import os
import pathlib
import shutil

from .. import cache
from ..tally import Tally
from .proxy import platform

LANE = cache.INTEROP / "lanes" / "rest"


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    python = cache.python_program("registry", LANE / "lane.py")
    path = os.environ["PATH"] if shutil.which("curl") else f"{cache.conda_package('curl') / 'bin'}:{os.environ['PATH']}"
    with platform(folder, options.server, {}) as started:
        return bool(tally.run_program(["env", f"PATH={path}", "bash", str(LANE / "curl.sh"), started.url])
                    and tally.run_program([*python, started.url, started.broker.address, started.registry]))
