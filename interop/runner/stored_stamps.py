"""A part of the lane `stored`: queries of commit 0cc1a5c go on exactly from their stamps, watermarks and state directories.

`interop/stored/stamps.tar.xz` has a node and its worker's state. With that commit's program as `OTTLA_BIN`, `interop/run stored --renew` writes it.
The records of the sources are deleted, so no query can compute its state or its stamps again.
"""
import functools
import os
import pathlib
import re
import tarfile

from . import cache, processes
from .expect import equal
from .servers import Node
from .sql.promised import START_MS
from .sql.site import SqlSite, ordered, single_node, start_services
from .sql.stored import MINUTE_MS, SETTINGS
from .tally import Tally
from .waiting import until

ARCHIVE = cache.INTEROP / "stored" / "stamps.tar.xz"
STATE_FOLDER = f"ottla-sql-{os.getuid()}"
SOURCES = """
    CREATE STREAM clicks (id INT KEY, page STRING, ms INT) WITH (FORMAT='JSON', PARTITIONS=1);
    CREATE STREAM buys (id INT KEY, cents INT) WITH (FORMAT='JSON', PARTITIONS=1);
"""
HOURLY = "SELECT page, SUM(ms) AS total FROM timed WINDOW TUMBLING (SIZE 1 HOUR, GRACE PERIOD 10 MINUTES) GROUP BY page"
QUERIES = f"""
    CREATE STREAM timed AS SELECT * FROM clicks WHERE ms > 0;
    CREATE TABLE closed AS {HOURLY} EMIT FINAL;
    CREATE TABLE behind AS {HOURLY};
    CREATE TABLE sums AS SELECT id, SUM(ms) AS total FROM timed GROUP BY id;
    CREATE STREAM priced AS SELECT b.id AS id, cents, total FROM buys b JOIN sums s ON b.id = s.id;
    CREATE STREAM bought AS SELECT b.id AS id, cents, ms FROM buys b LEFT JOIN clicks c WITHIN 10 MINUTES GRACE PERIOD 10 MINUTES ON b.id = c.id;
"""
COLUMNS = {"clicks": "id, page, ms", "buys": "id, cents"}
# Each record has its source, its minute and its values. The times in `ms` are powers of two, so a sum names its rows.
Records = list[tuple[str, int, str]]
FIRST: Records = [("clicks", 1, "1, 'a', 1"), ("buys", 2, "1, 100"), ("buys", 3, "7, 700"), ("clicks", 30, "1, 'a', 2")]
# The query `behind` is paused for these. The filter drops minute 75, so only the stamp in a header shows that minute 40 is late.
BACKLOG: Records = [("clicks", 35, "2, 'a', 4"), ("clicks", 75, "2, 'a', 0"), ("clicks", 40, "2, 'a', 8"), ("clicks", 76, "1, 'b', 16"),
                    ("buys", 77, "3, 300"), ("buys", 78, "8, 800")]
# Only the stored stamp of the source shows that minute 45 is late.
NEW: Records = [("clicks", 45, "2, 'a', 32"), ("clicks", 80, "3, 'b', 64"), ("buys", 81, "1, 101"), ("clicks", 200, "1, 'c', 128"), ("buys", 201, "1, 102")]
# The rows of each result before and after the upgrade.
ROWS = {
    "SELECT ms FROM timed": ([(1,), (2,), (4,), (8,), (16,)], [(1,), (2,), (4,), (8,), (16,), (32,), (64,), (128,)]),
    "SELECT page, total FROM closed": ([("a", 7)], [("a", 7), ("b", 80)]),
    "SELECT page, total FROM behind": ([("a", 3)], [("a", 7), ("b", 80), ("c", 128)]),
    "SELECT id, total FROM sums": ([(1, 19), (2, 12)], [(1, 147), (2, 44), (3, 64)]),
    "SELECT cents, total FROM priced": ([(100, 1)], [(100, 1), (101, 19), (102, 147)]),
    "SELECT cents, ms FROM bought": ([(100, 1), (700, None)], [(100, 1), (700, None), (300, 64), (800, None), (101, 16), (102, 128)]),
}


@processes.scope()
def record(folder: pathlib.Path) -> None:
    """Writes the archive with the program under test."""
    node, site = single_node(folder, SETTINGS)
    node.start_new("ottla")
    start_services(site)
    site.sql(SOURCES + _inserts(FIRST) + QUERIES)
    site.until_rows("SELECT page, total FROM behind", [("a", 3)])
    site.sql("PAUSE behind")
    site.until_state("PAUSED", "BEHIND")
    site.sql(_inserts(BACKLOG))
    for select, (rows, _) in ROWS.items():
        site.until_rows(select, rows)
    until("the running queries have committed", lambda: all(row["LAG"] == 0 for name, row in site.queries().items() if name != "BEHIND"), site.queries)
    site.workers[0].stop()
    for source in COLUMNS:
        site.delete_records(source.upper())
    node.kill()
    pack(node, ARCHIVE)


def pack(node: Node, archive: pathlib.Path) -> None:
    """Writes the data of a node and the state of its worker. Unlike Python, tar keeps the holes of the stores' journals."""
    (node.directory / STATE_FOLDER).rename(node.directory / "state")
    processes.output(["tar", "--create", "--xz", "--sparse", "--file", archive, "data", "state"], cwd=node.directory)


def unpack(node: Node, archive: pathlib.Path) -> None:
    with tarfile.open(archive) as files:
        files.extractall(node.directory, filter="data")
    (node.directory / "state").rename(node.directory / STATE_FOLDER)


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    node, site = single_node(folder, SETTINGS)
    checks = {"the queries of 0cc1a5c keep their results, and take new input": lambda: _open(node, site)}
    checks |= {f"the query {select.split()[-1]} goes on": functools.partial(site.until_rows, select, rows) for select, (_, rows) in ROWS.items()}
    checks["no closed window is written twice"] = lambda: equal(len(site.tool("consume", "CLOSED").splitlines()), 2)
    checks["stamps stay binary only where a worker of 0cc1a5c may read them"] = lambda: equal(
        [_has_text_stamp(site, result) for result in ("timed", "priced")], [False, True])
    checks["the state comes from the worker's directory"] = lambda: equal(
        re.findall(r"restored from the changelog topics.*records=[1-9].*", site.workers[0].log.read_text()), [])
    return all(tally.check(name, check) for name, check in checks.items())


def _open(node: Node, site: SqlSite) -> None:
    unpack(node, ARCHIVE)
    node.start("ottla")
    equal({select: site.rows(select) for select in ROWS}, {select: ordered(rows) for select, (rows, _) in ROWS.items()})
    # The worker starts after the last record, so no source is idle between two of them.
    site.sql(_inserts(NEW))
    start_services(site)
    site.sql("RESUME behind")


def _has_text_stamp(site: SqlSite, result: str) -> bool:
    """Looks at the newest record. In Base64, the version of the header begins with an A."""
    site.sql(f"CREATE STREAM {result}_raw (x INT, stamp BYTES HEADER('__ottla.time')) WITH (KAFKA_TOPIC='{result.upper()}', VALUE_FORMAT='JSON')")
    return str(site.rows(f"SELECT ROWOFFSET, FROM_BYTES(stamp, 'hex') FROM {result}_raw")[-1][1]).startswith("41")


def _inserts(records: Records) -> str:
    return "".join(f"INSERT INTO {name} (ROWTIME, {COLUMNS[name]}) VALUES ({START_MS + minute * MINUTE_MS}, {values});" for name, minute, values in records)
