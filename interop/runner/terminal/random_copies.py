"""Random records with random schemas go through `consume`, an edit of one field, and `produce` into another cluster.

The bytes come from the encoders here, which follow the specifications of Avro and Protobuf.
"""
import base64
import csv
import io
import json
import random
import struct
import subprocess
from collections.abc import Callable
from typing import Any, NamedTuple

from ..expect import contains
from .user import User, json_lines

SCHEMAS = 8
RECORDS = 12
TEXTS = ["", "A", "007", "1.10", "true", "null", "=1+1", "'", "a,\"b\"\nc", " é😀 ", "[1]", "25.000"]
INTS = [0, 1, -1, 25000, 2**31 - 1, -2**31]
LONGS = [*INTS, 2**53 + 1, 2**63 - 1, -2**63]
REALS = [0.0, 1.0, -0.75, 1.125, 2.0**70]


class Kind(NamedTuple):
    """A type, and what writes a random value of it."""

    schema: Any
    write: Callable[[], bytes]


class Sample(NamedTuple):
    """A schema, and the payloads of its records without the field `n`, which belongs between the two parts of each."""

    language: str
    text: str
    payloads: list[tuple[bytes, bytes]]

    def value(self, schema_id: int, at: int, n: int) -> bytes:
        front, rest = self.payloads[at]
        return schema_id.to_bytes(5, "big") + front + (_zigzag(n) if self.language == "AVRO" else b"\x08" + _varint(n)) + rest


def _varint(number: int) -> bytes:
    number %= 2**64
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + _varint(number >> 7)


def _zigzag(number: int) -> bytes:
    return _varint(number << 1 ^ number >> 63)


def _avro(dice: random.Random, name: str, depth: int) -> Kind:
    def text(content: bytes) -> bytes:
        return _zigzag(len(content)) + content

    def block(items: list[bytes]) -> bytes:
        return (_zigzag(len(items)) + b"".join(items) if items else b"") + b"\0"

    def record(own: str, inner: Kind) -> Kind:
        return Kind({"type": "record", "name": own, "fields": [{"name": "x", "type": inner.schema}]}, inner.write)

    def union(branches: list[Kind]) -> Kind:
        def write() -> bytes:
            at = dice.randrange(len(branches))
            return _zigzag(at) + branches[at].write()
        return Kind([branch.schema for branch in branches], write)

    plain = [Kind("int", lambda: _zigzag(dice.choice(INTS))), Kind("long", lambda: _zigzag(dice.choice(LONGS))),
             Kind("float", lambda: struct.pack("<f", dice.choice(REALS))), Kind("double", lambda: struct.pack("<d", dice.choice(REALS))),
             Kind("string", lambda: text(dice.choice(TEXTS).encode())), Kind("bytes", lambda: text(dice.randbytes(dice.randrange(3)))),
             Kind("boolean", lambda: bytes([dice.randrange(2)])),
             Kind({"type": "enum", "name": f"E{name}", "symbols": ["A", "B"]}, lambda: _zigzag(dice.randrange(2)))]
    shape = dice.randrange(6) if depth else 0
    if shape == 0:
        return dice.choice(plain)
    if shape == 1:
        return union(dice.sample([*plain, Kind("null", bytes)], 3))
    if shape == 2:
        same = dice.choice(plain[:7])
        return union([record(f"A{name}", same), record(f"B{name}", same)])
    inner = _avro(dice, f"{name}_", depth - 1)
    if shape == 3:
        return Kind({"type": "array", "items": inner.schema}, lambda: block([inner.write() for _ in range(dice.randrange(3))]))
    if shape == 4:
        keys = [b"a", b"b.c"]
        return Kind({"type": "map", "values": inner.schema}, lambda: block([text(key) + inner.write() for key in keys[:dice.randrange(3)]]))
    return record(f"R{name}", inner)


def _avro_sample(dice: random.Random) -> Sample:
    kinds = [_avro(dice, str(at), 2) for at in range(4)]
    fields = [{"name": "n", "type": "int"}, *({"name": f"f{at}", "type": kind.schema} for at, kind in enumerate(kinds))]
    payloads = [(b"", b"".join(kind.write() for kind in kinds)) for _ in range(RECORDS)]
    return Sample("AVRO", json.dumps({"type": "record", "name": "Event", "fields": fields}), payloads)


def _protobuf_sample(dice: random.Random) -> Sample:
    """Three messages have the same fields under other numbers."""
    def text() -> bytes:
        content = dice.choice(TEXTS).encode()
        return _varint(len(content)) + content

    wires: list[tuple[int, Kind]] = [
        (0, Kind("int64", lambda: _varint(dice.choice(LONGS)))), (0, Kind("sint32", lambda: _zigzag(dice.choice(INTS)))),
        (0, Kind("bool", lambda: bytes([dice.randrange(2)]))), (1, Kind("double", lambda: struct.pack("<d", dice.choice(REALS)))),
        (2, Kind("string", text))]
    fields = dice.choices(wires, k=4)
    source = 'syntax = "proto3";'
    for message in range(3):
        declared = "".join(f"optional {kind.schema} f{at} = {2 + message + at};" for at, (_, kind) in enumerate(fields))
        source += f"message M{message} {{ int32 n = 1; {declared} }}"
    payloads = []
    for message in dice.choices(range(3), k=RECORDS):
        rest = [bytes([(2 + message + at) << 3 | wire]) + kind.write() for at, (wire, kind) in enumerate(fields) if dice.randrange(4)]
        payloads.append((b"\x02" + _zigzag(message) if message else b"\0", b"".join(rest)))
    return Sample("PROTOBUF", source, payloads)


def _edited_csv(export: bytes) -> bytes:
    names, *rows = csv.reader(io.StringIO(export.decode("utf-8-sig"), newline=""))
    for row in rows:
        row[names.index("value.n")] = "2"
    edited = io.StringIO()
    csv.writer(edited).writerows([names, *rows])
    return edited.getvalue().encode()


def _copy(source: User, target: User, topic: str, sample: Sample) -> bool:
    """Returns whether the copy through CSV was taken too."""
    source.create(topic)
    target.create(topic)
    schema_id = source.register(f"{topic}-value", sample.language, sample.text)
    stored = [base64.b64encode(sample.value(schema_id, at, 1)).decode() for at in range(RECORDS)]
    source.run(f"ottla produce {topic} --format records --value-format bytes", json_lines([{"value": it, "value_format": "bytes"} for it in stored]))
    lines = json_lines([line | {"value": line["value"] | {"n": 2}} for line in source.records(topic)])
    contains(target.refused(f"ottla produce {topic}", lines), "another schema under that id")
    schema_id = target.register(f"{topic}-value", sample.language, sample.text)
    target.run(f"ottla produce {topic}", lines)
    by_csv = subprocess.run(target.command(f"ottla produce {topic} --format csv"), capture_output=True, timeout=180, check=False,
                            input=_edited_csv(source.run(f"ottla consume {topic} --format csv")))
    assert by_csv.returncode == 0 or b"Nothing was sent" in by_csv.stderr, by_csv.stderr
    wanted = b"".join(sample.value(schema_id, at, 2) + b"\n" for at in range(RECORDS))
    assert target.run(f"ottla consume {topic} --format raw") == wanted * (1 if by_csv.returncode else 2), (sample.text, target.values(topic))
    return by_csv.returncode == 0


def edit_changes_one_field(source: User, target: User, seed: int) -> None:
    dice = random.Random(seed)
    for number in range(SCHEMAS):
        target.register(f"other-{number}", "AVRO", json.dumps({"type": "record", "name": f"Other{number}", "fields": []}))
    samples = [_avro_sample(dice) if number % 4 else _protobuf_sample(dice) for number in range(SCHEMAS)]
    by_csv = [_copy(source, target, f"random-{number}", sample) for number, sample in enumerate(samples)]
    assert any(by_csv), "CSV refuses every copy"
