"""librdkafka and the Java client are listed with their traffic, and their own metrics reach a collector (KIP-714)."""
import http.server
import importlib
import pathlib
import re
import threading
import urllib.request
from collections import defaultdict

from .. import cache, processes, registry
from ..expect import contains, equal
from ..monitoring.world import scrape
from ..servers import Node, free_ports
from ..tally import Tally
from ..waiting import until
from .wire import CHECKED, Connection, framed, request


class Collector(http.server.ThreadingHTTPServer):
    """Decodes exports with OpenTelemetry's own messages."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        cache.python_module("opentelemetry", "opentelemetry-proto==1.46.2")
        self.service = importlib.import_module("opentelemetry.proto.collector.metrics.v1.metrics_service_pb2")
        # The names of the metrics, by path, principal, client id and software.
        self.metrics: dict[str, set[str]] = defaultdict(set)
        threading.Thread(target=self.serve_forever, daemon=True).start()


class _Handler(http.server.BaseHTTPRequestHandler):
    server: Collector

    def do_POST(self) -> None:
        export = self.server.service.ExportMetricsServiceRequest.FromString(self.rfile.read(int(self.headers["Content-Length"])))
        for item in export.resource_metrics:
            labels = {pair.key: pair.value.string_value for pair in item.resource.attributes}
            sender = f"{self.path} {labels['principal']} {labels['client_id']} {labels['client_software_name']}"
            self.server.metrics[sender] |= {metric.name for scope in item.scope_metrics for metric in scope.metrics}
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        """Keeps the lane's output free of requests."""


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    """The part `clients`."""
    collector = Collector()
    metrics_port, registry_port = free_ports(2)
    node = Node(folder, registry.BROKER | {"ottla.http.listener": f"127.0.0.1:{metrics_port}",
                                           "schema.registry.listeners": f"http://127.0.0.1:{registry_port}"})
    node.start_new("ottla")
    node.create_topic("orders", 1, CHECKED)

    def without_collector() -> None:
        node.tool("client-metrics", "--alter", "--name", "shop", "--metrics", "org.apache.kafka.producer.", "--interval", "500",
                  "--match", "client_id=shop")
        contains(node.attempt("health", "--json").stdout, "telemetry-lost")
        node.stop()
        node.add_settings({"ottla.telemetry.endpoint": f"http://127.0.0.1:{collector.server_port}"})
        node.start("ottla")

    def reported(software: str, records: int) -> None:
        sender = f"/v1/metrics User:ANONYMOUS shop {software}"
        until("its metrics", lambda: "org.apache.kafka.producer.connection.creation.total" in collector.metrics[sender], lambda: collector.metrics)
        series = f'ottla_client_written_records_total{{principal="User:ANONYMOUS",client_id="shop",software="{software}",version="[0-9].*"}} (.*)'
        equal(re.findall(series, scrape(f"127.0.0.1:{metrics_port}")), [str(records)])

    def librdkafka() -> None:
        producers = [node.producer({"client.id": name}) for name in ("unselected", "shop")]
        for producer in producers:
            producer.produce("orders", None)
            producer.flush()
        reported("confluent-kafka-python", 1)
        equal(len(collector.metrics), 1)

    def java() -> None:
        until("the schema", lambda: registry.call(registry_port, "/subjects/orders-value/versions", {"schema": '"int"'})[0] == 200)
        output = processes.output([*cache.java_program(cache.INTEROP / "lanes" / "rules", "Checked"), node.address])
        contains(output, "InvalidRecordException: the value fails confluent.value.schema.validation, because the registry has no schema 9")
        reported("apache-kafka-java", 2)

    def other_names() -> None:
        node.create_topic("aliased", 1, CHECKED)
        node.create_topic("european", 1, CHECKED)
        alias = urllib.request.Request(f"http://127.0.0.1:{registry_port}/config/aliased-value", b'{"alias":"orders-value"}',
                                       {"Content-Type": "application/json"}, method="PUT")
        urllib.request.urlopen(alias).close()
        equal(registry.call(registry_port, "/subjects/:.eu:european-value/versions", {"schema": '"long"'})[1]["id"], 1)
        results = Connection(node.port).call(*(request(topic, [framed(1)]) for topic in ("aliased", "european")))
        equal([result.message for result in results], ["", ""])

    return bool(tally.check("a subscription without a collector is a finding", without_collector)
                and tally.check("librdkafka is listed, and sends its metrics if a subscription selects it", librdkafka)
                and tally.check("so does the Java client, which learns why the node's own registry refuses a record", java)
                and tally.check("a subject may be an alias, or lie in a context", other_names))
