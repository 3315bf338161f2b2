"""Round trips between two clusters: a failover that loses a tail, and a failback by a planned switch."""
import pathlib
import signal
from collections.abc import Callable

from ..waiting import PATIENCE_S, until
from . import records, sites
from .records import PARTITIONS
from .sites import MirrorSite, Running

TOPIC = "orders"
ALL = ("--topics", ".*")


def story(folder: pathlib.Path, _rounds: int) -> dict[str, Callable[[], None]]:
    """The part `failback`. The second trip begins with what the first has left. The drill makes further ones under load."""
    trips = Trips(sites.ottla(folder / "east", 3), sites.ottla(folder / "west", 3))
    return {f"round trip {number}: only the tail is lost, and no group skips a record": trips.one for number in (1, 2)}


def short_story(folder: pathlib.Path, _rounds: int) -> dict[str, Callable[[], None]]:
    """The part of the gate."""
    return {"no reader skips the records that replace a lost tail": lambda: _readers(sites.ottla(folder / "east"), sites.ottla(folder / "west"))}


def _readers(east: MirrorSite, west: MirrorSite) -> None:
    """The follower is frozen during the recovery, so it never sees a shorter log."""
    east.create(TOPIC, 1)
    west.mirror("east", east)
    east.mirror("west", west)
    records.write(east, TOPIC, ["kept"], 1)
    west.mirrors("east", "--start", *ALL)
    west.until_copied(east, TOPIC)
    west.mirrors("east", "--stop", *ALL)
    records.write(east, TOPIC, ["lost"], 1)
    records.write(west, TOPIC, ["first", "second"], 1)
    follower = Running(east, "consume", TOPIC, "--follow", "--format", "raw")
    members = {group: Running(east, "console-consumer", "--topic", TOPIC, "--from-beginning", "--group", group) for group in ("one", "two")}
    follower.until_said("lost")
    until("the groups have read all", lambda: all(east.committed(group, TOPIC, 1) == [2] for group in members))
    east.mirrors("west", "--start", *ALL)
    assert "set back: one, two." in east.mirrors("west", "--recover", *ALL, code=1)
    for member in members.values():
        member.stop()
    follower.send_signal(signal.SIGSTOP)
    east.mirrors("west", "--recover", *ALL)
    east.until_copied(west, TOPIC)
    follower.send_signal(signal.SIGCONT)
    follower.until_said("second")
    assert follower.said.splitlines() == ["kept", "lost", "Partition 0 was truncated from offset 2 to 1.", "first", "second"], follower.said
    assert [east.committed(group, TOPIC, 1) for group in members] == [[1], [1]]


class Trips:
    """`east` is the primary at the start and at the end of each trip."""

    def __init__(self, east: MirrorSite, west: MirrorSite) -> None:
        self.east = east
        self.west = west
        self.kept: list[str] = []
        self.number = 0
        east.create(TOPIC, PARTITIONS)
        west.mirror("east", east)
        east.mirror("west", west)

    def _write(self, site: MirrorSite, name: str, count: int) -> list[str]:
        values = records.numbered(f"trip {self.number} {name}", count)
        records.write(site, TOPIC, values)
        return values

    @staticmethod
    def _read_all(site: MirrorSite, group: str) -> list[int]:
        site.tool("consumer-groups", "--group", group, "--topic", TOPIC, "--reset-offsets", "--to-latest", "--execute")
        return site.committed(group, TOPIC, PARTITIONS)

    def one(self) -> None:
        """The commands are those of the manual."""
        self.number += 1
        cut = self._fail_over()
        self._fail_back(cut)
        records.check_equal("east", records.values(self.east, TOPIC), [self.kept] * PARTITIONS)

    def _fail_over(self) -> list[int]:
        """Returns the offsets from which east has records that west never got."""
        east, west = self.east, self.west
        assert "Started 1 topic (orders)." in west.mirrors("east", "--start", *ALL)
        self.kept += self._write(east, "copied", 20)
        offsets = self._read_all(east, "both")
        unfinished = east.producer({"transactional.id": f"unfinished-{self.number}"})
        unfinished.init_transactions(PATIENCE_S)
        unfinished.begin_transaction()
        unfinished.produce(TOPIC, "never committed on west", partition=0)
        unfinished.flush(PATIENCE_S)
        records.check_bytes(east, west, TOPIC)
        until("the group is copied", lambda: west.committed("both", TOPIC, PARTITIONS) == offsets)
        assert "Now paused" in west.mirrors("east", "--pause", *ALL)
        until("the leaders rest", lambda: all(partition["destinationOffset"] is not None for partition in west.described("east")["partitions"]))
        cut = west.ends(TOPIC)
        unfinished.commit_transaction(PATIENCE_S)
        self._write(east, "lost", 5)
        self._read_all(east, "both")
        until("the group is limited to the copy", lambda: west.committed("both", TOPIC, PARTITIONS) == cut)
        east.cluster.kill()
        said = west.mirrors("east", "--stop", *ALL)
        assert "Stopped 1 topic" in said and "Aborted the open transaction" in said and "missing in orders (paused)" in said, said
        return cut

    def _fail_back(self, cut: list[int]) -> None:
        east, west = self.east, self.west
        self.kept += self._write(west, "during the outage", 30)
        east.cluster.start_again(east.nodes)
        east.cluster.wait_until_whole()
        self._read_all(east, f"only-east-{self.number}")
        assert "The source lacks the records" in east.mirrors("west", "--start", *ALL)
        until("all partitions have failed", lambda: east.states("west", TOPIC) == {"FAILED"}, lambda: east.mirrors("west", "--describe"))
        assert all(values[-1] == f"trip {self.number} lost record number 4" for values in records.values(east, TOPIC))
        assert "not safe to switch" in east.tool("migrate", *west.origin, "--switch", code=1)
        assert "Recovered 1 topic" in east.mirrors("west", "--recover", *ALL)
        assert east.committed(f"only-east-{self.number}", TOPIC, PARTITIONS) == cut
        records.check_bytes(west, east, TOPIC)
        assert "Switched 1 topic" in east.tool("migrate", *west.origin, "--switch", "--timeout", "2min")
        assert east.committed("both", TOPIC, PARTITIONS) == cut, "the group has not read on west"
        self.kept += self._write(east, "back", 5)
