"""Random JSON, Avro and Protobuf with changing schemas. Each record is rebuilt from the row that two other programs read."""
import copy
import dataclasses
import json
import random
import struct
from typing import Any

from .site import LakeSite

# So many commits cause a merge of files with different schemas.
COMMITS = 10
NAMES = ["a", "A", "b", "a.b", "a_b", "", "_kafka_key", "a__string", "名"]
SCALARS: dict[str, list[Any]] = {"boolean": [True, False], "int": [0, -1, 2**31 - 1], "long": [4, -2**53], "float": [0.5, -3.0],
                                 "double": [0.1, 1e300], "string": ["", "4", "é\n"], "bytes": [b"", b"\xff"]}
PROMOTIONS = {"AVRO": {"int": ["long", "float", "double"], "long": ["float", "double"], "float": ["double"]}, "PROTOBUF": {"int": ["long"]}}
PROTO_TYPES = {"boolean": "bool", "int": "int32", "long": "int64"}


@dataclasses.dataclass
class Field:
    """A field of a version. Its newest name comes last, and `shape` is `one`, `array` or `map`."""
    number: int
    names: list[str]
    kind: str
    shape: str = "one"
    parts: list["Field"] = dataclasses.field(default_factory=list)


class History:
    """The versions of one schema. A record is a dict by the numbers of its fields."""

    def __init__(self, chance: random.Random, language: str) -> None:
        self.chance = chance
        self.language = language
        self.names = {1: "id"}
        self.versions = [Field(0, [], "record", parts=[Field(1, ["id"], "int")])]

    def evolve(self) -> Field:
        """Returns the next version."""
        self.versions.append(copy.deepcopy(self.versions[-1]))
        self._change(self.versions[-1], 0)
        return self.versions[-1]

    def _change(self, record: Field, depth: int) -> None:
        record.parts = [part for part in record.parts if part.number == 1 or self.chance.random() > 0.08]
        for part in record.parts:
            if self.chance.random() < 0.15:
                part.names.append(f"f{part.number}v{len(self.versions)}")
            if self.chance.random() < 0.25:
                part.kind = self.chance.choice(PROMOTIONS[self.language].get(part.kind, [part.kind]))
            if part.kind == "record":
                self._change(part, depth + 1)
            self.names[part.number] = part.names[-1]
        for _ in range(self.chance.randrange(2) + (depth == 0)):
            number = len(self.names) + 1
            self.names[number] = f"f{number}"
            kind = self.chance.choice([*SCALARS, "int", *["record"] * (3 - depth)])
            record.parts.append(Field(number, [f"f{number}"], kind, self.chance.choice(["one", "one", "array", "map"])))
        self.chance.shuffle(record.parts)

    def value(self, field: Field) -> Any:
        """Returns one random value of a field's kind."""
        if field.kind != "record":
            return self.chance.choice(SCALARS[field.kind])
        return {part.number: [self.value(part) for _ in range(self.chance.choice([0, 1, 1 if part.shape == "one" else 3]))] for part in field.parts}

    def expected(self, field: Field, value: Any) -> Any:
        """Returns a value as a query must find it: under the newest names."""
        if field.kind != "record":
            return value
        row: dict[str, Any] = {} if field.parts else {"_present": True}
        for part in field.parts:
            items = [self.expected(part, item) for item in value[part.number]]
            shapes = {"one": items[0] if items else None, "array": items, "map": [(str(key), item) for key, item in enumerate(items)]}
            row[self.names[part.number]] = shapes[part.shape]
        return row


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + _varint(number >> 7)


def avro_long(number: int) -> bytes:
    """Returns an int or a long in Avro's encoding."""
    return _varint((number << 1) ^ (number >> 63))


def avro_text(text: bytes) -> bytes:
    """Returns a string or bytes in Avro's encoding."""
    return avro_long(len(text)) + text


def _avro_type(field: Field) -> Any:
    def declared(part: Field) -> dict[str, Any]:
        inner = _avro_type(part)
        shapes = {"one": ["null", inner], "array": {"type": "array", "items": inner}, "map": {"type": "map", "values": inner}}
        return {"name": part.names[-1], "aliases": part.names[:-1], "type": shapes[part.shape]}

    return {"type": "record", "name": f"R{field.number}", "fields": [*map(declared, field.parts)]} if field.kind == "record" else field.kind


def _avro(field: Field, value: Any) -> bytes:
    if field.kind in ("boolean", "float", "double"):
        return struct.pack({"boolean": "?", "float": "<f", "double": "<d"}[field.kind], value)
    if field.kind != "record":
        return avro_long(value) if isinstance(value, int) else avro_text(value.encode() if field.kind == "string" else value)
    out = b""
    for part in field.parts:
        items = [avro_text(b"%d" % key) * (part.shape == "map") + _avro(part, item) for key, item in enumerate(value[part.number])]
        out += avro_long(len(items)) + b"".join(items) + (b"\0" if items and part.shape != "one" else b"")
    return out


def _proto_type(record: Field) -> str:
    lines = [_proto_type(part) for part in record.parts if part.kind == "record"]
    for part in record.parts:
        inner = f"R{part.number}" if part.kind == "record" else PROTO_TYPES.get(part.kind, part.kind)
        shapes = {"one": f"optional {inner}", "array": f"repeated {inner}", "map": f"map<string, {inner}>"}
        lines.append(f"{shapes[part.shape]} {part.names[-1]} = {part.number};")
    return f"message R{record.number} {{ {' '.join(lines)} }}"


def _delimited(number: int, content: bytes) -> bytes:
    return _varint(number << 3 | 2) + _varint(len(content)) + content


def _proto_field(number: int, field: Field, value: Any) -> bytes:
    if isinstance(value, int):
        return _varint(number << 3) + _varint(value % 2**64)
    if isinstance(value, float):
        return _varint(number << 3 | (5 if field.kind == "float" else 1)) + _avro(field, value)
    return _delimited(number, _proto(field, value) if field.kind == "record" else value.encode() if field.kind == "string" else value)


def _proto(record: Field, value: Any) -> bytes:
    return b"".join(_delimited(part.number, _delimited(1, b"%d" % key) + _proto_field(2, part, item)) if part.shape == "map"
                    else _proto_field(part.number, part, item) for part in record.parts for key, item in enumerate(value[part.number]))


def _comparable(value: Any) -> Any:
    """A null field equals a missing one, and 4 equals 4.0, but true does not equal 1."""
    if isinstance(value, dict):
        return {name: _comparable(part) for name, part in value.items() if part is not None}
    if isinstance(value, list | tuple):
        return [_comparable(part) for part in value]
    return (value,) if isinstance(value, bool) else value


def _compare(topic: str, found: list[Any], sent: list[Any]) -> None:
    for offset, (row, record) in enumerate(zip(found, sent, strict=True)):
        assert _comparable(row) == _comparable(record), f"offset {offset} of {topic} is {_comparable(record)}, and its row {_comparable(row)}"


def _with_schemas(site: LakeSite, language: str, seed: int) -> None:
    topic = f"random_{language.lower()}_{seed}"
    site.create(topic)
    history = History(random.Random(topic), language)
    heads: list[bytes] = []
    sent: list[tuple[Field, Any]] = []
    for commit in range(COMMITS):
        newest = history.evolve()
        text = json.dumps(_avro_type(newest)) if language == "AVRO" else f'syntax = "proto3"; {_proto_type(newest)}'
        heads.append(site.register(f"{topic}-{commit}", language, text))
        payloads = []
        for number in commit, *history.chance.choices(range(commit + 1), k=4), commit:
            version = history.versions[number + 1]
            value = history.value(version)
            sent.append((version, value))
            payloads.append(heads[number] + (_avro(version, value) if language == "AVRO" else b"\0" + _proto(version, value)))
        _commit(site, topic, payloads, commit)
    rows = site.rows(topic)
    assert "_kafka_rest" not in rows[0], topic
    found = [{name: value for name, value in row.items() if not name.startswith("_kafka_")} for row in rows]
    _compare(topic, found, [history.expected(version, value) for version, value in sent])


def _commit(site: LakeSite, topic: str, payloads: list[bytes], commit: int) -> None:
    site.send(topic, payloads)
    site.wait(topic)
    if commit == COMMITS // 2:
        # The next writer knows only what the table has stored.
        site.alter(topic, "commit.interval.ms=100")


def _json(chance: random.Random, depth: int) -> Any:
    match chance.randrange(5 if depth < 4 else 2) if depth else 4:
        case 0 | 1:
            return chance.choice([None, True, 4, 0, -7, 19, 4.5, 1e300, 2**53 + 1, "", "4"])
        case 2:
            return [_json(chance, depth + 1) for _ in range(chance.randrange(3))]
        case _:
            return {name: _json(chance, depth + 1) for name in chance.sample(NAMES[:len(NAMES) // (depth + 1)], chance.randrange(3) + 2 * (depth == 0))}


def _rebuilt(kind: Any, value: Any, bindings: dict[str, Any]) -> Any:
    if isinstance(value, list):
        return [_rebuilt(kind.element_type, item, bindings) for item in value]
    if not isinstance(value, dict):
        return value
    filled = [field for field in kind.fields if value[field.name] is not None and str(field.field_id) in bindings]
    record = {bindings[str(field.field_id)]["names"][0]: _rebuilt(field.field_type, value[field.name], bindings) for field in filled}
    assert len(record) == len(filled), f"a field is in two columns of {value}"
    return record


def _with_rest(value: Any, rest: Any) -> Any:
    if value is None or rest is None:
        return rest if value is None else value
    if isinstance(value, list):
        return [_with_rest(*pair) for pair in zip(value, rest, strict=True)]
    return {name: _with_rest(value.get(name), rest.get(name)) for name in value | rest}


def _without_schema(site: LakeSite, seed: int) -> None:
    topic = f"random_json_{seed}"
    site.create(topic)
    chance = random.Random(topic)
    sent: list[Any] = []
    for commit in range(COMMITS):
        records = [_json(chance, 0) for _ in range(6)]
        sent += records
        _commit(site, topic, [json.dumps(record).encode() for record in records], commit)
    rows = site.rows(topic)
    table = site.readers.table(site.path(topic))
    bindings = json.loads(table.properties["ottla.fields"])
    _compare(topic, [_with_rest(_rebuilt(table.schema(), row, bindings), json.loads(row.get("_kafka_rest") or "{}")) for row in rows], sent)


def check(site: LakeSite, seed: int) -> None:
    """Fills and compares one table for each format."""
    _without_schema(site, seed)
    for language in PROMOTIONS:
        _with_schemas(site, language, seed)
