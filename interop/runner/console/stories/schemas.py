"""A developer writes records with schemas, finds them by what the list shows, and takes them elsewhere."""
import csv
import datetime
import decimal
import io
import json
import re
from typing import Any

from ... import cache
from ...registry import call
from ...servers import free_ports
from ...waiting import until
from ..browser import Way
from ..stage import Stage, story
from ..visitor import Visitor

PAYMENT = {"type": "record", "name": "Payment", "fields": [
    {"name": "id", "type": "long"},
    {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}},
    {"name": "paid", "type": ["null", {"type": "long", "logicalType": "timestamp-millis"}]}]}
TYPED = '{"id":9007199254740993,"amount":12345678901234567890.10,"paid":"2026-12-23T02:57:17.204Z"}'
MEANT = {"id": 9007199254740993, "amount": decimal.Decimal("12345678901234567890.10"),
         "paid": datetime.datetime(2026, 12, 23, 2, 57, 17, 204000, datetime.UTC)}
# Selects the content of an element, and returns it as the browser would copy it.
SELECTED = "element => { getSelection().selectAllChildren(element); return getSelection().toString() }"


@story("a developer writes a record in Avro, finds it by its key, and deletes the schema")
def _(stage: Stage) -> None:
    if stage.server != "ottla":
        return
    [port] = free_ports(1)
    url = f"http://127.0.0.1:{port}"
    site = stage.site({"schema.registry.listeners": url}, {"ottla.console.schema.registry.url": url})
    until("the registry", lambda: call(port, "/subjects/payments-key/versions", {"schema": '"string"'})[0] == 200)
    assert call(port, "/subjects/payments-value/versions", {"schema": json.dumps(PAYMENT)})[0] == 200
    site.create_topic("payments", 6)
    me = stage.visit(site.url, "/topics/payments/write")
    assert list(json.loads(me.page.input_value("[name=value]"))) == ["id", "amount", "paid"]
    me.fill("Key", "customer-4711")
    me.fill("Value", TYPED.replace(".10", ".105"))
    me.press("Write")
    me.sees("value.amount must be a decimal with at most 28 digits before the point and 2 after it")
    me.fill("Value", TYPED)
    me.press("Write")
    me.sees("Its value has the schema payments-value, version 1.")
    [message] = site.read("payments", int(re.findall(r"record to payments-(\d)", me.page.inner_text("body"))[0]))
    fastavro = cache.python_module("fastavro", "fastavro==1.16.0")
    assert message.key() == b"\0\0\0\0\1\x1acustomer-4711", message.key()
    assert fastavro.schemaless_reader(io.BytesIO(message.value()[5:]), PAYMENT) == MEANT
    me.fill("Key", "customer-4711")
    me.press("Find")
    me.sees(TYPED)
    me.open("/schemas/payments-value")
    me.follow("Delete the subject…")
    me.fill("Type payments-value", "payments-value")
    me.press("Delete the subject")
    me.sees("The subject payments-value is deleted.")
    assert call(port, "/subjects")[1] == ["payments-key"]


@story("a developer pastes each cell of the list into the search, copies a value, and downloads CSV", ways=[Way.MOUSE])
def _(stage: Stage) -> None:
    site = stage.site()
    site.create_topic("mixed", 6)
    long = json.dumps({"city": "Köln", "note": "x" * 5000})
    packed = cache.python_module("msgpack", "msgpack==1.2.4").packb({"n": 2**64 - 1, "tags": ["ö"]})
    contents = [long.encode(), b"=1+1", b" two  spaces\n", b"offset=5", b"\xca\xfe", packed, b"1.10"]
    # This is librdkafka's default partitioner.
    site.write("mixed", [{"key": content, "value": content} for content in contents], {"partitioner": "consistent_random"})
    me = stage.visit(site.url, "/topics/mixed/records")
    me.sees('{"n":18446744073709551615,"tags":["ö"]}')
    for row in [_cells(row) for row in me.page.locator("#hits summary").all()]:
        for field, text in (("Key", row["key"]), ("Filter", row["mono"])):
            me.open("/topics/mixed/records")
            me.fill(field, text)
            me.press("Find")
            me.sees("1 found")
            assert _cells(me.page.locator("#hits summary")) == row, (field, text)
    _copies(me, long.replace("\\u00f6", "ö"))
    me.open("/topics/mixed/records")
    values = {line["value"] for line in _download(me)}
    assert {"'=1+1", "'1.10", " two  spaces\n", "ca fe"} <= values, values
    me.open("/topics")
    me.sees(re.compile(r"mixed\s+in sync\s+6\s+1\s+7"))
    [line] = _download(me)
    assert line["Topic"] == "mixed" and int(line["Size"]) > 10_000, line


def _cells(row: Any) -> dict[str, str]:
    return {name: row.locator(f".{name}").evaluate(SELECTED) for name in ("key", "mono")}


def _copies(me: Visitor, expected: str) -> None:
    """Copies a value of which the page shows only the start, also as on a page without HTTPS."""
    me.context.grant_permissions(["clipboard-read", "clipboard-write"])
    for preparation in ("0", "delete window.ClipboardItem"):
        me.open("/topics/mixed/records?filter=Köln")
        me.page.evaluate("navigator.clipboard.writeText('')")
        me.page.evaluate(preparation)
        me.unfold("Köln")
        me.use(me.page.get_by_role("button", name="Copy the value"))
        me.page.wait_for_selector("[data-result=Copied]")
        assert me.page.evaluate("navigator.clipboard.readText()") == expected


def _download(me: Visitor) -> list[dict[str, str]]:
    with me.page.expect_download() as download:
        me.use(me.page.get_by_role("link", name="Download CSV"))
    with download.value.path().open(encoding="utf-8-sig", newline="") as file:
        return list(csv.DictReader(file))
