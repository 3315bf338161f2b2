"""Changes of PostgreSQL go through a view into a table, which has to equal PostgreSQL's own result of the same query."""
import contextlib
import pathlib
import random
from collections.abc import Callable, Iterator

from ..background import repeated
from ..connect.worker import Worker
from ..databases.servers import Postgres
from ..expect import contains
from ..mirrors.sites import MirrorSite
from ..waiting import until
from .site import WORKERS, SqlSite, ordered, start_services

TABLES = """
    CREATE TABLE customers (id int PRIMARY KEY, country text NOT NULL);
    CREATE TABLE products (id int PRIMARY KEY, cents int);
    CREATE TABLE orders (id int PRIMARY KEY, customer int, product int, pieces int);
    INSERT INTO customers VALUES (0, 'DE'); INSERT INTO products VALUES (0, 5); INSERT INTO orders VALUES (0, 0, 0, 1)"""
SELECT = """SELECT c.country, COUNT(*) AS orders, SUM(o.pieces * p.cents) AS cents
    FROM {0}orders o {1} JOIN {0}customers c {1} ON o.customer = c.id LEFT JOIN {0}products p {1} ON o.product = p.id GROUP BY 1"""
JSON = "org.apache.kafka.connect.json.JsonConverter"


class Deployment:
    """A node that keeps a backup, and a worker."""

    def __init__(self, folder: pathlib.Path, backups: pathlib.Path | None) -> None:
        self.brokers = MirrorSite(folder, ["ottla"], {"ottla.backup.location": str(backups), "ottla.backup.interval.ms": "2000"} if backups else {})
        self.worker = Worker(self.brokers.nodes[0], WORKERS, {"ottla.state.dir": str(folder), "key.converter": JSON, "value.converter": JSON})
        self.site = SqlSite(self.brokers.address, [self.worker])

    def kill(self) -> None:
        self.brokers.nodes[0].kill()
        self.worker.kill()

    def until_exact(self) -> None:
        """Waits until the view equals its `SELECT` over the records that this cluster has."""
        self.site.until_rows("SELECT * FROM sales", self.site.rows(SELECT.format("shop.public.", "AS OF NOW")))


class DatabaseStory:
    """The first deployment suffers kills. The second one is its standby, and the third one is restored from its backup."""

    def __init__(self, folder: pathlib.Path, database: Postgres) -> None:
        self.database = database
        self.backups = folder / "backups"
        self.first = Deployment(folder / "first", self.backups)
        self.standby = Deployment(folder / "standby", None)
        self.restored = Deployment(folder / "restored", None)
        self.random = random.Random(1)

    def _change(self) -> str:
        number = self.random.randrange
        table, keys, values = self.random.choice([("customers", 20, {"country": f"'C{number(5)}'"}), ("products", 10, {"cents": number(100)}),
                                                  ("orders", 300, {"customer": number(20), "product": number(10), "pieces": number(9)})])
        if number(5) == 0:
            return f"DELETE FROM {table} WHERE id = {number(keys)}"
        changes = ", ".join(f"{column} = {value}" for column, value in values.items())
        return f"INSERT INTO {table} VALUES ({number(keys)}, {', '.join(map(str, values.values()))}) ON CONFLICT (id) DO UPDATE SET {changes}"

    @contextlib.contextmanager
    def _load(self) -> Iterator[None]:
        with self.database.connect() as connection, repeated(lambda: connection.execute("; ".join(self._change() for _ in range(4))), pause_s=0.05):
            yield

    def _until_written(self) -> None:
        before = self.first.site.ends("SALES")
        until("the view writes", lambda: sum(self.first.site.ends("SALES")) > sum(before) + 20, self.first.site.queries, pause_s=0.5, within_s=120)

    def _until_equal(self) -> None:
        wanted = ordered(self.database.sql(SELECT.format("", "")))

        def found() -> object:
            exists = self.database.sql("SELECT to_regclass('sales')") != [(None,)]
            return exists and ordered(self.database.sql("SELECT country, orders, cents FROM sales"))

        until(f"the table has {wanted}, and not", lambda: found() == wanted, lambda: f"{found()} {self.first.worker.trace('sink')}", within_s=120)

    def begin(self) -> None:
        first, database = self.first, self.database
        database.sql(TABLES)
        first.brokers.start()
        start_services(first.site)
        topics = [f"shop.public.{table}" for table in ("customers", "products", "orders")]
        for topic in topics:
            first.brokers.create(topic, 2)
        first.worker.configure("source", {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector", "database.hostname": "127.0.0.1",
            "database.port": str(database.port), "database.user": database.USER, "database.password": database.PASSWORD,
            "database.dbname": database.DATABASE, "topic.prefix": "shop", "table.include.list": "public.customers,public.products,public.orders"})
        until("the first copy", lambda: all(sum(first.site.ends(topic)) for topic in topics))
        first.site.sql(f"CREATE MATERIALIZED VIEW sales AS {SELECT.format('shop.public.', 'AS OF NOW')}")
        first.worker.configure("sink", {
            "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "connection.url": database.url, "connection.user": database.USER,
            "connection.password": database.PASSWORD, "topics": "SALES", "table.name.format": "sales", "insert.mode": "upsert",
            "pk.mode": "record_key", "delete.enabled": "true", "auto.create": "true", "consumer.override.isolation.level": "read_committed"})
        self._until_equal()

    def kill(self, rounds: int) -> None:
        first = self.first
        with self._load():
            for number in range(rounds):
                self._until_written()
                if number % 2:
                    first.brokers.restart(first.brokers.nodes[0])
                else:
                    first.worker.kill()
                    first.worker.start()
        self._until_equal()

    def lose(self) -> None:
        """Ends the first deployment under load, once its standby and its backup have the view."""
        first, standby = self.first, self.standby.brokers
        standby.start()
        with self._load():
            standby.mirror("first", first.brokers)
            standby.mirrors("first", "--start", "--topics", ".*,__ottla_sql")
            ends = first.site.ends("SALES")
            until("the standby has the view", lambda: standby.ends("SALES") > ends, pause_s=0.5)
            for _ in range(5):
                self._until_written()
            first.kill()

    def fail_over(self) -> None:
        self.standby.brokers.mirrors("first", "--stop", "--topics", ".*")
        self.database.stop()
        start_services(self.standby.site)
        self.standby.until_exact()
        self.standby.kill()

    def restore(self) -> None:
        restored = self.restored
        restored.brokers.start()
        contains(restored.brokers.tool("restore", "--from", str(self.backups)), "is stopped")
        start_services(restored.site)
        restored.site.until_state("STOPPED", "SALES")
        restored.site.sql("RESUME sales")
        restored.site.until_state("RUNNING", "SALES")
        restored.until_exact()


def _run(folder: pathlib.Path, rounds: int) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    with Postgres(folder) as database:
        story = DatabaseStory(folder, database)
        story.begin()
        story.kill(rounds)
        story.lose()
        story.fail_over()
        story.restore()


def checks(folder: pathlib.Path, rounds: int) -> dict[str, Callable[[], None]]:
    return {f"a view of three tables equals PostgreSQL's result after {rounds} kills, and its own SELECT after a failover and a restore":
            lambda: _run(folder, rounds)}
