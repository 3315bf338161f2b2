"""The company's database, which is the truth, and the connectors that read and fill it."""
import contextlib
import dataclasses
import itertools
import pathlib
from collections.abc import Iterator
from typing import Any

from ...background import repeated
from ...databases.servers import Postgres
from ...network import HOST, SUBNET

ORDERS = "shop.public.orders"
CUSTOMERS = "shop.public.customers"
SUMS = "shop.sums"
# Each transaction writes the orders of one invoice, and updates one customer.
INVOICE_EVERY_S = 0.5
ORDERS_OF_INVOICE = 10
CUSTOMER_COUNT = 10
TABLES = """
CREATE TABLE orders (invoice bigint NOT NULL, amount bigint NOT NULL, id bigserial PRIMARY KEY, sold float8 NOT NULL, note text);
CREATE TABLE customers (id bigint PRIMARY KEY, invoices bigint NOT NULL);
CREATE TABLE shipped (id bigint, amount bigint);
CREATE INDEX ON shipped (id);
CREATE PUBLICATION dbz_publication FOR TABLE orders, customers"""
SALE = f"""
WITH sale AS (INSERT INTO orders (invoice, amount, sold, note) SELECT %s, 1 + floor(random() * 1e9), extract(epoch FROM now()), repeat('x', 100)
              FROM generate_series(1, {ORDERS_OF_INVOICE}))
INSERT INTO customers VALUES (%s, 1) ON CONFLICT (id) DO UPDATE SET invoices = customers.invoices + 1"""


@dataclasses.dataclass(frozen=True)
class Order:
    id: int
    invoice: int
    amount: int
    sold: float


class Shop(Postgres):
    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder, {"listen_addresses": f"127.0.0.1,{HOST}"})
        self._invoices = itertools.count(1)
        self._columns = itertools.count(1)

    def _create(self) -> None:
        super()._create()
        with (self.data / "pg_hba.conf").open("a") as rules:
            rules.write(f"host all all {SUBNET}.0/24 scram-sha-256\n")

    @contextlib.contextmanager
    def selling(self) -> Iterator[None]:
        with self.connect() as connection, repeated(lambda: self._sell(connection), pause_s=INVOICE_EVERY_S):
            yield

    def _sell(self, connection: Any) -> None:
        invoice = next(self._invoices)
        connection.execute(SALE, [invoice, invoice % CUSTOMER_COUNT])

    def add_column(self) -> None:
        """Gives the orders a new version of their schema."""
        self.sql(f"ALTER TABLE orders ADD extra_{next(self._columns)} int")

    def last_id(self, table: str) -> int:
        return int(self.sql(f"SELECT coalesce(max(id), 0) FROM {table}")[0][0])

    def orders(self) -> list[Order]:
        return [Order(*row) for row in self.sql("SELECT id, invoice, amount, sold FROM orders ORDER BY id")]

    def connectors(self) -> dict[str, dict[str, object]]:
        """The sink inserts into a table without a key, so that a repeated record shows."""
        source = {"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "database.hostname": HOST, "database.port": self.port,
                  "database.user": self.USER, "database.password": self.PASSWORD, "database.dbname": self.DATABASE, "topic.prefix": "shop",
                  "table.include.list": "public.orders,public.customers", "snapshot.mode": "no_data"}
        sink: dict[str, object] = {
            "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "connection.url": self.url.replace("127.0.0.1", HOST),
            "connection.user": self.USER, "connection.password": self.PASSWORD, "topics": ORDERS, "table.name.format": "shipped",
            "fields.whitelist": "id,amount", "consumer.override.isolation.level": "read_committed"}
        return {"sales": source, "shipping": sink}
