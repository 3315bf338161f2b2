"""Debezium as the judge: Apache's Connect worker with its connectors, and the comparison of topics record by record."""
import json
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from .. import cache, processes
from ..connect.worker import Settings, Worker
from ..servers import Node
from ..waiting import until

JSON = "org.apache.kafka.connect.json.JsonConverter"
RECORDINGS = cache.INTEROP / "databases"

# Times and positions differ between two runs of one workload. Only their types are compared.
MOVING = {"ts_ms", "ts_us", "ts_ns"}
MOVING_IN_SOURCE = MOVING | {"version", "sequence", "txId", "lsn", "xmin", "origin_lsn", "server_id", "gtid", "file", "pos", "thread"}
MOVING_HEADERS = {"__debezium.context.runId"}
# Debezium writes null for some unchanged large values, and Ottla adds a header that says so.
OWN_HEADERS = "__ottla.unavailable."


class Record(NamedTuple):
    """Key and value are parsed JSON. Headers are texts."""
    key: Any
    value: Any
    headers: list[list[str | None]]


Topics = dict[str, list[Record]]


class ChangesWorker(Worker):
    """A worker with JSON converters that starts as `ottla` or as `debezium`."""

    def __init__(self, node: Node, name: str, settings: Settings | None = None) -> None:
        super().__init__(node, name, {"key.converter": JSON, "value.converter": JSON} | (settings or {}))

    def offset(self, name: str) -> dict[str, Any]:
        """Returns the stored offset of a connector with one source partition; it is empty if there is none."""
        status, body, _ = self.call("GET", f"/connectors/{name}/offsets")
        return dict(body["offsets"][0]["offset"]) if status == 200 and body["offsets"] else {}


def read_topics(node: Node, prefix: str) -> Topics:
    """Returns the committed records of all topics whose names begin with `prefix`, in order within each partition."""
    program = cache.python_program("librdkafka", cache.INTEROP / "lanes" / "databases" / "topics.py")
    topics: Topics = {}
    for line in processes.output([*program, node.address, prefix]).splitlines():
        topic, key, value, headers = json.loads(line)
        topics.setdefault(topic, []).append(Record(json.loads(key or "null"), json.loads(value or "null"), headers))
    return topics


def wait_for_topics(node: Node, prefix: str, is_complete: Callable[[Topics], object], found: Callable[[], object] = str) -> Topics:
    """Reads the topics until they satisfy `is_complete`, and returns them."""
    topics: Topics = {}

    def is_read() -> object:
        topics.update(read_topics(node, prefix))
        return is_complete(topics)

    until(f"the topics of {prefix} are complete", is_read,
          lambda: ({name: len(records) for name, records in topics.items()}, found()), pause_s=1)
    return topics


def final_topics(node: Node, prefix: str, is_complete: Callable[[Topics], object], found: Callable[[], object] = str) -> Topics:
    """Returns all that was written before the records that satisfy `is_complete`."""
    wait_for_topics(node, prefix, is_complete, found)
    # Topics are read one after the other, and a commit reaches them one after the other.
    until("the commits have reached all topics", lambda: "PrepareCommit" not in node.tool("transactions", "list"))
    return read_topics(node, prefix)


def payload(data: Any) -> Any:
    """Returns a key or value without the schema that the JSON converter may have put beside it."""
    return data["payload"] if isinstance(data, dict) and set(data) == {"schema", "payload"} else data


def masked(topics: Topics) -> Topics:
    """Returns the topics with the names of types in place of times and positions. The records are changed in place."""
    for topic, records in topics.items():
        for record in records:
            _mask_value(payload(record.value))
            if topic.endswith(".transaction"):
                _mask(payload(record.key), {"id"})
            record.headers[:] = [header for header in record.headers if not str(header[0]).startswith(OWN_HEADERS)]
            for header in record.headers:
                if header[0] in MOVING_HEADERS:
                    header[1] = "masked"
    return topics


def _mask_value(value: Any) -> None:
    if isinstance(value, dict):
        _mask(value, MOVING | ({"id"} if "status" in value else set()))
        _mask(value.get("source"), MOVING_IN_SOURCE)
        _mask(value.get("transaction"), {"id"})


def _mask(fields: Any, names: set[str]) -> None:
    if isinstance(fields, dict):
        fields.update({name: type(fields[name]).__name__ for name in names & set(fields) if fields[name] is not None})


def compare(expected: Topics, found: Topics) -> None:
    """Fails with the first differences unless both have the same topics with the same records. Both are masked already."""
    lines = list(dict.fromkeys(differences(expected, found)))
    assert not lines, f"{len(lines)} differences (Debezium, Ottla):\n" + "\n".join(lines[:60])


def differences(expected: Topics, found: Topics) -> Iterator[str]:
    for topic in sorted(set(expected) | set(found)):
        theirs, ours = expected.get(topic, []), found.get(topic, [])
        if len(theirs) != len(ours):
            yield f"{topic}: {len(theirs)} records, {len(ours)} records"
        for number, (their, our) in enumerate(zip(theirs, ours)):
            for path, one, other in _differences(their._asdict(), our._asdict(), ""):
                # Most records of a topic have the same schema, so its differences are listed once.
                place = topic if ".schema" in path[:13] else f"{topic}[{number}]"
                yield f"{place}{path}: {json.dumps(one)[:300]}, {json.dumps(other)[:300]}"


def _differences(one: Any, other: Any, path: str) -> Iterator[tuple[str, Any, Any]]:
    if isinstance(one, dict) and isinstance(other, dict):
        for name in one | other:
            yield from _differences(one.get(name, "<absent>"), other.get(name, "<absent>"), f"{path}.{name}")
    elif isinstance(one, list) and isinstance(other, list) and len(one) == len(other):
        for number, (left, right) in enumerate(zip(one, other)):
            yield from _differences(left, right, f"{path}[{left.get('field', number) if isinstance(left, dict) else number}]")
    elif path.endswith(".fields") and isinstance(one, list) and isinstance(other, list):
        left, right = ({field["field"] for field in fields} for fields in (one, other))
        yield path, sorted(left - right), sorted(right - left)
    elif one != other or isinstance(one, bool) != isinstance(other, bool):
        yield path, one, other


def record(name: str, topics: Topics) -> None:
    """Keeps Debezium's masked records in `interop/databases/NAME.jsonl`. A schema that a topic repeats is written once."""
    lines = []
    for topic in sorted(topics):
        schemas: dict[str, Any] = {}
        for each in topics[topic]:
            parts = {"key": each.key, "value": each.value}
            for part, data in parts.items():
                if payload(data) is not data:
                    parts[part] = data | {"schema": "same"} if schemas.get(part) == data["schema"] else data
                    schemas[part] = data["schema"]
            lines.append(json.dumps([topic, parts["key"], parts["value"], each.headers], separators=(",", ":")))
    RECORDINGS.mkdir(exist_ok=True)
    (RECORDINGS / f"{name}.jsonl").write_text("\n".join(lines) + "\n")


def recorded(name: str) -> Topics:
    """Returns the records that `record` has kept."""
    topics: Topics = {}
    schemas: dict[tuple[str, int], Any] = {}
    for line in (RECORDINGS / f"{name}.jsonl").read_text().splitlines():
        topic, key, value, headers = json.loads(line)
        for part, data in enumerate((key, value)):
            if payload(data) is not data:
                data["schema"] = schemas[topic, part] = schemas[topic, part] if data["schema"] == "same" else data["schema"]
        topics.setdefault(topic, []).append(Record(key, value, headers))
    return topics
