"""Plants a fault for each rule in a running company, behind the checker's back."""
import json
import sys
import time
from collections.abc import Callable

from ... import processes
from ...background import repeated
from ...programs import ottla_binary
from ...waiting import until
from .. import journal
from ..company import Company
from ..company.shop import ORDERS
from . import evidence
from .evidence import Evidence
from .rules import GREEN_MAX_S, SAMPLES_MIN, Rule
from .watch import EVERY_S, Watch

LEAK = "import os, time\nkept = []\nfor _ in range(200): kept += [b'x' * 3_000_000, *(os.dup(0) for _ in range(4))]; time.sleep(0.4)\ntime.sleep(900)"
LEAKED_OBJECTS = 20


class BlindWatch(Watch):
    def findings(self) -> list[str]:
        return []


def run(company: Company) -> Evidence:
    watch = BlindWatch(company)
    company.spare.programs["leak"] = processes.Process([sys.executable, "-c", LEAK])
    with watch.watching(), company.shop.selling(), repeated(lambda: _leak_objects(company), pause_s=1):
        company.wait_until_orders_flow()
        company.east.connect("PUT", "/connectors/shipping/pause")
        time.sleep(GREEN_MAX_S + 4 * EVERY_S)
        company.east.connect("PUT", "/connectors/shipping/resume")
        until("each gauge has enough samples", lambda: min(map(len, watch.samples.values())) >= SAMPLES_MIN)
    _repeat_order(company)
    company.shop.sql("DELETE FROM shipped WHERE id = 7")
    company.east.create_topic("fragile", replicas=1)
    for key in company.store.all_keys("backup/"):
        if "pack" in key:
            company.store.put(key, b"damaged")
    return evidence.gather(company, watch)


def _leak_objects(company: Company) -> None:
    for _ in range(LEAKED_OBJECTS):
        company.store.put(f"lake/leaked/{time.time_ns()}", b"")


def _repeat_order(company: Company) -> None:
    """The repeated record also reaches the table, the job, the sink and the queue."""
    first = evidence.records(company.east, ORDERS)[0]
    processes.output([ottla_binary(), "produce", ORDERS, "--command-config", company.east.folder / "reader.properties"], json.dumps(first) + "\n")


def check_of(rule: Rule, found: Evidence) -> Callable[[], None]:
    def check() -> None:
        objections = list(rule.objections(found))
        assert objections, "the rule has no objection"
        journal.announce("; ".join(objections)[:300])

    return check
