"""Samples `ottla health`, the flow of orders and the use of resources during a run."""
import collections
import contextlib
import dataclasses
import os
import time

from ... import processes
from ...background import repeated
from ...tier.stores import BUCKET
from .. import journal
from ..company import Company
from ..company.settings import PARTITIONS, SEGMENT_S

EVERY_S = 4
# A segment in the tier has a log, its indexes and a manifest.
OBJECTS_OF_SEGMENT = 3
# No setting shortens the retention of this folder of the tier. The backup proves the same writer.
KEPT_FOR_A_DAY = "ottla-platform"


@dataclasses.dataclass(frozen=True)
class Look:
    """One run of `ottla health` in both clusters, and the newest order of the sink before it."""

    time: float
    findings: list[str]
    shipped: int


@dataclasses.dataclass(frozen=True)
class Gauge:
    unit: str
    owner: str


class Watch:
    def __init__(self, company: Company) -> None:
        self.company = company
        self.began = time.monotonic()
        self.looks: list[Look] = []
        self.samples: dict[Gauge, list[float]] = collections.defaultdict(list)

    def watching(self) -> contextlib.AbstractContextManager[None]:
        return repeated(self._look, self._measure, pause_s=EVERY_S)

    def findings(self) -> list[str]:
        return self.company.findings()

    def _look(self) -> None:
        look = Look(time=time.time(), shipped=self.company.shop.last_id("shipped"), findings=self.findings())
        self.looks.append(look)
        journal.note("\n    ".join([f"the sink is at {look.shipped}, and health has {len(look.findings)} findings", *look.findings]))

    def _measure(self) -> None:
        """Each process has gauges of its own, so that a restart hides no leak. What a fault holds counts only after its end."""
        if any(outage.end > time.time() for outage in self.company.outages):
            return
        for machine in self.company.machines:
            for name, process in list(machine.programs.items()):
                owner = f"the {name} of {machine}, process {process.pid}"
                # An event may have killed the process just now.
                with contextlib.suppress(OSError, IndexError):
                    self.samples[Gauge("MiB", owner)].append(processes.memory_mib(process.pid, "RssAnon"))
                    self.samples[Gauge("descriptors", owner)].append(len(os.listdir(f"/proc/{process.pid}/fd")))
        # The tier keeps all orders, so their segments do not count.
        segments = PARTITIONS * (time.monotonic() - self.began) / SEGMENT_S
        self.samples[Gauge("objects", "the tier")].append(max(0, self._objects("tier") - OBJECTS_OF_SEGMENT * segments))
        for writer in ("lake", "backup"):
            self.samples[Gauge("objects", f"the {writer}")].append(self._objects(writer))

    def _objects(self, prefix: str) -> int:
        """Counts in MinIO's directory, which also works while MinIO is down. The tables of deleted topics are meant to stay."""
        kept = {KEPT_FOR_A_DAY, *self.company.orders_tables[:-1]}
        folders = os.walk(self.company.store.folder / "data" / BUCKET / prefix)
        return sum("xl.meta" in files and kept.isdisjoint(folder.split("/")) for folder, _, files in folders)
