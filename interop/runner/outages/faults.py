"""The outages. Node 1 leads every replicated partition and coordinates every group, and nodes 2 and 3 follow it."""
import dataclasses
import itertools

from ..network import Network
from ..nodes import Cluster

# The role of each node, from node 1 on. An empty text stands for both roles.
SEPARATE_CONTROLLER = ("broker", "broker", "broker", "controller")
ONE_COMBINED = ("broker", "broker", "")
ALL_COMBINED = ("", "", "")


@dataclasses.dataclass(frozen=True)
class Outage:
    """What happens to which nodes. Clients reach every node that runs."""

    name: str
    roles: tuple[str, ...]
    killed: tuple[int, ...] = ()
    paused: tuple[int, ...] = ()
    # The nodes that lose all packets between them.
    cut: tuple[int, ...] = ()
    # Whether the controller fences node 1, which goes on running.
    replaces_leader: bool = False
    # Whether node 1 loses the active controller and an in-sync follower at once.
    leaves_no_proof: bool = False

    @property
    def label(self) -> str:
        """The name as a part of the names of topics and files."""
        return self.name.replace(" ", "-")

    def begin(self, cluster: Cluster, network: Network) -> None:
        for number in self.killed:
            cluster.nodes[number - 1].kill()
        for number in self.paused:
            cluster.nodes[number - 1].freeze()
        for source, target in itertools.permutations(self.cut, 2):
            network.cut(source, target)

    def end(self, cluster: Cluster, network: Network) -> None:
        """Takes the outage back, and waits until all replicas are in sync."""
        for source, target in itertools.permutations(self.cut, 2):
            network.mend(source, target)
        for number in self.paused:
            cluster.nodes[number - 1].thaw()
        cluster.start_again([cluster.nodes[number - 1] for number in self.killed])
        cluster.wait_until_whole()


OUTAGES = [
    Outage("paused follower", SEPARATE_CONTROLLER, paused=(3,)),
    Outage("link to a follower cut", SEPARATE_CONTROLLER, cut=(1, 3)),
    Outage("no controller", SEPARATE_CONTROLLER, killed=(4,)),
    Outage("link to the controller cut", SEPARATE_CONTROLLER, cut=(1, 4), replaces_leader=True),
    Outage("combined node down", ONE_COMBINED, killed=(3,), leaves_no_proof=True),
    Outage("two of three down", ALL_COMBINED, killed=(2, 3), leaves_no_proof=True),
]
