"""The lane `tier-apache`: Apache Kafka's own tests of tiered storage, on processes of Ottla."""
import argparse
import pathlib

from .. import cache
from ..programs import ottla_binary
from ..servers import free_ports
from ..tally import Tally


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the tests whose names contain `--only`."""
    folder.mkdir(parents=True)
    classes = cache.project_classes(cache.INTEROP / "lanes" / "tiered" / "apache")
    log4j = cache.INTEROP / "kafka" / "log4j2.properties"
    java = ["java", "-Xmx512m", *cache.QUICK_START, f"-Dlog4j2.configurationFile={log4j}", f"-Djava.io.tmpdir={folder}", "-cp", classes, "ApacheTests"]
    return bool(tally.run_program([*java, ottla_binary(), str(folder), options.only or "", *map(str, free_ports(4))], within_s=3600))
