"""A part of the lane `stored`: materialized views of commit 47482642 go on from their state, without computing themselves again.

`interop/stored/views.tar.xz` has a node and its worker's state. With that commit's program as `OTTLA_BIN`,
`interop/run stored --only views --renew` writes it. The records of the sources are deleted, so a view that needs them stops.
"""
import pathlib
import re
import shutil
import time

from . import cache, processes
from .expect import equal
from .servers import Node
from .sql import stored
from .sql.site import SqlSite, ordered, single_node, start_services
from .stored_stamps import STATE_FOLDER, pack, unpack
from .tally import Tally

ARCHIVE = cache.INTEROP / "stored" / "views.tar.xz"
# With this setting, the views take the same steps at each age of the archive.
SETTINGS = stored.SETTINGS | {"log.cleaner.delete.retention.ms": str(2**62)}
STATEMENTS = """
    CREATE STREAM orders (account INT, cents INT, placed TIMESTAMP) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON');
    CREATE TABLE accounts (id INT PRIMARY KEY, country STRING, balance DOUBLE, fee DECIMAL(6, 2)) WITH (KAFKA_TOPIC='accounts', FORMAT='JSON');
    CREATE MATERIALIZED VIEW sums AS SELECT country, SUM(balance) AS balance, SUM(fee) AS fees, MAX(fee) AS highest FROM accounts GROUP BY country;
    CREATE MATERIALIZED VIEW located AS
      SELECT a.country, SUM(o.cents) AS cents FROM orders o LEFT JOIN accounts a AS OF NOW ON o.account = a.id GROUP BY 1;
    CREATE MATERIALIZED VIEW top_ten AS SELECT id FROM accounts ORDER BY fee DESC LIMIT 10;
    CREATE MATERIALIZED VIEW rolling AS SELECT SUM(cents) AS cents FROM orders WHERE placed > NOW() - INTERVAL '30 seconds';
    CREATE MATERIALIZED VIEW best AS SELECT * FROM located ORDER BY cents DESC LIMIT 1;
"""
SOURCES = ("orders", "accounts")
# The account 12 has the highest fee, and a balance beside which a double loses all others.
ACCOUNTS = [f"{number}, '{'DE' if number % 2 else 'FR'}', {1e18 if number == 12 else 0.25:e}, {number}.01" for number in range(1, 13)]
# The rows of each view in the archive, after changes that meet the worker's directory, and after changes that meet the changelog alone.
ROWS = {
    "sums": ([("DE", 1.5, 36.06, 11.01), ("FR", 1e18, 42.06, 12.01)],
             [("DE", 1.75, 36.07, 11.01), ("FR", 1.25, 30.05, 10.01)],
             [("DE", 1.5, 25.06, 9.01), ("FR", 1.25, 30.05, 10.01), ("IT", 2.0, 0.5, 0.5)]),
    "located": ([(None, 4), ("DE", 1), ("FR", 10)], [(None, 4), ("DE", 25), ("FR", 2)], [("DE", 24), ("FR", 34), ("IT", 5)]),
    "top_ten": ([(number,) for number in range(3, 13)], [(number,) for number in range(2, 12)], [(number,) for number in range(1, 11)]),
    "rolling": ([(15,)], [(23,)], [(55,)]),
    "best": ([("FR", 10)], [("DE", 25)], [("FR", 34)]),
}


@processes.scope()
def record(folder: pathlib.Path) -> None:
    """Writes the archive with the program under test."""
    node, site = single_node(folder, SETTINGS)
    node.start_new("ottla")
    start_services(site)
    for topic in SOURCES:
        site.create_topic(topic, 2, "cleanup.policy=compact,delete" if topic == "accounts" else "cleanup.policy=delete")
    site.sql(STATEMENTS + _inserts("accounts", *ACCOUNTS) + _inserts("orders", _order(11, 1), _order(2, 2), _order(13, 4)))
    # This order leaves the rolling sum after the worker has stopped.
    site.sql(_inserts("orders", _order(12, 8, int(time.time() * 1000))))
    _until_rows(site, 0)
    site.workers[0].stop()
    _has_first_rows(site)
    for topic in SOURCES:
        site.delete_records(topic)
    node.kill()
    pack(node, ARCHIVE)


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    node, site = single_node(folder, SETTINGS)
    checks = {"the views of 47482642 go on from the worker's directory": lambda: _from_directory(node, site),
              "the views go on from their changelogs": lambda: _from_changelogs(node, site),
              "no view was computed again": lambda: equal(re.findall(r".*is computed again.*", site.workers[0].log.read_text()), [])}
    return all(tally.check(name, check) for name, check in checks.items())


def _from_directory(node: Node, site: SqlSite) -> None:
    unpack(node, ARCHIVE)
    node.start("ottla")
    _has_first_rows(site)
    site.sql(_inserts("accounts", "12, 'DE', 0.25, 0.01") + _inserts("orders", _order(1, 16)))
    start_services(site)
    _until_rows(site, 1)
    equal(re.findall(r"restored from the changelog topics.*records=[1-9].*", site.workers[0].log.read_text()), [])


def _from_changelogs(node: Node, site: SqlSite) -> None:
    site.workers[0].stop()
    shutil.rmtree(node.directory / STATE_FOLDER)
    site.sql(_inserts("accounts", "11, 'IT', 1, 0.5", "13, 'IT', 1, 0") + _inserts("orders", _order(2, 32)))
    start_services(site)
    _until_rows(site, 2)


def _has_first_rows(site: SqlSite) -> None:
    equal({view: site.rows(f"SELECT * FROM {view}") for view in ROWS}, {view: ordered(rows[0]) for view, rows in ROWS.items()})


def _until_rows(site: SqlSite, stage: int) -> None:
    for view, rows in ROWS.items():
        site.until_rows(f"SELECT * FROM {view}", rows[stage])


def _order(account: int, cents: int, placed_ms: int = stored.START_MS) -> str:
    return f"{account}, {cents}, FROM_UNIXTIME({placed_ms})"


def _inserts(source: str, *rows: str) -> str:
    return "".join(f"INSERT INTO {source} VALUES ({row});" for row in rows)
