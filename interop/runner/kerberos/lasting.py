"""Clients go on while tickets end, keys change and the KDC is away."""
import pathlib
import time
from subprocess import PIPE, STDOUT

from .. import processes
from ..processes import Process
from ..servers import Node
from ..waiting import until
from .domain import SERVICE, Domain, Settings, fails

LIFETIME_S = 12
# The broker accepts a ticket for so long after its end.
CLOCK_SKEW_S = 3


class Flow:
    """Our producer with a keytab and our consumer with a ticket cache. The broker makes both log in every two seconds."""

    def __init__(self, domain: Domain, node: Node, keytab: pathlib.Path, tickets: str) -> None:
        topic = domain.create(node, domain.alice)
        self.written = 0
        self.read = domain.folder / f"{topic}.read"
        self.errors = domain.folder / f"{topic}.errors"
        login: Settings = {"sasl.jaas.config": domain.realm.login("brief", keytab)}
        consumer = domain.tool(node, {}, "console-consumer", "--topic", topic, "--from-beginning", variables=(tickets,))
        self.producer = Process(domain.tool(node, login, "console-producer", "--topic", topic), self.errors, stdin=PIPE)
        with self.read.open("wb") as read:
            self.consumer = Process(consumer, self.errors, stdout=read)

    def write(self) -> None:
        self.producer.write(f"{self.written}\n")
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


def tickets_end(domain: Domain) -> None:
    node = domain.new_node("strict", {"super.users": "User:kafka;User:alice;User:brief;User:renewing"})
    profile = domain.write(domain.realm.profile(f"clockskew = {CLOCK_SKEW_S}"))
    node.prefix = [*domain.realm.environment(), f"KRB5_CONFIG={profile}"]  # type: ignore[assignment]
    keytab = domain.realm.add("brief", "+requires_preauth", "-maxlife", f"{LIFETIME_S}s")
    renewing = domain.realm.add("renewing", "-maxlife", f"{LIFETIME_S}s")
    node.start_new("ottla")
    tickets = domain.kinit("renewing", renewing, "-r", "1h")
    flow = Flow(domain, node, keytab, tickets)
    with flow.producer, flow.consumer, node.running():
        flow.go_on(2 * LIFETIME_S + CLOCK_SKEW_S)
        fails(domain.tool(node, {}, "topics", "--list", variables=(tickets,)), "has expired at")
        domain.realm.admin("ktadd", "-k", keytab, "brief")
        domain.realm.admin("ktadd", "-k", domain.keytab, SERVICE)
        domain.realm.admin("ktremove", "-k", domain.keytab, SERVICE, "old")
        flow.go_on(LIFETIME_S + CLOCK_SKEW_S)
        # The consumer's cache must outlast the outage. The producer's tickets end during it.
        domain.realm.admin("modprinc", "-maxlife", "1h", "renewing")
        domain.realm.run("env", tickets, "kinit", "-k", "-t", renewing, "renewing")
        flow.go_on(LIFETIME_S)
        _outlast_kdc(domain, flow)


def _outlast_kdc(domain: Domain, flow: Flow) -> None:
    domain.realm.stop()
    try:
        time.sleep(LIFETIME_S + CLOCK_SKEW_S)
        flow.write()
        impatient = domain.alice | {"default.api.timeout.ms": 3000, "request.timeout.ms": 3000}
        fails(domain.tool(domain.node, impatient, "topics", "--list"), "no KDC of the realm EXAMPLE.COM can be reached")
        assert not flow.has_arrived(), "a record is written without a valid ticket"
    finally:
        domain.realm.start()
    flow.go_on(1)


def kdc_stops(domain: Domain) -> None:
    """With valid tickets, Java's clients, librdkafka and ours log in across a new key of the service and without the KDC."""
    tickets = domain.kinit("alice", domain.alice_keytab)
    topic = domain.create(domain.node, domain.alice)
    read = domain.folder / "read-without-kdc"
    consumer = Process(domain.tool(domain.node, domain.alice, "console-consumer", "--topic", topic, "--from-beginning"), read, stderr=None)
    java = Process(domain.java("without-kdc", 20), stdout=PIPE, stderr=STDOUT)
    try:
        processes.output(domain.kcat(tickets, "-P", "-t", topic), "before\n")
        until("the consumer reads", lambda: read.read_text() == "before\n")
        until("Java writes", lambda: any(log.stat().st_size for log in domain.node.data.glob("without-kdc-0/*.log")))
        domain.realm.admin("ktadd", "-k", domain.keytab, SERVICE)
        domain.realm.stop()
        assert java.wait() == 0, java.finish()
        processes.output(domain.kcat(tickets, "-P", "-t", topic), "after\n")
        until("the consumer reads on", lambda: read.read_text() == "before\nafter\n")
    finally:
        for process in (consumer, java):
            process.kill()
        domain.realm.stop()
        domain.realm.start()


CHECKS = {
    "clients go on while tickets end, keys change and the KDC returns": tickets_end,
    "valid tickets serve while the KDC is stopped": kdc_stops,
}
