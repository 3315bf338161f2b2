"""Debian's Prometheus and promtool, with the files of `packaging/monitoring`."""
import json
import pathlib
import re
import urllib.parse
import urllib.request
from typing import Any

from .. import cache, processes
from ..processes import Process
from ..programs import REPOSITORY
from ..servers import free_ports
from ..tally import Tally
from ..waiting import until

RULES = REPOSITORY / "packaging" / "monitoring" / "alerts.yml"
DASHBOARD = RULES.with_name("dashboard.json")
# The rules wait for minutes and hours. Here they wait for three scrapes, and their expressions look back for ten.
EVERY, HOLD, RANGE = "3s", "6s", "30s"
VARIABLES = {"$job": "kafka", "$instance": ".*", "$topic": ".*", "$__rate_interval": RANGE}


def alert_names() -> list[str]:
    """The alerts of the rules."""
    return re.findall(r"alert: (\w+)", RULES.read_text())


def queries() -> list[str]:
    """The queries of the dashboard, with values for its variables."""
    panels = json.loads(DASHBOARD.read_text())["panels"]
    expressions = [target["expr"] for panel in panels for target in panel.get("targets", [])]
    return [re.sub(r"\$\w+", lambda found: VARIABLES[found[0]], expression) for expression in expressions]


def promtool(*words: str, text: str | None = None) -> str:
    """What promtool prints; raises if it fails."""
    return processes.output([_program("promtool"), *words], text)


def check_files(folder: pathlib.Path, tally: Tally) -> bool:
    """The part `rules`."""
    folder.mkdir(parents=True)
    records = [{"record": f"panel:{at}", "expr": query} for at, query in enumerate(queries())]
    (folder / "panels.json").write_text(json.dumps({"groups": [{"name": "panels", "rules": records}]}))
    return bool(tally.check("promtool accepts the alert rules and the queries of the dashboard",
                            lambda: promtool("check", "rules", str(RULES), str(folder / "panels.json"))))


class Prometheus:
    """A server that scrapes some addresses and evaluates the rules at a quicker pace."""

    def __init__(self, folder: pathlib.Path, targets: list[str]) -> None:
        folder.mkdir(parents=True)
        self.address = f"127.0.0.1:{free_ports(1)[0]}"
        quick = re.sub(r"for: \w+", f"for: {HOLD}", re.sub(r"\[\d+m\]", f"[{RANGE}]", RULES.read_text()))
        (folder / "alerts.yml").write_text(quick)
        (folder / "prometheus.json").write_text(json.dumps({
            "global": {"scrape_interval": EVERY, "evaluation_interval": EVERY},
            "rule_files": ["alerts.yml"],
            "scrape_configs": [{"job_name": "kafka", "static_configs": [{"targets": targets}]}],
        }))
        command = [_program("prometheus"), "--config.file=prometheus.json", "--storage.tsdb.path=data",
                   f"--web.listen-address={self.address}"]
        Process(command, folder / "server.log", cwd=folder)

    def query(self, expression: str) -> list[Any]:
        """The series of an expression now."""
        return list(self._get("query?" + urllib.parse.urlencode({"query": expression}))["result"])

    def wait_for(self, expression: str) -> None:
        """Waits until the server runs and the expression has a series."""
        def has_series() -> bool:
            try:
                return bool(self.query(expression))
            except OSError:
                return False

        until(expression, has_series)

    def firing(self) -> dict[str, str]:
        """The summaries of the alerts that fire now, by name."""
        alerts = [alert for alert in self._get("alerts")["alerts"] if alert["state"] == "firing"]
        return {alert["labels"]["alertname"]: alert["annotations"]["summary"] for alert in alerts}

    def _get(self, path: str) -> Any:
        with urllib.request.urlopen(f"http://{self.address}/api/v1/{path}", timeout=60) as response:
            return json.load(response)["data"]


def _program(name: str) -> str:
    return str(cache.debian_packages("prometheus") / "usr" / "bin" / name)
