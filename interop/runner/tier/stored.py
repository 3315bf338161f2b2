"""A part of the lane `stored`: a tiered directory and its store, which commit 5e6de5b4 wrote, open whole.

`interop/stored/tiered.tar.xz` has both as kill -9 left them. The record at an offset of `orders` has the value `order OFFSET`
and the timestamp FIRST_TIME + OFFSET. The group `readers` has committed offset 7.

    0-1     removed by delete-records
    2-9     in plain objects
    10-19   a committed and an aborted transaction, each of four records and a marker
    20-29   in compressed and encrypted objects
    30-32   on the disk only
"""
import pathlib
import shutil
import tarfile

from .. import cache, processes
from ..servers import Node
from ..site import kafka
from ..tally import Tally
from ..waiting import until
from . import raw
from .broker import FIRST_TIME, SETTINGS
from .s3 import PACKED

ARCHIVE = cache.INTEROP / "stored" / "tiered.tar.xz"
COPIED = [*range(2, 14), *range(20, 30)]
LOCAL = [30, 31, 32]


def _settings(folder: pathlib.Path) -> dict[str, str]:
    """Returns the settings with which the directory was last used."""
    return SETTINGS | PACKED | {"rsm.config.storage.root": str(folder / "store"), "rsm.config.key.prefix": "ours/", "ottla.http.listener": "",
                                "transaction.state.log.num.partitions": "1", "log.retention.ms": "-1"}


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    """Starts a node on the directory, and then a new cluster from the store alone."""
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(folder, filter="data")
    # The former cluster would replace the saved metadata.
    shutil.copytree(folder / "store", folder / "restored" / "store")
    former = Node(folder, _settings(folder))
    restored = Node(folder / "restored", _settings(folder / "restored"), has_dynamic_voters=True)

    def reopen() -> None:
        former.start("ottla")
        _compare(former, COPIED + LOCAL)
        marks = [raw.list_offset(former.address, "orders", which).offset for which in (raw.EARLIEST, raw.EARLIEST_LOCAL, FIRST_TIME + 7)]
        assert marks == [2, 30, 7], marks
        former.kill()

    def restore() -> None:
        restored.format("ottla", ["--from-tier"])
        restored.start("ottla")
        _compare(restored, COPIED)

    return (tally.check("plain and encrypted remote records continue with the local ones", reopen)
            and tally.check("a cluster is restored from the stored objects", restore))


def _compare(node: Node, offsets: list[int]) -> None:
    until("the remote segments are known", lambda: raw.list_offset(node.address, "orders", raw.LATEST_TIERED).offset == 29, node.log_tail)
    lines = node.tool("console-consumer", "--topic", "orders", "--partition", "0", "--offset", "earliest", "--timeout-ms", "60000",
                      "--isolation-level", "read_committed", "--max-messages", str(len(offsets))).splitlines()
    assert lines == [f"order {offset}" for offset in offsets], lines
    consumer = kafka().Consumer({"bootstrap.servers": node.address, "group.id": "readers"})
    [committed] = consumer.committed([kafka().TopicPartition("orders", 0)], 60)
    consumer.close()
    assert committed.offset == 7, committed
