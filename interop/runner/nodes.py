"""Several nodes as one cluster, each Ottla or Apache Kafka: started, killed, frozen and started again one by one."""
import pathlib
import signal
from collections.abc import Sequence

from .network import Network
from .servers import Node, random_id
from .site import Site
from .waiting import until

# How old the high watermarks on disk may be.
CHECKPOINT_EVERY_MS = 500
SETTINGS = {
    "offsets.topic.num.partitions": "5",
    "transaction.state.log.num.partitions": "5",
    "group.initial.rebalance.delay.ms": "0",
    # A frozen broker is fenced after a session. Shorter ones than Kafka's let a story have several faults.
    "broker.session.timeout.ms": "4000",
    "broker.heartbeat.interval.ms": "500",
    "replica.lag.time.max.ms": "5000",
    "replica.high.watermark.checkpoint.interval.ms": str(CHECKPOINT_EVERY_MS),
}
WHOLE_WITHIN_S = 90


class Peer(Node):
    """One node of a cluster, always run by the same server. `kind` is the server, or `server:role` for a single role."""

    JAVA = {"heap": "300m"}

    def __init__(self, directory, number, kind, network):
        if network is not None:
            self.host = network.address(number)
            self.prefix = ("ip", "netns", "exec", network.space(number))
        super().__init__(directory, has_dynamic_voters=True)
        self.number = number
        self.server, _, role = kind.partition(":")
        self.roles = [role] if role else ["broker", "controller"]
        self.controller_address = f"{self.host}:{self.controller_port}"
        self.voter = f"{number}@{self.controller_address}:{random_id()}"

    def role_settings(self):
        """What the properties of one with both roles lack or have too much."""
        if "controller" not in self.roles:
            return {"process.roles": "broker", "listeners": f"PLAINTEXT://{self.address}"}
        if "broker" not in self.roles:
            # The runner waits for `port`.
            self.port = self.controller_port
            self.address = self.controller_address
            return {"process.roles": "controller", "listeners": f"CONTROLLER://{self.controller_address}",
                    "advertised.listeners": None, "inter.broker.listener.name": None}
        return {}

    def join(self, voters, cluster_id):
        """Formats the directory for a cluster that begins with these voters."""
        self.has_dynamic_voters = False  # What follows stands for `--standalone`.
        options = ["--initial-controllers", voters] if "controller" in self.roles else ["--no-initial-controllers"]
        self.format(self.server, options, cluster_id)

    def freeze(self) -> None:
        """Stops the process where it stands: connections stay open and nothing is answered."""
        self.running().send_signal(signal.SIGSTOP)

    def thaw(self) -> None:
        """Lets a frozen process go on, as if nothing had happened."""
        self.running().send_signal(signal.SIGCONT)

    def __str__(self):
        return f"node {self.number} ({self.server}, {' and '.join(self.roles)})"


class Cluster(Site):
    """Nodes numbered from 1, whose servers and roles are `kinds`."""

    def __init__(self, folder: pathlib.Path, kinds: Sequence[str], settings: dict[str, str] | None = None, network: Network | None = None) -> None:
        self.nodes = [Peer(folder / f"node-{number}", number, kind, network) for number, kind in enumerate(kinds, 1)]
        self.controllers = [node for node in self.nodes if "controller" in node.roles]
        self.brokers = [node for node in self.nodes if "broker" in node.roles]
        # Clients know all brokers, so that they find the others when one is dead.
        super().__init__(",".join(node.address for node in self.brokers))
        self.replicas = min(3, len(self.brokers))
        for node in self.nodes:
            node.configure(SETTINGS | self._shared() | {"node.id": str(node.number)} | node.role_settings() | (settings or {}))

    def _shared(self):
        replicas, min_isr = str(self.replicas), str(max(1, self.replicas - 1))
        return {
            "controller.quorum.bootstrap.servers": ",".join(node.controller_address for node in self.controllers),
            "default.replication.factor": replicas,
            "min.insync.replicas": min_isr,
            "offsets.topic.replication.factor": replicas,
            "transaction.state.log.replication.factor": replicas,
            "transaction.state.log.min.isr": min_isr,
            "share.coordinator.state.topic.replication.factor": replicas,
            "share.coordinator.state.topic.min.isr": min_isr,
        }

    def start(self) -> None:
        """Formats all directories with one cluster id and one list of voters, and starts all nodes."""
        voters, cluster_id = ",".join(node.voter for node in self.controllers), random_id()
        for node in self.nodes:
            node.join(voters, cluster_id)
        self.start_again(self.nodes)

    def start_again(self, nodes: Sequence[Peer]) -> None:
        """Starts nodes together, since none may be ready before a majority runs."""
        for node in nodes:
            node.launch(node.server)
        for node in nodes:
            node.wait(node.server)
        started = {node.number for node in nodes if node in self.brokers}
        until(f"brokers {started} are in the cluster", lambda: started <= self._serving(), self._serving, within_s=WHOLE_WITHIN_S)

    def kill(self):
        """Ends every process with SIGKILL, frozen ones too."""
        for node in self.nodes:
            node.kill()

    def controller(self):
        """The node that is the active controller."""
        number = int(self._quorum()["LeaderId"])
        return next(node for node in self.nodes if node.number == number)

    def metadata_watermark(self):
        """The offset before which the metadata log is committed."""
        return int(self._quorum()["HighWatermark"])

    def leader(self, topic):
        """The node that leads the first partition of a topic."""
        line = self.tool("topics", "--describe", "--topic", topic).splitlines()[1]
        number = int(line.split("Leader: ")[1].split()[0])
        return next(node for node in self.nodes if node.number == number)

    def wait_until_whole(self) -> None:
        """Waits until every partition has all of its replicas in sync."""
        until("all replicas are in sync", lambda: not self._missing(), lambda: self._missing()[:600], within_s=WHOLE_WITHIN_S)

    def _missing(self):
        try:
            return self.tool("topics", "--describe", "--under-replicated-partitions")
        except RuntimeError as error:
            return str(error)

    def _serving(self):
        """Numbers of the brokers that are registered and not fenced."""
        try:
            lines = self.tool("cluster", "list-endpoints").splitlines()[1:]
        except RuntimeError:
            return set()
        return {int(line.split()[0]) for line in lines if line.strip()}

    def _quorum(self):
        lines = self.tool("metadata-quorum", "describe", "--status").splitlines()
        return {name: value.strip() for name, _, value in (line.partition(":") for line in lines)}
