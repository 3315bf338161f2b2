"""A part of the lane `promises`: each kind of query that 5dd608a has stored goes on from its state, with its own rules for nulls.

`interop/promises/queries.tar.xz` has a node of that release. With its program as `OTTLA_BIN`, `interop/run promises --renew` writes it.
The records of the streams are deleted, so no query can compute its state again.
"""
import functools
import pathlib
import tarfile
from collections.abc import Callable
from typing import Any, NamedTuple

from .. import cache, processes
from ..expect import equal
from .site import ordered, single_node, start_services
from .stored import MINUTE_MS, SETTINGS

ARCHIVE = cache.INTEROP / "promises" / "queries.tar.xz"
# Only times of the past close a window.
START_MS = 1_577_836_800_000
SOURCES = """
    CREATE STREAM clicks (id INT KEY, page STRING, ms INT) WITH (FORMAT='JSON', PARTITIONS=1);
    CREATE STREAM buys (id INT KEY, cents INT) WITH (FORMAT='JSON', PARTITIONS=1);
    CREATE TABLE people (id INT PRIMARY KEY, team INT) WITH (FORMAT='JSON', PARTITIONS=1);
    CREATE TABLE teams (id INT PRIMARY KEY, name STRING) WITH (FORMAT='JSON', PARTITIONS=1);
"""
# The minute and the values of each record, before and after the upgrade.
Records = dict[str, list[tuple[int, str]]]
OLD: Records = {"people": [(0, "1, 1"), (0, "2, 1")], "teams": [(0, "1, 'red'"), (0, "2, 'blue'")],
                "clicks": [(1, "1, 'a', 10"), (2, "1, 'b', 20"), (3, "2, 'a', NULL")], "buys": [(3, "3, 300")]}
NEW: Records = {"people": [(4, "2, 2")], "teams": [(4, "1, 'green'")],
                "clicks": [(5, "1, 'a', 30"), (6, "1, 'c', 40"), (7, "3, 'a', NULL"), (200, "4, 'z', 1")], "buys": [(8, "1, 100"), (200, "4, 400")]}


class PromisedQuery(NamedTuple):
    kind: str
    select: str
    old_rows: list[tuple[Any, ...]]
    new_rows: list[tuple[Any, ...]]


QUERIES = {
    "pages": PromisedQuery("TABLE", "SELECT id, COUNT_DISTINCT(page) AS n, SUM(ms) AS total FROM clicks GROUP BY id",
                           [(1, 2, 30), (2, 1, 0)], [(1, 3, 100), (2, 1, 0), (3, 1, 0), (4, 1, 1)]),
    "hopping": PromisedQuery("TABLE", "SELECT id, COUNT_DISTINCT(page) AS n FROM clicks WINDOW HOPPING (SIZE 1 HOUR, ADVANCE BY 30 MINUTES) "
                                      "WHERE id = 1 GROUP BY id",
                             [(1, 2), (1, 2)], [(1, 3), (1, 3)]),
    "sessions": PromisedQuery("TABLE", "SELECT id, COUNT_DISTINCT(page) AS n, COUNT(*) AS clicks FROM clicks WINDOW SESSION (10 MINUTES) "
                                       "WHERE id = 1 GROUP BY id",
                              [(1, 2, 2)], [(1, 3, 4)]),
    "closed": PromisedQuery("TABLE", "SELECT page, COUNT(*) AS n FROM clicks WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY page EMIT FINAL",
                            [], [("a", 4), ("b", 1), ("c", 1)]),
    "by_page": PromisedQuery("STREAM", "SELECT page, id FROM clicks WHERE NOT (ms > 15) PARTITION BY page",
                             [("a", 1), ("a", 2)], [("a", 1), ("a", 2), ("a", 3), ("z", 4)]),
    "bought": PromisedQuery("STREAM", "SELECT c.id AS id, ms, cents FROM clicks c LEFT JOIN buys b WITHIN 10 MINUTES GRACE PERIOD 1 HOUR ON c.id = b.id",
                            [], [(1, 10, 100), (1, 20, 100), (1, 30, 100), (1, 40, 100), (2, None, None), (3, None, 300), (4, 1, 400)]),
    "sizes": PromisedQuery("TABLE", "SELECT team, COUNT(*) AS n FROM people GROUP BY team", [(1, 2)], [(1, 1), (2, 1)]),
    "by_key": PromisedQuery("TABLE", "SELECT p.id AS id, team, name FROM people p JOIN teams t ON p.id = t.id",
                            [(1, 1, "red"), (2, 1, "blue")], [(1, 1, "green"), (2, 2, "blue")]),
    "by_foreign_key": PromisedQuery("TABLE", "SELECT p.id AS id, name FROM people p JOIN teams t ON p.team = t.id",
                                    [(1, "red"), (2, "red")], [(1, "green"), (2, "blue")]),
}
COLUMNS = {"clicks": "id, page, ms", "buys": "id, cents", "people": "id, team", "teams": "id, name"}
# `*` would add the bounds of the windows.
SELECTED = {"hopping": "id, n", "sessions": "id, n, clicks", "closed": "page, n"}


def _inserts(records: Records) -> str:
    timed = sorted((minute, name, values) for name, own in records.items() for minute, values in own)
    return "".join(f"INSERT INTO {name} (ROWTIME, {COLUMNS[name]}) VALUES ({START_MS + minute * MINUTE_MS}, {values});" for minute, name, values in timed)


def _select(name: str) -> str:
    return f"SELECT {SELECTED.get(name, '*')} FROM {name}"


@processes.scope()
def record(folder: pathlib.Path) -> None:
    """Writes the archive with the program under test."""
    node, site = single_node(folder, SETTINGS)
    node.start_new("ottla")
    start_services(site)
    site.sql(SOURCES + _inserts(OLD) + "".join(f"CREATE {query.kind} {name} AS {query.select};" for name, query in QUERIES.items()))
    for name, query in QUERIES.items():
        site.until_rows(_select(name), query.old_rows)
    site.workers[0].running().until("all queries have committed", lambda: all(row["LAG"] == 0 for row in site.queries().values()))
    site.workers[0].stop()
    for topic in ("CLICKS", "BUYS"):
        site.delete_records(topic)
    # The changelogs of that release expire by the clock, and the archive has to outlast them.
    for topic in (topic for topic in site.topics() if topic.endswith("-changelog")):
        site.tool("configs", "--alter", "--topic", topic, "--add-config", "retention.ms=-1")
    node.kill()
    with tarfile.open(ARCHIVE, "w:xz") as archive:
        archive.add(node.data, "data")


def checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    node, site = single_node(folder, SETTINGS)

    def open_archive() -> None:
        with tarfile.open(ARCHIVE) as archive:
            archive.extractall(node.directory, filter="data")
        node.start("ottla")
        start_services(site)
        equal({name: site.rows(_select(name)) for name in QUERIES}, {name: ordered(query.old_rows) for name, query in QUERIES.items()})
        site.sql(_inserts(NEW))

    return {"the queries of 5dd608a keep their results, and take new input": open_archive} | {
        f"the query {name} goes on": functools.partial(site.until_rows, _select(name), query.new_rows) for name, query in QUERIES.items()}
