"""Members and brokers are killed while a queue is worked off."""
import collections
import itertools
import random

from ..expect import contains, equal
from ..nodes import Cluster
from ..site import Site
from ..waiting import until
from .members import CLIENTS, Delivery, Member
from .queue import Place, Queue

PATTERN = ["accept"] * 7 + ["retry", "reject"] + ["accept"] * 31 + ["release"]
RECORDS_OF_A_ROUND = 800
KEYS = 1000
# A member prints a delivery a moment after the broker has made it. One that is printed this long after a confirmation is new.
PRINTED_WITHIN_MS = 3000


class Crew:
    """The members of one group, living and dead."""

    def __init__(self, queue: Queue, pattern: list[str], work_ms: int) -> None:
        self.queue = queue
        self.pattern = ",".join(pattern)
        self.work_ms = work_ms
        self.living: list[Member] = []
        self.everyone: list[Member] = []
        self.sent = 0

    def join(self, client: str) -> None:
        self.living.append(Member(client, self.queue, self.pattern, self.work_ms))
        self.everyone.append(self.living[-1])

    def replace(self, member: Member) -> None:
        """Kills a member with -9 and starts another with the same client."""
        member.check_alive()
        member.kill()
        self.living.remove(member)
        self.join(member.client)

    def send(self, count: int) -> None:
        self.queue.send((f"key-{number % KEYS}", number) for number in range(self.sent, self.sent + count))
        self.sent += count

    def send_until_busy(self, count: int) -> None:
        """Sends records and returns while they are worked on."""
        before = len(self.deliveries())
        self.send(count)
        until("deliveries", lambda: len(self.deliveries()) > before, lambda: self)

    def feed_until_all_work(self) -> None:
        def all_work() -> bool:
            self.send(40)
            for member in self.living:
                member.check_alive()
            return all(member.accepted for member in self.living)
        until("a confirmed record of each member", all_work, lambda: self)

    def deliveries(self) -> list[Delivery]:
        return [delivery for member in self.everyone for delivery in member.deliveries]

    def kill(self) -> None:
        for member in self.everyone:
            member.kill()

    def __str__(self) -> str:
        return "; ".join(map(str, self.living))


def members_and_brokers(cluster: Cluster, rounds: int) -> None:
    """Each round kills a member and a broker in the middle of the work. In the end one member freezes with its locks."""
    crew = Crew(Queue(cluster.address, "jobs", 4, "share.record.lock.duration.ms=5000"), PATTERN, work_ms=30)
    try:
        for client in CLIENTS:
            crew.join(client)
        crew.feed_until_all_work()
        for node in itertools.islice(itertools.cycle(cluster.brokers), rounds):
            crew.send_until_busy(RECORDS_OF_A_ROUND)
            crew.replace(crew.living[0])
            node.kill()
            if len(cluster.brokers) >= 3:
                crew.send_until_busy(RECORDS_OF_A_ROUND)
            cluster.start_again([node])
            cluster.wait_until_whole()
        crew.feed_until_all_work()
        crew.send_until_busy(RECORDS_OF_A_ROUND)
        crew.living[0].freeze()
        crew.queue.wait_until_finished()
        # What is finished stays so when the whole cluster dies.
        cluster.kill()
        cluster.start_again(cluster.nodes)
        crew.send_until_busy(40)
        crew.queue.wait_until_finished()
        for member in crew.living:
            member.check_alive()
    finally:
        crew.kill()
    _check_fates(crew)
    _inspect_after_a_reset(cluster.address)


def _inspect_after_a_reset(address: str) -> None:
    """The leader epochs have risen, and a reset hides the stored ones from the summary of a state."""
    reset = ("share-groups", "--group", "audit", "--reset-offsets", "--topic", "jobs", "--to-earliest", "--execute")
    Site(address).tool(*reset)
    Site(address).tool("console-share-consumer", "--topic", "jobs", "--group", "audit", "--max-messages", "1")
    contains(Site(address).tool(*reset), "NEW-OFFSET")
    contains(Site(address).tool("share-groups", "--group", "audit", "--inspect"), "jobs-3: the group has no members")


def _check_fates(crew: Crew) -> None:
    letters = set(crew.queue.dead_letters())
    deliveries = crew.deliveries()
    delivered = {delivery.place for delivery in deliveries}
    places = [(partition, offset) for partition, end in crew.queue.ends().items() for offset in range(end)]
    equal(len(places), crew.sent)
    failing = {place for place in places if PATTERN[place[1] % len(PATTERN)] in ("reject", "release")}
    _none("records that were neither delivered nor given a dead letter", set(places) - delivered - letters)
    _none("failed records without a dead letter", failing - letters)
    accepted: dict[Place, int] = {}
    for place, at_ms in (pair for member in crew.everyone for pair in member.accepted.items()):
        accepted[place] = min(at_ms, accepted.get(place, at_ms))
    again = {each.place for each in deliveries if each.place in accepted and each.at_ms > accepted[each.place] + PRINTED_WITHIN_MS}
    _none("records that were delivered after their acceptance was confirmed", again)
    print(f"     {crew.sent} records, {len(deliveries)} deliveries, {len(accepted)} confirmed, {len(letters)} dead letters", flush=True)


def order_by_key(address: str, rounds: int) -> None:
    """A record of a key is delivered only after the one before it was acknowledged for the last time."""
    settings = ("ottla.share.ordering=key", "ottla.share.retry.backoff.ms=20", "share.record.lock.duration.ms=60000")
    crew = Crew(Queue(address, "ordered", 4, *settings), PATTERN, work_ms=20)
    try:
        for client in [*CLIENTS] + ["go"] * 12:
            crew.join(client)
        crew.feed_until_all_work()
        for _ in range(rounds):
            crew.send_until_busy(4 * KEYS)
            for member in random.sample(crew.living, 3):
                crew.replace(member)
        crew.queue.wait_until_finished()
    finally:
        crew.kill()
    of_keys = collections.defaultdict(list)
    for delivery in sorted(crew.deliveries()):
        of_keys[delivery.key].append(delivery)
    equal(len(of_keys), KEYS)
    for before, after in (pair for deliveries in of_keys.values() for pair in itertools.pairwise(deliveries)):
        if after.place < before.place or after.place > before.place and after.at_ms < before.held_until_ms:
            raise AssertionError(f"{after} follows {before}")
    _check_fates(crew)


def _none(what: str, places: set[Place]) -> None:
    if places:
        raise AssertionError(f"{len(places)} {what}: {sorted(places)[:10]}")
