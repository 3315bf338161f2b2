"""What an event gets."""
import dataclasses
import random
import time

from ..company import Company
from ..company.machine import Machine

# These are shorter than a broker's session, longer than it, and longer than `replica.lag.time.max.ms`.
LENGTHS_S = [4, 15, 45]


@dataclasses.dataclass(frozen=True)
class Scene:
    company: Company
    # The machine of `east` that the event hits, if it hits a single one.
    machine: Machine
    chance: random.Random

    def last(self, outage: str) -> None:
        """Lets an outage go on for a while."""
        seconds = self.chance.choice(LENGTHS_S)
        with self.company.outage(f"{outage} for {seconds} s"):
            time.sleep(seconds)
