"""Settings and records for which the sink must leave the same collections as the original."""
import json
from typing import Any, NamedTuple

from ..connect.worker import STRINGS, Settings
from .mongod import driver
from .rig import BYTES, JSON, PACKAGE, Text, converters
from .source_cases import all_types


class Case(NamedTuple):
    settings: Settings
    records: list[tuple[Text, Text]]


def ids(name: str) -> Settings:
    return {"document.id.strategy": f"{PACKAGE}.sink.processor.id.strategy.{name}Strategy"}


def model(name: str, setting: str = "writemodel.strategy") -> Settings:
    return {setting: f"{PACKAGE}.sink.writemodel.strategy.{name}Strategy"}


def chain(*names: str) -> Settings:
    return {"post.processor.chain": ",".join(f"{PACKAGE}.sink.processor.{name}" for name in names)}


def handler(name: str) -> Settings:
    return {"change.data.capture.handler": f"{PACKAGE}.sink.cdc.{name}Handler"}


def partial(side: str, kind: str, fields: str) -> Settings:
    prefix = f"document.id.strategy.partial.{side}.projection"
    return ids(f"Partial{side.title()}") | {f"{prefix}.type": kind, f"{prefix}.list": fields}


def texts(*records: tuple[Any, Any]) -> list[tuple[Text, Text]]:
    return [(None if key is None else json.dumps(key), None if value is None else json.dumps(value)) for key, value in records]


DELETES = {"delete.on.null.values": "true"}
UUID = "6d01622d-b3d5-466d-ae48-e414901af8f2"
PERSON = {"name": "Ada", "age": 36, "gone": None, "nick_a": 1, "nick_b": 2, "home": {"city": "Linz", "zip": None, "geo": {"x": 1, "y": 2}},
          "pets": [{"kind": "cat", "age": None}, 5, [{"kind": "dog"}]]}
KEYED = texts(({"_id": 1, "shop": {"no": 7, "z": 1}}, PERSON), ({"_id": 2, "shop": {"no": 8}}, {"name": "Bob", "home": {"city": "Graz"}}),
              ({"_id": 1, "shop": {"no": 7, "z": 1}}, {"name": "Ada", "age": 37, "home": {"city": "Linz"}}))
WITH_TOMBSTONE = KEYED + texts(({"_id": 2, "shop": {"no": 8}}, None))
SHELL = ("{_id: ObjectId('5f15aab12435743f9bd126a4') a: NumberLong(5), b: NumberInt('6'), c: NumberDecimal(\"1.10\"),"
         " d: ISODate('2020-07-20T14:32:17.5+02:00'),"
         f" e: /a\\/b/mi, f: UUID('{UUID}'), g: BinData(5, 'AQI='), h: Timestamp(3, 4), i: new Date(86400000), j: MinKey, k: NaN, l: -Infinity, m: undefined,"
         " n: 2147483648, o: 1e3, p: '\\ud83d\\ude00\\n', a: 'again', q: {$regex: 'x'}, r: {$date: '2020-01-02'}, s: {$type: '80', $binary: 'AQI='},}")
ROWS = texts(({"id": 1}, {"op": "r", "after": {"id": 1, "n": 1}}), ({"id": 2}, {"op": "c", "after": {"id": 2, "n": 2}}),
             ({"id": 1}, {"op": "u", "before": None, "after": {"id": 1, "n": 3}}), ({"id": 2}, {"op": "d", "before": {"id": 2}}), ({"id": 2}, None),
             ({"databaseName": "d"}, {"ddl": "create"}), (None, {"op": "c", "after": {"a": 1, "b": 1}}), (None, {"op": "c", "after": {"a": 2}}),
             (None, {"op": "u", "before": {"a": 1}, "after": {"a": 1, "b": 2}}), (None, {"op": "d", "before": {"a": 2}}))
DOCUMENT_EVENTS = texts(*(({"id": str(n)}, {"op": "c", "after": json.dumps({"_id": n, "a": 1, "b": 1})}) for n in (1, 2, 3)),
                        ({"id": "1"}, {"op": "u", "patch": '{"$v": 1, "$set": {"a": 2}}', "after": '{"_id": 1, "a": 3}'}),
                        ({"id": "2"}, {"op": "u", "patch": '{"_id": 2, "c": 1}', "after": '{"_id": 2, "c": 2}'}),
                        ({"id": "3"}, {"op": "d"}), ({"id": "3"}, None))


def change(operation: str, number: int, **fields: Any) -> tuple[None, dict[str, Any]]:
    return None, {"operationType": operation, "documentKey": {"_id": number}} | fields


def qlik(operation: str, key: Any, **fields: Any) -> tuple[Any, dict[str, Any]]:
    return key, {"message": {"headers": {"operation": operation}} | fields}


def times(*values: object) -> list[tuple[Text, Text]]:
    return texts(*((None, {"at": value, "sensor": number}) for number, value in enumerate(values)))


SERIES = {"timeseries.timefield": "at", "timeseries.timefield.auto.convert": "true"}
TEXT_CASES = {
    "default": Case({}, [("plain", '{"a": 1}'), (None, '{"_id": 1, "a": 1}'), (None, '{"b": 2, "_id": 1}'), (None, SHELL)]),
    "uuid": Case(ids("Uuid") | {"document.id.strategy.uuid.format": "binary"}, KEYED),
    "place": Case(ids("KafkaMetaData") | chain("KafkaMetaAdder"), KEYED),
    "full-key": Case(ids("FullKey") | DELETES, WITH_TOMBSTONE + texts((None, {"a": 1}))),
    "in-key": Case(ids("ProvidedInKey") | DELETES | model("UpdateOneDefault"), WITH_TOMBSTONE),
    "overwrite": Case(ids("ProvidedInKey") | {"document.id.strategy.overwrite.existing": "true"}, texts(({"_id": 1}, {"a": 1, "_id": 2}))),
    "uuid-in-key": Case(ids("UuidProvidedInKey"), texts(({"_id": UUID}, {"a": 1}), ({"_id": UUID.replace("-", "")}, {"a": 2}))),
    "partial-key": Case(partial("key", "BlockList", "_id,shop.z") | DELETES | model("UpdateOneTimestamps"), WITH_TOMBSTONE),
    "business": Case(partial("value", "AllowList", "name, home.city") | model("ReplaceOneBusinessKey"), KEYED),
    "business-times": Case(partial("key", "allowlist", "shop.no") | model("UpdateOneBusinessKeyTimestamp") | DELETES
                           | model("DeleteOneTombstoneBusinessKey", "delete.writemodel.strategy"), WITH_TOMBSTONE),
    "insert": Case(model("InsertOneDefault") | {"max.batch.size": "1", "rate.limiting.every.n": "2", "rate.limiting.timeout": "50"}, KEYED),
    "allow": Case(chain("AllowListValueProjector") | {"value.projection.list": "_id,nick*,home.*,pets.kind"}, KEYED),
    "allow-deep": Case(chain("AllowListValueProjector", "DocumentIdAdder") | {"value.projection.list": "home.geo.**,*.city"}, KEYED),
    "block": Case(chain("BlockListValueProjector", "NullFieldValueRemover") | {"value.projection.list": "nick*,home.geo.*,pets.kind"}, KEYED),
    "block-wild": Case(chain("BlockListValueProjector", "DocumentIdAdder") | {"value.projection.list": "*.geo.**"}, KEYED),
    "rename": Case(ids("FullKey") | chain("field.renaming.RenameByMapping", "field.renaming.RenameByRegExp", "BlockListKeyProjector") | {
        "key.projection.list": "store.z",
        "field.renamer.mapping": '[{"oldName": "key.shop", "newName": "store"}, {"oldName": "value.home", "newName": "at"},'
                                 ' {"oldName": "value.at.city", "newName": "town"}, {"oldName": "value.gone", "newName": "age"}]',
        "field.renamer.regexp": r'[{"regexp": "^value\..*_.$", "pattern": "_(.)", "replace": "-$1"}]'}, KEYED),
    "mapped": Case({"namespace.mapper": f"{PACKAGE}.sink.namespace.mapping.FieldPathNamespaceMapper",
                    "namespace.mapper.value.collection.field": "home.city"}, KEYED + texts((None, {"home": 5}))),
    "changes": Case(handler("mongodb.ChangeStream"), texts(
        *(change("insert", n, fullDocument={"_id": n, "a": 1, "b": 1}) for n in range(4)), change("delete", 0), change("drop", 0),
        change("update", 1, updateDescription={"updatedFields": {"a": 2}, "removedFields": ["b"], "truncatedArrays": []}),
        change("update", 2, fullDocument={"_id": 2, "c": 1}), change("update", 9, fullDocument={"_id": 9}), change("replace", 3, fullDocument={"d": 1}))),
    "rows": Case(handler("debezium.rdbms.postgres.Postgres"), ROWS),
    "oplog": Case(handler("debezium.mongodb.MongoDb"), DOCUMENT_EVENTS),
    "documents": Case(handler("debezium.mongodb.ChangeStream"), DOCUMENT_EVENTS),
    "qlik": Case(handler("qlik.rdbms.Rdbms"), texts(
        qlik("INSERT", {"id": 1}, data={"id": 1, "a": 1}), qlik("REFRESH", None, data={"id": 2}), qlik("READ", None, data={"id": 3}),
        qlik("UPDATE", {"id": 1}, beforeData={"id": 1, "a": 1}, data={"id": 1, "a": 2}), qlik("DELETE", None, data={"id": 3}, beforeData=None))),
    "series": Case(SERIES | {"timeseries.metafield": "sensor", "timeseries.granularity": "HOURS"}, times(
        1600000000000, "2020-01-02", "2020-01-02T03:04:05Z", "2020-01-02 03:04:05.678", "2020-01-02T03:04:05.678901+01:00[Europe/Vienna]",
        "2020-01-02T03:04:05 +0130")),
    "series-format": Case(SERIES | {"timeseries.timefield.auto.convert.date.format": "EEE, d MMM yy hh:mm:ss.S a[ XXX]"},
                          times("Thu, 2 Jan 20 12:04:05.5 AM", "Fri, 13 Nov 20 03:04:05.0 PM -02:00")),
}


def typed() -> list[tuple[Text, Text]]:
    def field(name: str, kind: str, /, **more: Any) -> dict[str, Any]:
        return {"field": name, "type": kind} | more

    logical = "org.apache.kafka.connect.data"
    fields = [field("small", "int8"), field("long", "int64"), field("float", "float"), field("bytes", "bytes"), field("none", "string", optional=True),
              field("default", "int32", optional=True, default=7), field("day", "int32", name=f"{logical}.Date"),
              field("time", "int32", name=f"{logical}.Time"), field("at", "int64", name=f"{logical}.Timestamp"),
              field("price", "bytes", name=f"{logical}.Decimal", parameters={"scale": "2"}),
              field("list", "array", items={"type": "struct", "fields": [field("z", "boolean"), field("a", "double")]}),
              field("map", "map", keys={"type": "string"}, values={"type": "int16"})]
    payload = {"small": 1, "long": 2, "float": 0.1, "bytes": "AQI=", "none": None, "default": None, "day": 3, "time": 4, "at": 5, "price": "BNI=",
               "list": [{"z": True, "a": 1.5}], "map": {"zebra": 1, "apple": 2, "mango": 3}}
    return texts((None, {"schema": {"type": "struct", "fields": fields}, "payload": payload}))


def groups() -> dict[str, tuple[Settings, dict[str, Case]]]:
    """Returns the converters of each connector, and its cases by their topics."""
    driver()
    import bson

    styles = (bson.json_util.LEGACY_JSON_OPTIONS, bson.json_util.CANONICAL_JSON_OPTIONS, bson.json_util.RELAXED_JSON_OPTIONS)
    extended: list[tuple[Text, Text]] = [(None, bson.json_util.dumps(all_types(n), json_options=style)) for n, style in enumerate(styles)]
    return {
        "texts": (converters(STRINGS), TEXT_CASES | {"extended": Case({}, extended)}),
        "maps": (converters(JSON), {"maps": Case(ids("FullKey"), KEYED + texts(({"zebra": 1, "apple": 2.5, "mango": "3"}, PERSON)))}),
        "structs": (converters(JSON, has_schemas=True), {"structs": Case({}, typed())}),
        "bytes": (converters(BYTES), {"bytes": Case({}, [(None, bson.encode(all_types(1)))])}),
    }
