"""Independent readers get back what the topic has."""
import base64
import datetime
import decimal
import gzip
import importlib
import io
import json
from typing import Any

from .. import cache, processes
from ..connect.worker import Settings
from ..servers import Node
from ..sinks.topics import consume, dead_letters, produce, producer
from .bucket import PARTITIONERS, S3_SINK, Bucket, worker

ROWS = 300
AVRO_CODECS = ("null", "deflate", "snappy", "zstandard")
PARQUET_CODECS = {"none": "", "snappy": ".snappy", "gzip": ".gz", "lz4": ".lz4hadoop", "zstd": ".zstd"}
WITH_SCHEMAS = {"value.converter.schemas.enable": "true"}
DATA = "org.apache.kafka.connect.data."
POINT = {"type": "struct", "name": "Point", "optional": True, "fields": [
    {"field": "x", "type": "int32"}, {"field": "tags", "type": "array", "optional": True, "items": {"type": "string", "optional": True}}]}
SCHEMA = {"type": "struct", "name": "shop.Order", "fields": [
    {"field": "id", "type": "int64"},
    {"field": "small", "type": "int8"},
    {"field": "flag", "type": "boolean"},
    {"field": "ratio", "type": "float"},
    {"field": "weight", "type": "double", "optional": True},
    {"field": "text", "type": "string", "optional": True},
    {"field": "blob", "type": "bytes"},
    {"field": "price", "type": "bytes", "name": DATA + "Decimal", "parameters": {"scale": "2"}},
    {"field": "day", "type": "int32", "name": DATA + "Date"},
    {"field": "time", "type": "int32", "name": DATA + "Time"},
    {"field": "at", "type": "int64", "name": DATA + "Timestamp"},
    {"field": "points", "type": "array", "items": POINT},
    {"field": "grid", "type": "array", "items": {"type": "array", "items": {"type": "int32"}}},
    {"field": "counts", "type": "map", "optional": True, "keys": {"type": "string"}, "values": {"type": "int64", "optional": True}},
    {"field": "either", "type": "struct", "name": "io.confluent.connect.avro.Union", "optional": True, "fields": [
        {"field": "int", "type": "int32", "optional": True}, {"field": "string", "type": "string", "optional": True}]},
]}


def read_avro(content: bytes) -> list[Any]:
    cache.python_module("cramjam", "cramjam==2.16.0")
    cache.python_module("zstandard", "zstandard==0.26.0")
    return list(cache.python_module("fastavro", "fastavro==1.16.0").reader(io.BytesIO(content)))


def read_parquet(content: bytes) -> list[Any]:
    cache.python_module("pyarrow", "pyarrow==27.0.0")
    return list(importlib.import_module("pyarrow.parquet").ParquetFile(io.BytesIO(content)).read().to_pylist(maps_as_pydicts="strict"))


def _plain(n: int) -> dict[str, Any]:
    points = [None if at == 1 else {"x": at, "tags": [None, [], ["a", None]][(n + at) % 3]} for at in range(n % 4)]
    return {"id": n, "small": n % 100 - 50, "flag": n % 2 == 0, "ratio": n / 4, "weight": n / 7 if n % 3 else None,
            "text": f"é\n{n}" * 100 if n % 5 else None, "points": points, "grid": [list(range(at)) for at in range(n % 4)],
            "counts": [None, {}, {"a": n, "b": None}][n % 3]}


def _payload(n: int) -> dict[str, Any]:
    either = [None, {"int": n, "string": None}, {"int": None, "string": "s"}][n % 3]
    return _plain(n) | {"blob": base64.b64encode(bytes([n % 256])).decode(), "price": (n - 9) / 4, "day": n, "time": n, "at": n, "either": either}


def _typed(n: int, choices: list[Any]) -> dict[str, Any]:
    instant = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC) + datetime.timedelta(milliseconds=n)
    return _plain(n) | {"blob": bytes([n % 256]), "price": decimal.Decimal(n - 9) / 4, "day": instant.date() + datetime.timedelta(days=n),
                        "time": instant.time(), "at": instant, "either": choices[n % 3]}


def types(bucket: Bucket, node: Node) -> None:
    node.create_topic("typed", 1)
    produce(node, "typed", (("k", {"schema": SCHEMA, "payload": _payload(n)}) for n in range(ROWS)))
    sinks: dict[str, Settings] = {"json": bucket.settings("json") | {"s3.compression.type": "gzip", "json.decimal.format": "NUMERIC"}}
    sinks |= {f"avro-{codec}": bucket.settings(f"avro-{codec}", "AvroFormat") | {"avro.codec": codec} for codec in AVRO_CODECS}
    sinks |= {f"parquet-{codec}": bucket.settings(f"parquet-{codec}", "ParquetFormat") | {"parquet.codec": codec} for codec in PARQUET_CODECS}
    with worker(node, "typed") as running:
        for name, settings in sinks.items():
            running.sink(name, S3_SINK, settings | WITH_SCHEMAS | {"topics": "typed", "flush.size": str(ROWS)})
        for name in sinks:
            running.wait_for_commit(name, ROWS)
    stem = "typed/partition=0/typed+0+0000000000"
    lines = gzip.decompress(bucket.objects("json")[f"{stem}.json.gz"]).splitlines()
    assert list(map(json.loads, lines)) == [_payload(n) for n in range(ROWS)]
    for codec in AVRO_CODECS:
        assert read_avro(bucket.objects(f"avro-{codec}")[f"{stem}.avro"]) == [_typed(n, [None, n, "s"]) for n in range(ROWS)], codec
    rows = [_typed(n, [None, {"member0": n, "member1": None}, {"member0": None, "member1": "s"}]) for n in range(ROWS)]
    for codec, infix in PARQUET_CODECS.items():
        assert read_parquet(bucket.objects(f"parquet-{codec}")[f"{stem}{infix}.parquet"]) == rows, codec


def companions(bucket: Bucket, node: Node) -> None:
    node.create_topic("parts", 1)
    records = 'h:1\ta\t{"f":"x/../y"}\nh:2\tb\t{"f":[]}\nh:3\tc\tnull\n'
    processes.output([*producer(node, "parts"), "--reader-property", "parse.headers=true"], records)
    with worker(node, "parts") as running:
        running.sink("parts", S3_SINK, bucket.settings("parts") | dead_letters("parts-dead") | {
            "flush.size": "100", "rotate.interval.ms": "1000", "partitioner.class": PARTITIONERS + "FieldPartitioner",
            "partition.field.name": "f", "behavior.on.null.values": "write", "store.kafka.keys": "true", "store.kafka.headers": "true",
            "keys.format.class": "ParquetFormat", "s3.ssea.name": "AES256"})
        running.wait_for_commit("parts", 3)
        config = {"connector.class": S3_SINK, "topics": "parts", "flush.size": "1"} | bucket.settings("parts") | {"s3.bucket.name": "absent"}
        refusal = running.call("PUT", "/connectors/absent/config", json.dumps(config))
        assert refusal.status == 400 and "s3.bucket.name" in str(refusal.body), refusal
    objects = bucket.objects("parts")
    stems = {"parts/f=x%2F..%2Fy/parts+0+0000000000": "a1", "parts/tombstone/parts+0+0000000002": "c3"}
    for stem, (key, header) in zip(stems, map(list, stems.values()), strict=True):
        assert read_parquet(objects.pop(f"{stem}.keys.snappy.parquet")) == [{"key": key}]
        assert read_avro(objects.pop(f"{stem}.headers.avro")) == [[{"key": "h", "value": header}]]
    assert objects == {"parts/f=x%2F..%2Fy/parts+0+0000000000.json": b'{"f":"x/../y"}\n'}, objects
    assert bucket.encryption("parts/") == "AES256"
    [letter] = consume(node, "parts-dead")
    assert "partition.field.name" in letter, letter
