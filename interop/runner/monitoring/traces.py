"""Traces by OTLP, decoded with OpenTelemetry's own messages by a collector on loopback."""
import http.server
import importlib
import itertools
import pathlib
import re
import threading
import time
from typing import Any

from .. import cache, processes
from ..servers import Node, free_ports
from ..tally import Tally
from ..waiting import until
from .world import load, scrape

SERVER, ERROR = 2, 2


class Collector(http.server.ThreadingHTTPServer):
    """Keeps the spans that it gets. While `is_open` is not set, it takes requests and does not respond."""

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", port), _Handler)
        cache.python_module("opentelemetry", "opentelemetry-proto==1.46.2")
        self.service = importlib.import_module("opentelemetry.proto.collector.trace.v1.trace_service_pb2")
        self.exports: list[Any] = []
        self.heads: set[tuple[str, str, str]] = set()
        self.is_open = threading.Event()
        self.is_open.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def spans(self) -> list[Any]:
        """All spans so far."""
        return [span for export in self.exports for span in export.resource_spans[0].scope_spans[0].spans]


class _Handler(http.server.BaseHTTPRequestHandler):
    server: Collector

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.heads.add((self.path, self.headers["Content-Type"], self.headers["X-Team"]))
        export = self.server.service.ExportTraceServiceRequest.FromString(body)
        size = export.ByteSize()
        export.DiscardUnknownFields()
        assert export.ByteSize() == size, "a field is not one of OpenTelemetry's"
        if not self.server.is_open.is_set():
            self.server.is_open.wait()
            return
        self.server.exports.append(export)
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        """Keeps the lane's output free of requests."""


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    """The part `traces`."""
    port, metrics_port = free_ports(2)
    metrics = f"127.0.0.1:{metrics_port}"
    node = Node(folder, {"ottla.http.listener": metrics, "ottla.traces.endpoint": f"http://127.0.0.1:{port}/v1/traces",
                         "ottla.traces.per.second": "1000", "ottla.traces.headers": "X-Team=a=b"})
    node.start_new("ottla")
    node.tool("topics", "--create", "--topic", "orders", "--config", "max.message.bytes=1000")
    if not tally.check("a broker serves while its collector is down, and warns once", lambda: _down(node, metrics)):
        return False
    with Collector(port) as collector:
        return bool(tally.check("OpenTelemetry's messages decode the traces, whose stages fill their requests",
                                lambda: _decoded(node, collector))
                    and tally.check("a broker serves and stops while its collector hangs",
                                    lambda: _hanging(node, collector, metrics)))


def _count(metrics: str, outcome: str) -> int:
    return int(re.findall(rf'^ottla_traces_total{{outcome="{outcome}"}} (\d+)', scrape(metrics), re.MULTILINE)[0])


def _attributes(owner: Any) -> dict[str, Any]:
    return {pair.key: getattr(pair.value, pair.value.WhichOneof("value")) for pair in owner.attributes}


def _down(node: Node, metrics: str) -> None:
    with load(node.address, "orders", 1):
        until("several exports have failed", lambda: _count(metrics, "failed") > 15)
    assert node.log.read_text().count("traces are lost until the collector takes them") == 1, node.log_tail()


def _decoded(node: Node, collector: Collector) -> None:
    def requests(code: int) -> list[Any]:
        return [span for span in collector.spans() if span.name == "Produce" and span.status.code == code]

    client = node.producer()

    def write_both() -> bool:
        for size in (10, 2000):
            client.produce("orders", bytes(size))
            client.flush(30)
        return bool(requests(0) and requests(ERROR))

    until("a good and a refused request are traced", write_both)
    assert collector.heads == {("/v1/traces", "application/x-protobuf", "a=b")}, collector.heads
    resource = _attributes(collector.exports[0].resource_spans[0].resource)
    assert (resource["service.name"], resource["service.instance.id"]) == ("ottla", "1"), resource
    assert _attributes(requests(ERROR)[0])["error.type"] == "MESSAGE_TOO_LARGE"
    for request in requests(0):
        told = _attributes(request)
        assert (told["messaging.client.id"], told["messaging.destination.name"], request.kind) == ("shop", "orders", SERVER), told
        assert (len(request.trace_id), len(request.span_id)) == (16, 8) and abs(request.end_time_unix_nano / 1e9 - time.time()) < 600
        stages = [span for span in collector.spans() if span.parent_span_id == request.span_id and span.trace_id == request.trace_id]
        assert {"queue", "append", "send"} <= {stage.name for stage in stages} <= {"read", "queue", "append", "replicate", "send"}
        assert (stages[0].start_time_unix_nano, stages[-1].end_time_unix_nano) == (request.start_time_unix_nano, request.end_time_unix_nano)
        assert all(one.end_time_unix_nano == other.start_time_unix_nano for one, other in itertools.pairwise(stages)), stages


def _hanging(node: Node, collector: Collector, metrics: str) -> None:
    collector.is_open.clear()
    failed = _count(metrics, "failed")
    client = node.producer({"linger.ms": 0})
    delivered: list[object] = []

    def write() -> bool:
        for _ in range(20):
            client.produce("orders", b"x", on_delivery=lambda error, _: delivered.append(error))
            assert client.flush(30) == 0
        return _count(metrics, "failed") > failed

    try:
        until("an export has timed out", write)
        assert delivered and not any(delivered)
        node.stop()
    finally:
        collector.is_open.set()
