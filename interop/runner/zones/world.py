"""A cluster in the racks a, b and c, whose clients come from three loopback subnets."""
import collections
import pathlib
import re
import urllib.request

from .. import cache, processes
from ..nodes import Cluster, Peer
from ..servers import free_ports
from ..waiting import until

RACKS = "abc"
SUBNETS = "ottla.rack.subnets=[127.0.1.0/24:a,127.0.2.0/24:b,127.0.3.0/24:c]"


class ZonedCluster(Cluster):
    """Nodes 1 to 3 are in the three racks. Further brokers begin at rack a again."""

    def __init__(self, folder: pathlib.Path, count: int = 3, settings: dict[str, str] | None = None) -> None:
        super().__init__(folder, ["ottla"] * 3 + ["ottla:broker"] * (count - 3), settings)
        self.http = dict(zip(self.nodes, free_ports(count), strict=True))
        for node in self.nodes:
            node.add_settings({"broker.rack": rack_of(node), "ottla.http.listener": f"127.0.0.1:{self.http[node]}"})
        self.library = folder / "source.so"
        processes.output(["cc", "-std=gnu23", "-shared", "-fPIC", "-o", self.library, cache.INTEROP / "lanes" / "zones" / "source.c"])

    def map_subnets(self) -> None:
        """Sets the subnets, and returns when every broker has them."""
        self.tool("configs", "--alter", "--broker-defaults", "--add-config", SUBNETS)

        def have_them() -> bool:
            return all("127.0.3.0/24:c" in self.tool("configs", "--describe", "--broker", str(node.number), "--all") for node in self.nodes)

        until("all brokers have the subnets", have_them)

    def from_rack(self, rack: str) -> list[str]:
        """Returns the words before a command whose connections come from the subnet of a rack."""
        return ["env", f"SOURCE_ADDRESS=127.0.{RACKS.index(rack) + 1}.7", f"LD_PRELOAD={self.library}",
                "JAVA_TOOL_OPTIONS=-Djava.net.preferIPv4Stack=true"]

    def sums(self, node: Peer, metric: str, *labels: str) -> collections.Counter[tuple[str, ...]]:
        """Returns the sums of a node's series by some of their labels."""
        sums: collections.Counter[tuple[str, ...]] = collections.Counter()
        for text, value in re.findall(rf"^{metric}{{(.*)}} (\S+)$", get(f"http://127.0.0.1:{self.http[node]}/metrics"), re.MULTILINE):
            found = dict(re.findall(r'(\w+)="([^"]*)"', text))
            sums[tuple(found.get(label, "") for label in labels)] += int(float(value))
        return sums

    def leaders(self, topic: str) -> set[str]:
        return set(re.findall(r"Leader: (\S+)", self.attempt("topics", "--describe", "--topic", topic).stdout))


def rack_of(node: Peer) -> str:
    return RACKS[(node.number - 1) % len(RACKS)]


def get(url: str) -> str:
    with urllib.request.urlopen(url, timeout=30) as response:
        return response.read().decode()
