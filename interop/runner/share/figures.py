"""The lane `share-figures`: a share group at Ottla and at Apache Kafka, with Kafka's Java client as its members."""
import argparse
import functools
import itertools
import pathlib
from subprocess import PIPE

from .. import cache, comparison, processes
from ..processes import Process
from ..servers import Node
from ..tally import Tally
from .members import LANES
from .queue import SETTINGS

RECORDS = 1_000_000
RECORD_BYTES = 1000
TOPIC = "jobs"


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Only a wrong delivery fails."""
    return tally.check("both servers deliver each record once", functools.partial(_compare, folder, options.records or RECORDS))


def _compare(folder: pathlib.Path, count: int) -> None:
    """One JVM runs the members for both servers. Kafka goes first, so that its warm-up also warms the members."""
    folder.mkdir(parents=True)
    with Process([*cache.java_program(LANES / "java", "Figures"), TOPIC, str(count)], folder / "members.log", stdin=PIPE, stdout=PIPE) as members:
        theirs = _measure("kafka", folder, members, count)
        ours = _measure("ottla", folder, members, count)
    comparison.print_table(count, {"Ottla": ours, "Apache Kafka": theirs})


@processes.scope()
def _measure(server: str, folder: pathlib.Path, members: Process, count: int) -> comparison.RunFigures:
    """In each run, a new group reads the same partition."""
    node = Node(folder / server, SETTINGS)
    node.start_new(server)
    node.create_topic(TOPIC)
    node.produce(TOPIC, ({"value": str(offset).ljust(RECORD_BYTES)} for offset in range(count)), {"enable.idempotence": True, "batch.size": 65536})
    groups = (f"workers-{number}" for number in itertools.count())

    def drain() -> float:
        group = next(groups)
        node.tool("configs", "--alter", "--entity-type", "groups", "--entity-name", group, "--add-config", "share.auto.offset.reset=earliest")
        return float(members.ask(f"{node.address} {group}"))

    return comparison.measure(server, "deliveries", {"broker": node.running().pid}, drain)
