"""The lane `monitoring`: the alert rules and the dashboard in a real Prometheus, `ottla why-slow`, and traces."""
import argparse
import pathlib

from ..tally import Tally
from . import alerts, prometheus, slow, traces


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """`--only` takes some parts, with commas between them: rules, traces, slow, kafka and alerts."""
    parts = {"rules": prometheus.check_files, "traces": traces.run, "slow": slow.run, "kafka": slow.run_on_kafka,
             "alerts": alerts.run}
    names = options.only.split(",") if options.only else list(parts)
    if not set(names) <= set(parts):
        raise SystemExit(f"the lane monitoring has the parts {', '.join(parts)}")
    return all(parts[name](folder / name, tally) for name in names)
