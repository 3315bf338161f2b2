"""The three kinds of servers that have a binlog, a config for each, and the steps that their checks share."""
import pathlib
import time
from collections.abc import Callable

from ...connect.worker import Settings
from ...servers import Node
from ...waiting import until
from ..debezium import JSON, ChangesWorker, Topics, read_topics, wait_for_topics
from ..servers import MariaDb, MySql

GTIDS = {"gtid_mode": "ON", "enforce_gtid_consistency": "ON"}

Server = Callable[[pathlib.Path, Settings], MySql]

SERVERS: dict[str, Server] = {
    "MySQL with GTIDs": lambda logs, settings: MySql(logs, GTIDS | settings),
    "MySQL without GTIDs": MySql,
    "MariaDB": MariaDb,
}


def config(node: Node, db: MySql, prefix: str, server_id: int = 1000) -> Settings:
    """Returns the config that Debezium's manual begins with."""
    connector = "mariadb.MariaDbConnector" if isinstance(db, MariaDb) else "mysql.MySqlConnector"
    return {
        "connector.class": f"io.debezium.connector.{connector}",
        "database.hostname": "127.0.0.1",
        "database.port": str(db.port),
        "database.user": db.USER,
        "database.password": db.PASSWORD,
        "database.server.id": str(server_id),
        "database.include.list": db.DATABASE,
        "topic.prefix": prefix,
        "schema.history.internal.kafka.bootstrap.servers": node.address,
        "schema.history.internal.kafka.topic": f"history-{prefix}",
    }


def plain_config(node: Node, db: MySql, prefix: str, server_id: int = 1000) -> Settings:
    """Returns a config whose records have no schemas."""
    converters = {"key.converter": JSON, "value.converter": JSON}
    return config(node, db, prefix, server_id) | converters | {f"{name}.schemas.enable": "false" for name in converters}


def finish(node: Node, worker: ChangesWorker, db: MySql, prefix: str, table: str = "end") -> Topics:
    """Writes a last change, and returns the topics by the names of their tables once that has arrived."""
    mark = time.monotonic_ns()
    db.sql(f"create table if not exists `{table}` (id bigint primary key); insert into `{table}` values ({mark})")
    start = f"{prefix}.{db.DATABASE}."
    wait_for_topics(node, start + table, lambda topics: any(record.key == {"id": mark} for record in topics.get(start + table, [])),
                    lambda: worker.trace(prefix))
    return {name.removeprefix(start): records for name, records in read_topics(node, start).items()}


def wait_until_streaming(worker: ChangesWorker, name: str) -> None:
    until(f"{name} has no snapshot left", lambda: (offset := worker.offset(name)) and "snapshot" not in offset, lambda: worker.trace(name))


def wait_for_trace(worker: ChangesWorker, name: str, words: str) -> None:
    until(f"{name} fails with {words}", lambda: words in worker.trace(name), lambda: worker.call("GET", f"/connectors/{name}/status").body)


def stop(worker: ChangesWorker, name: str) -> None:
    assert worker.call("PUT", f"/connectors/{name}/stop").status == 204
    worker.wait_for(name, "STOPPED")


def resume(worker: ChangesWorker, name: str, settings: Settings | None = None) -> None:
    if settings:
        worker.configure(name, settings)
    assert worker.call("PUT", f"/connectors/{name}/resume").status == 202


def numbers(count: int) -> str:
    """Returns a derived table whose column `n` counts from 0."""
    digits = "(" + " union all ".join(f"select {digit} d" for digit in range(10)) + ")"
    places = range(len(str(count - 1)))
    number = " + ".join(f"{10 ** place} * t{place}.d" for place in places)
    return f"(select {number} n from {', '.join(f'{digits} t{place}' for place in places)} having n < {count} order by n) numbers"
