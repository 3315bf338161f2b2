"""A worker and a database, with short ways to feed and to watch them."""
import json
from collections.abc import Callable, Sequence
from typing import Any

from ...connect.worker import Settings, Worker
from ...servers import Node
from ...waiting import until
from ..debezium import read_topics
from ..servers import Database, Postgres

JSON = "org.apache.kafka.connect.json.JsonConverter"
WORKER = {"key.converter": JSON, "value.converter": JSON, "session.timeout.ms": "6000"}
QUICK_RESTARTS = {"errors.restart.backoff.ms": "100", "errors.restart.backoff.max.ms": "1000"}
SINK, SOURCE = "io.confluent.connect.jdbc.JdbcSinkConnector", "io.confluent.connect.jdbc.JdbcSourceConnector"
CHANGES_SINK = "io.debezium.connector.jdbc.JdbcSinkConnector"

Rows = list[tuple[Any, ...]]


def login(database: Database) -> Settings:
    return {"connection.url": database.url, "connection.user": database.USER, "connection.password": database.PASSWORD} | QUICK_RESTARTS


def struct(**values: int | str | None) -> str:
    """Returns a struct for the JSON converter. A null is a string."""
    fields = [{"field": name, "type": "int32" if isinstance(value, int) else "string", "optional": True} for name, value in values.items()]
    return json.dumps({"schema": {"type": "struct", "fields": fields}, "payload": values})


class Bench:
    """Names of connectors and tables are given bare. Topics and groups get a prefix, because all benches share a broker."""

    def __init__(self, node: Node, database: Database, worker: Worker) -> None:
        self.node, self.database, self.worker = node, database, worker
        self.prefix = f"p{database.port}_"
        self.is_postgres = isinstance(database, Postgres)
        self.sql = database.sql

    def sink_settings(self, name: str) -> Settings:
        return {"connector.class": SINK, "topics": self.prefix + name, "table.name.format": name} | login(self.database)

    def sink(self, name: str, settings: Settings) -> None:
        self.worker.configure(self.prefix + name, self.sink_settings(name) | settings)

    def source(self, name: str, settings: Settings) -> None:
        tables = {"topic.prefix": self.prefix + name} if "query" in settings else {"topic.prefix": self.prefix, "table.whitelist": name}
        self.worker.configure(self.prefix + name, {"connector.class": SOURCE, "poll.interval.ms": "200"} | login(self.database) | tables | settings)

    def send(self, name: str, *records: tuple[int | str, str | None]) -> None:
        """Writes keys with their values. A number is the key's field `id`, and None is a tombstone."""
        lines = "".join(f"{struct(id=key) if isinstance(key, int) else key}\t{value or 'NULL'}\n" for key, value in records)
        self.node.tool("console-producer", "--topic", self.prefix + name,
                       "--reader-property", "parse.key=true", "--reader-property", "null.marker=NULL", input_text=lines)

    def values(self, name: str) -> list[Any]:
        return [record.value for record in read_topics(self.node, self.prefix + name).get(self.prefix + name, [])]

    def wait_for_values(self, name: str, count: int) -> list[Any]:
        until(f"{name} has {count} records", lambda: len(self.values(name)) >= count, lambda: (len(self.values(name)), self.status(name)), pause_s=0.5)
        return self.values(name)

    def rows(self, query: str) -> Rows | None:
        """Returns None while the table or a column is missing."""
        try:
            return self.sql(query)
        except self.database.driver().DatabaseError:
            return None

    def wait_for_rows(self, query: str, expected: Rows) -> None:
        until(f"{query} is {expected}", lambda: self.rows(query) == expected,
              lambda: (self.rows(query), self.worker.call("GET", "/connectors?expand=status").body), pause_s=0.2)

    def call(self, method: str, name: str, path: str = "", body: object = None) -> Any:
        response = self.worker.call(method, f"/connectors/{self.prefix}{name}{path}", json.dumps(body) if body else None)
        assert response.status < 300, response
        return response.body

    def status(self, name: str) -> str:
        return str(self.worker.call("GET", f"/connectors/{self.prefix}{name}/status").body)

    def fails_with(self, name: str, *texts: str) -> None:
        until(f"{name} fails with {texts}", lambda: all(text in self.status(name) for text in texts), lambda: self.status(name), pause_s=0.2)

    def stop(self, name: str) -> None:
        self.call("PUT", name, "/stop")
        self.worker.wait_for(self.prefix + name, "STOPPED")

    def validation(self, settings: Settings) -> Any:
        path = f"/connector-plugins/{settings['connector.class']}/config/validate"
        return self.worker.call("PUT", path, json.dumps(settings | {"name": "validated"})).body

    def errors(self, settings: Settings) -> dict[str, str]:
        """Returns the errors of a config by the names of their settings."""
        configs = self.validation(settings)["configs"]
        return {config["value"]["name"]: config["value"]["errors"][0] for config in configs if config["value"]["errors"]}


def on_bench(kind: type[Database], stories: Sequence[Callable[[Bench], None]]) -> Callable[[Node], None]:
    """Returns a check that runs stories on one server, each without the connectors of the others."""
    def check(node: Node) -> None:
        with kind(node.directory) as database, Worker(node, f"tables-{database.port}", WORKER) as worker:
            worker.start()
            for story in stories:
                try:
                    story(Bench(node, database, worker))
                except Exception as error:
                    raise RuntimeError(f"{story.__name__}: {error!r}") from error
                for name in worker.call("GET", "/connectors").body:
                    worker.call("DELETE", f"/connectors/{name}")

    return check
