"""The clusters on both sides of a mirror, and the tools that are typed against them."""
import json
import pathlib
import warnings
from subprocess import PIPE, STDOUT
from typing import Any, ClassVar

from .. import cache, processes
from ..nodes import Cluster
from ..processes import Process
from ..security import STORE_PASSWORD, Certificates
from ..servers import Node, free_ports, write_properties
from ..site import Site, kafka
from ..waiting import PATIENCE_S, until

AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
SETTINGS = {"ottla.http.listener": "", "log.cleaner.backoff.ms": "500", "offsets.topic.num.partitions": "2",
            "transaction.state.log.num.partitions": "2", "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
            "group.initial.rebalance.delay.ms": "0"}
# What the manual says that a mirror's login needs.
RIGHTS = [("--topic", "*", "--operation", "Read", "--operation", "DescribeConfigs"), ("--group", "*", "--operation", "Describe"),
          ("--cluster", "--operation", "Describe", "--operation", "DescribeConfigs")]


class MirrorSite(Site):
    """A cluster whose nodes can be killed. Its tools return both outputs."""

    TOOL_OPTIONS: ClassVar = {"stderr": STDOUT, "within_s": 2 * PATIENCE_S}

    def __init__(self, folder: pathlib.Path, kinds: list[str], settings: dict[str, str] | None = None) -> None:
        self.folder = folder
        self.cluster = Cluster(folder, kinds, SETTINGS | (settings or {}))
        self.nodes: list[Any] = self.cluster.nodes
        super().__init__(self.cluster.address)
        # The options by which `migrate` reaches this cluster as its source.
        self.origin = ["--from", self.address]

    def start(self) -> "MirrorSite":
        """Formats and starts the nodes."""
        self.cluster.start()
        return self

    def restart(self, node: Any) -> None:
        """Kills a node with SIGKILL, and starts it again."""
        node.kill()
        self.cluster.start_again([node])
        self.cluster.wait_until_whole()

    def create(self, topic: str, partitions: int, *settings: str, replicas: int | None = None) -> None:
        """Creates a topic, and waits until its leaders serve."""
        self.create_topic(topic, partitions, *settings, replicas=replicas or len(self.nodes))
        until(f"{topic} has leaders", lambda: len(self.ends(topic)) == partitions)

    def overrides(self, topic: str) -> dict[str, str]:
        """Returns the settings of the topic itself."""
        lines = self.tool("configs", "--describe", "--topic", topic).splitlines()[1:]
        return dict(line.split()[0].split("=", 1) for line in lines if line.strip())

    def replace_settings(self, topic: str, settings: dict[str, str]) -> None:
        """Replaces all settings of a topic, by the request that Kafka 2.1 has too."""
        admin = kafka().admin
        client = admin.AdminClient(self.client)
        with warnings.catch_warnings(action="ignore"):
            for done in client.alter_configs([admin.ConfigResource("topic", topic, settings)]).values():
                done.result(PATIENCE_S)

    def mirrors(self, mirror: str, *words: str, code: int = 0) -> str:
        """Runs `cluster-mirrors` for one mirror."""
        return self.tool("cluster-mirrors", "--mirror", mirror, *words, code=code)

    def mirror(self, name: str, source: "MirrorSite", *lines: str) -> None:
        """Creates a mirror of another site."""
        file = self.folder / f"{name}.properties"
        file.write_text("\n".join([f"bootstrap.servers={source.address}", *lines]))
        self.mirrors(name, "--create", "--mirror-config", str(file))

    def described(self, mirror: str) -> Any:
        """Returns the JSON of `--describe`."""
        return json.loads(processes.output(self.command("cluster-mirrors", "--mirror", mirror, "--describe", "--json")))[0]

    def states(self, mirror: str, topic: str) -> set[str]:
        """Returns the states of a topic's partitions."""
        return {partition["state"] for partition in self.described(mirror)["partitions"] if partition["topic"] == topic}

    def until_copied(self, source: "MirrorSite", topic: str) -> None:
        """Waits until a topic ends here where it ends on the source."""
        def both() -> list[list[int]]:
            return [self.ends(topic), source.ends(topic)]

        def is_copied() -> bool:
            ours, theirs = both()
            return bool(theirs) and ours == theirs

        until(f"{topic} is copied", is_copied, lambda: f"{both()}\n{self.tool('cluster-mirrors', '--describe')}")


class Running(Process):
    """A tool whose lines are read as they come."""

    def __init__(self, site: MirrorSite, *words: str) -> None:
        super().__init__(site.command(*words), stdout=PIPE, stderr=STDOUT)
        self.said = ""

    def until_said(self, words: str) -> None:
        """Reads on until a line has these words."""
        start = len(self.said)
        try:
            while words not in self.said[start:]:
                self.said += f"{self.read_line()}\n"
        except AssertionError as error:
            raise AssertionError(f"the tool has ended without saying {words!r}:\n{self.said[-3000:]}") from error


def ottla(folder: pathlib.Path, nodes: int = 1, settings: dict[str, str] | None = None) -> MirrorSite:
    """Starts a cluster of Ottla."""
    return MirrorSite(folder, ["ottla"] * nodes, settings).start()


def secured_kafka(folder: pathlib.Path, nodes: int) -> MirrorSite:
    """Starts Apache Kafka with ACLs. The mirror logs in by SCRAM over TLS, and the lane's own clients use plain text."""
    certificates = Certificates(folder / "certificates")
    # A broker that is killed is replaced soon, but one that is merely short of CPU is not.
    site = MirrorSite(folder, ["kafka"] * nodes, AUTHORIZER | certificates.server(certificates.sign("node")["store"]) | {
        "broker.session.timeout.ms": "9000", "replica.lag.time.max.ms": "15000", "controller.quorum.fetch.timeout.ms": "8000",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SECRET:SASL_SSL",
        "listener.name.secret.sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "listener.name.secret.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;"})
    addresses = [f"127.0.0.1:{port}" for port in free_ports(nodes)]
    for node, address in zip(site.nodes, addresses, strict=True):
        clients = f"PLAINTEXT://{node.address},SECRET://{address}"
        node.add_settings({"listeners": f"{clients},CONTROLLER://{node.controller_address}", "advertised.listeners": clients})
    site.start()
    site.tool("configs", "--alter", "--user", "mover", "--add-config", "SCRAM-SHA-512=[password=mover-secret]")
    for right in RIGHTS:
        site.tool("acls", "--add", "--allow-principal", "User:mover", *right)
    file = folder / "from.properties"
    file.write_text("security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n"
                    'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="mover" password="mover-secret";\n'
                    "socket.connection.setup.timeout.ms=60000\nrequest.timeout.ms=30000\ndefault.api.timeout.ms=60000\n"
                    f"ssl.truststore.location={certificates.truststore}\nssl.truststore.password={STORE_PASSWORD}\n")
    site.origin = ["--from", ",".join(addresses), "--from-config", str(file)]
    return site


class OldestKafka(MirrorSite):
    """One broker of Apache Kafka 2.1 with its ZooKeeper."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder, ["kafka"])
        self.keeper = Node(folder / "zookeeper")
        node = self.nodes[0]
        settings = SETTINGS | {
            "broker.id": "1", "listeners": f"PLAINTEXT://{node.address}", "log.dirs": str(node.data), "zookeeper.connect": self.keeper.address,
            "zookeeper.connection.timeout.ms": "60000", "offsets.topic.replication.factor": "1", "auto.create.topics.enable": "false",
            "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1", "log.cleaner.dedupe.buffer.size": "8000000"}
        write_properties(node.properties, settings)

    def start(self) -> MirrorSite:
        options = ["-Dzookeeper.admin.enableServer=false"]
        config = self.keeper.directory / "zoo.cfg"
        config.write_text(f"clientPortAddress=127.0.0.1\nclientPort={self.keeper.port}\ndataDir={self.keeper.data}\ntickTime=1000\n")
        command = cache.java("oldest", "org.apache.zookeeper.server.ZooKeeperServerMain", str(config), options=options)
        self.keeper.process = Process(command, self.keeper.log, cwd=self.keeper.directory)
        self.keeper.wait("kafka")
        self.restart(self.nodes[0])
        return self

    def restart(self, node: Any) -> None:
        """The broker ends by itself as long as ZooKeeper has the session of the one that was killed."""
        node.kill()

        def serves() -> bool:
            if node.process is None or node.process.poll() is not None:
                node.process = Process(cache.java("oldest", "kafka.Kafka", str(node.properties)), node.log, cwd=node.directory)
            return node.answers() and self.attempt("topics", "--list").returncode == 0

        until("Kafka 2.1 serves", serves, node.log_tail, pause_s=0.5)
