"""What security costs at each server: handshakes, encrypted records, and how well a quota is held. Kafka's tools are the load."""
import re

from . import cache, peer, processes
from .processes import cpu_s
from .security import Certificates
from .servers import Node, free_ports

TOOLS = "org.apache.kafka.tools"
RECORD_BYTES = 1024
RECORDS = 1_000_000
HANDSHAKE_SECONDS = 10
QUOTA_BYTES = 10_000_000
QUOTA_SECONDS = 60


def run(folder, tally):
    """Prints the figures of Ottla and Apache Kafka, one server after the other; false at the first that cannot be measured."""
    certificates = Certificates(folder / "certificates")
    store = certificates.sign("node")["store"]
    return all(Measured(folder / server, server, certificates, store).run(tally) for server in ("ottla", "kafka"))


class Measured:
    """A node with an encrypted listener, whose process alone counts."""

    def __init__(self, folder, server, certificates, store):
        self.server = server
        node = self.node = Node(folder)
        self.address = f"{node.host}:{free_ports(1)[0]}"
        listeners = f"PLAINTEXT://{node.address},ENCRYPTED://{self.address}"
        node.configure(certificates.server(store) | {
            "listeners": f"{listeners},CONTROLLER://{node.host}:{node.controller_port}",
            "advertised.listeners": listeners,
            "log.retention.check.interval.ms": "1000",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,ENCRYPTED:SSL",
        })
        self.client = folder / "client.properties"
        self.client.write_text("security.protocol=SSL\nssl.truststore.type=PEM\n"
                               f"ssl.truststore.location={certificates.ca}\nlinger.ms=5\nbatch.size=65536\n")
        self.ca = certificates.ca

    @processes.scope()
    def run(self, tally):
        """All figures, each as a line; false if one cannot be measured."""
        self.node.start_new(self.server)
        self.node.tool("topics", "--create", "--topic", "t", "--partitions", "4", "--config", "file.delete.delay.ms=0")
        for measure in (self._encrypted_produce, self._encrypted_fetch, self._handshakes, self._quota):
            try:
                tally.ok(f"{self.server}: {measure()}")
            except Exception as error:  # the next figures would be of a broken server
                tally.fail(f"{self.server}: {measure.__name__.strip('_')}", error)
                return False
        return True

    def _encrypted_produce(self):
        seconds = peer.warm(self.server, "writes over TLS", self._refill)
        return f"{seconds / _gigabytes(RECORDS):.2f} CPU s per GB produced over TLS"

    def _refill(self) -> float:
        self.node.delete_records("t")
        return float(self._cpu(lambda: self._produce(RECORDS)))

    def _encrypted_fetch(self):
        command = cache.java("tools", f"{TOOLS}.ConsumerPerformance", "--bootstrap-server", self.address, "--topic", "t",
                             "--num-records", str(RECORDS), "--timeout", "60000", "--command-config", str(self.client))
        seconds = peer.warm(self.server, "reads over TLS", lambda: self._cpu(lambda: processes.output(command, within_s=600)))
        return f"{seconds / _gigabytes(RECORDS):.2f} CPU s per GB fetched over TLS"

    def _handshakes(self):
        return f"{1000 / peer.warm(self.server, 'handshakes', self._handshake_ms):.0f} handshakes per CPU second, from one client"

    def _handshake_ms(self) -> float:
        before = cpu_s(self.node.running().pid)
        said = processes.output(["openssl", "s_time", "-connect", self.address, "-new", "-time", str(HANDSHAKE_SECONDS), "-CAfile", str(self.ca)])
        return 1000 * (cpu_s(self.node.running().pid) - before) / int(re.findall(r"(\d+) connections in \d+ real seconds", said)[0])

    def _quota(self):
        self.node.tool("configs", "--alter", "--entity-type", "clients",
                       "--entity-default", "--add-config", f"producer_byte_rate={QUOTA_BYTES}")
        said = self._produce(QUOTA_BYTES * QUOTA_SECONDS // RECORD_BYTES, self.node.address, ())
        rate = float(re.findall(r"\(([\d.]+) MB/sec\)", said)[-1]) * (1 << 20)
        return f"a quota of {QUOTA_BYTES / 1e6:.0f} MB/s lets {rate / 1e6:.2f} MB/s through over {QUOTA_SECONDS} s"

    def _produce(self, records, address=None, login=None):
        login = ("--command-config", str(self.client)) if login is None else login
        return processes.output(cache.java("tools", f"{TOOLS}.ProducerPerformance", "--bootstrap-server", address or self.address, "--topic", "t",
                                           "--num-records", str(records), "--record-size", str(RECORD_BYTES), "--throughput", "-1", *login),
                                within_s=600)

    def _cpu(self, work):
        """Seconds of CPU that the server's process uses meanwhile."""
        before = cpu_s(self.node.running().pid)
        work()
        return cpu_s(self.node.running().pid) - before


def _gigabytes(records):
    return records * RECORD_BYTES / 1e9
