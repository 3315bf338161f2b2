"""A part of the lane `stored`: the stored queries of the first release with SQL go on from their state.

`interop/stored/sql.tar.xz` has one node as kill -9 left it after its worker had stopped. `interop/run sql --only stored --renew` writes it.
The records of both streams are deleted, so no query can compute its state again. Their times are in 2100, so no retention ends.
"""
import pathlib
import tarfile
from collections.abc import Callable

from .. import cache, processes
from ..expect import equal
from ..servers import Node
from ..stored import BROKER
from ..tally import Tally
from .site import SqlSite, single_node, start_services

ARCHIVE = cache.INTEROP / "stored" / "sql.tar.xz"
SETTINGS = BROKER | {"offsets.retention.minutes": str(2**31 - 1), "log.message.timestamp.after.max.ms": str(2**63 - 1)}
START_MS = 4_102_444_800_000
MINUTE_MS = 60_000
HOUR_MS = 60 * MINUTE_MS
RESULTS = ("SALES", "HOURLY", "LOCATED", "PAID")
STATEMENTS = f"""
    CREATE STREAM orders (id STRING KEY, customer STRING, amount BIGINT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='AVRO', PARTITIONS=2);
    CREATE STREAM payments (id STRING KEY, method STRING) WITH (KAFKA_TOPIC='payments', VALUE_FORMAT='JSON', PARTITIONS=2);
    CREATE TABLE customers (name STRING PRIMARY KEY, city STRING) WITH (KAFKA_TOPIC='customers', VALUE_FORMAT='JSON', PARTITIONS=2);
    INSERT INTO customers (ROWTIME, name, city) VALUES ({START_MS}, 'Ada', 'London');
    INSERT INTO customers (ROWTIME, name, city) VALUES ({START_MS}, 'Bob', 'Paris');
    CREATE TABLE sales AS
      SELECT customer, SUM(amount) AS total, AVG(amount) AS mean, LATEST_BY_OFFSET(amount) AS latest FROM orders GROUP BY customer;
    CREATE TABLE hourly WITH (VALUE_FORMAT='JSON') AS
      SELECT customer, COUNT(*) AS orders FROM orders WINDOW TUMBLING (SIZE 1 HOUR, GRACE PERIOD 2 HOURS) GROUP BY customer;
    CREATE STREAM located AS SELECT o.customer AS customer, o.id AS id, c.city AS city FROM orders o JOIN customers c ON o.customer = c.name;
    CREATE STREAM paid WITH (VALUE_FORMAT='JSON') AS
      SELECT o.id AS id, o.amount AS amount, p.method AS method FROM orders o JOIN payments p WITHIN 1 HOUR GRACE PERIOD 2 HOURS ON o.id = p.id;
"""
SALES = "SELECT customer, total, mean, latest FROM sales"
HOURLY = "SELECT customer, WINDOWSTART, orders FROM hourly"
LOCATED = "SELECT id, customer, city FROM located"
PAID = "SELECT id, amount, method FROM paid"
OLD_ROWS = {
    SALES: [("Ada", 30, 15.0, 20), ("Bob", 5, 5.0, 5), ("Cy", 7, 7.0, 7)],
    HOURLY: [("Ada", START_MS, 2), ("Bob", START_MS, 1), ("Cy", START_MS, 1)],
    LOCATED: [("1", "Ada", "London"), ("2", "Ada", "London"), ("3", "Bob", "Paris")],
    PAID: [("1", 10, "card")],
}


def _order(minute: int, order: int, customer: str, amount: int | str) -> str:
    return f"INSERT INTO orders (ROWTIME, id, customer, amount) VALUES ({START_MS + minute * MINUTE_MS}, '{order}', '{customer}', {amount});"


def _payment(minute: int, order: int, method: str) -> str:
    return f"INSERT INTO payments (ROWTIME, id, method) VALUES ({START_MS + minute * MINUTE_MS}, '{order}', '{method}');"


@processes.scope()
def record(folder: pathlib.Path) -> None:
    """Writes the archive with today's program."""
    node, site = single_node(folder, SETTINGS)
    node.start_new("ottla")
    start_services(site)
    site.sql(STATEMENTS)
    site.sql(_order(1, 1, "Ada", 10) + _payment(2, 1, "card") + _payment(3, 5, "voucher")
             + _order(4, 2, "Ada", 20) + _order(5, 3, "Bob", 5) + _order(6, 4, "Cy", 7))
    for select, rows in OLD_ROWS.items():
        site.until_rows(select, rows)
    site.workers[0].stop()
    for topic in ("orders", "payments"):
        site.delete_records(topic)
    node.kill()
    with tarfile.open(ARCHIVE, "w:xz") as archive:
        archive.add(node.data, "data")


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    """Starts a node and a worker on the directory, and checks each query."""
    return all(tally.check(name, check) for name, check in checks(folder).items())


def checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    node, site = single_node(folder, SETTINGS)
    return {
        "stored SQL queries keep their results, and take new input": lambda: _open(node, site),
        "a sum, an average and a latest value continue": lambda: site.until_rows(
            SALES, [("Ada", 90, 30.0, 60), ("Bob", 5, 5.0, 5), ("Cy", 8, 4.0, 1)]),
        "the count of an open window continues": lambda: site.until_rows(
            HOURLY, [("Ada", START_MS, 3), ("Bob", START_MS, 2), ("Cy", START_MS, 1), ("Cy", START_MS + HOUR_MS, 1)]),
        "new orders join the stored rows of a table": lambda: site.until_rows(
            LOCATED, [*OLD_ROWS[LOCATED], ("5", "Ada", "London"), ("6", "Bob", "Paris")]),
        "new records join the stored records of both streams": lambda: site.until_rows(
            PAID, [*OLD_ROWS[PAID], ("2", 20, "cash"), ("5", 60, "voucher")]),
    }


def _open(node: Node, site: SqlSite) -> None:
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(node.directory, filter="data")
    node.start("ottla")
    start_services(site)
    equal(sorted(site.queries()), sorted(RESULTS))
    equal({select: site.rows(select) for select in OLD_ROWS}, OLD_ROWS)
    # Bob's order has no amount, so his row keeps the stored values.
    site.sql(_order(10, 5, "Ada", 60) + _payment(11, 2, "cash") + _order(12, 6, "Bob", "NULL") + _order(61, 7, "Cy", 1))
