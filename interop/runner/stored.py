"""The lane `stored`: a directory that commit 50bcc9b wrote opens with its schemas, its queue and its connectors.

`interop/stored/platform.tar.xz` has the directory as kill -9 left it, and `schemas.json` with each registration and the
answers of that release. Of the ten records in `jobs`, the share group `workers` has accepted four. The connector `lines` has
read the three lines of `lines.txt`, and the connector `idle` is paused.
"""
import contextlib
import json
import pathlib
import tarfile
from collections.abc import Iterator

from . import cache, processes
from .processes import Process
from .programs import ottla_binary
from .registry import call
from .servers import Node, free_ports, write_properties
from .tally import Tally
from .waiting import until

ARCHIVE = cache.INTEROP / "stored" / "platform.tar.xz"
BROKER = {"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1", "log.retention.ms": "-1",
          "share.coordinator.state.topic.num.partitions": "1", "log.index.size.max.bytes": "1024", "ottla.http.listener": ""}
CONVERTER = "org.apache.kafka.connect.storage.StringConverter"


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    """Starts the broker with its registry on the directory, and checks each part."""
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(folder, filter="data")
    registry, = free_ports(1)
    node = Node(folder, BROKER | {"schema.registry.listeners": f"http://127.0.0.1:{registry}"})
    node.start("ottla")
    return all([tally.check("stored schemas are served, found and not registered twice", lambda: _schemas(folder, registry)),
                tally.check("a share group gets only the records that it has not accepted", lambda: _queue(node)),
                tally.check("connectors keep their configs, states and offsets", lambda: _connectors(node))])


def _schemas(folder: pathlib.Path, port: int) -> None:
    until("the registry", lambda: call(port, "/subjects")[0] == 200)
    for case in json.loads((folder / "schemas.json").read_text()):
        stored = case["stored"]
        subject = f"/subjects/{stored['subject']}"
        served = call(port, f"{subject}/versions/{stored['version']}")
        assert served == (200, stored), f"{stored} is served as {served}"
        for request in (case["request"], case["request"] | {"schema": stored["schema"]}):
            for path in (subject, f"{subject}/versions"):
                status, found = call(port, path + case["query"], request)
                assert status == 200 and found["id"] == stored["id"], f"POST {path} with {request} gives {found}, not id {stored['id']}"


def _queue(node: Node) -> None:
    lines = _tool(node, "console-share-consumer", "--topic", "jobs", "--group", "workers", "--max-messages", "6")
    assert lines == [f"job {number}" for number in range(4, 10)], lines


def _connectors(node: Node) -> None:
    with (node.directory / "lines.txt").open("a") as file:
        file.write("line 3\n")
    with _worker(node) as port:
        lines = _tool(node, "console-consumer", "--topic", "lines", "--from-beginning", "--max-messages", "4")
        assert lines == [f"line {number}" for number in range(4)], lines
        until("the paused connector", lambda: call(port, "/connectors/idle/status")[1].get("connector", {}).get("state") == "PAUSED")
        assert call(port, "/connectors/idle/config")[1]["topics"] == "lines"


def _tool(node: Node, *words: str) -> list[str]:
    return node.tool(*words, "--timeout-ms", "90000").splitlines()


@contextlib.contextmanager
def _worker(node: Node) -> Iterator[int]:
    """Runs a worker on Connect's topics, and yields its port."""
    port, = free_ports(1)
    settings = {"bootstrap.servers": node.address, "listeners": f"http://127.0.0.1:{port}", "group.id": "connect",
                "plugin.path": "connect-file", "key.converter": CONVERTER, "value.converter": CONVERTER}
    for topic in ("config", "offset", "status"):
        settings |= {f"{topic}.storage.topic": f"connect-{topic}", f"{topic}.storage.replication.factor": "1"}
    write_properties(node.directory / "worker.properties", settings)
    with Process([ottla_binary(), "connect-distributed", "worker.properties"], node.directory / "worker.log", cwd=node.directory) as worker:
        worker.until("the worker is healthy", lambda: call(port, "/health")[0] == 200)
        yield port
