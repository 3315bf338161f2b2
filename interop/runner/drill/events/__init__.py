"""What can happen to the company, and how a seed picks it. Each event includes its repair by the manual's commands."""
import dataclasses
import random
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from ...programs import earlier_release, ottla_binary
from .. import journal
from ..company import Company
from . import faults, mistakes, moves, work
from .scene import Scene

Event = Callable[[Scene], None]

# Faults that destroy nothing can accompany another event. The first ones also need no process of their machine.
OUTER_FAULTS: list[Event] = [faults.cut_link, faults.store_down, faults.store_hangs, faults.full_disk]
PASSING_FAULTS: list[Event] = [*OUTER_FAULTS, faults.kill, faults.pause, faults.exhausted_descriptors]
ON_ONE_MACHINE: list[Event] = [*PASSING_FAULTS, faults.lost_disk, faults.overload, work.new_certificates, work.add_and_drain,
                               mistakes.old_copy, mistakes.other_settings]
ON_ALL_MACHINES: list[Event] = [faults.kill_all, moves.switch, moves.failover, mistakes.deleted_topic]
EVENTS = {event.__name__.replace("_", "-"): event for event in [*ON_ONE_MACHINE, *ON_ALL_MACHINES, work.upgrade]}
# Each deck has every event once. These are more than a day can play.
DECKS = 200


@dataclasses.dataclass(frozen=True)
class Act:
    """One event, or two at once on different machines."""

    events: list[Event]
    seed: float

    def first_binary(self) -> str:
        """Returns the program with which a company has to start if this is its first act."""
        return earlier_release(work.EARLIER_RELEASE) if work.upgrade in self.events else ottla_binary()

    def play(self, company: Company) -> None:
        journal.announce("+".join(name for event in self.events for name in EVENTS if EVENTS[name] is event))
        chance = random.Random(self.seed)
        with ThreadPoolExecutor() as threads:
            running = []
            for event, machine in zip(self.events, chance.sample(company.east.machines, len(self.events)), strict=True):
                running.append(threads.submit(event, Scene(company, machine, random.Random(chance.random()))))
                time.sleep(chance.uniform(0, 8))
        for event_run in running:
            event_run.result()


def drawn(chance: random.Random) -> list[Act]:
    """A quarter of the seeds begin with an upgrade, and half of the acts have a second fault."""
    deck = ON_ONE_MACHINE + ON_ALL_MACHINES
    firsts: list[Event] = [work.upgrade] if chance.random() < 0.25 else []
    acts = []
    for first in firsts + [event for _ in range(DECKS) for event in chance.sample(deck, len(deck))]:
        second = chance.choice(PASSING_FAULTS if first in ON_ONE_MACHINE else OUTER_FAULTS)
        acts.append(Act([first] if _collide(first, second) or chance.random() < 0.5 else [first, second], chance.random()))
    return acts


def _collide(first: Event, second: Event) -> bool:
    """There is one store and one list of cuts, and the earlier release has no reserves for a full disk."""
    both = {first, second}
    return both <= {faults.store_down, faults.store_hangs} or both in ({faults.cut_link}, {work.upgrade, faults.full_disk})


def named(text: str, chance: random.Random) -> list[Act]:
    """Returns the acts of a text such as `kill+store-down,switch`."""
    if unknown := set(text.replace("+", ",").split(",")) - set(EVENTS):
        raise SystemExit(f"no event {', '.join(unknown)}; there are {', '.join(EVENTS)}")
    return [Act([EVENTS[name] for name in act.split("+")], chance.random()) for act in text.split(",")]
