"""Consumers without `client.rack` read in their own zone, and lose nothing when their near replica dies."""
import collections
import functools
import pathlib
import time
from collections.abc import Callable

from .. import processes
from ..background import repeated
from ..expect import equal
from ..members import PROGRAMS, Member
from ..nodes import Peer
from ..tally import Tally
from ..waiting import until
from .world import RACKS, ZonedCluster, rack_of

TOPIC = "orders"
PARTITIONS = 6
FAR_SHARE_MAX = 0.01
# Far below the five minutes after which clients would return to the leader anyway.
CAUGHT_UP_WITHIN_S = 45
# The beginning of each client's default id, and the options that restore its default age of metadata.
CLIENTS = {
    "java": ("consumer-", ["metadata.max.age.ms=300000"]),
    "librdkafka": ("rdkafka", ["metadata=default"]),
    "go": ("kgo", ["metadata=default"]),
    "python": ("kafka-python", ["metadata=default"]),
}


class ZonedReaders:
    """One group for each client, in one rack after the other, under a steady producer."""

    def __init__(self, folder: pathlib.Path, clients: list[str]) -> None:
        self.cluster = ZonedCluster(folder)
        self.racks = dict(zip(clients, RACKS, strict=False))
        self.members: dict[str, Member] = {}
        self.producer = self.cluster.producer({"enable.idempotence": True})

    def start(self) -> None:
        for client in self.racks:
            PROGRAMS[client]()
        self.cluster.start()
        self.cluster.create_topic(TOPIC, PARTITIONS)
        self.write_burst()
        self.cluster.wait_until_whole()
        for client, rack in self.racks.items():
            self.members[client] = Member(client, self.cluster.address, client, TOPIC, CLIENTS[client][1], self.cluster.from_rack(rack))

    def write_burst(self) -> None:
        self.cluster.produce(TOPIC, ({"value": bytes(1000), "partition": number % PARTITIONS} for number in range(1200)))

    def write(self) -> None:
        for partition in range(PARTITIONS):
            self.producer.produce(TOPIC, bytes(1000), partition=partition)
        self.producer.poll(0)

    def catch_up(self) -> None:
        """Waits until each client has handled every record that is committed now."""
        ends: list[int] = []

        def has_ends() -> bool:
            ends[:] = self.cluster.ends(TOPIC)
            return len(ends) == PARTITIONS

        def missing() -> dict[str, str]:
            return {str(member): f"{len(gaps)} records, such as {min(gaps)}" for member in self.members.values() if (gaps := unhandled(member, ends))}

        until("all partitions have leaders", has_ends)
        until("every record is handled", lambda: not missing(), missing, pause_s=0.3, within_s=CAUGHT_UP_WITHIN_S)

    def read_bytes(self) -> collections.Counter[tuple[str, bool]]:
        """Returns the bytes by client and by whether they came from another rack. This metric does not depend on the subnets."""
        counts: collections.Counter[tuple[str, bool]] = collections.Counter()
        for node in self.cluster.nodes:
            for (client_id,), count in self.cluster.sums(node, "ottla_client_read_bytes_total", "client_id").items():
                for client, rack in self.racks.items():
                    counts[client, rack != rack_of(node)] += count * client_id.startswith(CLIENTS[client][0])
        return counts

    def far_shares(self, counts: collections.Counter[tuple[str, bool]]) -> dict[str, float]:
        return {client: counts[client, True] / total if (total := counts[client, True] + counts[client, False]) else 1.0 for client in self.racks}

    def check_far(self) -> None:
        self.catch_up()
        equal([client for client, share in self.far_shares(self.read_bytes()).items() if share < 0.5], [])

    def check_near(self) -> None:
        self.cluster.map_subnets()
        # A fetch that began before the change is still served by the leader. These records end all such fetches.
        self.cluster.produce(TOPIC, ({"value": b"", "partition": number} for number in range(PARTITIONS)))
        self.catch_up()
        before = self.read_bytes()
        self.write_burst()
        self.catch_up()
        shares = self.far_shares(self.read_bytes() - before)
        print("     from another zone: " + ", ".join(f"{client} {share:.2%}" for client, share in shares.items()), flush=True)
        equal([client for client, share in shares.items() if share >= FAR_SHARE_MAX], [])

    def check_death(self, node: Peer) -> None:
        node.kill()
        killed = time.monotonic()
        until(f"{node} leads nothing", lambda: (found := self.cluster.leaders(TOPIC)) and str(node.number) not in found)
        self.write_burst()
        self.catch_up()
        print(f"     all have caught up {time.monotonic() - killed:.1f} s after the kill", flush=True)
        # The members reset to the start. With the default, `latest`, each reset would have lost records.
        equal({client: sum(first == 0 for _, first, _ in member.handled) for client, member in self.members.items()}, dict.fromkeys(self.members, PARTITIONS))
        self.cluster.start_again([node])
        self.cluster.wait_until_whole()
        until("all read in their zones again", lambda: max(self.present_far_shares().values()) < FAR_SHARE_MAX,
              lambda: (self.present_far_shares(), list(map(str, self.members.values()))), within_s=90)

    def present_far_shares(self) -> dict[str, float]:
        before = self.read_bytes()
        time.sleep(1.5)
        return self.far_shares(self.read_bytes() - before)


def unhandled(member: Member, ends: list[int]) -> set[tuple[int, int]]:
    gaps = {(partition, offset) for partition, end in enumerate(ends) for offset in range(end)}
    for place, first, last in list(member.handled):
        gaps.difference_update((int(place.rpartition(":")[2]), offset) for offset in range(first, last + 1))
    return gaps


@processes.scope()
def tell(folder: pathlib.Path, tally: Tally, clients: list[str], kills: int) -> bool:
    """The near replicas of the first `kills` clients are killed, one after the other."""
    readers = ZonedReaders(folder, clients)
    readers.start()
    with repeated(readers.write, pause_s=0.05):
        checks: dict[str, Callable[[], None]] = {
            f"without subnets, {', '.join(clients)} read most bytes from another zone": readers.check_far,
            "with subnets, the running clients read under 1 % from another zone": readers.check_near,
        }
        for client, node in zip(clients[:kills], readers.cluster.nodes, strict=False):
            checks[f"the near replica of {client} is killed: nothing is lost, and reads return to it"] = functools.partial(readers.check_death, node)
        return all(tally.check(name, check) for name, check in checks.items())


def run(folder: pathlib.Path, tally: Tally) -> bool:
    return tell(folder, tally, ["java", "librdkafka", "go"], kills=3)


def run_more(folder: pathlib.Path, tally: Tally) -> bool:
    """kafka-python returns slowly to a replica that is back, so none is killed."""
    return tell(folder, tally, ["python"], kills=0)
