"""What `ottla tier`, `ottla tier check` and the console show while a directory store is there, away, and back."""
import pathlib
import re
import subprocess
import urllib.error
import urllib.request

from .. import processes
from ..programs import ottla_binary
from ..servers import free_ports
from ..tally import Tally
from ..waiting import until
from .broker import Broker, Topic


@processes.scope()
def run(folder: pathlib.Path, tally: Tally) -> bool:
    """Tells the story; false at the first check that fails."""
    story = Story(folder)
    checks = {
        "tier check passes and leaves no object": story.check,
        "tier counts the bytes of the store, and no backlog": story.fill,
        "a search of the console enters the remote part only on request": story.search,
        "without the store, tier says that copies lag, and tier check says why": story.lose,
        "with the store back, the backlog goes": story.recover,
    }
    return all(tally.check(f"watch: {name}", check) for name, check in checks.items())


class Story:
    """One node with a console."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.root, self.away, self.file = folder / "store", folder / "away", folder / "check.properties"
        self.root.mkdir(parents=True)
        [self.port] = free_ports(1)
        settings = {"rsm.config.storage.root": str(self.root), "ottla.console.listeners": f"http://127.0.0.1:{self.port}"}
        self.broker = Broker(folder / "node", settings)
        self.file.write_text("process.roles=broker\nnode.id=2\ncontroller.quorum.voters=1@127.0.0.1:1\ncontroller.listener.names=CONTROLLER\n"
                             f"remote.log.storage.system.enable=true\nrsm.config.storage.root={self.root}\n")
        self.topic = Topic(self.broker.address, "orders", "--config=segment.bytes=1048576")
        self.topic.tier(1)

    def _check(self) -> subprocess.CompletedProcess[str]:
        return processes.run([ottla_binary(), "tier", "check", self.file])

    def _report(self) -> str:
        return self.topic.tool("tier", "--topic", "orders", "--seconds", "0.1")

    def _page(self, path: str) -> str:
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/topics/orders/{path}", timeout=60) as response:
                return str(response.read().decode())
        except urllib.error.URLError as error:
            return str(error)

    def check(self) -> None:
        """Each step has its line."""
        checked = self._check()
        assert checked.returncode == 0 and checked.stdout.count(" ok, ") == 6, checked
        assert not list(self.root.glob("ottla-check/*"))

    def fill(self) -> None:
        """The local retention is one byte, so each copied segment leaves the disk."""
        self.topic.write(1.5)
        self.topic.until_remote(0)

        def is_counted() -> bool:
            stored = sum(path.stat().st_size for path in self.root.glob("orders-*/0/*.log"))
            # The producer's timing decides the batches, and so whether the segment ends above or below 1 MB.
            size = f"{stored / 1e6:.1f} MB" if stored >= 1e6 else f"{stored / 1e3:.1f} kB"
            return bool(re.search(rf"\t{size}\s+none seen\s+\d+ s ago", self._report()))
        until("the report has the size of the objects", is_counted, self._report)

    def search(self) -> None:
        """Offset 0 is in the store only."""
        until("the search stops", lambda: "stops at the local start" in self._page("records?from=oldest"), lambda: self._page("records?from=oldest"))
        assert "/records/0/0\"" not in self._page("records?from=oldest")
        for query in ("from=oldest&remote=true", "from=offset&at=0"):
            page = self._page(f"records?{query}&wait=true")
            assert "/records/0/0\"" in page and "stops at the local start" not in page, re.sub("<[^>]*>", " ", page.partition("</form>")[2])[:2000]

    def lose(self) -> None:
        """The backlog exceeds all that was copied before."""
        self.root.rename(self.away)
        self.topic.write(4)
        report = self._report()
        assert "Copies lag in orders-0: at least" in report and "free" in report, report
        checked = self._check()
        assert checked.returncode == 1 and "create or mount it" in checked.stdout, checked

    def recover(self) -> None:
        """A restart ends the minute that a broker waits after a refusal."""
        self.away.rename(self.root)
        self.broker.restart()
        until("no backlog is left", lambda: "none seen" in self._report(), self._report)
        assert "Copies lag" not in self._report()
