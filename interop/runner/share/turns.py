"""The state of share groups passes between Ottla and Apache Kafka: in one directory, and between the nodes of one cluster.

In each turn a Java member accepts, releases and rejects what it gets. The next turn must get exactly the released records and the new ones.
"""
import itertools
import pathlib
import re
from collections.abc import Callable

from .. import cache, processes
from ..expect import equal
from ..nodes import Cluster
from ..servers import Node
from ..site import Site, coordinator_partition
from ..tally import Tally
from ..waiting import until
from .members import LANES
from .queue import ALONE, SETTINGS, WITHIN_S

STATES = "__share_group_state"
OFFSETS = "__consumer_offsets"
RECORDS_PER_TURN = 9
# The partitions of both internal topics in the cluster. With two, the hashes of a group and of its share partition would be correlated.
COORDINATORS = 3
# Both servers write snapshots and delete superseded records all the time.
PRUNING = {
    "share.coordinator.snapshot.update.records.per.snapshot": "2",
    "share.coordinator.state.topic.prune.interval.ms": "500",
    "share.coordinator.cold.partition.snapshot.interval.ms": "500",
    "share.coordinator.state.topic.num.partitions": "1",
}


class Groups(Site):
    """Share groups on topics of one partition, and what each must get next."""

    def __init__(self, address: str) -> None:
        super().__init__(address)
        self.topics: dict[str, str] = {}
        self.end = 0
        # By group: the offset up to which it has read, and the delivery counts of its released records.
        self.read: dict[str, int] = {}
        self.released: dict[str, dict[int, int]] = {}

    def add(self, group: str, topic: str) -> None:
        self.tool("configs", "--alter", "--entity-type", "groups", "--entity-name", group,
                  "--add-config", "share.auto.offset.reset=earliest,share.delivery.count.limit=10")
        self.topics[group], self.read[group], self.released[group] = topic, 0, {}

    def turn(self) -> None:
        """Writes more records, lets a member of each group take its turn, and compares what they get."""
        for topic in set(self.topics.values()):
            self.tool("console-producer", "--topic", topic, input_text="work\n" * RECORDS_PER_TURN)
        self.end += RECORDS_PER_TURN
        members = [f"{group}:{topic}" for group, topic in self.topics.items()]
        lines = processes.output([*cache.java_program(LANES / "java", "Turn"), self.address, *members], within_s=2 * WITHIN_S).splitlines()
        got = {group: {int(pair.split(":")[0]): int(pair.split(":")[1]) for pair in pairs} for group, *pairs in map(str.split, lines)}
        wanted = {group: {offset: count + 1 for offset, count in self.released[group].items()} | dict.fromkeys(range(start, self.end), 1)
                  for group, start in self.read.items()}
        equal(got, wanted)
        for group, counts in got.items():
            self.read[group], self.released[group] = self.end, {offset: count for offset, count in counts.items() if offset % 3 == 1}
        self.check_lags()

    def check_lags(self) -> None:
        """The lag of each group is the number of its released records."""
        equal({group: self._lags(group) for group in self.topics}, {group: [len(left)] for group, left in self.released.items()})

    def delete(self, group: str) -> None:
        """Deletes a group as soon as the sessions of its members have ended."""
        until(f"{group} to be empty", lambda: "Empty" in self._tool(group, "--describe", "--state"))
        self._tool(group, "--delete")
        for known in (self.topics, self.read, self.released):
            del known[group]
        equal(sorted(self.tool("share-groups", "--list").split()), sorted(self.topics))

    def _lags(self, group: str) -> list[int]:
        rows = [line.split() for line in self._tool(group, "--describe").splitlines()]
        return [int(row[-1]) for row in rows if row[:1] == [group]]

    def _tool(self, group: str, *words: str) -> str:
        return self.tool("share-groups", "--group", group, *words)


def in_one_directory(server: str, folder: pathlib.Path, tally: Tally) -> bool:
    """A part of the lane `oracle`. Each server is killed with -9 after it has pruned the state topic."""
    node = Node(folder / "shares", SETTINGS | ALONE | PRUNING)
    groups = Groups(node.address)

    def first_offset() -> int:
        return int(node.tool("get-offsets", "--topic", STATES, "--time", "earliest").split(":")[-1])

    def take_turn(kind: str, new: str, deleted: str | None = None) -> None:
        node.kill()
        node.start(kind)
        node.tool("topics", "--create", "--if-not-exists", "--topic", "jobs", "--partitions", "1")
        before = first_offset() if groups.topics else 0
        groups.add(new, "jobs")
        groups.turn()
        if deleted:
            groups.delete(deleted)
        until(f"{kind} to prune {STATES}", lambda: first_offset() > before)

    node.format(server)
    return _steps(tally, node.kill, {
        f"{server} stores the state of a group": lambda: take_turn(server, "first"),
        f"{server} has it after kill -9, and deletes a group": lambda: take_turn(server, "second", deleted="second"),
        "kafka goes on from it, and deletes a group": lambda: take_turn("kafka", "third", deleted="third"),
        f"{server} goes on from Kafka's, and a deleted group starts anew": lambda: take_turn(server, "third"),
    })


def in_one_cluster(folder: pathlib.Path, tally: Tally) -> bool:
    """A part of the lane `mixed`. Eight groups have each combination of the servers as leader, share coordinator and group coordinator."""
    cluster = Cluster(folder / "shares", ["ottla:controller", "ottla:broker", "kafka:broker"], SETTINGS | PRUNING | {
        "offsets.topic.num.partitions": str(COORDINATORS), "share.coordinator.state.topic.num.partitions": str(COORDINATORS)})
    groups = Groups(cluster.address)

    def begin() -> None:
        cluster.start()
        _place_groups(groups, [str(node.number) for node in cluster.brokers])
        groups.turn()

    def without(index: int) -> None:
        node = cluster.brokers[index]
        node.kill()
        groups.turn()
        cluster.start_again([node])
        cluster.wait_until_whole()

    def end() -> None:
        cluster.tool("leader-election", "--election-type", "preferred", "--all-topic-partitions")
        groups.turn()
        for group in list(groups.topics):
            groups.delete(group)

    return _steps(tally, cluster.kill, {
        "leader, share coordinator and group coordinator in each combination of ottla and kafka": begin,
        "ottla takes over all three after kafka is killed": lambda: without(1),
        "kafka takes over all three after ottla is killed": lambda: without(0),
        "the roles go back, and the groups are deleted": end,
    })


def _place_groups(groups: Groups, brokers: list[str]) -> None:
    """Creates the topics so that each broker leads one partition of each, and finds group ids that hash to all combinations."""
    replicas = [":".join(brokers), ":".join(reversed(brokers))]
    internal = ",".join(replicas[index % 2] for index in range(COORDINATORS))
    for topic, setting in ((OFFSETS, "cleanup.policy=compact"), (STATES, "retention.ms=-1")):
        groups.tool("topics", "--create", "--topic", topic, "--replica-assignment", internal, "--config", setting)
    for leader, assignment in enumerate(replicas):
        topic = f"jobs-{leader}"
        groups.tool("topics", "--create", "--topic", topic, "--replica-assignment", assignment)
        (topic_id,) = re.findall(r"TopicId: (\S+)", groups.tool("topics", "--describe", "--topic", topic))
        for places in itertools.product(range(2), repeat=2):
            names = (f"g{leader}-{'x' * (number % 7)}{number}" for number in range(100_000))
            groups.add(next(name for name in names if (_broker(name), _broker(f"{name}:{topic_id}:0")) == places), topic)


def _broker(key: str) -> int:
    """Returns the broker of a coordinator's key, 0 or 1."""
    return coordinator_partition(key, COORDINATORS) % 2


def _steps(tally: Tally, stop: Callable[[], None], steps: dict[str, Callable[[], None]]) -> bool:
    try:
        return all(tally.check(f"share groups: {name}", step) for name, step in steps.items())
    finally:
        stop()
