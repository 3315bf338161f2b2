"""Changes of PostgreSQL go through a view into a table, which has to equal PostgreSQL's own result of the same query."""
import contextlib
import pathlib
import random
from collections.abc import Callable, Iterator
from typing import Any

from ..background import repeated
from ..connect.worker import Worker
from ..databases.servers import Postgres
from ..expect import contains, equal
from ..waiting import until
from .kills import Deployment
from .site import ordered, start_services

TABLES = """
    CREATE TABLE customers (id int PRIMARY KEY, region int NOT NULL);
    CREATE TABLE products (id int PRIMARY KEY, cents int);
    CREATE TABLE orders (id int PRIMARY KEY, customer int, product int, pieces int);
    INSERT INTO customers VALUES (0, 0); INSERT INTO products VALUES (0, 5); INSERT INTO orders VALUES (0, 0, 0, 1)"""
TOPICS = [f"shop.public.{table}" for table in ("customers", "products", "orders")]
SELECT = """SELECT c.region, COUNT(*) AS orders, SUM(o.pieces * p.cents) AS cents
    FROM {0}orders o {1} JOIN {0}customers c {1} ON o.customer = c.id LEFT JOIN {0}products p {1} ON o.product = p.id GROUP BY 1"""
OUR_SELECT = SELECT.format("shop.public.", "AS OF NOW")
CONVERTERS = dict.fromkeys(("key.converter", "value.converter"), "org.apache.kafka.connect.json.JsonConverter")
CONNECTORS = ("source", "sink")


class ShopLoad:
    """Random transactions. All ids and regions drift upwards, so later changes seldom hide a lost one."""

    def __init__(self, database: Postgres) -> None:
        self.database = database
        self.random = random.Random(1)
        self.changes = 0

    @property
    def newest_region(self) -> int:
        return self.changes // 50 + 4

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with self.database.connect() as connection, repeated(lambda: connection.execute("; ".join(self._change() for _ in range(4))), pause_s=0.1):
            yield

    def _change(self) -> str:
        self.changes += 1
        number = self.random.randrange
        customer = self.changes // 50 + number(8)
        product = self.changes // 50 + number(5)
        table, key, values = self.random.choice([
            ("customers", customer, {"region": self.newest_region - number(5)}), ("products", product, {"cents": number(100)}),
            ("orders", self.changes // 10 + number(20), {"customer": customer, "product": product, "pieces": number(9)})])
        if number(5) == 0:
            return f"DELETE FROM {table} WHERE id = {key}"
        changes = ", ".join(f"{column} = {value}" for column, value in values.items())
        return f"INSERT INTO {table} VALUES ({key}, {', '.join(map(str, values.values()))}) ON CONFLICT (id) DO UPDATE SET {changes}"


class DatabaseStory:
    """The first deployment suffers kills, and is lost. The second one is restored from its backup, and then fails over to a third one."""

    def __init__(self, folder: pathlib.Path, database: Postgres) -> None:
        self.folder = folder
        self.backups = folder / "backups"
        self.database = database
        self.load = ShopLoad(database)
        self.active = self._start("first")

    def begin(self) -> None:
        site, database = self.active.site, self.database
        database.sql(TABLES)
        start_services(site)
        for topic in TOPICS:
            self.active.brokers.create(topic, 2)
        self._worker.configure("source", CONVERTERS | {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector", "database.hostname": "127.0.0.1",
            "database.port": str(database.port), "database.user": database.USER, "database.password": database.PASSWORD,
            "database.dbname": database.DATABASE, "topic.prefix": "shop", "table.include.list": "public.customers,public.products,public.orders"})
        self._until_copied()
        site.sql(f"CREATE MATERIALIZED VIEW sales AS {OUR_SELECT}")
        self._worker.configure("sink", CONVERTERS | {
            "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "connection.url": database.url, "connection.user": database.USER,
            "connection.password": database.PASSWORD, "topics": "SALES", "table.name.format": "sales", "insert.mode": "upsert",
            "pk.mode": "record_key", "delete.enabled": "true", "auto.create": "true", "consumer.override.isolation.level": "read_committed"})
        until("the sink makes its table", lambda: database.sql("SELECT to_regclass('sales')") != [(None,)], self._status)
        self._until_equal("the first copy")

    def kill(self, rounds: int) -> None:
        with self.load.running():
            self.active.kill_in_turn(rounds, self._until_flowing)
        self._until_equal(f"{rounds} kills of workers and of nodes")

    def restore(self) -> None:
        with self.load.running():
            self._until_flowing()
            self.active.end_after_a_point(self.backups)
            self.active = self._start("restored")
            contains(self.active.brokers.tool("restore", "--from", str(self.backups)), "is stopped")
            self.active.brokers.cluster.wait_until_whole()
            start_services(self.active.site)
            self.active.site.until_state("STOPPED", "SALES")
            self.active.site.sql("RESUME sales")
            self._go_on()
        self._until_equal("a restore")

    def fail_over(self) -> None:
        lost, standby = self.active, self._start("standby")
        with self.load.running():
            standby.brokers.mirror("lost", lost.brokers)
            standby.brokers.mirrors("lost", "--start", "--topics", ".*,__ottla_sql")
            self._until_flowing()
            ends = lost.site.ends("SALES")
            until("the standby has the view", lambda: standby.site.ends("SALES") > ends, pause_s=0.5)
            self._until_flowing()
            lost.end()
            self.active = standby
            standby.brokers.mirrors("lost", "--stop", "--topics", ".*")
            start_services(standby.site)
            self._go_on()
        self._until_equal("a failover")

    def _go_on(self) -> None:
        """Takes an operator's steps on a cluster that lacks the last changes, which the slot has passed and the sink has written."""
        site = self.active.site
        for name in CONNECTORS:
            self._call("PUT", f"{name}/stop")
            self._worker.wait_for(name, "STOPPED")
            self._call("DELETE", f"{name}/offsets")
        # The view itself needs no remedy: it is exact for the records that this cluster has.
        site.until_state("RUNNING", "SALES")
        site.until_rows("SELECT * FROM sales", site.rows(OUR_SELECT))
        # A new snapshot has no record for a row that was deleted meanwhile, so the old records and the old result have to go.
        for topic in TOPICS:
            site.delete_records(topic)
        self._call("PUT", "source/resume")
        self._until_copied()
        site.sql("REFRESH MATERIALIZED VIEW sales WITH (ACCEPT_LOSS=true)")
        self.database.sql("TRUNCATE sales")
        self._call("PUT", "sink/resume")
        self._until_flowing()

    def _start(self, name: str) -> Deployment:
        deployment = Deployment(self.folder / name, self.backups)
        deployment.brokers.start()
        return deployment

    @property
    def _worker(self) -> Worker:
        return self.active.workers[0]

    def _call(self, method: str, path: str) -> None:
        response = self._worker.call(method, f"/connectors/{path}")
        assert 200 <= response.status < 300, f"{method} {path}: {response}"

    def _status(self) -> str:
        return f"{[(name, self._worker.states(name), self._worker.trace(name)) for name in CONNECTORS]} {self.active.site.queries()}"

    def _until_copied(self) -> None:
        """Waits until each topic has a committed record, from which a view takes the columns."""
        until("the copy of the tables", lambda: all(self.active.site.try_sql(f"SELECT id FROM {topic} AS OF NOW").stdout for topic in TOPICS), self._status)

    def _until_flowing(self) -> None:
        """Waits until the sink's table shows a change that is made from now on."""
        region = self.load.newest_region
        until("a new change reaches the sink's table", lambda: self.database.sql("SELECT 1 FROM sales WHERE region > %s", region), self._status, pause_s=0.2)

    def _until_equal(self, event: str) -> None:
        def found() -> list[tuple[Any, ...]]:
            return ordered(self.database.sql("SELECT region, orders, cents FROM sales"))

        wanted = ordered(self.database.sql(SELECT.format("", "")))
        until(f"after {event}, the sink's table equals PostgreSQL's result:", lambda: found() == wanted,
              lambda: f"it lacks {set(wanted) - set(found())}, and has {set(found()) - set(wanted)} {self._status()}", pause_s=0.2)
        equal(self.active.site.rows("SELECT * FROM sales"), wanted)
        print(f"     after {event} and {self.load.changes} changes: equal, {len(wanted)} rows", flush=True)


def _run(folder: pathlib.Path, rounds: int) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    with Postgres(folder) as database:
        story = DatabaseStory(folder, database)
        story.begin()
        story.kill(rounds)
        story.restore()
        story.fail_over()


def checks(folder: pathlib.Path, rounds: int) -> dict[str, Callable[[], None]]:
    return {"the sink's table of a view equals PostgreSQL's result after kills, a restore and a failover under load": lambda: _run(folder, rounds)}
