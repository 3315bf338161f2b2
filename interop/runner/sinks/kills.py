"""The worker is killed while it writes, and a front of OpenSearch refuses requests and loses responses."""
import collections
import json
import random
import threading
import time
from typing import Any

from ..connect.kills import SHORTEST_SESSION
from ..connect.worker import Settings
from ..servers import Node
from ..waiting import until
from .opensearch import OpenSearch
from .service import Request, Response, Service, forward
from .services import DOCUMENTS
from .topics import AIVEN_HTTP, CONFLUENT_HTTP, ELASTIC, OPEN_SEARCH, SinkWorker, produce

PARTITIONS = 3
KEYS = 150
# The new worker joins its group sooner.
SESSION = SHORTEST_SESSION | {"session.timeout.ms": "1000", "offset.flush.interval.ms": "30"}


class Front:
    """Passes requests on to OpenSearch, and fails one of ten."""

    def __init__(self, server: OpenSearch) -> None:
        self.server = server
        self.writes = 0
        # The requests to /log, which OpenSearch does not get.
        self.log: list[Request] = []
        self.busy = 0
        self.lock = threading.Lock()

    def respond(self, request: Request) -> Response | None:
        fault = random.choices(["none", "429", "503", "lost"], [27, 1, 1, 1])[0] if request.method != "GET" else "none"
        if fault.isdigit():
            return Response(int(fault))
        with self.lock:
            self.writes += "_bulk" in request.target or "_doc" in request.target
            self.busy += 1
            if request.target == "/log":
                self.log.append(request)
        try:
            response = Response(200) if request.target == "/log" else forward(self.server.port, request)
        finally:
            with self.lock:
                self.busy -= 1
        return None if fault == "lost" else response


class Trial:
    """Sinks of one topic, in which keys are written and deleted."""

    def __init__(self, node: Node, topic: str, server: OpenSearch) -> None:
        self.node, self.topic, self.front = node, topic, Front(server)
        self.service = Service(self.front.respond)
        self.records: list[tuple[str, Any]] = []

    def run(self, sinks: dict[str, tuple[str, Settings]], rounds: int, records: int, requests: int) -> None:
        """Each round adds `records`, which need at least `requests`. Its kill comes after a random share of these."""
        self.node.create_topic(self.topic, PARTITIONS)
        with self.service, SinkWorker(self.node, self.topic, SESSION) as worker:
            for name, (kind, settings) in sinks.items():
                worker.sink(name, kind, {"topics": self.topic, "retry.backoff.ms": "5", "behavior.on.null.values": "delete"} | settings)
            for _ in range(rounds):
                self._write(records, random.randint(requests // 2, requests))
                time.sleep(random.uniform(0, 0.05))
                worker.kill()
                # A request that a server applies after those of the next worker is beyond the guarantee.
                until("the server has ended its requests", lambda: not self.front.busy, pause_s=0.01)
                worker.start()
            for name in sinks:
                worker.wait_for_commit(name, len(self.records))

    def newest(self) -> dict[str, Any]:
        return {key: value for key, value in dict(self.records).items() if value is not None}

    def merged(self) -> dict[str, Any]:
        documents: dict[str, Any] = {}
        for key, value in self.records:
            documents[key] = None if value is None else (documents.get(key) or {}) | value
        return {key: value for key, value in documents.items() if value is not None}

    def _write(self, count: int, requests: int) -> None:
        first = len(self.records)
        writes = self.front.writes
        for n in range(first, first + count):
            # The range of keys moves, so that a wrong document of any round stays to the end.
            key = f"k{first // 3 + random.randrange(min(KEYS, count))}"
            self.records.append((key, None if random.random() < 0.1 else {"n": n, f"f{n % 5}": n}))
        produce(self.node, self.topic, self.records[first:])
        until("the worker writes", lambda: self.front.writes >= writes + requests, pause_s=0.005)


def of_search(server: OpenSearch, rounds: int, node: Node) -> None:
    trial = Trial(node, "searched", server)

    def into(index: str) -> Settings:
        return {"connection.url": trial.service.url, "batch.size": "20", "transforms": "index", "transforms.index.type": "RegexRouter",
                "transforms.index.regex": ".*", "transforms.index.replacement": index}

    trial.run({"inserts": (ELASTIC, into("inserts")), "upserts": (OPEN_SEARCH, into("upserts") | {"index.write.method": "upsert"}),
               "places": (ELASTIC, into("places") | {"key.ignore": "true"})}, rounds, records=200, requests=20)
    assert server.documents("inserts") == trial.newest(), "a key lacks its newest document"
    assert server.documents("upserts") == trial.merged(), "a key lacks the sum of its upserts"
    numbers = sorted(document["n"] for document in server.documents("places").values())
    assert numbers == [value["n"] for _, value in trial.records if value], "a record is missing or has two documents"
    print(f"     {len(trial.records)} records, {len(trial.newest())} keys, {trial.front.writes} bulk requests")


def of_http(server: OpenSearch, rounds: int, node: Node) -> None:
    trial = Trial(node, "called", server)
    url = trial.service.url
    server.change("PUT", "/called", {"settings": {"translog.durability": "async"}})
    trial.run({"documents": (CONFLUENT_HTTP, DOCUMENTS | {"http.api.url": url + "/called/_doc/${key}"}),
               "log": (AIVEN_HTTP, {"http.url": url + "/log"})}, rounds, records=12, requests=12)
    assert server.documents("called") == trial.newest(), "a key lacks its newest document"
    bodies: dict[str, bytes] = {}
    ends: collections.Counter[str] = collections.Counter()
    for request in trial.front.log:
        key = request.headers["Idempotency-Key"]
        partition, _, offsets = key.rpartition(":")
        offset = int(offsets.partition("-")[0])
        assert offset <= ends[partition], f"{key} has come before an earlier record"
        ends[partition] = max(ends[partition], offset + 1)
        assert bodies.setdefault(key, request.body) == request.body, f"{key} stands for two records"
    assert len(bodies) == len(trial.records), "a record is missing"
    assert sorted(json.loads(body)["n"] for body in bodies.values() if body) == [value["n"] for _, value in trial.records if value]
    print(f"     {len(trial.records)} records, {len(trial.front.log) - len(bodies)} repeated with their keys")
