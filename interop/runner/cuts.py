"""Nodes in network namespaces are cut from each other under load, and no acknowledged record is lost, doubled or moved."""
import argparse
import contextlib
import itertools
import pathlib
import time
from collections.abc import Callable, Iterable, Iterator

from .cluster import Story
from .nodes import Peer
from .tally import Tally
from .waiting import until

Check = tuple[str, Callable[[], object]]

HANDED_OVER_WITHIN_S = 10
# Longer than three hand-overs, and shorter than `replica.lag.time.max.ms`.
WATCHED_S = 20
# Kafka's defaults, in place of the shorter times of the other stories.
DEFAULT_TIMES = {"broker.session.timeout.ms": "9000", "broker.heartbeat.interval.ms": "2000", "replica.lag.time.max.ms": "30000"}
# The server of the only controller in each part. None stands for three nodes with both roles.
PARTS = {"links": None, "leader-ottla": "ottla", "leader-kafka": "kafka"}


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the parts whose names contain `--only`; false at the first check that fails."""
    networked = argparse.Namespace(**{**vars(options), "network": True})
    return all(_run_part(networked, folder / name, tally, controller)
               for name, controller in PARTS.items() if (options.only or "") in name)


def _run_part(options: argparse.Namespace, folder: pathlib.Path, tally: Tally, controller: str | None) -> bool:
    if controller is None:
        kinds = [options.server] * 3
        story = Story(folder, kinds, options)
        faults = story.network_checks()
    else:
        kinds = [f"{controller}:controller", *["ottla:broker"] * 3]
        story = CutBrokers(folder, kinds, options, DEFAULT_TIMES)
        faults = story.cut_checks()
    with contextlib.ExitStack() as stack:
        stack.callback(story.end)
        checks = [(f"{', '.join(kinds)} become one cluster, each in its own namespace", story.begin), *faults, *story.last_checks()]
        return all(tally.check(name, check) for name, check in checks)


class CutBrokers(Story):
    """Brokers that lose each other while all of them reach a separate controller."""

    def cut_checks(self) -> list[Check]:
        """Returns the faults with their names."""
        return [
            (f"a leader that is cut from its followers hands over within {HANDED_OVER_WITHIN_S} s", self.isolate_leader),
            ("a partition moves at most once while no broker reaches another", self.isolate_all),
            ("a leader stays while its followers are frozen", self.freeze_followers),
        ]

    def isolate_leader(self) -> None:
        """Cuts a leader from both followers. The clients have to go on before the cut ends."""
        leader = self.cluster.leader("orders")
        with self._cut(pair for pair in itertools.permutations(self.cluster.brokers, 2) if leader in pair):
            began = time.monotonic()
            until(f"{leader} hands over", lambda: self.cluster.leader("orders") is not leader, within_s=HANDED_OVER_WITHIN_S)
            print(f"     handed over after {time.monotonic() - began:.1f} s", flush=True)
            self._expect_leaders(1)
            self._go_on()

    def isolate_all(self) -> None:
        """Cuts every broker from every other, so that no leader is better than the one before."""
        with self._cut(itertools.permutations(self.cluster.brokers, 2)):
            self._expect_leaders(2)

    def freeze_followers(self) -> None:
        """Freezes both followers, which the controller then does not hear either."""
        leader = self.cluster.leader("orders")
        followers = [node for node in self.cluster.brokers if node is not leader]
        for node in followers:
            node.freeze()
        time.sleep(WATCHED_S)
        for node in followers:
            node.thaw()
        self.cluster.wait_until_whole()
        if self.cluster.leader("orders") is not leader:
            raise AssertionError(f"{leader} has handed over")
        self._go_on()

    @contextlib.contextmanager
    def _cut(self, links: Iterable[tuple[Peer, ...]]) -> Iterator[None]:
        """Cuts the links for a while. Afterwards it waits until all replicas are in sync and the clients go on."""
        numbers = [[node.number for node in link] for link in links]
        for link in numbers:
            self.network.cut(*link)
        yield
        for link in numbers:
            self.network.mend(*link)
        self.cluster.wait_until_whole()
        self._go_on()

    def _expect_leaders(self, most: int) -> None:
        """Watches the first partition of `orders`, and fails if its leadership has more than `most` terms."""
        seen = []
        end = time.monotonic() + WATCHED_S
        while time.monotonic() < end:
            seen.append(self.cluster.leader("orders").number)
            time.sleep(1)
        leaders = [number for number, _ in itertools.groupby(seen)]
        if len(leaders) > most:
            raise AssertionError(f"the leaders were {leaders}")
