"""Clients go on while tickets end, keys change and the KDC is away."""
import pathlib
import subprocess
import time

from ..servers import Node
from ..waiting import PATIENCE_S, until
from .site import SERVICE, Settings, Site, fails

LIFETIME_S = 12
# The broker accepts a ticket for so long after its end.
CLOCK_SKEW_S = 3


class Flow:
    """Our producer with a keytab and our consumer with a ticket cache. The broker makes both log in every two seconds."""

    def __init__(self, site: Site, node: Node, keytab: pathlib.Path, tickets: str) -> None:
        topic = site.create(node, site.alice)
        self.written = 0
        self.read = site.folder / f"{topic}.read"
        self.errors = site.folder / f"{topic}.errors"
        login: Settings = {"sasl.jaas.config": site.realm.login("brief", keytab)}
        consumer = site.tool(node, {}, "console-consumer", "--topic", topic, "--from-beginning", variables=(tickets,))
        with self.read.open("wb") as read, self.errors.open("wb") as errors:
            self.producer = subprocess.Popen(site.tool(node, login, "console-producer", "--topic", topic), stdin=subprocess.PIPE,
                                             stdout=errors, stderr=errors, bufsize=0)
            self.consumer = subprocess.Popen(consumer, stdout=read, stderr=errors)

    def write(self) -> None:
        assert self.producer.stdin is not None
        self.producer.stdin.write(f"{self.written}\n".encode())
        self.written += 1

    def has_arrived(self) -> bool:
        assert self.producer.poll() is None and self.consumer.poll() is None, self.errors.read_text()
        return self.read.read_text().split() == [str(number) for number in range(self.written)]

    def go_on(self, seconds: float) -> None:
        """Writes records for some time, each once the former one is read."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.write()
            until("each record is read once", self.has_arrived, self.errors.read_text, pause_s=0.25, within_s=60)

    def stop(self) -> None:
        for process in (self.producer, self.consumer):
            process.kill()
            process.wait()


def tickets_end(site: Site) -> None:
    node = site.new_node("strict", {"super.users": "User:kafka;User:alice;User:brief;User:renewing"})
    profile = site.write(site.realm.profile(f"clockskew = {CLOCK_SKEW_S}"))
    node.prefix = [*site.realm.environment(), f"KRB5_CONFIG={profile}"]  # type: ignore[assignment]
    keytab = site.realm.add("brief", "+requires_preauth", "-maxlife", f"{LIFETIME_S}s")
    renewing = site.realm.add("renewing", "-maxlife", f"{LIFETIME_S}s")
    node.format("ottla")
    node.start("ottla")
    tickets = site.kinit("renewing", renewing, "-r", "1h")
    flow = Flow(site, node, keytab, tickets)
    try:
        flow.go_on(2 * LIFETIME_S + CLOCK_SKEW_S)
        fails(site.tool(node, {}, "topics", "--list", variables=(tickets,)), "has expired at")
        site.realm.admin("ktadd", "-k", keytab, "brief")
        site.realm.admin("ktadd", "-k", site.keytab, SERVICE)
        site.realm.admin("ktremove", "-k", site.keytab, SERVICE, "old")
        flow.go_on(LIFETIME_S + CLOCK_SKEW_S)
        # The consumer's cache must outlast the outage. The producer's tickets end during it.
        site.realm.admin("modprinc", "-maxlife", "1h", "renewing")
        site.realm.run("env", tickets, "kinit", "-k", "-t", renewing, "renewing")
        flow.go_on(LIFETIME_S)
        _outlast_kdc(site, flow)
    finally:
        flow.stop()
        node.kill()


def _outlast_kdc(site: Site, flow: Flow) -> None:
    site.realm.stop()
    try:
        time.sleep(LIFETIME_S + CLOCK_SKEW_S)
        flow.write()
        impatient = site.alice | {"default.api.timeout.ms": 3000, "request.timeout.ms": 3000}
        fails(site.tool(site.node, impatient, "topics", "--list"), "no KDC of the realm EXAMPLE.COM can be reached")
        assert not flow.has_arrived(), "a record is written without a valid ticket"
    finally:
        site.realm.start()
    flow.go_on(1)


def kdc_stops(site: Site) -> None:
    """With valid tickets, Java's clients, librdkafka and ours log in across a new key of the service and without the KDC."""
    tickets = site.kinit("alice", site.alice_keytab)
    topic = site.create(site.node, site.alice)
    read = site.folder / "read-without-kdc"
    with read.open("wb") as output:
        consumer = subprocess.Popen(site.tool(site.node, site.alice, "console-consumer", "--topic", topic, "--from-beginning"), stdout=output)
    java = subprocess.Popen(site.java("without-kdc", 20), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    try:
        subprocess.run(site.kcat(tickets, "-P", "-t", topic), input=b"before\n", check=True, timeout=PATIENCE_S)
        until("the consumer reads", lambda: read.read_text() == "before\n")
        until("Java writes", lambda: any(log.stat().st_size for log in site.node.data.glob("without-kdc-0/*.log")))
        site.realm.admin("ktadd", "-k", site.keytab, SERVICE)
        site.realm.stop()
        assert java.wait(PATIENCE_S) == 0, java.communicate()[0]
        subprocess.run(site.kcat(tickets, "-P", "-t", topic), input=b"after\n", check=True, timeout=PATIENCE_S)
        until("the consumer reads on", lambda: read.read_text() == "before\nafter\n")
    finally:
        for process in (consumer, java):
            process.kill()
            process.wait()
        site.realm.stop()
        site.realm.start()


CHECKS = {
    "clients go on while tickets end, keys change and the KDC returns": tickets_end,
    "valid tickets serve while the KDC is stopped": kdc_stops,
}
