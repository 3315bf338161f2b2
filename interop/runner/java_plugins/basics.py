"""Plug-ins of each kind on one worker, and so in one JVM."""
import json
import os

from .. import cache, processes
from ..connect.worker import Settings, append, sink, source, wait_for_copy
from ..programs import xtask
from ..servers import Node
from ..waiting import until
from .site import IN_JAVA, NUMBERS, QUICK_RESTARTS, JavaWorker, numbers, records, wait_for_values

SAFE = {"config.providers": "safe", "config.providers.safe.class": "samples.Samples$Safe"}
SUFFIX = {"transforms": "s", "transforms.s.type": "samples.Samples$Suffix", "transforms.s.suffix": "!"}
BACKWARDS = {"value.converter": "samples.Samples$Backwards"}


def jar_equals_source() -> None:
    processes.output([*xtask(), "java", "--check"], within_s=900, env=os.environ | {"JAVA_TOOL_OPTIONS": " ".join(cache.QUICK_START)})


def connector(node: Node, worker: JavaWorker) -> None:
    listed = worker.call("GET", "/connector-plugins").body
    assert {"class": NUMBERS, "type": "source", "version": "7"} in listed, listed
    assert "end" in [key["name"] for key in worker.call("GET", f"/connector-plugins/{NUMBERS}/config").body]
    refused = worker.put("n", {"connector.class": NUMBERS, "topic": "n", "end": "x"})
    assert refused.status == 400 and "Invalid value x for configuration end" in refused.body["message"], refused
    assert worker.call("PUT", "/admin/loggers/samples", '{"level":"DEBUG"}').status == 200
    worker.configure("n", numbers("n", 20, {"late": "true"}))
    assert wait_for_values(node, "n", 20) == [str(number) for number in range(20)]
    worker.wait_for_log("a detail of the start")
    until("the topic is tracked", lambda: worker.call("GET", "/connectors/n/topics").body == {"n": {"topics": ["n"]}})
    until("the records are counted", lambda: 'source_record_write_total{connector="n",task="0"} 20' in worker.call("GET", "/metrics").body)
    assert worker.call("GET", "/connectors/n/status").body["type"] == "source"
    worker.call("PUT", "/connectors/n/pause")
    worker.wait_for("n", "PAUSED", "PAUSED")
    worker.call("PUT", "/connectors/n/stop")
    worker.wait_for("n", "STOPPED")
    stored = {"offsets": [{"partition": {"stream": "numbers"}, "offset": {"next": 20}}]}
    assert worker.call("GET", "/connectors/n/offsets").body == stored
    assert worker.call("PATCH", "/connectors/n/offsets", json.dumps(stored).replace("20", "18")).status == 200
    worker.call("PUT", "/connectors/n/resume")
    assert wait_for_values(node, "n", 22)[20:] == ["18", "19"]
    worker.call("PUT", "/connectors/n/stop")
    worker.wait_for("n", "STOPPED")
    assert worker.call("DELETE", "/connectors/n/offsets").status == 200
    assert worker.call("GET", "/connectors/n/offsets").body == {"offsets": []}
    worker.delete("n")


def steps(node: Node, worker: JavaWorker) -> None:
    lines, copy = worker.folder / "steps.in", worker.folder / "steps.out"
    lines.write_text("ab\nc\nbad\nde\n")
    refused = worker.put("steps", source(lines, "steps") | {"transforms": "s", "transforms.s.type": "samples.Samples$Suffix"})
    assert refused.status == 400 and 'configuration "transforms.s.suffix"' in refused.body["message"], refused
    only_short = {"predicates": "p", "predicates.p.type": "samples.Samples$IsShort", "transforms.s.predicate": "p"}
    node.tool("topics", "--create", "--topic", "steps", "--config", "message.timestamp.type=LogAppendTime")
    worker.configure("steps", source(lines, "steps") | SUFFIX | only_short | BACKWARDS)
    assert wait_for_values(node, "steps", 4) == ["ba", "!c", "dab", "ed"]
    node.tool("console-producer", "--topic", "steps", input_text="plain\n")
    outage = worker.folder / "outage"
    outage.write_text("away")
    letters = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "letters", "transforms.s.outage": str(outage),
               "errors.deadletterqueue.topic.replication.factor": "1", "errors.deadletterqueue.context.headers.enable": "true"}
    routed = {"transforms": "r,s", "transforms.r.type": "RegexRouter", "transforms.r.regex": ".+", "transforms.r.replacement": "other",
              "transforms.s.origin": "steps", "transforms.s.clock": "LogAppendTime"}
    worker.configure("steps-out", sink("steps", copy) | SUFFIX | routed | BACKWARDS | letters | QUICK_RESTARTS)
    until("the outage shows", lambda: "the service is away" in worker.trace("steps-out"))
    outage.unlink()
    wait_for_copy(copy, "ab!\nc!!\nde!\n")
    assert wait_for_values(node, "letters", 2) == ["dab", "plain"]
    reasons = [text for letter in records(node, "letters") for name, text in letter.headers if name == "__connect.errors.exception.message"]
    assert reasons == ["this text is bad", "the record has no direction"], reasons
    worker.delete("steps", "steps-out")


def providers(node: Node, worker: JavaWorker) -> None:
    secret, orders = worker.folder / "secret", worker.folder / "secret.orders"
    secret.write_text("hunter2-")
    refused = worker.put("hidden", numbers("hidden", 2, {"prefix": f"${{safe:{secret}:other}}"}))
    assert refused.status == 400 and "has no such key" in refused.body["message"], refused
    worker.configure("hidden", numbers("hidden", 2, {"prefix": f"${{safe:{secret}:text}}", "orders": str(orders)}))
    assert wait_for_values(node, "hidden", 2) == ["hunter2-0", "hunter2-1"]
    orders.write_text("throw")
    until("the task fails", lambda: "ordered to fail with [hidden]" in worker.trace("hidden"))
    worker.delete("hidden")
    assert "hunter2" not in worker.log.read_text() + str(records(node, "basics-"))
    lines, topic = worker.folder / "brief.in", worker.folder / "brief"
    append(lines, range(1))
    topic.write_text("brief-one")
    worker.configure("brief", source(lines, f"${{safe:{topic}:brief}}"))
    wait_for_values(node, "brief-one", 1)
    topic.write_text("brief-two")

    def has_moved() -> bool:
        append(lines, range(1))
        return "brief-two" in node.tool("topics", "--list")

    until("the connector has the new value", has_moved, pause_s=0.5)
    worker.delete("brief")


def sides(turns: int, node: Node, worker: JavaWorker) -> None:
    """Lines arrive while both connectors change sides. A clean stop commits, so no line comes twice either."""
    lines, copy = worker.folder / "sides.in", worker.folder / "sides.out"
    for turn in range(turns + 1):
        side: Settings = IN_JAVA if turn % 2 else {}
        append(lines, range(200 * turn, 200 * turn + 100))
        worker.configure("sides-in", source(lines, "sides") | side)
        worker.configure("sides-out", sink("sides", copy) | side)
        for name in ("sides-in", "sides-out"):
            _wait_for_side(worker, name, is_java=bool(side))
        append(lines, range(200 * turn + 100, 200 * turn + 200))
        wait_for_copy(copy, lines.read_text())
    worker.delete("sides-in", "sides-out")


def _wait_for_side(worker: JavaWorker, name: str, *, is_java: bool) -> None:
    """The version in the status tells the sides apart."""
    def has_changed() -> bool:
        tasks = worker.call("GET", f"/connectors/{name}/status").body.get("tasks")
        return bool(tasks) and tasks[0]["state"] == "RUNNING" and (tasks[0]["version"] == cache.release("connect")) == is_java

    until(f"{name} has changed sides", has_changed)
