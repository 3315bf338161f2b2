"""A Connect worker as a process: Ottla's or Apache Kafka's, on the same properties file."""
import http.client
import json
import os
import pathlib
from typing import Any, NamedTuple, Self

from .. import cache
from ..processes import Process
from ..programs import ottla_binary
from ..servers import Node, free_ports, write_properties
from ..waiting import PATIENCE_S, until

STRINGS = "org.apache.kafka.connect.storage.StringConverter"

Settings = dict[str, str]


class Response(NamedTuple):
    status: int
    body: Any
    location: str | None = None


class Worker:
    """One worker of the group `connect-NAME`, on a port of its own. It is killed at the end of a `with` block."""

    def __init__(self, node: Node, name: str, settings: Settings | None = None) -> None:
        (self.port,) = free_ports(1)
        self.id = f"127.0.0.1:{self.port}"
        self.log: pathlib.Path = node.directory / f"{name}-{self.port}.log"
        self.properties = self.log.with_suffix(".properties")
        self.process: Process | None = None
        self.environment: Settings = {"OTTLA_LOG": "info"}
        self.headers: Settings = {}
        # Both kinds of workers offer the file connectors only if this path names them.
        plugins = node.directory / "connect-file"
        plugins.mkdir(exist_ok=True)
        lines = {
            "bootstrap.servers": node.address,
            "group.id": f"connect-{name}",
            "offset.storage.partitions": "3",
            "key.converter": STRINGS,
            "value.converter": STRINGS,
            "offset.flush.interval.ms": "500",
            "session.timeout.ms": "10000",
            "heartbeat.interval.ms": "300",
            "listeners": f"http://{self.id}",
            "plugin.discovery": "service_load",
            "plugin.path": str(plugins),
        }
        for store in ("config", "offset", "status"):
            lines |= {f"{store}.storage.topic": f"{name}-{store}", f"{store}.storage.replication.factor": "1"}
        write_properties(self.properties, lines | (settings or {}))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def launch(self, kind: str, *connectors: pathlib.Path) -> None:
        """Starts the process of `ottla`, `kafka` or `debezium`. With files of connectors it is a standalone worker."""
        mode = "standalone" if connectors else "distributed"
        main = f"org.apache.kafka.connect.cli.Connect{mode.title()}"
        if kind == "kafka":
            command = cache.java("platform", main)
        elif kind == "debezium":
            command = cache.java("debezium", main, options=["-Duser.timezone=UTC"])
        else:
            command = [ottla_binary(), f"connect-{mode}"]
        self.process = Process([*command, self.properties, *connectors], self.log, env=os.environ | self.environment)

    def start(self, kind: str = "ottla") -> None:
        """Starts the worker and returns when it has joined its group."""
        self.launch(kind)
        self.wait_until_healthy()

    def wait_until_healthy(self) -> None:
        self.running().until("the worker is healthy", lambda: self.call("GET", "/health").status == 200)

    def running(self) -> Process:
        assert self.process, "the worker was not started"
        return self.process

    def stop(self) -> None:
        code = self.running().stop()
        assert code in (0, 143), f"exit code {code} after SIGTERM"

    def kill(self) -> None:
        if self.process:
            self.process.kill()

    def call(self, method: str, path: str, body: str | None = None, content_type: str = "application/json") -> Response:
        """Returns the response of the REST interface, with the status 0 if there is none."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        try:
            connection.request(method, path, body.encode() if body else None, {"Content-Type": content_type} | self.headers)
            response = connection.getresponse()
            text = response.read().decode()
        except (OSError, http.client.HTTPException):
            return Response(0, None)
        finally:
            connection.close()
        is_json = text.startswith(("{", "["))
        return Response(response.status, json.loads(text) if is_json else text, response.getheader("Location"))

    def configure(self, name: str, settings: Settings) -> None:
        response = self.call("PUT", f"/connectors/{name}/config", json.dumps(settings))
        assert response.status in (200, 201), response

    def states(self, name: str) -> list[str]:
        """Returns the state of a connector, followed by those of its tasks."""
        status, body, _ = self.call("GET", f"/connectors/{name}/status")
        return [part["state"] for part in (body["connector"], *body["tasks"])] if status == 200 else []

    def trace(self, name: str) -> str:
        """Returns the traces of a connector and its tasks."""
        status, body, _ = self.call("GET", f"/connectors/{name}/status")
        return "".join(part.get("trace") or "" for part in (body["connector"], *body["tasks"])) if status == 200 else ""

    def wait_for(self, name: str, *states: str) -> None:
        until(f"{name} is {states}", lambda: self.states(name) == list(states),
              lambda: self.call("GET", f"/connectors/{name}/status").body)


def source(file: pathlib.Path, topic: str) -> Settings:
    return {"connector.class": "FileStreamSource", "file": str(file), "topic": topic}


def sink(topic: str, file: pathlib.Path) -> Settings:
    return {"connector.class": "FileStreamSink", "file": str(file), "topics": topic}


def append(file: pathlib.Path, numbers: range) -> None:
    with file.open("a") as lines:
        lines.writelines(f"{number}\n" for number in numbers)


def size(file: pathlib.Path) -> int:
    return file.stat().st_size if file.exists() else 0


def wait_for_copy(file: pathlib.Path, expected: str) -> None:
    until(f"{file.name} is complete", lambda: size(file) >= len(expected), lambda: f"{size(file)} of {len(expected)} bytes")
    assert file.read_text() == expected, f"{file} has other lines than its source"
