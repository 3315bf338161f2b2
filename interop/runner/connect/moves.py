"""A file is copied through a topic while workers of both kinds take turns."""
import json
import re

from ..servers import Node, write_properties
from ..waiting import until
from .worker import Settings, Worker, append, sink, source, wait_for_copy

JSON = "org.apache.kafka.connect.json.JsonConverter"
LINES = 1000


def copy_twice(node: Node) -> None:
    lines, copy = node.directory / "twice.in", node.directory / "twice.out"
    lines.touch()
    with Worker(node, "twice") as worker:
        worker.start()
        worker.configure("twice-in", source(lines, "twice"))
        worker.configure("twice-out", sink("twice", copy))
        append(lines, range(LINES))
        wait_for_copy(copy, lines.read_text())
        for method, route, status in (("PUT", "stop", 204), ("DELETE", "offsets", 200), ("PUT", "resume", 202)):
            response = worker.call(method, f"/connectors/twice-in/{route}")
            assert response.status == status, response
        wait_for_copy(copy, 2 * lines.read_text())
        metrics = worker.call("GET", "/metrics").body
        assert 'kafka_connect_connector_task_status{connector="twice-in",task="0",status="running"} 1' in metrics, metrics
        worker.stop()


def there_and_back(settings: Settings, node: Node) -> None:
    """Each kind goes on with the connectors, states and offsets that the other has written."""
    lines, copy, second_copy = (node.directory / f"move.{name}" for name in ("in", "out", "second"))
    settings = settings | {"value.converter": JSON, "session.timeout.ms": "30000"}
    append(lines, range(LINES))
    with Worker(node, "move", settings) as worker, Worker(node, "move", settings) as other:
        worker.start("kafka")
        worker.configure("move-in", source(lines, "move"))
        worker.configure("move-out", sink("move", copy))
        wait_for_copy(copy, lines.read_text())
        _is_refused(other, "ottla", "has members of another kind, such as Java workers")
        worker.stop()
        # Java's worker does not wait for the response to its LeaveGroup. Only Ottla's broker has these lines.
        until("Java's worker has left", lambda: "rebalance begins" not in (log := node.log.read_text())
              or re.search(r"group=connect-move generation=\d+ reason=a member has left", log))

        append(lines, range(LINES, 2 * LINES))
        worker.start("ottla")
        worker.configure("move-in", source(lines, "move") | {"errors.log.enable": "true"})
        worker.configure("move-second", sink("move", second_copy))
        worker.call("POST", "/connectors", json.dumps({"name": "idle", "config": sink("move", copy), "initial_state": "STOPPED"}))
        for file in (copy, second_copy):
            wait_for_copy(file, lines.read_text())
        _is_refused(other, "kafka", "InconsistentGroupProtocolException")
        worker.stop()

        append(lines, range(2 * LINES, 3 * LINES))
        worker.start("kafka")
        for file in (copy, second_copy):
            wait_for_copy(file, lines.read_text())
        worker.wait_for("move-in", "RUNNING", "RUNNING")
        worker.wait_for("idle", "STOPPED")


def _is_refused(worker: Worker, kind: str, reason: str) -> None:
    worker.launch(kind)
    until(f"{kind} logs why it is refused", lambda: reason in worker.log.read_text())
    assert kind == "kafka" or worker.running().wait() == 1
    worker.kill()


def standalone(kinds: tuple[str, ...], node: Node) -> None:
    lines, copy, offsets, first, second = (node.directory / f"alone.{name}" for name in ("in", "out", "offsets", "properties", "json"))
    write_properties(first, source(lines, "alone") | {"name": "alone-in"})
    second.write_text(json.dumps({"name": "alone-out", "config": sink("alone", copy)}))
    with Worker(node, "alone", {"offset.storage.file.filename": str(offsets), "offset.flush.interval.ms": "60000"}) as worker:
        for turn, kind in enumerate(kinds):
            append(lines, range(turn * LINES, (turn + 1) * LINES))
            worker.launch(kind, first, second)
            worker.wait_until_healthy()
            wait_for_copy(copy, lines.read_text())
            worker.stop()
