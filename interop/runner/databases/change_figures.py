"""The lane `databases-figures`: Ottla's PostgreSQL connector beside Debezium in Apache Kafka's worker. The broker is Ottla for both."""
import argparse
import pathlib
import time

from .. import comparison, processes
from ..connect import BROKER
from ..expect import equal
from ..servers import Node
from ..tally import Tally
from ..waiting import until
from .debezium import ChangesWorker, read_topics
from .servers import Postgres
from .writers import connector, fill, topic_prefix

ROWS = 200_000
TRANSACTION_ROWS = 1000
CONNECTOR = "shop"
# Both workers write in transactions, with the same batches. The intervals are Kafka's defaults.
WORKER = {"heartbeat.interval.ms": "3000", "offset.flush.interval.ms": "60000", "exactly.once.source.support": "enabled",
          "producer.batch.size": "65536", "producer.linger.ms": "5"}
# The records of a long warm-up must leave the disk.
TOPIC = (f"segment.bytes={64 << 20}", "file.delete.delay.ms=0")


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Only wrong records fail."""
    rows = options.records or ROWS
    return tally.check("both connectors write each change once", lambda: comparison.print_table(rows, {
        "Ottla": _measure("ottla", folder / "ottla", rows), "Debezium": _measure("debezium", folder / "debezium", rows)}))


@processes.scope()
def _measure(kind: str, folder: pathlib.Path, rows: int) -> comparison.RunFigures:
    """Each side gets a new database and a new broker."""
    node = Node(folder, BROKER | {"log.retention.check.interval.ms": "5000"})
    node.start_new("ottla")
    with Postgres(folder) as database, ChangesWorker(node, kind, WORKER) as worker:
        table = CapturedTable(node, database, rows)
        worker.start(kind)
        worker.configure(CONNECTOR, connector(database, CONNECTOR) | {"snapshot.mode": "no_data"})
        until("the connector reads its slot", lambda: database.sql("select 1 from pg_stat_replication where state = 'streaming'"),
              lambda: worker.trace(CONNECTOR))
        figures = comparison.measure(kind, "updates", {"worker": worker.running().pid, "broker": node.running().pid}, table.update)
        table.check_last_update()
    return figures


class CapturedTable:
    """A table of three columns, and the topic of its changes."""

    def __init__(self, node: Node, database: Postgres, rows: int) -> None:
        self.node = node
        self.database = database
        self.rows = rows
        self.version = 0
        self.topic = f"{topic_prefix(database, CONNECTOR)}items"
        fill(database, "items", rows)
        node.create_topic(self.topic, 1, *TOPIC)

    def update(self) -> float:
        """Changes each row, and returns the seconds until the topic has the changes. The topic keeps only these changes."""
        self.node.delete_records(self.topic)
        self.version += 1
        began = time.monotonic()
        for low in range(1, self.rows, TRANSACTION_ROWS):
            self.database.sql(f"update items set version = {self.version} where id >= {low} and id < {low + TRANSACTION_ROWS}")
        # The markers of transactions have offsets too, so only the last record shows that the topic is complete.
        self.database.sql(f"update items set version = {self.version} where id = 0")
        until("the last change is committed", lambda: f'"id":0,"version":{self.version},' in self._last_record(), self._last_record, pause_s=0.1)
        return time.monotonic() - began

    def check_last_update(self) -> None:
        changes = [record.value for record in read_topics(self.node, self.topic)[self.topic]]
        equal({change["op"] for change in changes}, {"u"})
        equal(sorted(tuple(change["after"].values()) for change in changes), self.database.sql("select * from items order by id"))

    def _last_record(self) -> str:
        return self.node.tool("consume", self.topic, "--last", "1", "--format", "raw")
