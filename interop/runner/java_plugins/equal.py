"""Kafka's transforms and converters give the same bytes built in and as Java steps."""
import json
import re
from typing import Any, NamedTuple

from ..connect.worker import Settings
from ..programs import REPOSITORY
from ..servers import Node
from ..waiting import until
from .site import JSON, SAMPLES, JavaWorker, Record, records

CASES = REPOSITORY / "crates" / "connect" / "src" / "transform" / "cases.txt"
TOPIC = "db.shop.orders"
HAS_HEADER = "org.apache.kafka.connect.transforms.predicates.HasHeaderKey"
# The kinds of steps that run in Java.
SIDES = {"own": (), "transforms": ("transforms",), "all": ("transforms", "predicates", "converter")}


class Case(NamedTuple):
    envelope: dict[str, Any]
    settings: Settings


def transforms(node: Node) -> None:
    """Each case is a record with a header of its own, by which a predicate selects the case's transform."""
    cases = _cases()
    with JavaWorker(node, "equal", {"key.converter": JSON, "value.converter": JSON}, SAMPLES) as worker:
        worker.start()
        results = {side: _run(node, worker, side, cases) for side in SIDES}
    assert len(results["own"]) > 50, f"only {len(results['own'])} cases have a result"
    differences = [f"{side}, {name}:\n  {results['own'].get(name)}\n  {found.get(name)}" for side, found in results.items()
                   for name in sorted(results["own"] | found) if results["own"].get(name) != found.get(name)]
    assert not differences, "\n".join(differences)


def _cases() -> list[Case]:
    """Returns the cases of Kafka's own transforms that have a result. The others have wrong settings or an illegal topic."""
    cases: list[Case] = []
    value = case = ""
    for line in CASES.read_text().splitlines():
        mark, _, rest = line.partition(" ")
        if mark == "=":
            value = rest
        elif mark == ">":
            case = rest
        elif mark == "<" and re.match(r"dropped|[\w.-]+ 3 ", rest, re.ASCII) and "debezium" not in case:
            name, *pairs = case.split(" | ")
            cases.append(Case(json.loads(value), {"type": name} | dict(pair.split("=", 1) for pair in pairs)))
    return cases


def _run(node: Node, worker: JavaWorker, side: str, cases: list[Case]) -> dict[str, Record]:
    file = worker.folder / f"{side}.json"
    given = [_record(side, f"c{number}", case.envelope) for number, case in enumerate(cases)]
    file.write_text(json.dumps([*given, _record(side, "end", {"schema": None, "payload": 1})]))
    worker.configure(side, {"connector.class": "Cases", "file": str(file), "errors.tolerance": "all"} | _steps(SIDES[side], cases))
    found: dict[str, Record] = {}

    def is_complete() -> bool:
        for record in records(node, ""):
            if ["side", side] in record.headers:
                name = next(name for name, _ in record.headers if name and name.startswith("case-"))
                found[name] = record._replace(value=_comparable(record.value), headers=[it for it in record.headers if it[0] != "side"])
        return "case-end" in found

    until(f"the side {side} has written all cases", is_complete, lambda: worker.trace(side), pause_s=0.5)
    return found


def _record(side: str, name: str, envelope: dict[str, Any]) -> dict[str, Any]:
    return {"topic": TOPIC, "partition": 0, "timestamp": 1735563849007, "value": envelope["payload"], "value_schema": envelope["schema"],
            "headers": [["h", ["id", "note"]], ["side", side], [f"case-{name}", 1]]}


def _steps(in_java: tuple[str, ...], cases: list[Case]) -> Settings:
    names = [f"c{number}" for number in range(len(cases))]
    config = {"transforms": ",".join(names), "predicates": ",".join(names)}
    for name, case in zip(names, cases, strict=True):
        config |= {f"transforms.{name}.{key}": text for key, text in (case.settings | {"predicate": name}).items()}
        config |= {f"predicates.{name}.type": HAS_HEADER, f"predicates.{name}.name": f"case-{name}"}
        config |= {f"{kind}.{name}.runtime": "java" for kind in in_java if kind != "converter"}
    if "converter" in in_java:
        config |= {"key.converter": JSON, "value.converter": JSON, "header.converter": "SimpleHeaderConverter"}
        config |= {f"{part}.converter.runtime": "java" for part in ("key", "value", "header")}
    return config


def _comparable(value: str | None) -> str | None:
    """Java has the members of a schemaless map in the order of their hashes."""
    return json.dumps(json.loads(value), sort_keys=True) if value and value.startswith('{"schema":null,"payload":{') else value
