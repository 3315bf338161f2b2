"""A view that cannot keep up says so, and can be stopped. These checks wait for the product's own timers."""
import json
import pathlib
import re
import time
from collections.abc import Callable

from .. import processes
from ..expect import contains, equal
from ..waiting import until
from .site import single_node, start_services
from .views import fetch

SILENCE_S = 8
EXPLODING = "SELECT COUNT(*) AS n FROM seeds a JOIN numbers b ON a.k = b.k JOIN numbers c ON b.k = c.k JOIN numbers d ON c.k = d.k WHERE a.n + b.n + c.n > d.n"


class SlowViewStory:
    def __init__(self, folder: pathlib.Path) -> None:
        self.node, self.site = single_node(folder)

    def open_transaction(self) -> None:
        """A device goes on sending, but its records wait behind the open transaction of another producer."""
        site = self.site
        self.node.start_new("ottla")
        start_services(site)
        site.create_topic("beats")
        site.produce("beats", [{"value": json.dumps({"device": device})} for device in ("live", "dead")])
        blocker = site.producer({"transactional.id": "open", "transaction.timeout.ms": 600_000})
        blocker.init_transactions()
        site.sql(f"CREATE MATERIALIZED VIEW silent AS SELECT device FROM beats GROUP BY 1 HAVING MAX(ROWTIME) < NOW() - INTERVAL '{SILENCE_S} seconds'")
        blocker.begin_transaction()
        blocker.produce("beats", json.dumps({"device": "aborted"}))
        assert not blocker.flush(30)

        def beats_until(what: str, holds: Callable[[], object]) -> None:
            until(what, lambda: site.produce("beats", [{"value": json.dumps({"device": "live"})}]) or holds(), site.queries, pause_s=0.5)

        beats_until("the metric shows the delay", lambda: self._seconds_behind() > 2 * SILENCE_S)
        beats_until("the view names the cause", lambda: "open transaction" in (site.queries()["SILENT"]["NOTE"] or ""))
        contains(site.try_sql("SELECT * FROM silent").stderr, "is behind")
        blocker.abort_transaction()
        beats_until("the alarm for the dead device", lambda: site.rows("SELECT * FROM silent") == [("dead",)] and self._seconds_behind() < SILENCE_S)
        equal(site.tool("consume", "SILENT", "--format", "raw").splitlines(), ['{"device":"dead"}'])
        site.sql("DROP VIEW silent DELETE TOPIC")

    def new_result_topic(self) -> None:
        site = self.site
        select = "SELECT device, COUNT(*) AS n FROM beats GROUP BY 1"
        site.sql(f"CREATE MATERIALIZED VIEW counts AS {select}")
        site.tool("topics", "--delete", "--topic", "COUNTS")
        site.create_topic("COUNTS")
        site.until_rows("SELECT * FROM counts", site.rows(select))
        contains(site.tool("configs", "--describe", "--topic", "COUNTS"), "cleanup.policy=compact")

    def exploding_join(self) -> None:
        """One record meets a billion rows."""
        site = self.site
        site.sql("CREATE STREAM seeds (k INT, n INT) WITH (FORMAT='JSON', PARTITIONS=1)")
        site.create_topic("numbers")
        site.produce("numbers", [{"value": json.dumps({"k": 1, "n": n})} for n in range(1000)])
        site.sql(f"CREATE MATERIALIZED VIEW exploding AS {EXPLODING}; INSERT INTO seeds VALUES (1, 1)")
        until("health reports the step", lambda: "One step has taken" in site.attempt("health").stdout, lambda: site.attempt("health").stdout, pause_s=2)
        contains(site.attempt("health").stdout, "The query EXPLODING")
        site.sql("PAUSE exploding")
        site.until_state("PAUSED", "EXPLODING")
        self._until_idle()
        site.sql("RESUME exploding")
        until("the step has begun again", lambda: self._load() > 0.1)
        site.sql("DROP VIEW exploding DELETE TOPIC")
        self._until_idle()

    def _seconds_behind(self) -> int:
        metrics = fetch(f"http://{self.site.workers[0].id}/metrics")
        return max(map(int, re.findall(r"sink_task_seconds_behind\{.*\} (\d+)", metrics)), default=0)

    def _until_idle(self) -> None:
        until("the worker is idle", lambda: self._load() < 0.05, within_s=30)

    def _load(self) -> float:
        """Returns the part of a core that the worker uses during one second."""
        pid = self.site.workers[0].running().pid
        before = processes.cpu_s(pid)
        time.sleep(1)
        return processes.cpu_s(pid) - before


def checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    story = SlowViewStory(folder)
    return {"an open transaction fires no alarm for silence, and the view says that it is behind": story.open_transaction,
            "a running view writes all its rows to a topic that was deleted and created again": story.new_result_topic,
            "health reports an exploding join, and PAUSE and DROP end it": story.exploding_join}
