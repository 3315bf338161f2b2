"""The broker's schema check against a registry that is slow, down, or asked for ids that it lacks."""
import functools
import http.server
import json
import pathlib
import threading
import time

from .. import processes
from ..expect import contains, equal
from ..servers import Node
from ..tally import Tally
from ..waiting import until
from .wire import CHECKED, Connection, framed, request

INVALID_RECORD = 87
NOT_ENOUGH_REPLICAS = 19
FAILED_LOOKUPS_PER_S = 20


class Registry(http.server.ThreadingHTTPServer):
    """Has the subjects of some ids. It holds its responses while `is_open` is not set."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.subjects = {1: ["orders-value"], 2: ["orders-value"], 3: ["orders-value"], 4: ["other-value"]}
        self.lookups: list[int] = []
        self.is_down = False
        self.is_open = threading.Event()
        self.is_open.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()


class _Handler(http.server.BaseHTTPRequestHandler):
    server: Registry

    def do_GET(self) -> None:
        schema_id = int(self.path.split("/")[3]) if self.path.startswith("/schemas/ids/") else 0
        self.server.lookups.append(schema_id)
        self.server.is_open.wait()
        # Like Karapace, it has no route that lists only the subjects.
        has_route = self.path.partition("?")[0].endswith("/versions")
        subjects = [{"subject": name, "version": 1} for name in self.server.subjects.get(schema_id, []) if has_route]
        body = b"" if self.server.is_down else json.dumps(subjects or {"error_code": 40403, "message": "Schema not found"}).encode()
        self.send_response(503 if self.server.is_down else 200 if subjects else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        """Keeps the lane's output free of requests."""


def _order(schema_id: int, sequence: int = -1) -> bytes:
    return request("orders", [framed(schema_id)], sequence=sequence)


def _refusals(node: Node, registry: Registry) -> None:
    connection = Connection(node.port)
    for bad, reason in [(b"{}", "does not begin with a schema id"), (b"", "does not begin with a schema id"),
                        (framed(4), "schema 4 is not registered under the subject orders-value"), (framed(5), "has no schema 5")]:
        for is_compressed in (False, True):
            [result] = connection.call(request("orders", [framed(1), bad, None, bad], is_compressed=is_compressed))
            equal(result[:3], (INVALID_RECORD, -1, [1, 3]))
            contains(result.message, reason)
    registry.subjects[5] = ["orders-value"]
    equal(connection.call(request("orders", [framed(5), None, framed(1)]))[0][:2], (0, 0))


def _slow_lookup(node: Node, registry: Registry) -> None:
    waiting = Connection(node.port)
    registry.is_open.clear()
    waiting.socket.sendall(_order(2) + _order(1))
    until("the lookup", lambda: 2 in registry.lookups, pause_s=0.005)
    [other] = Connection(node.port).call(_order(1))
    registry.is_open.set()
    equal([waiting.result().offset, waiting.result().offset], [other.offset + 1, other.offset + 2])


def _outage(node: Node, registry: Registry) -> None:
    connection = Connection(node.port)
    registry.is_down = True
    for _ in range(3):
        results = connection.call(_order(3, sequence=0), _order(1, sequence=1), _order(1))
        equal([result.code for result in results], [NOT_ENOUGH_REPLICAS, NOT_ENOUGH_REPLICAS, 0])
    contains(node.attempt("health", "--json").stdout, "schema-check-stopped")
    registry.is_down = False
    until("the first batch is stored", lambda: connection.call(_order(3, sequence=0))[0].code == 0)
    equal(connection.call(_order(1, sequence=1))[0].offset, results[2].offset + 2)


def _invented_ids(node: Node, registry: Registry) -> None:
    began = time.monotonic()
    registry.lookups.clear()
    connections = [Connection(node.port) for _ in range(15)]
    for number, connection in enumerate(connections, 1):
        connection.socket.sendall(request("orders", [framed(1000 * number + index) for index in range(100)]))
    assert all(connection.result().code in (INVALID_RECORD, NOT_ENOUGH_REPLICAS) for connection in connections)
    invented = sum(schema_id >= 1000 for schema_id in registry.lookups)
    assert invented <= min(2 * len(connections), 1 + FAILED_LOOKUPS_PER_S * (time.monotonic() - began)), invented


CHECKS = {
    "bad records are named with their reason, tombstones pass, and a new schema passes at once": _refusals,
    "a lookup holds back the later batches of its connection, and no others": _slow_lookup,
    "without the registry known ids pass, others are retried in their order, and health says so": _outage,
    "invented ids do not flood the registry": _invented_ids,
}


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    """The part `schemas`."""
    registry = Registry()
    node = Node(folder, {"confluent.schema.registry.url": registry.url})
    node.start_new("ottla")
    node.create_topic("orders", 1, CHECKED)
    until("the partition has its leader", lambda: node.ends("orders"))
    return all(tally.check(name, functools.partial(check, node, registry)) for name, check in CHECKS.items())
