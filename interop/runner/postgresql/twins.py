"""A node with a worker, and a PostgreSQL, which have the same rows."""
import json
import pathlib
import subprocess
from typing import Any

from .. import processes
from ..databases.servers import Postgres
from ..expect import contains
from ..servers import free_ports
from ..sql.site import single_node, start_services

ORDERS: list[dict[str, Any]] = [
    {"id": 1, "customer": "Ada", "cents": 250, "is_paid": True, "placed": "2026-03-01T10:00:00Z", "address": {"city": "Köln", "zip": 5}},
    {"id": 2, "customer": "Bob", "cents": 7.5, "is_paid": False, "placed": "2026-03-01T10:07:30.5Z", "address": {"city": "Oslo", "zip": 1}},
    {"id": 3, "customer": "Ada", "cents": 1, "is_paid": None, "placed": "2026-03-02T23:59:59Z", "address": {"zip": "x"}},
    {"id": 4, "customer": "o'brien; --", "cents": -3, "is_paid": True, "placed": "2026-03-03T00:00:00Z", "address": None},
]
ITEMS = """(1, 10000000000, 0.1, 12.50, 'a_b', TRUE, DATE '2026-01-31', TIME '03:04:05.5', TIMESTAMPTZ '2026-03-01T10:00:00.000123Z', ARRAY[1, 2]),
    (2, -7, 2.5, -0.05, 'Äb c', FALSE, DATE '1969-12-31', TIME '00:00:00', TIMESTAMPTZ '2026-03-01T10:07:00Z', ARRAY[3, NULL]),
    (3, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)"""
TOTALS = "CREATE MATERIALIZED VIEW totals AS SELECT customer, count(*), sum(cents) AS cents, avg(cents) AS mean FROM orders GROUP BY 1"
NUMBERED = "CREATE MATERIALIZED VIEW numbered AS SELECT id, max(customer) AS customer FROM orders GROUP BY id"


class Twins:
    """`orders` is a topic of plain JSON, `items` a declared stream, and `totals` and `numbered` are views."""

    def __init__(self, folder: pathlib.Path, database: Postgres) -> None:
        (self.port,) = free_ports(1)
        self.database = database
        self.node, self.site = single_node(folder, {"ottla.postgresql.listener": f"127.0.0.1:{self.port}", "ottla.rest.ottla.connections.max": "40"})
        self.node.add_settings({"ottla.rest.ottla.connect.url": f"http://{self.site.workers[0].id}"})
        self.ours = f"postgresql://{database.USER}@127.0.0.1:{self.port}/ottla"
        self.theirs = f"postgresql://{database.USER}:{database.PASSWORD}@127.0.0.1:{database.port}/{database.DATABASE}"
        self.psycopg = database.driver()

    def start(self) -> None:
        self.node.start_new("ottla")
        start_services(self.site)
        self.site.create_topic("orders")
        self.site.produce("orders", ({"value": json.dumps(order)} for order in ORDERS))
        self.site.sql(f"""CREATE STREAM items (id INT, big BIGINT, ratio DOUBLE, price DECIMAL(10, 2), name STRING, flag BOOLEAN, day DATE, clock TIME,
            seen TIMESTAMP, tags ARRAY<INT>) WITH (VALUE_FORMAT='JSON', PARTITIONS=1); INSERT INTO items VALUES {ITEMS}""")
        self.database.sql(f"""CREATE TABLE items (id int, big bigint, ratio float8, price numeric(10, 2), name text, flag bool, day date, clock time,
            seen timestamptz, tags int[]); INSERT INTO items VALUES {ITEMS};
            CREATE TABLE orders (id numeric, customer text, cents numeric, is_paid bool, placed text, address jsonb)""")
        self.database.sql("INSERT INTO orders SELECT * FROM jsonb_populate_recordset(NULL::orders, %s)", json.dumps(ORDERS))
        for url in self.ours, self.theirs:
            self.psql(url, TOTALS, NUMBERED)
        contains(self.psql(self.ours, "SHOW VIEWS"), "TOTALS")

    def connect(self, url: str, **options: Any) -> Any:
        return self.psycopg.connect(url, **{"autocommit": True} | options)

    def try_psql(self, url: str, *commands: str) -> subprocess.CompletedProcess[str]:
        return processes.run([str(Postgres.programs() / "psql"), "-XA", "-v", "ON_ERROR_STOP=1", url, *(f"--command={it}" for it in commands)])

    def psql(self, url: str, *commands: str) -> str:
        done = self.try_psql(url, *commands)
        assert done.returncode == 0, f"{commands}: {done.stderr}"
        return done.stdout
