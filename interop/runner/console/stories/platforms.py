"""People work with connectors, schemas, dead letters and Streams applications."""
import re

from ...connect.worker import Worker, source
from ...processes import Process
from ...registry import Registry, running
from ...servers import Node, free_ports, write_properties
from ...site import kafka
from ...streams_groups import java
from ...waiting import until
from ..browser import Way
from ..shell import confirm, run, shown, tool
from ..stage import BROKER, PATIENCE_S, Stage, story

ORDER = '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}%s]}'


@story("an operator finds a failed connector, mends its config, and adds another", [Way.MOUSE, Way.NO_SCRIPT])
def _(stage: Stage) -> None:
    """In front of Apache Kafka, the worker is Java's too."""
    node = stage.ending.enter_context(running(Node(stage.folder / "broker", BROKER), stage.server))
    worker = stage.ending.enter_context(Worker(node, "shop"))
    worker.start(stage.server)
    url = stage.console_of(node, {"ottla.console.connect.url": f"http://{worker.id}", "ottla.console.connect.topic": "shop-config"})
    (lines, copy) = (stage.folder / "lines.txt", stage.folder / "copy.txt")
    lines.write_text("first\n")
    tool(node.address, "topics", "--create --topic lines")
    tool(node.address, "topics", "--create --topic more")
    worker.configure("in", source(lines, "lines"))
    worker.configure("out", {"connector.class": "FileStreamSink", "topics": "lines", "file": str(stage.folder / "<img>" / "hunter2"),
                             "database.password": "hunter2"})
    me = stage.visit(url, "/")
    me.sees("The connector out has failed")
    me.follow("Read its trace")
    me.sees("<img>/[hidden]")
    me.follow("Change the config…")
    me.fill("file", str(copy))
    me.fill("Settings without a field", "tasks.max=two")
    me.press("Save")
    me.sees("Nothing is saved.")
    me.lacks("hunter2")
    me.fill("tasks.max", "1")
    me.press("Save")
    me.lacks("hunter2")
    until("the copy has the line", lambda: copy.exists() and copy.read_text() == "first\n")
    assert worker.call("GET", "/connectors/out/config").body["database.password"] == "hunter2"
    me.sees(re.compile(r"lines-0\s+[1-9]"))
    me.press("Pause")
    worker.wait_for("out", "PAUSED", "PAUSED")
    run(re.sub(r"\bout\b", "in", shown(me)))
    worker.wait_for("in", "PAUSED", "PAUSED")
    me.sees("1 task, paused")
    me.press("Stop")
    worker.wait_for("out", "STOPPED")
    me.sees("0 tasks, stopped")
    me.follow("Change the offsets…")
    me.fill("Offsets", '{"offsets": [{"partition": {"kafka_topic": "lines", "kafka_partition": 0}, "offset": {"kafka_offset": 0}}]}')
    confirm(me, "out", "Change the offsets")
    me.sees(re.compile(r"lines-0\s+0"))
    me.follow("Reset the offsets…")
    confirm(me, "out", "Reset the offsets")
    me.sees("It has committed no offset yet.")
    me.press("Resume")
    worker.wait_for("out", "RUNNING", "RUNNING")
    until("the copy has the line again", lambda: copy.read_text() == "first\nfirst\n")
    me.press("Restart")
    me.follow("Connectors")
    me.follow("New connector…")
    me.follow("FileStreamSourceConnector")
    me.fill("name", "page")
    me.fill("topic", "more")
    me.fill("file", str(lines))
    me.press("Save")
    run(shown(me).replace("page", "tool"))
    for twin in ("page", "tool"):
        worker.wait_for(twin, "RUNNING", "RUNNING")
    me.follow("Delete…")
    confirm(me, "page", "Delete the connector")
    run(shown(me).replace("page", "tool"))
    until("both are gone", lambda: sorted(worker.call("GET", "/connectors").body) == ["in", "out"])
    worker.kill()
    me.open("/connectors")
    me.sees("Connect does not respond")


@story("a developer checks a schema, corrects it and registers it")
def _(stage: Stage) -> None:
    [port] = free_ports(1)
    if stage.server == "ottla":
        site = stage.site({"schema.registry.listeners": f"http://127.0.0.1:{port}"})
    else:
        site = stage.site(console={"ottla.console.schema.registry.url": f"http://127.0.0.1:{port}"})
        Registry(site.node, port)
    site.create_topic("orders")
    me = stage.visit(site.url, "/schemas")
    me.sees("The registry has no schema yet.")
    me.open("/topics/orders/schemas")
    me.follow("Register a schema")
    me.fill("Schema", ORDER % "")
    me.press("Check")
    me.press("Register")
    me.follow("New version…")
    me.fill("Schema", ORDER % ',{"name":"note","type":"string"}')
    me.press("Check")
    me.sees("does not accept this schema")
    me.fill("Schema", ORDER % ',{"name":"note","type":"string","default":"it\'s"}')
    me.press("Check")
    me.press("Register")
    me.sees('+ {"name": "note"')
    assert '"id":2' in run(shown(me).replace("orders-value", "copy-value"))
    me.follow("Compatibility…")
    me.choose("Compatibility", "FULL")
    me.press("Save")
    me.sees("must be able to read each other's data")
    assert "is FULL." in run(shown(me).replace("orders-value", "copy-value"))


@story("an operator sends dead letters back and moves the start of a queue")
def _(stage: Stage) -> None:
    site = stage.site({"share.coordinator.state.topic.num.partitions": "1"})
    address = site.node.address
    site.create_topic("jobs")
    site.create_topic("dlq.jobs", 1, "errors.deadletterqueue.group.enable=true")
    site.write("jobs", [{"value": "poison"}])
    tool(address, "configs", "--alter --group workers --add-config share.auto.offset.reset=earliest,errors.deadletterqueue.topic.name=dlq.jobs")
    me = stage.visit(site.url, "/groups")

    def reject(letters: int) -> None:
        tool(address, "console-share-consumer", "--group workers --topic jobs --max-messages 1 --reject")
        until("the letter is written", lambda: len(site.read("dlq.jobs")) == letters)

    reject(1)
    me.sees("workers")
    me.follow("workers")
    me.follow("Dead letters")
    confirm(me, "workers", "Send the records back")
    me.sees("1 record went back.")
    reject(2)
    assert "1 dead letter went back to jobs" in run(shown(me))
    assert [record.value() for record in site.read("jobs")] == [b"poison"] * 3
    me.follow("Move offsets…")
    me.press("Preview")
    run(shown(me))
    assert re.search(r"jobs +0 +0 ", tool(address, "share-groups", "--describe --group workers"))
    me.open("/groups/workers")
    me.sees("0 members")
    me.follow("Delete…")
    run(shown(me))
    assert "workers" not in tool(address, "share-groups", "--list")


def _word_count(stage: Stage, protocol: str, tool_of_groups: str) -> None:
    site = stage.site()
    address, file = site.node.address, stage.folder / "count.properties"
    site.create_topic("lines")
    site.create_topic("word-counts")
    site.write("lines", [{"value": "to be or not to be"}])
    settings = {"application.id": "count", "bootstrap.servers": address, "group.protocol": protocol, "commit.interval.ms": "300",
                "state.dir": str(stage.folder / "state")}
    write_properties(file, settings | ({"session.timeout.ms": "10000"} if protocol == "classic" else {}))
    instance = Process(java(file), file.with_suffix(".log"))
    me = stage.visit(site.url, "/streams")
    me.sees("1 application")
    me.follow("count")
    me.sees(re.compile(r"lag 0\b[\s\S]*lag 0\b"))
    me.sees("of changelog")
    me.page.screenshot(path=stage.folder / "topology.png")
    instance.stop()
    me.sees("No instance is running.")
    me.follow("Reset…")
    run(shown(me))
    until("its topics are gone", lambda: "count-" not in tool(address, "topics", "--list"))
    # The coordinator removes the offsets of deleted topics a moment later.
    admin, asked = kafka().admin.AdminClient(site.client), [kafka().ConsumerGroupTopicPartitions("count")]
    until("their offsets are gone", lambda: all(
        place.topic == "lines" for place in admin.list_consumer_group_offsets(asked)["count"].result(PATIENCE_S).topic_partitions))
    # The lag is the one record of the input.
    assert re.search(r"lines +0 +(0 +1 +)?1\b", tool(address, tool_of_groups, "--describe --group count"))


@story("an operator reads the topology of a streams group of Kafka Streams, and resets it in the shell", [Way.MOUSE])
def _(stage: Stage) -> None:
    _word_count(stage, "streams", "streams-groups")


@story("an operator reads the topics of a classic group of Kafka Streams, and resets it in the shell", [Way.MOUSE])
def _(stage: Stage) -> None:
    _word_count(stage, "classic", "consumer-groups")
