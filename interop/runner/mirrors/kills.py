"""A copy under kills on both sides is equal byte for byte."""
import contextlib
import itertools
import pathlib
import random
import struct

from .. import replicas
from ..background import repeated
from ..waiting import until
from . import records
from .records import PARTITIONS, Mixed
from .sites import MirrorSite

COMPACTION = ("cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01")
TOPICS = "mixed,compacting,compacted"


def prepare(source: MirrorSite) -> None:
    """Creates the topics. One is compacted before the copy, so that it has gaps and stays as it is."""
    source.create("mixed", PARTITIONS)
    source.create("compacting", PARTITIONS, *COMPACTION, "segment.ms=3000")
    source.create("compacted", PARTITIONS, *COMPACTION, "segment.ms=100", "min.insync.replicas=1", replicas=1)
    load = Mixed(source, "mixed", "compacted")

    def has_gaps() -> bool:
        logs = [log for node in source.nodes for log in node.data.glob("compacted-?")]
        # The cleaner replaces files while they are read.
        with contextlib.suppress(FileNotFoundError):
            return all(_has_gap(log) for log in logs)
        return False

    with repeated(load.write, load.transact, pause_s=0.3):
        until("the source has compacted", has_gaps, pause_s=0.5)
    load.finish()
    # Nothing is compacted from here on, on either side.
    source.replace_settings("compacted", {"min.insync.replicas": "1", "cleanup.policy": "compact", "min.compaction.lag.ms": "86400000"})


def _has_gap(log: pathlib.Path) -> bool:
    """Returns whether a batch begins later than the one before it ends."""
    spans = [struct.unpack_from(">q15xi", batch) for batch in replicas.batches(log, 0, 1 << 62)]
    return any(base + delta + 1 < after for (base, delta), (after, _) in itertools.pairwise([(0, -1), *spans]))


def check(source: MirrorSite, target: MirrorSite, rounds: int) -> None:
    """Kills a random node in each round, on the two sides in turn."""
    prepare(source)
    load = Mixed(source, "mixed", "compacting")
    with repeated(load.write, load.transact, pause_s=0.3):
        assert "Safe to switch." in target.tool("migrate", *source.origin, "--topics", TOPICS)
        for number in range(rounds):
            site = (target, source)[number % 2]
            site.restart(random.choice(site.nodes))
            _until_more_is_copied(target)
    load.finish()
    assert "Safe to switch." in target.tool("migrate", *source.origin, "--topics", TOPICS)
    batches = sum(records.check_bytes(source, target, topic) for topic in ("mixed", "compacted"))
    target.until_copied(source, "compacting")
    latest = [[{message.key(): (message.offset(), message.value()) for message in messages} for messages in records.read(site, "compacting")]
              for site in (source, target)]
    assert latest[0] == latest[1], "the keys of a topic that both sides compact differ"
    assert _codecs(target) == set(range(len(records.CODECS))), _codecs(target)
    print(f"     {batches} batches are equal")


def _until_more_is_copied(target: MirrorSite) -> None:
    """Each partition has to grow, so that a single one which stalls is found."""
    seen: list[list[int]] = []

    def has_grown() -> bool:
        now = target.ends("mixed") + target.ends("compacting")
        if len(now) == 2 * PARTITIONS:
            seen.append(now)
        return bool(seen) and all(new > old for new, old in zip(seen[-1], seen[0], strict=True))

    until("the copy goes on", has_grown, lambda: f"{seen[:1]} {seen[-1:]}\n{target.tool('cluster-mirrors', '--describe')}")


def _codecs(site: MirrorSite) -> set[int]:
    """Returns the codecs in the attributes of the stored batches."""
    return {batch[22] & 7 for batch in replicas.batches(site.nodes[0].data / "mixed-0", 0, 1 << 62)}
