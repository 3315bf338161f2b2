"""The cases of `interop/console/hostile` as keys, values, headers, and names of groups and clients.

Each page is read twice: with a harmless text in all those places, and with the case. It must have the same elements both
times. Left out are the elements that colour a text, and the figures and findings, which change with time.
The console offers the fields of a JSON object as columns, so the harmless text for such a case is an object too.
"""
import dataclasses
import json
import pathlib
import re
import urllib.parse
from typing import Any

from ... import cache
from ...site import kafka
from ...waiting import until
from ..browser import Way
from ..mock import serving
from ..stage import PATIENCE_S, ConsoleSite, Stage, story
from ..visitor import Visitor

CASES = cache.INTEROP / "console" / "hostile"
NAME_LETTERS_MAX = 200
RECORD_BYTES_MAX = 100_000_000
# The console does not decompress a larger record.
SHOWN_BYTES_MAX = 16 << 20
# Returns each path of elements from the root, with the names of the attributes. It is null if the page has hidden characters.
TREE = r"""() => {
    const text = "span.ctl, span.k, span.s, mark, i, data, small, p.warn, svg, .findings"
    const name = element => [element.localName, ...element.getAttributeNames().filter(name => name != "class").sort()].join("@")
    const path = element => element ? path(element.parentElement) + "/" + name(element) : ""
    const strange = "script:not([src='/console.js']), img, base, style, iframe, plaintext, [onload], [onerror], [onfocus]"
    const all = [...document.querySelectorAll("*")].filter(element => !element.closest(text) || element.matches(strange))
    const links = [...document.querySelectorAll("a[href], form")].map(link => new URL(link.href ?? link.action).origin)
    const isHidden = /[\x00-\x08\x0b-\x1f\x7f-\x9f\u200b-\u200f\u2028-\u202e\u2066-\u2069\ufeff]/.test(document.documentElement.textContent)
    return isHidden ? null : [...new Set([...all.map(path), ...links])].sort()
}"""


@dataclasses.dataclass(frozen=True)
class Case:
    topic: str
    content: bytes
    compression: str = "none"

    @property
    def name(self) -> str:
        """The content as far as Kafka's clients take it as a name."""
        return self.content[:4 * NAME_LETTERS_MAX].decode(errors="replace").replace("\0", "\1")[:NAME_LETTERS_MAX].strip() or self.topic

    @property
    def is_object(self) -> bool:
        return self.content.startswith(b'{"')


@story("hostile records and names change no page's elements, open no dialog and reach no other host", ways=[Way.MOUSE])
def _(stage: Stage) -> None:
    requested: list[str] = []
    other = stage.ending.enter_context(serving(requested.append))
    site = stage.site()
    me = stage.visit(site.url)
    me.checks_accessibility = False
    of_text = _trees(stage, site, me, Case("harmless", b"harmless"))
    of_object = _trees(stage, site, me, Case("fields", b'{"a":"harmless","b":{"c":"harmless"}}'))
    for file in sorted(CASES.glob("*.json")):
        case = _read(file, other)
        harmless = of_object if case.is_object else of_text
        for page, tree in _trees(stage, site, me, case).items():
            assert tree is not None, f"{case.topic}: {page} has a hidden character"
            lost = set() if len(case.content) > SHOWN_BYTES_MAX else set(harmless[page]) - set(tree)
            assert not lost and set(tree) <= set(harmless[page]), f"{case.topic}: {page}: {sorted(set(tree) ^ set(harmless[page]))}"
    assert not requested, requested


def _read(file: pathlib.Path, other: str) -> Case:
    case = json.loads(file.read_text(encoding="utf-8"))
    unit = bytes.fromhex(case["hex"]) if "hex" in case else case["text"].replace("{OTHER}", other).encode()
    return Case(file.stem, unit * case.get("times", 1), case.get("compression", "none"))


def _trees(stage: Stage, site: ConsoleSite, me: Visitor, case: Case) -> dict[str, Any]:
    """Writes the case, and returns the elements of each page that shows it."""
    _write(site, case)
    consumer = kafka().Consumer(site.client | {"group.id": case.name, "client.id": case.name})
    stage.ending.callback(consumer.close)
    consumer.subscribe([case.topic])
    until("the member", lambda: consumer.poll(0.05) or consumer.assignment())
    consumer.commit(offsets=[kafka().TopicPartition(case.topic, 0, 0)], asynchronous=False)
    topic, typed, trees = f"/topics/{case.topic}", urllib.parse.quote(case.name, safe=""), {}
    pages = {"records": f"{topic}/records?wait=true", "one record": f"{topic}/records/0/0",
             "send one again": f"{topic}/send-again?partition=0&offset=0", "send all again": f"{topic}/send-again",
             "a search for it": f"{topic}/records?key={typed}&filter={typed}&partition=x", "a missing page": f"/none/{typed}-"}
    for page, path in pages.items():
        me.open(path)
        trees[page] = me.page.evaluate(TREE)
    if len(case.content) > SHOWN_BYTES_MAX:
        me.open(f"{topic}/records")
        me.sees(re.compile(r"Offset 1 of partition 0 is left out, because it has \d+ MiB"))
    return trees | _trees_of_group(me, case)


def _write(site: ConsoleSite, case: Case) -> None:
    """Writes the start of the case in each place of one record, all of it as the value of the next, and a last record."""
    site.create_topic(case.topic)
    start = case.content[:20_000]
    first = {"key": start, "value": start, "headers": [(case.name, start), ("__connect.errors.topic", b"harmless")]}
    records: list[dict[str, Any]] = [first, {"value": case.content}, {"value": b"last", "headers": [("__connect.errors.topic", case.name)]}]
    for record in records:
        site.write(case.topic, [record], {"compression.type": case.compression, "message.max.bytes": RECORD_BYTES_MAX})


def _trees_of_group(me: Visitor, case: Case) -> dict[str, Any]:
    me.open(f"/topics/{case.topic}/groups")
    link = me.page.locator("main tbody a[href^='/groups/']").first
    link.wait_for(timeout=PATIENCE_S * 1000)
    trees = {"groups of the topic": me.page.evaluate(TREE)}
    me.open(link.get_attribute("href"))
    me.sees("127.0.0.1")
    trees["the group"] = me.page.evaluate(TREE)
    me.open("/groups?find=" + case.topic)
    return trees | {"groups": me.page.evaluate(TREE)}
