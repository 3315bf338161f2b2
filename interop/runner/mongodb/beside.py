"""The built-in connectors beside the original under Apache Kafka's worker, which is started once."""
import json
from typing import Any

from ..connect.worker import Settings, Worker
from ..waiting import until
from . import sink_cases, source_cases
from .mongod import driver
from .rig import Rig, running, wait_for_token, with_original

# The turns in which the workers take over. Each has this many documents.
TURN = 50


def check(rig: Rig) -> None:
    began = rig.client.admin.command("hello")["operationTime"]
    source_cases.change(rig.client)
    for _, cases in sink_cases.groups().values():
        for topic, case in cases.items():
            rig.produce(topic, case.records)
    with Worker(rig.node, "cases") as worker:
        worker.start()
        run_cases(rig, worker, "ottla", began)
    with Worker(rig.node, "turns") as ours, Worker(rig.node, "turns", with_original()) as theirs:
        ours.start()
        running(ours, "out", rig.source("turns", "first", {"publish.full.document.only": "true", "poll.await.time.ms": "200"}))
        wait_for_token(ours, "out")
        running(ours, "in", rig.sink("turns", "turns.first", {"collection": "second"} | sink_cases.ids("Uuid")
                                     | {"document.id.strategy.overwrite.existing": "true"}))
        take_turn(rig, 0)
        ours.stop()
        theirs.start("kafka")
        take_turn(rig, 1)
        run_cases(rig, theirs, "kafka", began)
        theirs.stop()
        ours.start()
        take_turn(rig, 2)
    differences = compare_collections(rig) + compare_topics(rig)
    assert not differences, "\n".join(differences)


def take_turn(rig: Rig, turn: int) -> None:
    """The ids in the second collection are generated, so a record that is repeated anywhere shows."""
    end = (turn + 1) * TURN
    rig.client.turns.first.insert_many([{"n": n} for n in range(turn * TURN, end)])
    until("the last document has arrived", lambda: rig.client.turns.second.find_one({"n": end - 1}))
    assert sorted(document["n"] for document in rig.client.turns.second.find()) == list(range(end))


def run_cases(rig: Rig, worker: Worker, side: str, began: Any) -> None:
    sinks: dict[str, int] = {}
    for group, (settings, cases) in sink_cases.groups().items():
        overrides = {f"topic.override.{topic}.{name}": value for topic, case in cases.items() for name, value in case.settings.items()}
        worker.configure(f"{side}-{group}", rig.sink(side, ",".join(cases), settings | overrides))
        sinks[f"{side}-{group}"] = sum(len(case.records) for case in cases.values())
    start = json.dumps({"$timestamp": {"t": began.time, "i": began.inc}})
    for name, settings in source_cases.CASES.items():
        mode: Settings = {} if name.startswith("copy") else {"startup.mode": "timestamp", "startup.mode.timestamp.start.at.operation.time": start}
        own = {"topic.prefix": f"{side}.{name}", "errors.deadletterqueue.topic.name": f"{side}.{name}.dead", "poll.await.time.ms": "500"}
        worker.configure(f"{side}.{name}", rig.source(source_cases.DATABASE, "", mode | own | settings))
    for name, count in sinks.items():
        wait_for_sink(worker, name, count)
    for name in source_cases.CASES:
        wait_for_source(rig, worker, f"{side}.{name}")
    for name in [*sinks, *(f"{side}.{name}" for name in source_cases.CASES)]:
        worker.call("DELETE", f"/connectors/{name}")


def status(worker: Worker, name: str) -> Any:
    body = worker.call("GET", f"/connectors/{name}/status").body
    assert "FAILED" not in str(body), str(body)[:3000]
    return body


def wait_for_sink(worker: Worker, name: str, count: int) -> None:
    def committed() -> int:
        return sum(entry["offset"]["kafka_offset"] for entry in worker.call("GET", f"/connectors/{name}/offsets").body.get("offsets", []))

    until(f"{name} has committed all", lambda: status(worker, name) and committed() == count, lambda: status(worker, name), pause_s=0.5)


def wait_for_source(rig: Rig, worker: Worker, name: str) -> None:
    """Waits for the last change. The original copies collections side by side, so the others may still follow until it stops."""
    def is_done() -> bool:
        topics = [topic for topic in rig.topics() if topic.startswith((f"{name}.", f"{name}-watched"))]
        values = b"".join(record.value or b"" for topic in topics for record in rig.consume(topic))
        return source_cases.LAST.encode() in values and len(topics) >= (2 if "copy" in name else 1)

    until(f"{name} has written all", lambda: status(worker, name) and is_done(), lambda: status(worker, name), pause_s=0.5)


def compare_collections(rig: Rig) -> list[str]:
    ours, theirs = (contents(rig.client[side]) for side in ("ottla", "kafka"))
    assert len(theirs) > len(sink_cases.TEXT_CASES)
    return [f"{name}:\n  ours   {ours.get(name)}\n  theirs {theirs.get(name)}" for name in ours | theirs if ours.get(name) != theirs.get(name)]


def contents(database: Any) -> dict[str, list[str]]:
    """Returns the options and the documents of each collection, with only the types of generated values."""
    driver()
    import bson

    def text(name: str, document: dict[str, Any]) -> str:
        is_generated = name == "uuid" or (isinstance(document["_id"], bson.ObjectId) and document["_id"].generation_time.year > 2020)
        for field in {"_insertedTS", "_modifiedTS", *(["_id"] * is_generated)} & set(document):
            document[field] = type(document[field]).__name__
        # The server chooses the order of the fields in a time series.
        return str(bson.json_util.dumps(document, sort_keys=name.startswith("series"), json_options=bson.json_util.CANONICAL_JSON_OPTIONS))

    codec = bson.CodecOptions(datetime_conversion=bson.DatetimeConversion.DATETIME_MS)
    names = [name for name in database.list_collection_names() if not name.startswith(("system.", "ottla_"))]
    return {name: [str(database[name].options()), *sorted(text(name, found) for found in database.get_collection(name, codec).find())] for name in names}


def compare_topics(rig: Rig) -> list[str]:
    differences = []
    names = {topic.partition(".")[2] for topic in rig.topics() if topic.startswith(("ottla.", "kafka."))}
    assert len(names) > len(source_cases.CASES)
    for name in sorted(names):
        ours, theirs = rig.consume(f"ottla.{name}"), rig.consume(f"kafka.{name}")
        if ours != theirs:
            first = next((pair for pair in zip(ours, theirs, strict=False) if pair[0] != pair[1]), (len(ours), len(theirs)))
            differences.append(f"{name}:\n  ours   {first[0]}\n  theirs {first[1]}")
    return differences
