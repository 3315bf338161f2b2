"""Records with schemas, between our commands and those with the names of Confluent's scripts."""
import json
import time

from ..expect import contains, equal
from ..site import kafka
from .user import User, json_lines

AVRO = '{"type": "record", "name": "Order", "fields": [{"name": "zip", "type": "string"}, {"name": "n", "type": "int"}]}'
PROTOBUF = 'syntax = "proto3"; message Order { string zip = 1; int32 n = 2; }'
JSON = '{"type": "object", "properties": {"zip": {"type": "string"}, "n": {"type": "integer"}}}'
ORDER = b'{"zip":"12","n":3}'
# The name in the script, the language, the schema, and the payload of ORDER by the language's specification.
LANGUAGES = [("avro", "AVRO", AVRO, b"\x0412\x06"), ("protobuf", "PROTOBUF", PROTOBUF, b"\0\x0a\x0212\x10\x03"), ("json-schema", "JSON", JSON, ORDER)]


def all_commands_agree_in_each_language(user: User) -> None:
    for name, language, schema, payload in LANGUAGES:
        user.create(name, f"{name}-copy")
        cluster = f"--bootstrap-server {user.brokers} --property schema.registry.url={user.registry} --topic {name}"
        user.run(f"kafka-{name}-console-producer {cluster} --property value.schema='{schema}'", ORDER)
        user.run(f"ottla produce {name} --format csv", b"zip,n\n12,3\n")
        contains(user.refused(f"ottla produce {name} --format csv", b"zip,n\n1,2\n1,many\n"), "line 3: value")
        user.run(f"ottla consume {name} | ottla produce {name}-copy")
        number = user.register(f"{name}-value", language, schema)
        equal(user.run(f"ottla consume {name}-copy --format raw"), (number.to_bytes(5, "big") + payload + b"\n") * 2)
        equal(user.values(f"{name} --filter 'value.n == 3'"), [{"zip": "12", "n": 3}] * 2)
        printed = user.run(f"kafka-{name}-console-consumer {cluster} --from-beginning --max-messages 2 --property print.schema.ids=true")
        equal(printed, b"%s\t%d\n" % (ORDER, number) * 2)


def scripts_take_ids_references_and_keys(user: User) -> None:
    user.create("keyed")
    number = user.register("order", "AVRO", AVRO)
    user.run(f"kafka-avro-console-producer --profile lane --topic keyed --property parse.key=true --property key.schema.id={number} "
             """--property value.schema='["null", "Order"]' --property value.refs='[{"name": "Order", "subject": "order", "version": 1}]'""",
             b'%s\t{"Order":%s}\n' % (ORDER, ORDER))
    printed = user.run("kafka-avro-console-consumer --profile lane --topic keyed --from-beginning --max-messages 1 --property print.key=true")
    # The outermost union does not name its branch.
    equal(printed, b"%s\t%s\n" % (ORDER, ORDER))


def one_id_has_another_schema_in_each_context(user: User) -> None:
    user.create("staff")
    equal([user.register(":.badges:staff-key", "AVRO", '"long"'), user.register(":.hr:staff-value", "AVRO", AVRO.replace("zip", "name"))], [1, 1])
    user.run("ottla produce staff --literal-key 7", b'{"name":"Ada","n":36}')
    equal([(record["key"], record["value"]) for record in user.records("staff")], [(7, {"name": "Ada", "n": 36})])
    equal(json.loads(user.run("ottla sql --json 'SELECT ROWKEY, name FROM staff'")), {"ROWKEY": 7, "name": "Ada"})
    user.create("rejects")
    user.run("ottla produce rejects --format lines --value-format bytes --header __connect.errors.topic=staff", b"00000000010641646148")
    equal([record["value"] for record in user.records("rejects")], [{"name": "Ada", "n": 36}])
    equal(json.loads(user.run("ottla sql --json 'SELECT name FROM rejects'")), {"name": "Ada"})


def missing_registry_is_never_silent(user: User) -> None:
    user.create("typed")
    user.register("typed-value", "AVRO", AVRO)
    user.run("ottla produce typed", ORDER)
    alone = f"typed --bootstrap-server {user.brokers}"
    contains(user.refused(f"ottla produce {alone}", ORDER), "have a schema, which was not found")
    contains(user.refused(f"ottla consume {alone} --filter 'value.n == 3'"), "The filter may miss records")
    wrong = f"--property schema.registry.url={user.registry}/wrong --property max.retries=0"
    contains(user.refused(f"kafka-avro-console-consumer --topic {alone} --from-beginning --skip-message-on-error {wrong}"), "not available")


def message_is_never_guessed(user: User) -> None:
    user.create("refunds")
    user.register("refunds-value", "PROTOBUF", 'syntax = "proto3"; message Payment { int32 n = 1; } message Refund { string why = 1; int32 n = 2; }')
    for options, typed in ("", b'{"n": 1}'), ("--format csv", b"n\n1\n"):
        contains(user.refused(f"ottla produce refunds {options}", typed), "--message")
        user.run(f"ottla produce refunds {options} --message Refund", typed)
    user.run("ottla produce refunds --format csv", b"why,n\nlate,1\n")
    equal([record["value_type"]["name"] for record in user.records("refunds")], ["Refund"] * 3)
    user.register("orders-value", "AVRO", AVRO)
    contains(user.refused("ottla consume refunds | ottla produce orders --dry-run"), "has the type Refund, which orders-value lacks")


def local_schema_gives_the_bare_payload(user: User) -> None:
    user.run("mkdir -p protos/shop; cat >protos/shop/order.proto", PROTOBUF.encode())
    user.run("cat >protos/shop/sale.proto", b'syntax = "proto3"; import "shop/order.proto"; message Sale { Order order = 1; }')
    user.run("cat >order.avsc", AVRO.encode())
    for topic, file, typed, payload in [("bare-avro", "order.avsc", ORDER, b"\x0412\x06"),
                                        ("bare-proto", "protos/shop/sale.proto", b'{"order":%s}' % ORDER, b"\x0a\x06\x0a\x0212\x10\x03")]:
        user.create(topic)
        user.run(f"ottla produce {topic} --schema {file}", typed)
        user.run(f"ottla consume {topic} --schema {file} | ottla produce {topic} --schema {file}")
        equal(user.run(f"ottla consume {topic} --format raw"), (payload + b"\n") * 2)
        equal(user.values(f"{topic} --schema {file}"), [json.loads(typed)] * 2)


def local_schema_is_refused_for_a_topic_with_a_subject(user: User) -> None:
    user.create("framed")
    user.register("framed-value", "AVRO", AVRO)
    user.run("cat >framed.avsc", AVRO.encode())
    contains(user.refused("ottla produce framed --schema framed.avsc", ORDER), "which the readers of framed-value expect")
    equal(user.records("framed"), [])


def copy_takes_a_newer_schema_that_keeps_its_values(user: User) -> None:
    user.create("older", "newer")
    user.register("older-value", "AVRO", AVRO)
    user.register("newer-value", "AVRO", AVRO.replace('"int"}', '"long"}, {"name": "more", "type": "int", "default": 7}'))
    contains(user.refused("ottla produce older --format csv", b",zip,n\n4711,12,3\n"), "--skip-columns index")
    user.run("ottla produce older --format csv", b",zip,n\n0,12,3\n")
    user.run("ottla consume older | ottla produce newer")
    equal(user.values("newer"), [{"zip": "12", "n": 3, "more": 7}])


def _insert(topic: str) -> str:
    return f"""ottla sql "CREATE STREAM {topic} WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='AVRO'); INSERT INTO {topic} VALUES ('12', 3)" """


def rules_are_skipped_only_on_request(user: User) -> None:
    user.create("ruled")
    rule = {"name": "mask", "kind": "TRANSFORM", "type": "CEL_FIELD", "mode": "WRITE", "expr": "'X'"}
    user.run("cat >request.json; ottla schemas register ruled-value request.json", json.dumps({"schema": AVRO, "ruleSet": {"domainRules": [rule]}}).encode())
    equal(json.loads(user.run("ottla schemas show ruled-value --json"))["type"], "AVRO")
    script = f"kafka-avro-console-producer --profile lane --topic ruled --property value.schema='{AVRO}'"
    for command in "ottla produce ruled", script, _insert("ruled"):
        contains(user.refused(command, ORDER), "the rule mask")
    user.run(f"ottla produce ruled --literal-key a --tombstone; {script} --property rule.executors._default_.disabled=true", ORDER)
    user.run("ottla produce ruled --skip-rules", ORDER)
    equal(user.values("ruled"), [None, *[{"zip": "12", "n": 3}] * 2])


def ids_stay_in_headers(user: User) -> None:
    user.create("headed")
    number = user.register("headed-value", "AVRO", AVRO)
    producer = kafka().Producer({"bootstrap.servers": user.brokers})
    producer.produce("headed", b"\x0412\x06", headers={"__value_schema_id": number.to_bytes(5, "big")})
    equal(producer.flush(60), 0)
    user.run(f"ottla produce headed; {_insert('headed')}", ORDER)
    equal(user.run("ottla consume headed --format raw"), b"\x0412\x06\n" * 3)
    equal(user.values("headed"), [{"zip": "12", "n": 3}] * 3)


def copy_with_an_id_in_its_header_follows_its_target(user: User) -> None:
    """The newest value is in the second partition, before many tombstones, and the third has a newer one. `produce` names its schema by the GUID."""
    user.create("guid", "blank", "prefixed", "guarded", "wider", options="--partitions 3")
    for topic in "guid", "blank", "prefixed":
        number = user.register(f"{topic}-value", "AVRO", AVRO)
    user.register("wider-value", "AVRO", AVRO.replace('"fields": [', '"fields": [{"name": "more", "type": "int", "default": 7}, '))
    rule = {"name": "mask", "kind": "TRANSFORM", "type": "CEL_FIELD", "mode": "WRITE", "expr": "'X'"}
    user.run("cat >request.json; ottla schemas register guarded-value request.json", json.dumps({"schema": AVRO, "ruleSet": {"domainRules": [rule]}}).encode())
    producer = kafka().Producer({"bootstrap.servers": user.brokers})
    producer.produce("guid", number.to_bytes(5, "big") + b"\x0412\x06", partition=0, timestamp=int(time.time() * 1000) - 60_000)
    producer.produce("guid", b"\x0412\x06", partition=1, headers={"__value_schema_id": number.to_bytes(5, "big")})
    for _ in range(20):
        producer.produce("guid", None, b"gone", partition=1)
    producer.produce("guid", None, b"gone", partition=2, timestamp=int(time.time() * 1000) + 1000)
    equal(producer.flush(60), 0)
    user.run("ottla produce guid", ORDER)
    user.run("ottla produce prefixed", ORDER)
    lines = [line for line in user.records("guid") if line["headers"]]
    equal(len(lines), 2)
    contains(user.refused("ottla produce guarded", json_lines(lines)), "the rule mask")
    for topic in "blank", "prefixed", "wider":
        user.run(f"ottla produce {topic}", json_lines(lines))
    equal(sorted(str(it["headers"]) for it in user.records("blank")), sorted(str(it["headers"]) for it in lines))
    equal([it["headers"] for it in user.records("prefixed")], [[]] * 3)
    equal(user.values("wider"), [{"more": 7, "zip": "12", "n": 3}] * 2)
    user.run("ottla schemas register prefixed-value request.json")
    contains(user.refused("ottla produce prefixed", json_lines(user.records("prefixed"))), "the rule mask")


def copy_is_converted_only_on_request(user: User) -> None:
    user.create("exact", "rounded")
    user.register("exact-value", "AVRO", AVRO.replace('"int"', '"double"'))
    user.register("rounded-value", "AVRO", AVRO.replace('"int"', '"float"'))
    user.run("ottla produce exact", b'{"zip":"12","n":16777217.25}')
    copy = "ottla consume exact | ottla produce rounded"
    contains(user.refused(copy), "convert it with --subject rounded-value")
    equal(user.records("rounded"), [])
    user.run(f"{copy} --subject rounded-value")
    equal(user.values("rounded"), [{"zip": "12", "n": 16777218}])


def subjects_are_kept_from_the_terminal(user: User) -> None:
    user.run("cat >kept.avsc; sed s/int/boolean/ kept.avsc >other.avsc", AVRO.encode())
    user.run("ottla schemas register a/b kept.avsc; ottla schemas check a/b kept.avsc")
    contains(user.run("ottla schemas check a/b other.avsc --json || true").decode(), '"compatible":false')
    contains(user.refused("ottla schemas register a/b other.avsc"), "incompatible")
    assert {"subject": "a/b"} in json.loads(user.run("ottla schemas list --json"))
    [version] = json.loads(user.run("ottla schemas --json list a/b"))
    for named in "a/b", "a/b 1", f"--id {version['id']}":
        equal(json.loads(user.run(f"ottla schemas show {named}")), json.loads(AVRO))
    user.run("ottla schemas delete a/b 1; ottla schemas delete a/b --permanent")
    contains(user.refused("ottla schemas show a/b"), "not found")
    contains(user.refused("ottla schemas compatibility a/b"), "does not exist")


CHECKS = [one_id_has_another_schema_in_each_context,
          all_commands_agree_in_each_language, scripts_take_ids_references_and_keys, missing_registry_is_never_silent,
          message_is_never_guessed, local_schema_gives_the_bare_payload, local_schema_is_refused_for_a_topic_with_a_subject,
          copy_takes_a_newer_schema_that_keeps_its_values, rules_are_skipped_only_on_request, ids_stay_in_headers,
          copy_with_an_id_in_its_header_follows_its_target,
          copy_is_converted_only_on_request, subjects_are_kept_from_the_terminal]
