"""A part of the lane `stored`: Iceberg tables and a mirror in the formats of commit 5baefa6 open and continue.

`interop/stored/copies.tar.xz` has two clusters as kill -9 left them. In `east`, the topics `events` and `users` have the records
0 to 5 of `write`. The first has a table that appends, and the second one with upserts. `west` mirrors `events` with the offset 2
of the group `readers`. Iceberg's paths are absolute, so the tables are below `/proc/self/cwd`.
"""
import contextlib
import pathlib
import tarfile

from . import cache, processes
from .lake.readers import Readers
from .servers import Node
from .stored import BROKER
from .tally import Tally
from .waiting import until

ARCHIVE = cache.INTEROP / "stored" / "copies.tar.xz"
LOCATION = "/proc/self/cwd/lake"
EAST = BROKER | {"ottla.lake.location": LOCATION, "ottla.lake.commit.interval.ms": "200"}


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    """Starts both clusters, adds two records to each topic, and checks the copies."""
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(folder, filter="data")
    east = Node(folder / "east", EAST)
    west = Node(folder / "west", BROKER)
    east.start("ottla")
    west.start("ottla")
    write(east, range(6, 8))
    return all([tally.check("a stored mirror keeps its records and offsets, and continues", lambda: _mirror(east, west)),
                tally.check("stored tables continue without a lost or a doubled row", lambda: _tables(east))])


def write(node: Node, numbers: range) -> None:
    """Writes a record for each number to both topics, under three keys in turn."""
    lines = "".join(f'key{number % 3}\t{{"n": {number}}}\n' for number in numbers)
    for topic in ("events", "users"):
        node.tool("console-producer", "--topic", topic, "--property", "parse.key=true", input_text=lines)


def _mirror(east: Node, west: Node) -> None:
    offsets = west.tool("consumer-groups", "--describe", "--group", "readers")
    assert ["readers", "events", "0", "2", "6"] in [line.split()[:5] for line in offsets.splitlines()], offsets
    settings = west.directory / "east.properties"
    settings.write_text(f"bootstrap.servers={east.address}\n")
    west.tool("cluster-mirrors", "--mirror", "east", "--alter", "--mirror-config", str(settings))
    values = west.tool("console-consumer", "--topic", "events", "--partition", "0", "--offset", "0", "--max-messages", "8")
    assert values.splitlines() == [f'{{"n": {number}}}' for number in range(8)], values


def _tables(east: Node) -> None:
    readers = Readers()

    def numbers(table: str) -> list[int]:
        with contextlib.chdir(east.directory):
            return [row["n"] for row in readers.sql(f"SELECT n FROM iceberg_scan('{LOCATION}/kafka/{table}') ORDER BY n")]

    until("both tables have the last record", lambda: 7 in numbers("events") and 7 in numbers("users"), east.log_tail, pause_s=0.5)
    assert numbers("events") == list(range(8)), numbers("events")
    assert numbers("users") == [5, 6, 7], numbers("users")
