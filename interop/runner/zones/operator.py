"""What an operator sets and sees: pinned leaders, the bytes between zones, a replaced broker, and the way back to Apache Kafka."""
import collections
import pathlib
import re

from .. import processes
from ..expect import contains, equal
from ..servers import Node, free_ports
from ..tally import Tally
from ..waiting import until
from .world import SUBNETS, ZonedCluster, get

PIN = "ottla.leader.racks"
DEAD = "ottla.balancer.dead.broker.ms"
BALANCER = {"ottla.balancer.enable": "true", "ottla.balancer.interval.ms": "1000"}
LINES = ("x" * 999 + "\n") * 300


class ZoneOperator:
    """Brokers 1 and 4 share rack a."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.cluster = ZonedCluster(folder, 4)
        self.console = f"http://127.0.0.1:{free_ports(1)[0]}"
        self.cluster.nodes[0].add_settings({"ottla.console.listeners": self.console})

    def write_from(self, rack: str) -> None:
        command = self.cluster.command("console-producer", "--topic", "orders")
        processes.output([*self.cluster.from_rack(rack), *command], LINES)

    def traffic(self) -> collections.Counter[tuple[str, ...]]:
        sums: collections.Counter[tuple[str, ...]] = collections.Counter()
        for node in self.cluster.nodes:
            sums += self.cluster.sums(node, "ottla_zone_bytes_total", "topic", "cause", "path")
        return collections.Counter({key[1:]: count for key, count in sums.items() if key[0] == "orders"})

    def see_traffic(self) -> None:
        self.cluster.start()
        self.cluster.map_subnets()
        self.cluster.tool("topics", "--create", "--topic", "orders", "--replica-assignment", "1:2:3,4:3:2,2:3:1,2:4:3")
        self.write_from("c")
        self.cluster.produce("orders", [{"value": b"from no subnet"}])
        sums = self.traffic()
        equal(sorted(sums), [("produce", "cross"), ("produce", "unknown"), ("replicate", "cross")])
        equal(sums["replicate", "cross"], 2 * (sums["produce", "cross"] + sums["produce", "unknown"]))
        until("the console advises the pin", lambda: f"{PIN}=c" in get(f"{self.console}/~zones"), lambda: get(f"{self.console}/~zones"), within_s=30)
        contains(get(f"{self.console}/~zones"), "The zone of some clients is unknown")
        contains(get(f"{self.console}/~clients"), "/~zones")

    def read_near(self) -> None:
        before = self.traffic()
        command = self.cluster.command("console-consumer", "--topic", "orders", "--from-beginning", "--max-messages", "301")
        processes.output([*self.cluster.from_rack("a"), *command])
        equal(sorted(self.traffic() - before), [("consume", "local")])

    def pin(self) -> None:
        refused = self.cluster.attempt("configs", "--alter", "--topic", "orders", "--add-config", f"{PIN}=d")
        contains(refused.stdout + refused.stderr, "The racks are a, b, c.")
        self.cluster.tool("configs", "--alter", "--topic", "orders", "--add-config", f"{PIN}=[c,b]")
        contains(self.cluster.tool("balance", "--execute"), f"{PIN} prefers another rack")
        self.until_led_by("3")
        before = self.traffic()
        self.write_from("c")
        equal(sorted(self.traffic() - before), [("produce", "local"), ("replicate", "cross")])

    def lose_a_rack(self) -> None:
        first, _, third, _ = self.cluster.nodes
        first.stop()
        first.add_settings(BALANCER)
        self.cluster.start_again([first])
        self.cluster.wait_until_whole()
        self.cluster.tool("configs", "--alter", "--broker-defaults", "--add-config", f"{DEAD}=2000")
        third.kill()
        self.until_led_by("2")
        first.running().until_logged("all brokers of rack c are fenced")
        equal(self.replicas().count("3"), 4)
        self.cluster.start_again([third])
        self.until_led_by("3")

    def lose_a_broker(self) -> None:
        assert "4" in self.replicas(), self.replicas()
        self.cluster.nodes[3].kill()
        until("broker 4 is replaced", lambda: "4" not in self.replicas(), self.replicas, within_s=60)
        self.cluster.wait_until_whole()
        equal(sorted(self.replicas()), sorted("123" * 4))
        equal(sum(self.cluster.ends("orders")), 601)

    def until_led_by(self, broker: str) -> None:
        until(f"broker {broker} leads", lambda: self.cluster.leaders("orders") == {broker}, lambda: self.cluster.leaders("orders"), within_s=60)

    def replicas(self) -> list[str]:
        lists = re.findall(r"\sReplicas: ([\d,]+)\s+Isr", self.cluster.tool("topics", "--describe", "--topic", "orders"))
        return ",".join(lists).split(",")


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    operator = ZoneOperator(folder)
    return (tally.check("the metric counts each byte once, and the console advises a pin and names an unknown zone", operator.see_traffic)
            and tally.check("Ottla's own consumer reads nothing from another zone", operator.read_near)
            and tally.check("after a pin and a balance, no write crosses zones", operator.pin)
            and tally.check("without its first rack, the topic is led in the second, and no replica is replaced", operator.lose_a_rack)
            and tally.check("the replicas of a dead broker are replaced within its rack", operator.lose_a_broker))


@processes.scope()
def run_with_kafka(folder: pathlib.Path, tally: Tally) -> bool:
    node = Node(folder, {"broker.rack": "a", "ottla.rack.subnets": "10.0.0.0/8:a", DEAD: "60000"})

    def there_and_back() -> None:
        node.start_new("ottla")
        node.tool("configs", "--alter", "--broker-defaults", "--add-config", f"{SUBNETS},{DEAD}=900000")
        node.create_topic("orders", 1, f"{PIN}=a")
        node.produce("orders", [{"value": b"at Ottla"}])
        node.stop()
        node.start("kafka")
        node.produce("orders", [{"value": b"at Kafka"}])
        equal(node.tool("console-consumer", "--topic", "orders", "--partition", "0", "--offset", "earliest", "--max-messages", "2"), "at Ottla\nat Kafka\n")
        node.stop()
        node.start("ottla")
        equal(node.ends("orders"), [2])
        contains(node.tool("topics", "--describe", "--topic", "orders"), f"{PIN}=a")
        contains(node.tool("configs", "--describe", "--broker-defaults"), "127.0.3.0/24:c")

    return tally.check("Apache Kafka serves a directory with subnets and a pin, and both are there afterwards", there_and_back)
