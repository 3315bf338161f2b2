"""Settings and changes for which the source must write the same topics as the original."""
import json
from typing import Any

from ..connect.worker import Settings
from .mongod import driver
from .rig import BYTES, JSON, PACKAGE, converters

DATABASE = "watched"
LAST = "the last change"
FORMATTER = f"{PACKAGE}.source.json.formatter"
COPY = {"startup.mode": "copy_existing"}
DOCUMENTS = {"publish.full.document.only": "true"}
TYPED = converters(JSON, has_schemas=True) | {"output.format.key": "schema", "output.format.value": "schema"}
SCHEMA = {"type": "record", "name": "Item", "namespace": "shop", "fields": [
    {"name": "_id", "type": "long"}, {"name": "double", "type": "int"}, {"name": "date", "type": "long"}, {"name": "int", "type": "double"},
    {"name": "oid", "type": "string"}, {"name": "nested.a", "type": ["null", "float"], "default": None}, {"name": "absent", "type": "string", "default": "x"},
    {"name": "binary", "type": "bytes"}, {"name": "mixed", "type": {"type": "array", "items": ["string", "null"]}},
    {"name": "nested", "type": {"type": "record", "name": "Inner", "fields": [{"name": "a", "type": "int"}]}}, {"name": "again", "type": ["Inner", "null"]}]}

CASES: dict[str, Settings] = {
    "default": {},
    "extended": {"output.json.formatter": f"{FORMATTER}.ExtendedJson", "change.stream.full.document": "whenAvailable",
                 "change.stream.full.document.before.change": "whenAvailable", "change.stream.show.expanded.events": "true",
                 "change.stream.document.key.as.key": "false", "topic.separator": "-", "topic.suffix": "end", "batch.size": "2", "poll.max.batch.size": "1"},
    "simplified": DOCUMENTS | {"output.json.formatter": f"{FORMATTER}.SimplifiedJson", "publish.full.document.only.tombstone.on.delete": "true",
                               "topic.namespace.map": '{"/watched\\.(it|en).*": "{coll}{sep}{db}", "watched.other": "named"}'},
    "bson": converters(BYTES) | {"output.format.key": "bson", "output.format.value": "bson", "topic.namespace.map": '{"*": "all"}'},
    "schema": TYPED | {"topic.namespace.map": '{"watched": "db"}'},
    "inferred": TYPED | {"output.schema.infer.value": "true", "output.json.formatter": f"{FORMATTER}.SimplifiedJson",
                         "output.schema.key": json.dumps({"type": "record", "name": "Key",
                                                          "fields": [{"name": "documentKey._id", "type": ["string", "null"]}]})},
    "own-schema": TYPED | DOCUMENTS | {"output.schema.value": json.dumps(SCHEMA), "errors.tolerance": "all"},
    "pipeline": {"pipeline": "[{$match: {'ns.coll': {$in: [/^IT/i, 'END']}}}, {$addFields: {seen: true}}]", "collation": "{locale: 'en', strength: 1}"},
    "copy": COPY,
    "copy-pipeline": {"copy.existing": "true", "copy.existing.namespace.regex": "items|end", "copy.existing.pipeline": '[{"$match": {"_id": {"$ne": 1}}}]',
                      "pipeline": '[{"$addFields": {"seen": "$ns.coll"}}]'},
}


def all_types(number: int) -> dict[str, Any]:
    driver()
    import bson

    return {
        "_id": number, "text": 'a"\\/\b\f\n\r\t\x00\x7f é\u00ad\u0301ー漢€\u2028😀', "int": -5, "long": bson.Int64(2**40), "double": 2.5,
        "doubles": [1e7, 1e-4, -0.0, 1e300, 100.0],
        "decimal": bson.Decimal128("1.10"), "large": bson.Decimal128("1E+20"), "oid": bson.ObjectId("5f15aab12435743f9bd126a4"), "flag": True, "null": None,
        "date": bson.DatetimeMS(1600000000120), "dates": [bson.DatetimeMS(ms) for ms in (0, -1, 60000, 253402300800000, -99999999999999)],
        "timestamp": bson.Timestamp(3, 4), "binary": b"\x01\x02", "own": bson.Binary(b"\xff", 0x8a), "regex": bson.Regex("a/b\\.", "mi"),
        "code": bson.Code("f()"), "min": bson.MinKey(), "max": bson.MaxKey(), "empty": {}, "none": [], "nested": {"z": {"_id": {"y": [1]}}, "a": 1},
        "mixed": [1, "a", None], "rows": [{"b": 1, "c": None, "d": []}, {"a": "x", "b": 1.5, "c": 2, "d": [{"e": 1}]}, None],
    }


def change(client: Any) -> None:
    """Makes the changes, of which the one in the collection `end` is the last."""
    database = client[DATABASE]
    database.create_collection("items", changeStreamPreAndPostImages={"enabled": True})
    database.items.insert_many([all_types(number) for number in range(4)])
    database.items.update_one({"_id": 1}, {"$set": {"nested.a": 2}, "$unset": {"flag": 1}})
    database.items.replace_one({"_id": 2}, {"nan": float("nan")})
    database.items.delete_one({"_id": 3})
    with client.start_session() as session, session.start_transaction():
        database.other.insert_one({"_id": {"b": 1, "a": "x"}}, session=session)
    database.other.rename("renamed")
    database.renamed.drop()
    database.end.insert_one(all_types(9) | {"oid": LAST})
