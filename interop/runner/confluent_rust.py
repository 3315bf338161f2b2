"""The lane `confluent-rust`: the producers and the group of Confluent's Rust client go through the faults of the lane `cluster`."""
import argparse
import pathlib

from .cluster import GROUP, ORDERS, READINGS, TOPICS, Story
from .members import Member
from .programs import rust_programs
from .tally import Tally


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Returns false at the first check that fails."""
    story = ConfluentStory(folder, [options.server] * 3, options)
    checks = [
        ("two idempotent producers write, and two members share their partitions", story.begin),
        ("they go on while each node is killed and started again", story.lose_each),
        ("they go on while a leader is frozen, and when it wakes up", story.freeze_leader),
        ("they go on after all nodes were killed at once", story.lose_all),
        ("each acknowledged record is there once and in order, and the group has handled and committed it", story.count),
    ]
    try:
        return all(tally.check(name, check) for name, check in checks)
    finally:
        story.end()


class ConfluentStory(Story):
    """A cluster whose writers and members use the crate `confluent-kafka`. Java's consumer checks the logs."""

    def begin(self) -> None:
        writer = rust_programs("confluent") / "confluent-writer"
        self.cluster.start()
        for topic in TOPICS:
            self.cluster.create_topic(topic, 3)
        for topic, load in ("orders", ORDERS), ("readings", READINGS):
            self._run(topic, [writer, self.cluster.address, topic, *load])
        self.members = [Member("confluent-rust", self.cluster.address, GROUP, "orders,readings", []) for _ in range(2)]
        self._wait("both members handle records", lambda: all(member.handled for member in self.members),
                   lambda: "; ".join(map(str, [*self.programs, *self.members])))
        self.cluster.wait_until_whole()

    def lose_each(self) -> None:
        """Kills the nodes in turn, so that the clients lose each partition leader and their group coordinator."""
        for node in self.cluster.nodes:
            node.kill()
            self._go_on()
            self._return(node)

    def count(self) -> None:
        super().count()
        # A member that ends at an error would go unnoticed, because the other member takes over its partitions.
        for member in self.members:
            assert member.process.returncode == 0, f"exit code {member.process.returncode}: {member}"
