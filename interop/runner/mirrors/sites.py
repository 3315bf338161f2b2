"""The clusters on both sides of a mirror, and the tools that are typed against them."""
import contextlib
import importlib
import json
import pathlib
import subprocess
import warnings
from collections.abc import Iterator
from typing import Any

from .. import cache
from ..monitoring.world import add_settings, kafka
from ..nodes import Cluster
from ..security import STORE_PASSWORD, Certificates
from ..servers import Node, free_ports, ottla_binary
from ..waiting import PATIENCE_S, until

AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
SETTINGS = {"ottla.http.listener": "", "log.cleaner.backoff.ms": "500", "offsets.topic.num.partitions": "2",
            "transaction.state.log.num.partitions": "2", "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
            "group.initial.rebalance.delay.ms": "0"}
# What the manual says that a mirror's login needs.
RIGHTS = [("--topic", "*", "--operation", "Read", "--operation", "DescribeConfigs"), ("--group", "*", "--operation", "Describe"),
          ("--cluster", "--operation", "Describe", "--operation", "DescribeConfigs")]


class Site:
    """A cluster whose nodes can be killed."""

    def __init__(self, folder: pathlib.Path, stack: contextlib.ExitStack, kinds: list[str], settings: dict[str, str] | None = None) -> None:
        self.folder = folder
        self.cluster = Cluster(folder, kinds, SETTINGS | (settings or {}))
        self.nodes: list[Any] = self.cluster.nodes
        self.address: str = self.cluster.address
        # The options by which `migrate` reaches this cluster as its source.
        self.origin = ["--from", self.address]
        stack.callback(self.cluster.kill)

    def start(self) -> "Site":
        """Formats and starts the nodes."""
        self.cluster.start()
        return self

    def restart(self, node: Any) -> None:
        """Kills a node with SIGKILL, and starts it again."""
        node.kill()
        self.cluster.start_again([node])
        self.cluster.wait_until_whole()

    def tool(self, name: str, *words: str, code: int = 0) -> str:
        """Returns both outputs of one of Ottla's tools, which must end with this code."""
        done = subprocess.run(self.command(name, *words), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=2 * PATIENCE_S, check=False)
        assert done.returncode == code, f"{name} {' '.join(words)} ended with {done.returncode}:\n{done.stdout[-3000:]}"
        return done.stdout

    def command(self, name: str, *words: str) -> list[str]:
        """Returns the command line of a tool."""
        return [ottla_binary(), name, "--bootstrap-server", self.address, *words]

    def create(self, topic: str, partitions: int, *settings: str, replicas: int | None = None) -> None:
        """Creates a topic, and waits until its leaders serve."""
        configs = [word for setting in settings for word in ("--config", setting)]
        self.tool("topics", "--create", "--topic", topic, "--partitions", str(partitions),
                  "--replication-factor", str(replicas or len(self.nodes)), *configs)
        until(f"{topic} has leaders", lambda: len(self.ends(topic)) == partitions)

    def ends(self, topic: str) -> list[int]:
        """Returns the high watermarks of the partitions whose leaders respond."""
        done = subprocess.run(self.command("get-offsets", "--topic", topic), capture_output=True, text=True, check=False)
        return [int(line.split(":")[2]) for line in done.stdout.split() if line.startswith(f"{topic}:")]

    def overrides(self, topic: str) -> dict[str, str]:
        """Returns the settings of the topic itself."""
        lines = self.tool("configs", "--describe", "--topic", topic).splitlines()[1:]
        return dict(line.split()[0].split("=", 1) for line in lines if line.strip())

    def replace_settings(self, topic: str, settings: dict[str, str]) -> None:
        """Replaces all settings of a topic, by the request that Kafka 2.1 has too."""
        admin = importlib.import_module(f"{kafka().__name__}.admin")
        client = admin.AdminClient({"bootstrap.servers": self.address, "log_level": 0})
        with warnings.catch_warnings(action="ignore"):
            for done in client.alter_configs([admin.ConfigResource("topic", topic, settings)]).values():
                done.result(PATIENCE_S)

    def mirrors(self, mirror: str, *words: str, code: int = 0) -> str:
        """Runs `cluster-mirrors` for one mirror."""
        return self.tool("cluster-mirrors", "--mirror", mirror, *words, code=code)

    def mirror(self, name: str, source: "Site", *lines: str) -> None:
        """Creates a mirror of another site."""
        file = self.folder / f"{name}.properties"
        file.write_text("\n".join([f"bootstrap.servers={source.address}", *lines]))
        self.mirrors(name, "--create", "--mirror-config", str(file))

    def described(self, mirror: str) -> Any:
        """Returns the JSON of `--describe`."""
        return json.loads(cache.output(self.command("cluster-mirrors", "--mirror", mirror, "--describe", "--json")))[0]

    def states(self, mirror: str, topic: str) -> set[str]:
        """Returns the states of a topic's partitions."""
        return {partition["state"] for partition in self.described(mirror)["partitions"] if partition["topic"] == topic}

    def until_copied(self, source: "Site", topic: str) -> None:
        """Waits until a topic ends here where it ends on the source."""
        def both() -> list[list[int]]:
            return [self.ends(topic), source.ends(topic)]

        def is_copied() -> bool:
            ours, theirs = both()
            return bool(theirs) and ours == theirs

        until(f"{topic} is copied", is_copied, lambda: f"{both()}\n{self.tool('cluster-mirrors', '--describe')}")

    def committed(self, group: str, topic: str, partitions: int) -> list[int]:
        """Returns a group's offsets."""
        with contextlib.closing(kafka().Consumer({"bootstrap.servers": self.address, "group.id": group, "log_level": 0})) as consumer:
            places = [kafka().TopicPartition(topic, partition) for partition in range(partitions)]
            return [found.offset for found in consumer.committed(places, PATIENCE_S)]

    @contextlib.contextmanager
    def running(self, name: str, *words: str) -> Iterator["Running"]:
        """Runs a tool while the block runs."""
        with subprocess.Popen(self.command(name, *words), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True) as process:
            try:
                yield Running(process)
            finally:
                process.kill()


class Running:
    """A tool whose lines are read as they come."""

    def __init__(self, process: "subprocess.Popen[str]") -> None:
        self.process = process
        self.said = ""

    def until(self, words: str) -> None:
        """Reads on until a line has these words. The tool's own --timeout bounds the wait."""
        for line in self.process.stdout or ():
            self.said += line
            if words in line:
                return
        raise AssertionError(f"the tool has ended without saying {words!r}:\n{self.said[-3000:]}")


def ottla(folder: pathlib.Path, stack: contextlib.ExitStack, nodes: int = 1, settings: dict[str, str] | None = None) -> Site:
    """Starts a cluster of Ottla."""
    return Site(folder, stack, ["ottla"] * nodes, settings).start()


def secured_kafka(folder: pathlib.Path, stack: contextlib.ExitStack, nodes: int) -> Site:
    """Starts Apache Kafka with ACLs. The mirror logs in by SCRAM over TLS, and the lane's own clients use plain text."""
    certificates = Certificates(folder / "certificates")
    # A broker that is killed is replaced soon, but one that is merely short of CPU is not.
    site = Site(folder, stack, ["kafka"] * nodes, AUTHORIZER | certificates.server(certificates.sign("node")["store"]) | {
        "broker.session.timeout.ms": "9000", "replica.lag.time.max.ms": "15000", "controller.quorum.fetch.timeout.ms": "8000",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SECRET:SASL_SSL",
        "listener.name.secret.sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "listener.name.secret.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;"})
    addresses = [f"127.0.0.1:{port}" for port in free_ports(nodes)]
    for node, address in zip(site.nodes, addresses, strict=True):
        clients = f"PLAINTEXT://{node.address},SECRET://{address}"
        add_settings(node, {"listeners": f"{clients},CONTROLLER://{node.controller_address}", "advertised.listeners": clients})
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


class OldestKafka(Site):
    """One broker of Apache Kafka 2.1 with its ZooKeeper."""

    def __init__(self, folder: pathlib.Path, stack: contextlib.ExitStack) -> None:
        super().__init__(folder, stack, ["kafka"])
        self.keeper = Node(folder / "zookeeper")
        stack.callback(self.keeper.kill)
        node = self.nodes[0]
        settings = SETTINGS | {
            "broker.id": "1", "listeners": f"PLAINTEXT://{node.address}", "log.dirs": str(node.data), "zookeeper.connect": self.keeper.address,
            "zookeeper.connection.timeout.ms": "60000", "offsets.topic.replication.factor": "1", "auto.create.topics.enable": "false",
            "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1", "log.cleaner.dedupe.buffer.size": "8000000"}
        node.properties.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))

    def start(self) -> Site:
        options = ["-Dzookeeper.admin.enableServer=false"]
        config = self.keeper.directory / "zoo.cfg"
        config.write_text(f"clientPortAddress=127.0.0.1\nclientPort={self.keeper.port}\ndataDir={self.keeper.data}\ntickTime=1000\n")
        self._launch(self.keeper, cache.java("oldest", "org.apache.zookeeper.server.ZooKeeperServerMain", str(config), options=options))
        self.keeper.wait("kafka")
        self.restart(self.nodes[0])
        return self

    def restart(self, node: Any) -> None:
        """The broker ends by itself as long as ZooKeeper has the session of the one that was killed."""
        node.kill()

        def serves() -> bool:
            if node.process is None or node.process.poll() is not None:
                self._launch(node, cache.java("oldest", "kafka.Kafka", str(node.properties)))
            asked = subprocess.run(self.command("topics", "--list"), capture_output=True, check=False) if node.answers() else None
            return asked is not None and asked.returncode == 0

        until("Kafka 2.1 serves", serves, node.log_tail, pause_s=0.5)

    @staticmethod
    def _launch(node: Any, command: list[str]) -> None:
        with node.log.open("ab") as log:
            node.process = subprocess.Popen(command, stdout=log, stderr=log, cwd=node.directory)
