"""Stored queries count each acknowledged record once through kills, a rolling restart and a restore."""
import collections
import contextlib
import json
import pathlib
import random
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from ..background import repeated
from ..connect.worker import Worker
from ..expect import contains, equal
from ..mirrors import records
from ..mirrors.sites import MirrorSite
from ..site import kafka
from ..waiting import PATIENCE_S, until
from . import shop
from .site import MURMUR2, WORKERS, SqlSite, start_services

CUSTOMERS = {f"customer {number}": f"city {number % 4}" for number in range(20)}
PRODUCTS = 7
LARGE = 50
# The orders of a day, which are there before the queries.
BACKLOG = 2880
RESULTS = ("SALES", "LARGE", "LOCATED")
STATEMENTS = f"""
    CREATE STREAM orders (customer STRING KEY, id BIGINT, product STRING, amount BIGINT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON');
    CREATE TABLE customers (customer STRING PRIMARY KEY, city STRING) WITH (KAFKA_TOPIC='customers', VALUE_FORMAT='JSON');
    SET 'tasks.max'='2';
    CREATE TABLE sales AS SELECT product, SUM(amount) AS total, COUNT(*) AS orders FROM orders GROUP BY product;
    CREATE STREAM large AS SELECT customer, id FROM orders WHERE amount > {LARGE};
    CREATE STREAM located AS SELECT o.customer, o.id AS id, c.city AS city FROM orders o JOIN customers c ON o.customer = c.customer;
"""
# Connect's defaults, for the settings that `Worker` changes.
DEFAULTS = {"offset.flush.interval.ms": "60000", "heartbeat.interval.ms": "3000", "offset.storage.partitions": "25"} | {
    f"{store}.storage.replication.factor": "3" for store in ("config", "offset", "status")}


class Deployment:
    """Three nodes that keep a backup, and two workers."""

    def __init__(self, folder: pathlib.Path, backups: pathlib.Path) -> None:
        self.brokers = MirrorSite(folder, ["ottla"] * 3, {"ottla.backup.location": str(backups), "ottla.backup.interval.ms": "2000"})
        settings = DEFAULTS | {"bootstrap.servers": self.brokers.address, "ottla.state.dir": str(folder)}
        self.workers = [Worker(node, WORKERS, settings) for node in self.brokers.nodes[:2]]
        self.site = SqlSite(self.brokers.address, self.workers)
        self.follower: Any = None
        # The orders that the follower has seen in each result, by product in the table and by id in the streams.
        self.counts: dict[str, dict[object, int]] = {result: {} for result in RESULTS}

    def until_counted(self, wanted: dict[str, int]) -> None:
        """Follows the committed results until each has at least this many orders."""
        if self.follower is None:
            self.follower = kafka().Consumer(self.site.client | {"group.id": "none", "enable.auto.commit": False})
            self.follower.assign([kafka().TopicPartition(topic, partition, kafka().OFFSET_BEGINNING)
                                  for topic in RESULTS for partition in range(records.PARTITIONS)])

        def counted() -> dict[str, int]:
            for message in self.follower.consume(10_000, 0.2):
                if message.error() is None:
                    row = json.loads(message.value())
                    self.counts[message.topic()][row.get("ID", message.key())] = row.get("ORDERS", 1)
            return {result: sum(counts.values()) for result, counts in self.counts.items()}

        until(f"the results have {wanted} orders, and not", lambda: all(count >= wanted.get(result, 0) for result, count in counted().items()),
              lambda: f"{counted()} {self.site.queries()}", pause_s=0)

    def kill_in_turn(self, rounds: int, until_progress: Callable[[], None]) -> None:
        """Kills a worker and a node in each round. In every third round, it kills both at once."""
        for number in range(rounds):
            until_progress()
            worker = self.workers[number % 2]
            node = self.brokers.nodes[(number + number // 3) % 3]
            worker.kill()
            if number % 3 != 1:
                worker.start()
                until_progress()
            node.kill()
            if number % 3 == 1:
                worker.start()
            until_progress()
            self.brokers.cluster.start_again([node])
            self.brokers.cluster.wait_until_whole()

    def end_after_a_point(self, backups: pathlib.Path) -> None:
        """Ends the deployment once its backup has a point that has begun after this call, which the second point from now on has."""
        self.brokers.create("last", 1)

        def listing() -> list[list[str]]:
            return [line.split() for line in self.brokers.attempt("backup", "--from", str(backups), "--list").stdout.splitlines()]

        for count in ("1", "2"):
            records.write(self.brokers, "last", ["x"], 1)
            until(f"a point has {count} records of last", lambda count=count: ["last", "1", count] in listing(), listing, pause_s=0.5)
        self.end()

    def end(self) -> None:
        """Kills all workers and nodes."""
        if self.follower:
            self.follower.close()
        for worker in self.workers:
            worker.kill()
        self.brokers.cluster.kill()

    def values(self, topic: str) -> list[tuple[str, Any]]:
        """Returns the committed keys and values, as librdkafka reads them. It finds the end only of a topic that rests."""
        return [(message.key().decode(), json.loads(message.value())) for messages in records.read(self.brokers, topic) for message in messages]


class OrderLoad:
    """An idempotent producer, and the orders that were acknowledged to it."""

    def __init__(self) -> None:
        self.random = random.Random(1)
        self.sent = 0
        self.lost = 0
        self.acknowledged: list[dict[str, Any]] = []
        self.errors: list[object] = []

    @contextlib.contextmanager
    def running(self, site: SqlSite) -> Iterator[None]:
        """Writes 100 orders each second during a block. All are acknowledged when it ends."""
        producer = site.producer({"enable.idempotence": True, "partitioner": MURMUR2, "message.timeout.ms": 0})
        with repeated(lambda: self._write(producer), pause_s=0.05):
            yield
        equal((producer.flush(PATIENCE_S), self.errors, len(self.acknowledged)), (0, [], self.sent - self.lost))

    @contextlib.contextmanager
    def abandoned(self, site: SqlSite) -> Iterator[None]:
        """Writes orders during a block in which the site is lost."""
        producer = site.producer({"enable.idempotence": True, "partitioner": MURMUR2, "message.timeout.ms": 0})
        with repeated(lambda: self._write(producer), pause_s=0.05):
            yield

    def write_backlog(self, site: SqlSite, times_ms: range) -> None:
        producer = site.producer({"enable.idempotence": True, "partitioner": MURMUR2})
        self._write(producer, times_ms)
        equal((producer.flush(PATIENCE_S), self.errors), (0, []))

    def go_on_from(self, restored: list[dict[str, Any]]) -> None:
        """Forgets the orders that a restore has not brought back."""
        self.acknowledged = restored
        self.errors.clear()
        self.lost = self.sent - len(restored)

    def _write(self, producer: Any, times_ms: Iterable[int] | None = None) -> None:
        for time_ms in times_ms or [int(time.time() * 1000)] * 5:
            order = {"id": self.sent, "customer": self.random.choice(list(CUSTOMERS)), "product": f"product {self.random.randrange(PRODUCTS)}",
                     "amount": self.random.randint(1, 100), "made": time_ms}
            producer.produce("orders", json.dumps(order), key=order["customer"], timestamp=time_ms,
                             on_delivery=lambda error, _, order=order: self.errors.append(error) if error else self.acknowledged.append(order))
            self.sent += 1
        producer.poll(0)


class KillStory:
    """The old deployment suffers the faults, and the new one is restored from its backup."""

    def __init__(self, folder: pathlib.Path, rounds: int) -> None:
        self.backups = folder / "backups"
        self.old = Deployment(folder / "old", self.backups)
        self.new = Deployment(folder / "new", self.backups)
        self.rounds = rounds
        self.load = OrderLoad()
        now_ms = int(time.time() * 1000)
        self.backlog_ms = range(now_ms - BACKLOG * 30_000, now_ms, 30_000)
        self.rates = shop.rates((f"product {number}" for number in range(PRODUCTS)), self.backlog_ms[::200])

    def begin(self) -> None:
        old = self.old
        old.brokers.start()
        start_services(old.site)
        old.brokers.create("orders", records.PARTITIONS)
        old.brokers.create("customers", records.PARTITIONS, "cleanup.policy=compact")
        earlier_ms = self.backlog_ms.start - 1
        rows = ({"key": name, "value": json.dumps({"city": city}), "timestamp": earlier_ms} for name, city in CUSTOMERS.items())
        old.site.produce("customers", rows, {"partitioner": MURMUR2, "enable.idempotence": True})
        self.load.write_backlog(old.site, self.backlog_ms)
        # The grace covers the orders that a producer holds back while a node is down.
        old.site.sql(STATEMENTS + shop.statements("orders", "amount", LARGE, "5 MINUTES", self.rates))
        for query in old.site.queries().values():
            old.workers[0].wait_for(query["QUERY"], "RUNNING", "RUNNING", "RUNNING")
        assert any(topic.startswith("connect-sql-sales") and topic.endswith("repartition") for topic in old.site.topics()), old.site.topics()
        with self.load.running(old.site):
            self._go_on(old)
        self._count(old)

    def kill(self) -> None:
        with self.load.running(self.old.site):
            self.old.kill_in_turn(self.rounds, lambda: self._go_on(self.old))
        self._count(self.old)

    def restart_each(self) -> None:
        old = self.old
        with self.load.running(old.site):
            for node in old.brokers.nodes:
                node.stop()
                old.brokers.cluster.start_again([node])
                old.brokers.cluster.wait_until_whole()
                self._go_on(old)
            for worker in old.workers:
                worker.stop()
                worker.start()
                self._go_on(old)
        self._count(old)

    def restore(self) -> None:
        with self.load.abandoned(self.old.site):
            self.old.end_after_a_point(self.backups)
        new = self.new
        new.brokers.start()
        contains(new.brokers.tool("restore", "--from", str(self.backups)), "is stopped")
        new.brokers.cluster.wait_until_whole()
        start_services(new.site)
        new.site.until_state("STOPPED", *RESULTS)
        self.load.go_on_from([order for _, order in new.values("orders")])
        new.site.sql("RESUME ALL")
        self._count(new)
        with self.load.running(new.site):
            self._go_on(new)
        self._count(new)
        new.end()

    def _go_on(self, deployment: Deployment) -> None:
        """Waits until the join and the sum have committed more orders than were sent until now."""
        deployment.until_counted(dict.fromkeys(("SALES", "LOCATED"), self.load.sent - self.load.lost + 1))

    def _count(self, deployment: Deployment) -> None:
        """Waits until each result has as many orders as it should. It then reads all results anew, and compares them."""
        orders = self.load.acknowledged
        large = [(order["id"], order["customer"]) for order in orders if order["amount"] > LARGE]
        sales: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
        for order in orders:
            sales[order["product"]].update(TOTAL=order["amount"], ORDERS=1)
        deployment.until_counted({"SALES": len(orders), "LARGE": len(large), "LOCATED": len(orders)})
        equal(dict(deployment.values("SALES")), {product: dict(row) for product, row in sales.items()})
        _each_once("LARGE", [(row["ID"], key) for key, row in deployment.values("LARGE")], large)
        _each_once("LOCATED", [(row["ID"], key, row["CITY"]) for key, row in deployment.values("LOCATED")],
                   [(order["id"], order["customer"], CUSTOMERS[order["customer"]]) for order in orders])
        taxed = [shop.ShopOrder(order["made"], order["product"], order["amount"]) for order in orders]
        deployment.site.until_rows(shop.RESULT, shop.expected(taxed, LARGE, self.rates))


def _each_once(result: str, found: list[tuple[Any, ...]], wanted: list[tuple[Any, ...]]) -> None:
    lost = list(collections.Counter(wanted) - collections.Counter(found))
    extra = list(collections.Counter(found) - collections.Counter(wanted))
    assert not lost and not extra, f"{result} lacks {len(lost)} rows {lost[:5]}, and has {len(extra)} doubled or wrong rows {extra[:5]}"


def checks(folder: pathlib.Path, rounds: int) -> dict[str, Callable[[], None]]:
    story = KillStory(folder, rounds)
    return {"a sum that repartitions, a filter, a join and a chain of three queries run in two tasks each": story.begin,
            f"each order counts once after {rounds} kills of workers and of nodes": story.kill,
            "each order counts once after all nodes and workers were restarted one by one": story.restart_each,
            "the queries go on in an empty cluster that was restored from a point under load": story.restore}
