"""The search sink against OpenSearch."""
import json

from ..servers import Node
from .opensearch import OpenSearch
from .service import Request, Response, Service, forward
from .topics import ELASTIC, OPEN_SEARCH, SinkWorker, consume, dead_letters, produce

MALFORMED = 617


def thousand(server: OpenSearch, node: Node, name: str) -> None:
    """Makes an index of numbers, and a topic in which one record has a word instead."""
    server.change("PUT", f"/{name}", {"mappings": {"properties": {"n": {"type": "long"}}}})
    produce(node, name, ((f"k{n}", {"n": "many" if n == MALFORMED else n}) for n in range(1000)))


def check_thousand(server: OpenSearch, node: Node, name: str) -> None:
    assert server.documents(name) == {f"k{n}": {"n": n} for n in range(1000) if n != MALFORMED}
    (letter,) = consume(node, f"{name}-dead")
    assert f"errors.offset:{MALFORMED}," in letter and letter.endswith('{"n": "many"}'), letter
    assert "mapper_parsing_exception" in letter and "failed to parse field [n] of type [long]" in letter, letter


def one_malformed(server: OpenSearch, node: Node) -> None:
    thousand(server, node, "malformed")
    with SinkWorker(node, "malformed") as worker:
        settings = {"connection.url": server.url, "connection.compression": "true"}
        worker.sink("malformed", ELASTIC, settings)
        worker.wait_for_words("malformed", "FAILED", f"offset {MALFORMED} is refused: the index malformed returns status 400")
        worker.wait_for_commit("malformed", MALFORMED)
        worker.sink("malformed", ELASTIC, settings | dead_letters("malformed-dead"))
        worker.wait_for_commit("malformed", 1000)
        check_thousand(server, node, "malformed")
        server.call("PUT", "/malformed/_doc/k0?version=5000&version_type=external", {"n": 0})
        produce(node, "malformed", [("k0", {"n": 1})])
        worker.wait_for_commit("malformed", 1001)
        metrics = worker.call("GET", "/metrics").body
        assert 'search_version_conflicts_total{connector="malformed",task="0"} 1\n' in metrics, metrics


def waits(server: OpenSearch, node: Node) -> None:
    """The server is away, then busy, then its index is blocked and closed. The task never restarts."""
    is_busy = True

    def script(request: Request) -> Response:
        return Response(429) if is_busy else forward(server.port, request)

    front = Service(script)
    with SinkWorker(node, "waits") as worker:
        produce(node, "waits", [("a", {"n": 1})])
        worker.sink("waits", OPEN_SEARCH, {"connection.url": front.url, "retry.backoff.ms": "10"} | dead_letters("waits-dead"))
        worker.wait_for_words("waits", "RUNNING", f"{front.url} cannot be reached")
        with front:
            worker.wait_for_words("waits", "RUNNING", "responds with status 429")
            is_busy = False
            worker.wait_for_commit("waits", 1)
            server.change("PUT", "/waits/_settings", {"index.blocks.write": True})
            produce(node, "waits", [("b", {"n": 2})])
            worker.wait_for_words("waits", "RUNNING", "cluster_block_exception")
            server.change("POST", "/waits/_close")
            server.change("PUT", "/waits/_settings", {"index.blocks.write": False})
            worker.wait_for_words("waits", "RUNNING", "index_closed_exception")
            server.change("POST", "/waits/_open")
            worker.wait_for_commit("waits", 2)
        assert server.documents("waits") == {"a": {"n": 1}, "b": {"n": 2}} and consume(node, "waits-dead") == []
        assert worker.task("waits") == "RUNNING: "
        assert 'restarts_total{connector="waits",task="0"} 0\n' in worker.call("GET", "/metrics").body


def mappings(server: OpenSearch, node: Node) -> None:
    fields = [{"field": "n", "type": "int16"}, {"field": "text", "type": "string"},
              {"field": "at", "type": "int64", "name": "org.apache.kafka.connect.data.Timestamp"},
              {"field": "price", "type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}},
              {"field": "tags", "type": "map", "keys": {"type": "string"}, "values": {"type": "int32"}}]
    key = '"}} ../_all?q=*&\\ ü'
    text = "}\n" + json.dumps({"delete": {"_index": "mapped", "_id": key}}) + "\n\U0001f600"
    payload = {"n": 1, "text": text, "at": 1700000000000, "price": "BNI=", "tags": {"a": 1}}
    produce(node, "Mapped", [(key, {"schema": {"type": "struct", "fields": fields}, "payload": payload})])
    with SinkWorker(node, "mapped") as worker:
        worker.sink("Mapped", ELASTIC, {"connection.url": server.url, "value.converter.schemas.enable": "true"})
        worker.wait_for_commit("Mapped", 1)
    assert server.documents("mapped") == {key: payload | {"price": 12.34}}
    properties = server.call("GET", "/mapped/_mapping")["mapped"]["mappings"]["properties"]
    types = {name: field.get("type") for name, field in properties.items()}
    assert types == {"n": "short", "text": "text", "at": "date", "price": "double", "tags": None}, types


def streams(server: OpenSearch, node: Node) -> None:
    node.create_topic("events", 2)
    produce(node, "events", ((f"k{n}", {"user": f"u{n}"}) for n in range(10)))
    server.change("PUT", "/_index_template/logs", {"index_patterns": ["logs-*-*"], "data_stream": {}})
    sinks = {
        "open-events": (OPEN_SEARCH, {"data.stream.enabled": "true", "data.stream.prefix": "open", "data.stream.timestamp.field": "at"}),
        "logs-shop-events": (ELASTIC, {"data.stream.type": "LOGS", "data.stream.dataset": "shop", "key.ignore": "true"}),
        "current": (OPEN_SEARCH, {"existing.resource.type": "index_alias", "topic.to.existing.resource.mapping": "events:current",
                                  "routing.type": "value", "routing.type.record.value.path": "/user"}),
    }
    with SinkWorker(node, "streams") as worker:
        for name, (kind, settings) in sinks.items():
            worker.sink(name, kind, {"connection.url": server.url, "topics": "events"} | settings)
        worker.wait_for_words("current", "RUNNING", "current does not exist")
        server.change("PUT", "/events-1", {"aliases": {"current": {}}})
        for name in sinks:
            worker.wait_for_commit(name, 10)
            assert server.count(name) == 10, name
    assert {stream["name"] for stream in server.call("GET", "/_data_stream")["data_streams"]} == {"open-events", "logs-shop-events"}
    assert all(hit["_routing"] == hit["_source"]["user"] for hit in server.hits("events-1"))


def refusing_index(server: OpenSearch, node: Node) -> None:
    """The index first needs a routing, and then takes no unknown field."""
    server.change("PUT", "/strict-1", {"aliases": {"strict": {}}, "mappings": {"_routing": {"required": True}, "dynamic": "strict"}})
    produce(node, "strict", ((f"k{n}", {"n": n}) for n in range(50)))
    with SinkWorker(node, "strict") as worker:
        worker.sink("strict", ELASTIC, {"connection.url": server.url, "errors.tolerance": "all"})
        worker.wait_for_words("strict", "RUNNING", "routing_missing_exception")
        server.change("PUT", "/strict-1/_alias/strict", {"routing": "one"})
        worker.wait_for_words("strict", "RUNNING", "refuses every record of strict-0 from offset 0")
        server.change("PUT", "/strict-1/_mapping", {"dynamic": True, "_routing": {"required": True}})
        worker.wait_for_commit("strict", 50)
    assert server.count("strict") == 50


def deleted_by_hand(server: OpenSearch, node: Node) -> None:
    with SinkWorker(node, "hand") as worker:
        produce(node, "hand", [("a", {"n": 1})])
        worker.sink("hand", ELASTIC, {"connection.url": server.url})
        worker.wait_for_commit("hand", 1)
        server.call("DELETE", "/hand/_doc/a")
        produce(node, "hand", [("a", {"n": 2})])
        worker.wait_for_commit("hand", 2)
    assert server.documents("hand") == {"a": {"n": 2}}


def rollover(server: OpenSearch, node: Node) -> None:
    with SinkWorker(node, "rollover") as worker:
        for method, updated in (("insert", {"new": 2}), ("upsert", {"old": 1, "new": 2})):
            name = f"rolled-{method}"
            server.change("PUT", f"/{name}-000001", {"aliases": {name: {"is_write_index": True}}})
            produce(node, name, [("updated", {"old": 1}), ("deleted", {"old": 1})])
            worker.sink(name, ELASTIC, {"connection.url": server.url, "write.method": method, "behavior.on.null.values": "delete"})
            worker.wait_for_commit(name, 2)
            server.change("POST", f"/{name}/_rollover")
            produce(node, name, [("updated", {"new": 2}), ("deleted", None), ("added", {"new": 2})])
            worker.wait_for_commit(name, 5)
            assert server.documents(f"{name}-000001") == {"updated": updated}
            assert server.documents(f"{name}-000002") == {"added": {"new": 2}}
