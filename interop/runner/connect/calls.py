"""The calls of `connect/calls.txt`: Ottla's responses are compared with those recorded from Apache Kafka's worker."""
import json
import pathlib
import re
import time
from collections.abc import Iterator
from typing import Any

from .. import cache
from ..servers import Node
from ..waiting import until
from .worker import Worker, append, sink, source

CALLS = cache.INTEROP / "connect" / "calls.txt"
ANSWERS = cache.INTEROP / "connect" / "answers.json"
SETTINGS = {"exactly.once.source.support": "enabled", "session.timeout.ms": "30000"}
# Ids, versions, times and prose.
MASKED = {"version", "commit", "kafka_cluster_id", "last_modified", "documentation"}
RELEASE = re.compile(r'"4\.\d+\.\d+"')
# Java's worker responds before it has acted, and shows the old state meanwhile.
JAVA_SETTLES_S = 2


def record(node: Node) -> None:
    """Writes `answers.json` anew, one call in each line."""
    lines = [json.dumps(answer, ensure_ascii=False) for answer in _answers(node, "kafka")]
    ANSWERS.write_text("[\n" + ",\n".join(lines) + "\n]\n")


def compare(node: Node) -> None:
    only_status = {line.removeprefix("~ ") for line in CALLS.read_text().splitlines() if line.startswith("~")}
    differences = []
    for ours, theirs in zip(_answers(node, "ottla"), json.loads(ANSWERS.read_text()), strict=True):
        call = ours["call"]
        assert call == theirs["call"], "calls.txt has changed; run `interop/run connect-java --renew --only record`"
        if call in only_status:
            ours["body"] = theirs["body"]
        differences += [f"{call}: {difference}" for difference in _differences(ours, theirs, "")]
    assert not differences, "\n" + "\n".join(differences)


def _differences(ours: Any, theirs: Any, path: str) -> Iterator[str]:
    """Lists of plugins and of settings must have each of Java's entries, in any order. Ottla has further ones."""
    if isinstance(ours, list) and isinstance(theirs, list) and theirs and all(map(_entry_name, theirs)):
        named = {_entry_name(entry): entry for entry in ours}
        for entry in theirs:
            yield from _differences(named.get(_entry_name(entry)), entry, f"{path}[{_entry_name(entry)}]")
    elif isinstance(ours, dict) and isinstance(theirs, dict) and ours.keys() == theirs.keys():
        for name in theirs:
            yield from _differences(ours[name], theirs[name], f"{path}/{name}")
    elif ours != theirs:
        yield f"{path} is {ours!r}, Java has {theirs!r}"


def _entry_name(entry: Any) -> str | None:
    match entry:
        case {"class": name, "type": kind}:
            return f"{kind} {name}"
        case {"definition": {"name": name}} | {"name": name, "importance": _}:
            return str(name)
        case str() if entry.endswith("Converter"):
            return entry
    return None


def _answers(node: Node, kind: str) -> Iterator[dict[str, Any]]:
    folder = node.directory / "calls"
    folder.mkdir()
    append(folder / "in", range(3))
    with Worker(node, "cluster", SETTINGS) as worker:
        worker.environment["OTTLA_LOG"] = "warn"
        worker.start(kind)
        for line in CALLS.read_text().splitlines():
            match line.split():
                case [] | ["#", *_]:
                    pass
                case ["WAIT", name, *states]:
                    time.sleep(JAVA_SETTLES_S if kind == "kafka" else 0)
                    worker.wait_for(name, *states)
                case ["UNTIL", path, text]:
                    until(line, lambda: text in json.dumps(worker.call("GET", path).body))
                case _:
                    yield _answer(worker, line.removeprefix("~ "), folder)


def _answer(worker: Worker, line: str, folder: pathlib.Path) -> dict[str, Any]:
    verb, path, body = (line + " ").split(" ", 2)
    method, _, content_type = verb.partition(":")
    body = body.replace("SOURCE", json.dumps(source(folder / "in", "lines"))[1:-1])
    body = body.replace("SINK", json.dumps(sink("lines", folder / "out"))[1:-1]).replace("DIR", str(folder))
    response = worker.call(method, path, body.strip(), content_type or "application/json")
    text = json.dumps(response._asdict()).replace(str(folder), "DIR").replace(worker.id, "WORKER")
    return {"call": line, **json.loads(RELEASE.sub('"*"', text), object_hook=_masked)}


def _masked(fields: dict[str, Any]) -> dict[str, Any]:
    return {name: "*" if name in MASKED and value is not None else value for name, value in fields.items()}
