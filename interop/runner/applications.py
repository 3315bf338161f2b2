"""The lane `applications`: Apache Flink and Spring Kafka through a broker's kill, and what health and the console make of them."""
import argparse
import collections
import contextlib
import html
import itertools
import json
import pathlib
import re
import urllib.parse
import urllib.request

from . import cache
from .background import repeated
from .processes import Process
from .servers import Node, free_ports
from .tally import Tally
from .waiting import PATIENCE_S, until

BROKER = {"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}
# The topic that each application copies, and its copy.
COPIES = {"clicks": "enriched", "orders": "invoices"}
ATTEMPTS = ["payments", "payments-retry", "payments-retry"]
WARNED_WITHIN_S = 600


class Shop:
    """A broker with its console, the job of `lanes/flink`, and the application of `lanes/spring`."""

    def __init__(self, folder: pathlib.Path, server: str) -> None:
        [port] = free_ports(1)
        self.server, self.console = server, f"http://127.0.0.1:{port}"
        self.node = Node(folder, BROKER | {"ottla.console.listeners": self.console})
        self.node.start_new(server)
        for topic in [*COPIES, *COPIES.values(), "payments"]:
            self.node.create_topic(topic, 3)
        self.spring = self._start("spring", "Billing")
        self._start("flink", "Enricher")
        self.producer = self.node.producer({"enable.idempotence": True})
        self.numbers = itertools.count()
        self.written: list[str] = []

    def _start(self, name: str, main: str, *options: str) -> Process:
        command = cache.java_program(cache.INTEROP / "lanes" / name, main, name, [f"-Djava.io.tmpdir={self.node.directory}", *options])
        return Process([*command, self.node.address], self.node.directory / f"{name}.log")

    def write(self, word: str = "record") -> None:
        """Writes one record for each application."""
        number = next(self.numbers)
        self.written.append(f"{word} {number}")
        for topic in COPIES:
            self.producer.produce(topic, f"{word} {number}", partition=number % 3)

    def copied(self, topic: str) -> list[str]:
        """Returns the committed values. The read ends at the first open transaction."""
        return [json.loads(line)["value"] for line in self.node.tool("consume", topic, "--format", "json").splitlines()]

    def await_copies(self) -> None:
        """Waits until both applications have committed as many records as were written up to now."""
        count = len(self.written)
        for copy in COPIES.values():
            until(f"{copy} has {count} records", lambda copy=copy: len(self.copied(copy)) >= count, pause_s=1)

    def findings(self) -> list[tuple[str, str]]:
        """Returns the name and the first word of each finding. The disk of this machine may be nearly full."""
        health = json.loads(self.node.attempt("health", "--json", "--ignore", "disk-filling").stdout)
        return sorted((finding["name"], finding["summary"].split()[0]) for finding in health["findings"])

    def attempts(self) -> list[str]:
        return re.findall(r"^attempt in (\S+)$", self.spring.logged(), re.MULTILINE)

    def copies_exactly(self) -> None:
        self.write()
        self.await_copies()
        with repeated(self.write, pause_s=0.1):
            until("some records", lambda: len(self.written) >= 30)
            self.await_copies()
            self.node.kill()
            self.node.start(self.server)
            self.await_copies()
        assert self.producer.flush(PATIENCE_S) == 0, "the broker does not take the records"
        # The last record of each partition shows that no duplicate is still on its way.
        for _ in range(3):
            self.write("last")
        self.await_copies()
        for copy in COPIES.values():
            found, wanted = collections.Counter(self.copied(copy)), collections.Counter(self.written)
            assert found == wanted, f"{copy} lacks {list(wanted - found)} and repeats {list(found - wanted)}"

    def is_healthy(self) -> None:
        members = ["--describe", "--group", "cashier-retry", "--state"]
        until("the retry topic has three members", lambda: re.search(r"Stable\s+3", self.node.attempt("consumer-groups", *members).stdout))
        with repeated(self.write, pause_s=0.2):
            for _ in range(3):
                self.await_copies()
                assert (found := self.findings()) == [], found

    def retries_a_dead_letter(self) -> None:
        self.node.produce("payments", [{"key": "a", "value": "5 cents"}])
        until("the dead letter", lambda: self.node.ends("payments-dlt") == [1])
        assert self.attempts() == ATTEMPTS, self.attempts()
        self._submit("/topics/payments-dlt/send-again?partition=0&offset=0")
        until("the second dead letter", lambda: self.node.ends("payments-dlt") == [2])
        assert self.attempts() == ATTEMPTS * 2, self.attempts()

    def _submit(self, path: str) -> None:
        """Sends the form of a page as it is filled in."""
        browser = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with contextlib.closing(browser.open(self.console + path, timeout=PATIENCE_S)) as page:
            form = page.read().decode().partition('<form class="fields"')[2]
        inputs = re.findall(r'<input type="(\w+)" name="(\w+)" value="([^"]*)"( checked)?', form)
        fields = [(name, html.unescape(value)) for kind, name, value, is_checked in inputs if kind != "checkbox" or is_checked]
        request = urllib.request.Request(self.console + path, urllib.parse.urlencode(fields).encode(), {"Origin": self.console})
        browser.open(request, timeout=PATIENCE_S).close()

    def is_named_in_a_crash_loop(self) -> None:
        def warns_after_a_run() -> bool:
            self._start("spring", "Billing", "-Dbroken=true").wait()
            return self.findings() == [("group-behind", "billing")]

        self.spring.kill()
        self.write()
        until("health names the crash loop", warns_after_a_run, self.findings, within_s=WARNED_WITHIN_S)
        self.spring = self._start("spring", "Billing")
        self.await_copies()
        until("health finds nothing", lambda: not self.findings(), self.findings)

    def is_named_when_behind(self) -> None:
        behind = {("group-late", "billing"), ("group-late", "enricher")}
        self.node.tool("configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "ottla.health.group.delays=*:10000")
        with repeated(lambda: self.write("slow"), pause_s=0.05):
            until("health names both", lambda: behind <= set(self.findings()), self.findings)


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    shop = Shop(folder, options.server)
    checks = {
        "Flink and Spring copy each record exactly once through kill -9 of the broker": shop.copies_exactly,
        "health finds nothing while they are well, although Spring has idle members": shop.is_healthy,
        "the console sends Spring's dead letter back to its topic, where it gets all its attempts": shop.retries_a_dead_letter,
        "health warns of Spring's crash loop without any setting, until a good release runs": shop.is_named_in_a_crash_loop,
        "health names Flink and Spring when they exceed their stated delay": shop.is_named_when_behind,
    }
    results = [tally.check(name, check) for name, check in checks.items() if options.server == "ottla" or not re.search("console|crash|stated", name)]
    return all(results)
