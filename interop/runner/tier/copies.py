"""A node starts from a copy of its disk beside the live one, and later takes tiered storage and the lake over."""
import pathlib
import shutil

from .. import processes
from ..programs import ottla_binary
from ..servers import Node
from ..tally import Tally
from ..waiting import until
from . import raw
from .broker import WITH_TABLE, Broker, Topic


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the story; false at the first check that fails."""
    story = Story(folder)
    checks = {
        "a rehearsal reads its records, changes no object, and says why": story.rehearse,
        "take-over fences the live node, and the copy continues behind the store": story.take_over,
        "damaged objects cost a restore only their own records": story.restore,
    }
    return all(tally.check(f"copies: {name}", check) for name, check in checks.items())


def _until_stale(node: Node) -> None:
    def health() -> str:
        return processes.run([ottla_binary(), "health", "--bootstrap-server", node.address]).stdout

    until("the node is stale", lambda: health().count("`ottla take-over`") >= 2, health, pause_s=1)


class Story:
    """A live node and its copy."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.store = folder / "store"
        (self.store / "lake").mkdir(parents=True)
        self.live = Broker(folder / "live", {"rsm.config.storage.root": str(self.store), "ottla.lake.location": str(self.store / "lake")})
        self.copy = Node(folder / "copy", self.live.settings)
        self.topic = Topic(self.live.address, "orders", "--config=segment.bytes=1048576", *WITH_TABLE)

    def _grow(self) -> None:
        self.topic.write(2.5)
        self.topic.until_remote(self.topic.count - 1)

    def _set_retention(self, millis: str) -> None:
        self.copy.tool("configs", "--alter", "--topic", "orders", "--add-config", f"retention.ms={millis}")

    def _objects(self) -> set[pathlib.Path]:
        return {*self.store.glob("orders-*/0/*"), *self.store.glob("lake/kafka/**/*")}

    def rehearse(self) -> None:
        """The live node is stopped meanwhile, so that every change would be the copy's."""
        self.topic.tier(0)
        self._grow()
        self.topic.until_rows(2500)
        self.live.stop()
        shutil.copytree(self.live.data, self.copy.data)
        self.live.start("ottla")
        self._grow()
        self.topic.until_rows(5000)
        self.live.stop()
        before = self._objects()
        self.copy.start("ottla")
        _until_stale(self.copy)
        self.topic.address = self.copy.address
        self.topic.count = 2500
        self.topic.read()
        assert self.copy.tool("take-over").count("another copy of this cluster owns") == 2
        assert self._objects() == before, self._objects() ^ before

    def take_over(self) -> None:
        """The table gets no row twice, although its topic was shorter for a while."""
        self.live.start("ottla")
        self._set_retention("3600000")
        until("the loss is named", lambda: "--add-config retention.ms=-1" in self.copy.tool("take-over"), pause_s=0.5)
        assert self.copy.attempt("take-over", "--execute").returncode == 1
        self._set_retention("-1")
        until("nothing is lost", lambda: "\n- " not in self.copy.tool("take-over"), pause_s=0.5)
        assert self.copy.tool("take-over", "--execute").count(": taken over") == 2
        self.topic.count = 5000
        self._grow()
        self.topic.read()
        self.topic.until_rows(7500)
        _until_stale(self.live)
        assert self.live.attempt("take-over", "--execute").returncode == 1
        assert list(self.store.glob("ottla/*/metadata-until-*"))
        assert "ottla.tier.noted" not in self.copy.tool("configs", "--describe", "--all", "--broker", "1")

    def restore(self) -> None:
        """The indexes of the last segment and the offsets of groups are damaged."""
        self.live.kill()
        self.copy.kill()
        shutil.rmtree(self.copy.data)
        last = max(self.store.glob("orders-*/0/*.indexes"))
        for path in [last, *self.store.glob("ottla/*/offsets/*")]:
            path.write_bytes(b"damaged")
        report = processes.output([ottla_binary(), "storage", "format", "-c", self.copy.properties, "-t", "B" * 21 + "Q", "--from-tier"])
        assert last.stem in report and "the offsets of some groups" in report, report
        self.copy.start("ottla")
        self.topic.count = int(last.name[:20])
        until("the log ends before that segment", lambda: self.topic.mark(raw.EARLIEST_LOCAL) == self.topic.count, self.copy.log_tail)
        self.topic.read()
