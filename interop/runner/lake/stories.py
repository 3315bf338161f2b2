"""What users do with tables on one node. Each story leaves its tables for further readers."""
import datetime
import decimal
import json
import re
import struct
import urllib.error
import urllib.request
import uuid
from typing import Any

from ..monitoring.world import scrape
from ..waiting import until
from .random_records import avro_long, avro_text
from .readers import values
from .site import LakeSite

DEEP = "[" * 40 + "1" + "]" * 40
# Each record is its own commit, with the row that it must become.
WILD: list[tuple[str, dict[str, Any]]] = [
    ('{"id": 1, "price": 4, "tags": [], "note": null}', {"id": 1, "price": 4, "_kafka_rest": '{"tags":[]}'}),
    ('{"id": "two", "price": 4.5, "ID": 2}', {"id__string": "two", "price": 4.5, "ID_2": 2}),
    ('{"price": 18446744073709551616, "名前": "値", "a b": true, "a.b": 1, "": 0}',
     {"price__string": "18446744073709551616", "名前": "値", "a b": True, "a_b": 1, "_": 0}),
    ('{"a": {"b": [{"c": 1.5}, null]}, "_kafka_offset": 7, "_file": "x"}', {"a": {"b": [{"c": 1.5}, None]}, "value_kafka_offset": 7, "value_file": "x"}),
    ('{"id": {"x": [[1], []]}, "tags": [1, "a"]}', {"id__struct": {"x": [[1], []]}, "_kafka_rest": '{"tags":[1,"a"]}'}),
    (f'{{"deep": {DEEP}, "id": 1, "id": 2}}', {"id": 1, "_kafka_rest": f'{{"deep":{DEEP},"id":2}}'}),
    ('"text"', {"value": "text"}),
    ('{"price": 1e999, "tags": ["\\u0000é"]}', {"price__string": "1e999", "tags": ["\0é"]}),
]


def wild_json(site: LakeSite) -> None:
    """JSON as people write it changes no value, also after a merge, and a bad record is in the errors table once"""
    site.create("wild")
    for text, _ in WILD:
        site.send("wild", [("k", text)], headers=[("h", b"1"), ("h", None)], timestamp=1_700_000_000_123)
        site.wait("wild")
    site.send("wild", [b'{"id": 1', b"\xff"])
    rows = site.rows("wild")
    assert [values(row) for row in rows] == [row for _, row in WILD], [values(row) for row in rows]
    assert (rows[0]["_kafka_key"], rows[0]["_kafka_headers"]) == (b"k", [{"name": "h", "value": b"1"}, {"name": "h", "value": None}])
    assert rows[0]["_kafka_timestamp"].timestamp() == 1_700_000_000.123
    assert len(list(site.readers.table(site.path("wild")).scan().plan_files())) == 1, "eight files are merged"
    assert "the field id is in the columns id and id__string" in site.report("wild"), site.report("wild")
    errors = site.readers.rows(site.path("wild_errors"))
    assert [(row["_kafka_offset"], row["value"], "is no JSON" in row["reason"]) for row in errors] == [(8, b'{"id": 1', True), (9, b"\xff", True)]
    assert re.search(r'ottla_lake_bad_records_total\{topic="wild"} 2\b', scrape(site.metrics))


def transactions(site: LakeSite) -> None:
    """a table gets the earlier records of its topic as bytes, and no aborted ones"""
    site.create("plain", ".enable=false")
    client = site.producer({"transactional.id": "plain"})
    client.init_transactions()
    for value, end in (b"kept", client.commit_transaction), (b"aborted", client.abort_transaction), (None, client.commit_transaction):
        client.begin_transaction()
        client.produce("plain", value)
        client.flush()
        end()
    site.alter("plain", "enable=true")
    assert [(row["_kafka_offset"], row["value"]) for row in site.rows("plain")] == [(0, b"kept"), (4, None)]


def _record(**fields: Any) -> str:
    described = [{"name": name, **(kind if isinstance(kind, dict) and "default" in kind else {"type": kind})} for name, kind in fields.items()]
    return json.dumps({"type": "record", "name": "R", "fields": described})


def avro(site: LakeSite) -> None:
    """Avro keeps each type, a new schema widens and adds columns, and a key with a new schema stays the same key"""
    site.create("avro", "cleanup.policy=compact")
    common = {"day": {"type": "int", "logicalType": "date"}, "at": {"type": "long", "logicalType": "timestamp-millis"},
              "price": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
              "huge": {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 0},
              "uid": {"type": "string", "connect.name": "io.debezium.data.Uuid"}, "counts": {"type": "map", "values": "int"},
              "either": ["int", "string"], "note": {"type": ["string", "null"], "default": "none"}}
    identity = uuid.UUID(int=0xf1 << 120)
    rest = (avro_long(1) + avro_long(-1) + avro_text(b"\xff\x6a") + avro_text((-10**29).to_bytes(13, "big", signed=True)) + avro_text(str(identity).encode())
            + avro_long(1) + avro_text(b"a") + avro_long(3) + avro_long(0) + avro_long(1) + avro_text(b"s") + avro_long(1))
    key = site.register("any-name", "AVRO", _record(id="int"))
    first = site.register("avro-value", "AVRO", _record(n="int", x="float", **common))
    site.send("avro", [(key + avro_long(number), first + avro_long(number) + struct.pack("<f", 0.5) + rest) for number in (1, 2)])
    site.wait("avro")
    key = site.register("any-name", "AVRO", _record(id="long"))
    second = site.register("avro-value", "AVRO", _record(n="long", x="double", **common, later={"type": ["null", "string"], "default": None}))
    site.send("avro", [(key + avro_long(2), second + avro_long(1 << 40) + struct.pack("<d", 0.1) + rest + avro_long(0)), (key + avro_long(3), b"\0\0\0\x7f\0")])
    rows = site.rows("avro")
    same = {"day": datetime.date(1970, 1, 2), "at": datetime.datetime(1969, 12, 31, 23, 59, 59, 999000, datetime.UTC), "price": decimal.Decimal("-1.50"),
            "huge": decimal.Decimal(-10**29), "uid": identity, "counts": [("a", 3)], "either": {"int": None, "string": "s"}}
    assert [values(row) for row in rows] == [{"n": 1, "x": 0.5} | same, {"n": 1 << 40, "x": 0.1} | same], [values(row) for row in rows]
    assert [(row["_kafka_key"], row["later"]) for row in rows] == [(b'{"id":1}', None), (b'{"id":2}', None)]
    found = site.readers.sql(f"SELECT n FROM iceberg_scan('{site.path('avro')}') WHERE n < 2 AND x = 0.5 AND price = -1.5 AND huge < 0 AND uid = '{identity}'")
    assert found == [{"n": 1}], "the bounds of a file hold its values"
    assert len(site.readers.rows(site.path("avro_errors"))) == 1


def other_schemas(site: LakeSite) -> None:
    """Protobuf and JSON Schema become columns without defaults or losses, and a record within itself becomes JSON"""
    site.create("mixed")
    message = site.register("one", "PROTOBUF", 'syntax = "proto3"; message M { int64 id = 1; repeated string tags = 2; }')
    document = site.register("two", "JSON", json.dumps({"type": "object", "properties": {"id": {"type": "integer"}, "text": {"type": ["string", "null"], "default": "d"}}}))
    site.send("mixed", [message + b"\0\x08\x07\x12\x01a", document + b'{"id": 8, "text": "t"}', document + b'{"id": 9, "text": null, "extra": 1}'])
    rows = [values(row) for row in site.rows("mixed")]
    assert rows == [{"id": 7, "tags": ["a"]}, {"id": 8, "text": "t"}, {"id": 9, "extra": 1}], rows
    site.create("payments")
    twins = [json.dumps({"type": "record", "name": name, "fields": [{"name": "n", "type": "int"}]}) for name in ("bank.In", "bank.Out")]
    labels = {"labels": {"type": "object", "additionalProperties": {"type": "string"}}, "code": {"type": ["string", "integer"]}}
    pod = site.register("pod", "JSON", json.dumps({"type": "object", "properties": labels})) + b'{"labels": {"app": "shop"}, "code": "x"}'
    site.send("payments", [*(site.register(f"twin-{at}", "AVRO", twin) + avro_long(1) for at, twin in enumerate(twins)), pod])
    *events, last = site.rows("payments")
    assert [row["_kafka_type"] for row in events] == ["bank.In", "bank.Out"], events
    assert dict(last["labels"]) == {"app": "shop"} and "x" in last["code"].values(), last
    site.create("recursive")
    site.send("recursive", [site.register("three", "AVRO", _record(v="int", next=["null", "R"])) + b"".join(map(avro_long, (1, 1, 2, 0)))])
    rows = [values(row) for row in site.rows("recursive")]
    assert rows == [{"v": 1, "next": '{"v":2,"next":null}'}], rows


def exact_types(site: LakeSite) -> None:
    """times keep their microseconds, and an unsigned number its value"""
    site.create("exact", ".partition.by=bucket(16, hash)")
    proto = 'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message E { uint64 hash = 1; google.protobuf.Timestamp at = 2; }'
    logical = {"at": "timestamp-micros", "fine": "timestamp-nanos", "local": "local-timestamp-micros"}
    fields = {name: {"type": "long", "logicalType": kind} for name, kind in logical.items()} | {"uid": {"type": "string", "logicalType": "uuid"}}
    identity = uuid.UUID(int=5)
    site.send("exact", [site.register("exact-1", "PROTOBUF", proto) + b"\0\x08" + b"\xff" * 9 + b"\x01\x12\x07\x08\x01\x10\x95\x9a\xef\x3a",
                        site.register("exact-2", "AVRO", _record(**fields)) + avro_long(1_123_456) + avro_long(1_123_456_789) + avro_long(1_123_456)
                        + avro_text(str(identity).encode())])
    moment = datetime.datetime(1970, 1, 1, 0, 0, 1, 123_456, datetime.UTC)
    rows = [values(row) for row in site.rows("exact")]
    assert rows == [{"hash": 2**64 - 1, "at": moment}, {"at": moment, "fine": moment, "local": moment.replace(tzinfo=None), "uid": identity}], rows
    assert len(site.readers.table(site.path("exact")).scan(row_filter=f"hash = '{2**64 - 1}'").to_arrow()) == 1, "the row is in its bucket"


def key_versions(site: LakeSite) -> None:
    """a key of Protobuf stays the same when its fields are renamed and added, and an arm without fields shows"""
    site.create("keyed", "cleanup.policy=compact")
    old = site.register("keyed-1", "PROTOBUF", 'syntax = "proto3"; message K { int32 id = 1; }') + b"\0"
    added = "string tenant = 2; E kind = 3; double x = 4; bytes y = 5; uint64 z = 6; enum E { NONE = 0; }"
    new = site.register("keyed-2", "PROTOBUF", f'syntax = "proto3"; message K {{ {added} int64 number = 1; }}') + b"\0"
    value = site.register("keyed-3", "PROTOBUF", 'syntax = "proto3"; message V { oneof o { N paid = 1; N lost = 2; } message N {} }') + b"\0"
    site.send("keyed", [(old + key, value) for key in (b"", b"\x08\x01")])
    site.wait("keyed")
    site.send("keyed", [(new, None), (new + b"\x08\x01", value + b"\x0a\0"), (new + b"\x08\x01\x12\x01t", value + b"\x12\0")])
    assert [values(row["o_0"]) for row in site.rows("keyed")] == [{"paid": {"_present": True}}, {"lost": {"_present": True}}]


def fixed_types(site: LakeSite) -> None:
    """a fixed type joins the columns of a field in all rows, and names become lower case"""
    site.create("fixed")
    site.send("fixed", ['{"Price": 4, "at": "9999-12-31T23:59:59Z", "by": {"u1": 1}}', '{"Price": "4.5", "at": 1000}'])
    site.wait("fixed")
    site.alter("fixed", "column.types=[Price:decimal(9,2),at:timestamptz,by:json],ottla.lake.column.case=lower")
    until("the columns are joined", lambda: "price" in site.readers.table(site.path("fixed")).schema().column_names, lambda: site.report("fixed"), pause_s=0.25)
    site.send("fixed", ['{"Price": 19.5, "by": {"u2": [1, "a"]}}', '{"Price": 0.001}'])
    rows = [values(row) for row in site.rows("fixed")]
    assert [row.pop("at").year for row in rows[:2]] == [9999, 1970]
    assert rows == [{"price": 4, "by__struct": {"u1": 1}}, {"price": 4.5}, {"price": 19.5, "by": '{"u2":[1,"a"]}'}], rows
    assert "Price is no decimal(9, 2)" in site.readers.rows(site.path("fixed_errors"))[0]["reason"]
    assert re.findall(r"fixed: (\w+ \w+)", site.report("fixed")) == ["records of"], site.report("fixed")


def partitions(site: LakeSite) -> None:
    """readers find each row of a partitioned upsert table by its filters, also after the partitioning has changed"""
    site.create("parts", "cleanup.policy=compact", ".partition.by=bucket(3, id), truncate(2, name), month(_kafka_timestamp), even", partitions=2)
    site.send("parts", [(str(n), json.dumps({"id": n, "name": f"ä{n}x", "even": n % 2 == 0})) for n in range(6)], timestamp=1_700_000_000_000)
    site.wait("parts")
    site.alter("parts", "partition.by=day(_kafka_timestamp)")
    site.send("parts", [("1", '{"id": 11, "name": "moved"}'), ("2", None)])
    assert sorted(row["id"] for row in site.rows("parts")) == [0, 3, 4, 5, 11]
    table = site.readers.table(site.path("parts"))
    filters = {"id = 3": [3], "id = 2": [], "name = 'ä4x'": [4], "even = true": [0, 4], "_kafka_timestamp < '2023-11-30T00:00:00+00:00'": [0, 3, 4, 5]}
    for condition, wanted in filters.items():
        assert sorted(table.scan(row_filter=condition).to_arrow()["id"].to_pylist()) == wanted, condition
        assert [row["id"] for row in site.readers.sql(f"SELECT id FROM iceberg_scan('{site.path('parts')}') WHERE {condition} ORDER BY id")] == wanted


def _status(url: str, method: str = "GET", **headers: str) -> int:
    try:
        with urllib.request.urlopen(urllib.request.Request(url, method=method, headers=headers), timeout=60) as response:
            return int(response.status)
    except urllib.error.HTTPError as error:
        return error.code


def catalog(site: LakeSite) -> None:
    """DuckDB and PyIceberg attach the catalog, which refuses writes, other sites and other paths"""
    site.create("listed", ".table=shop.listed")
    site.send("listed", ['{"id": 1}'])
    site.wait("listed")
    client = site.readers.catalog(site.catalog)
    assert ("shop",) in client.list_namespaces() and client.list_tables("shop") == [("shop", "listed")]
    assert client.load_table("shop.listed").scan().to_arrow()["id"].to_pylist() == [1] and not client.table_exists("shop.other")
    assert len(client.load_table("shop.listed").inspect.entries()) == 1
    site.readers.duckdb.sql(f"ATTACH '' AS lake (TYPE iceberg, ENDPOINT '{site.catalog}', AUTHORIZATION_TYPE 'none')")
    assert site.readers.sql("SELECT id FROM lake.shop.listed") == [{"id": 1}]
    table = f"{site.catalog}/v1/namespaces/shop/tables/listed"
    assert [_status(table, "DELETE"), _status(table, Origin="http://example.com"), _status(table, Host="example.com")] == [403] * 3
    assert _status(f"{site.catalog}/v1/namespaces/..%2Flake%2Fshop/tables/listed") == 404


def troubles(site: LakeSite) -> None:
    """`ottla tables` says why a table has stopped and what it has missed, and a topic that is created anew keeps the rows"""
    site.create("strict", ".errors=stop", ".format=json")
    site.send("strict", ['{"n": 0}', "bad", '{"n": 2}', '{"n": 3}'])
    until("the table stops", lambda: "offset 1 of strict-0 is bad" in site.report("strict"), lambda: site.report("strict"), pause_s=0.25)
    assert site.status("strict").items() >= {"STATE": "stopped", "ROWS": "1", "LAG": "3"}.items(), site.report("strict")
    (site.folder / "cut.json").write_text('{"version": 1, "partitions": [{"topic": "strict", "partition": 0, "offset": 3}]}')
    site.tool("delete-records", "--offset-json-file", str(site.folder / "cut.json"))
    site.alter("strict", "errors=skip")
    assert [row["n"] for row in site.rows("strict")] == [0, 3] and "lacks 2 offsets" in site.report("strict")
    site.tool("topics", "--delete", "--topic", "strict")
    site.create("strict")
    site.send("strict", ['{"n": 4}'])
    until("the new topic is read", lambda: site.status("strict").get("ROWS") == "3", lambda: site.report("strict"), pause_s=0.25)


def token(site: LakeSite) -> None:
    """with a token, the catalog serves no route without it"""
    for path in "config", "namespaces", "namespaces/a", "namespaces/a/tables", "namespaces/a/tables/b":
        assert [_status(f"{site.catalog}/v1/{path}", **header) for header in ({}, {"Authorization": "Bearer secre"})] == [401, 401], path
    assert site.readers.catalog(site.catalog, token="secret").list_namespaces() == []


ALL = [wild_json, transactions, avro, other_schemas, exact_types, key_versions, fixed_types, partitions, catalog, troubles]
