"""A developer looks for records, follows a topic, and sends records again."""
import io
import json
import re
import struct
from typing import Any

from ... import cache
from ...registry import call
from ...servers import free_ports
from ...waiting import until
from ..browser import Way
from ..stage import ConsoleSite, Stage, story

ORDERS = 5000
LOST = b'{"id":"order-lost","amount":903.10,"status":"paid","note":"12345678901234567890123"}'
AVRO = {"type": "record", "name": "Order", "fields": [
    {"name": "id", "type": "string"}, {"name": "amount", "type": "long"}, {"name": "note", "type": ["null", "string"]}]}


def _orders(site: ConsoleSite) -> None:
    for topic in ("shop.orders", "shop.returns", "billing"):
        site.create_topic(topic, 4)
    records = [{"key": f"customer-{4700 + number % 50}", "value": json.dumps({"id": f"order-{number}", "amount": number % 900})}
               for number in range(ORDERS)]
    site.write("shop.orders", [{"key": "customer-4711", "value": LOST}, *records])


@story("a developer finds a lost order by its key, corrects one field and sends it again", is_short=True)
def _(stage: Stage) -> None:
    site = stage.site()
    _orders(site)
    me = stage.visit(site.url)
    me.follow("Topics")
    me.fill("Part of a name", "ord")
    with me.page.expect_event("load"):
        me.page.keyboard.press("Enter")
    me.sees("shop.orders")
    me.lacks("shop.returns")
    me.follow("shop.orders")
    me.fill("Key", "customer-4711")
    me.fill("Filter", "value.amount > 900 && value.status == 'paid'")
    me.press("Find")
    while stage.way is Way.NO_SCRIPT and me.page.get_by_role("link", name="Continue").count():
        me.follow("Continue")
    me.sees(re.compile(r"puts this key in partition (\d): ([\d,]+) of \2 records searched, 1 found"))
    partition = int(re.findall(r"puts this key in partition (\d)", me.page.inner_text("main"))[0])
    stage.visit(site.url, me.page.url).sees("order-lost")
    me.unfold("order-lost")
    me.follow("Send again…")
    me.fill("To topic", "shop.orders")
    me.fill("Field to correct", "value.status")
    me.fill("New value", "open")
    me.press("Send 1 record")
    me.sees(f"Sent the record to shop.orders-{partition}")
    last = site.read("shop.orders", partition)[-1]
    assert (last.key(), last.value()) == (b"customer-4711", LOST.replace(b"paid", b"open")), last.value()


@story("a developer follows a topic with a filter, and stops", ways=[Way.MOUSE, Way.KEYS])
def _(stage: Stage) -> None:
    site = stage.site()
    site.create_topic("events", 2)
    me = stage.visit(site.url, "/topics/events/records")
    me.fill("Filter", "wanted")
    me.press("Follow")
    for number in range(2):
        site.write("events", [{"value": "other"}, {"value": f"wanted {number}"}])
        me.sees(f"wanted {number}")
    assert me.page.locator("#hits summary .mono").all_inner_texts() == ["wanted 1", "wanted 0"]
    me.use(me.page.get_by_role("button", name="Stop"))
    me.sees("Stopped.")


@story("a developer sends all dead letters with one error back, and downloads them")
def _(stage: Stage) -> None:
    site = stage.site()
    for topic in ("payments", "payments.dead"):
        site.create_topic(topic)
    headers = [[("trace", "t"), ("kafka_dlt-original-topic", "payments"), ("kafka_dlt-exception-message", error)]
               for error in ("Timeout", "BadCard")]
    site.write("payments.dead", [{"value": f"payment {number}", "headers": headers[number % 2]} for number in range(300)])
    me = stage.visit(site.url, "/topics/payments.dead/records")
    me.fill("Filter", "headers['kafka_dlt-exception-message'] == 'Timeout'")
    me.press("Find")
    me.sees("found")
    with me.page.expect_download() as download:
        me.use(me.page.get_by_role("link", name="Download JSON"))
    assert len([json.loads(line) for line in download.value.path().read_text().splitlines()]) == 150
    me.follow("Send all hits again…")
    me.fill("Type payments.dead", "payments.dead")
    me.press("Send 150 records")
    me.sees("Sent 150 records to payments.")
    back = [(message.value(), message.headers()) for message in site.read("payments")]
    assert back == [(b"payment %d" % number, [("trace", b"t")]) for number in range(0, 300, 2)], back[:2]


@story("a developer finds a record in Avro by a field and corrects it", ways=[Way.MOUSE])
def _(stage: Stage) -> None:
    if stage.server != "ottla":
        return
    [port] = free_ports(1)
    url = f"http://127.0.0.1:{port}"
    site = stage.site({"schema.registry.listeners": url}, {"ottla.console.schema.registry.url": url})
    until("the registry", lambda: call(port, "/subjects/orders-value/versions", {"schema": json.dumps(AVRO)})[0] == 200)
    frame = struct.pack(">bi", 0, call(port, "/subjects/orders-value/versions/latest")[1]["id"])
    site.create_topic("orders")
    site.write("orders", [{"value": frame + _avro({"id": f"order-{n}", "amount": n, "note": None})} for n in range(50)])
    me = stage.visit(site.url, "/topics/orders/records?filter=value.amount+==+42")
    me.unfold("order-42")
    me.sees("Avro, schema")
    me.follow("Send again…")
    me.fill("To topic", "orders")
    me.fill("Field to correct", "value.note")
    me.fill("New value", "sent twice")
    me.press("Send 1 record")
    assert site.read("orders")[-1].value() == frame + _avro({"id": "order-42", "amount": 42, "note": "sent twice"})


def _avro(order: dict[str, Any]) -> bytes:
    out = io.BytesIO()
    cache.python_module("fastavro", "fastavro==1.16.0").schemaless_writer(out, AVRO, order)
    return out.getvalue()
