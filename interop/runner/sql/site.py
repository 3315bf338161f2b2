"""A cluster with Connect workers, and the statements that a user types at it."""
import json
import pathlib
import subprocess
from collections.abc import Iterable
from typing import Any

from ..connect.worker import Settings, Worker
from ..registry import call
from ..servers import Node, free_ports
from ..site import Site
from ..waiting import until

Row = dict[str, Any]

BROKER = {"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
          "log.retention.ms": "-1", "ottla.http.listener": ""}
# The workers of a lane are the group `connect-connect`. `ottla health` finds their status topic by its name.
WORKERS = "connect"
# librdkafka's name for the partitioner of Java's producer.
MURMUR2 = "murmur2_random"


class SqlSite(Site):
    """Brokers, the port of their registry if they have one, and the workers that run stored queries."""

    def __init__(self, address: str, workers: list[Worker], registry_port: int | None = None) -> None:
        super().__init__(address)
        self.workers = workers
        self.registry_port = registry_port

    @property
    def registry(self) -> list[str]:
        """The option that names the registry."""
        return ["--registry", f"http://127.0.0.1:{self.registry_port}"] if self.registry_port else []

    def try_sql(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Runs `ottla sql`, which may fail."""
        return self.attempt("sql", *self.registry, "--connect", f"http://{self.workers[0].id}", "--json", *words)

    def sql(self, *words: str) -> list[Row]:
        """Returns the rows of statements that have to succeed."""
        done = self.try_sql(*words)
        assert done.returncode == 0, f"{words}: exit code {done.returncode}: {done.stderr}"
        return [json.loads(line) for line in done.stdout.splitlines()]

    def refused(self, *words: str) -> str:
        """Returns the error of statements that have to fail."""
        done = self.try_sql(*words)
        assert done.returncode == 1, f"{words}: exit code {done.returncode}: {done.stdout}{done.stderr}"
        return done.stderr

    def queries(self) -> dict[str, Row]:
        """Returns the rows of `SHOW QUERIES` by the name of their result."""
        return {row["RESULT"]: row for row in self.sql("SHOW QUERIES")}

    def until_state(self, state: str, *results: str) -> None:
        def has_state() -> bool:
            queries = self.queries()
            return all(queries[result]["STATE"] == state for result in results)

        until(f"{', '.join(results)}: {state}", has_state, self.queries)

    def pause(self, result: str) -> str:
        """Returns the name of the query when its task has paused. `SHOW QUERIES` says PAUSED before that."""
        self.sql(f"PAUSE {result}")
        name: str = self.queries()[result]["QUERY"]
        until(f"the task of {name} has paused", lambda: self.workers[0].call("GET", f"/connectors/{name}/tasks/0/status").body["state"] == "PAUSED")
        return name

    def until_rows(self, select: str, wanted: Iterable[tuple[Any, ...]]) -> None:
        """Waits until a bare query over the result of a stored one returns exactly these rows, in any order."""
        expected = ordered(wanted)
        until(f"{select} returns {expected}, and not", lambda: self.rows(select) == expected,
              lambda: f"{self.rows(select)} {self.queries()}", within_s=90)

    def rows(self, select: str) -> list[tuple[Any, ...]]:
        return ordered(tuple(row.values()) for row in self.sql(select))

    def topics(self) -> list[str]:
        return sorted(self.tool("topics", "--list").split())

    def groups(self) -> list[str]:
        return sorted(line.split()[0] for line in self.tool("groups", "--list").splitlines()[1:] if line.strip())

    def subjects(self) -> list[str]:
        assert self.registry_port, "the site has no registry"
        status, names = call(self.registry_port, "/subjects")
        assert status == 200, names
        return sorted(names)


def ordered(rows: Iterable[tuple[Any, ...]]) -> list[tuple[Any, ...]]:
    """Sorts rows, with null before each value of its column."""
    return sorted(rows, key=lambda row: [(value is not None, value) for value in row])


def single_node(folder: pathlib.Path, settings: Settings | None = None) -> tuple[Node, SqlSite]:
    """Returns a node with a registry, and its site with one worker. Neither has been started."""
    (port,) = free_ports(1)
    url = f"http://127.0.0.1:{port}"
    node = Node(folder, BROKER | {"schema.registry.listeners": url} | (settings or {}))
    worker = Worker(node, WORKERS, {"value.converter.schema.registry.url": url, "ottla.state.dir": str(folder),
                                    "offset.storage.partitions": "1", "status.storage.partitions": "1"})
    return node, SqlSite(node.address, [worker], port)


def start_services(site: SqlSite) -> None:
    """Starts the workers, and waits for them and for the registry."""
    for worker in site.workers:
        worker.launch("ottla")
    for worker in site.workers:
        worker.wait_until_healthy()
    if port := site.registry_port:
        until("the registry", lambda: call(port, "/subjects")[0] == 200)
