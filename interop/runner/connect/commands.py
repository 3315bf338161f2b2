"""The daily work on a connector with `ottla connectors`."""
import json
import subprocess

from ..expect import contains, equal
from ..programs import ottla_binary
from ..servers import Node
from ..waiting import until
from .worker import Worker, source, wait_for_copy


def _run(worker: Worker, line: str, typed: str = "", code: int = 0) -> subprocess.CompletedProcess[str]:
    words = [str(ottla_binary()), "connectors", *line.split(), "--connect", f"http://{worker.id}"]
    done = subprocess.run(words, input=typed, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == code, f"{line} ends with {done.returncode}: {done.stdout}{done.stderr}"
    return done


def daily_work(node: Node) -> None:
    lines, copy = node.directory / "daily.txt", node.directory / "daily-copy.txt"
    lines.write_text("a\nb\n")
    config = f"name=out\nconnector.class=FileStreamSink\ntopics=daily\nfile={copy}\n"
    with Worker(node, "daily") as worker:
        worker.start()
        worker.configure("in", source(lines, "daily"))
        contains(_run(worker, "validate -", config + "tasks.max=two", 1).stdout, "tasks.max: Invalid value two")
        contains(_run(worker, "validate -", config + "colour=red").stderr, "does not declare the setting colour")
        contains(_run(worker, "apply -", config + "fiel=other").stderr, "Did you mean file?")
        contains(_run(worker, "apply -", config + "password=[hidden]", 1).stderr, "write the secret itself")
        contains(_run(worker, "pause out --json", code=1).stderr, "needs list, status, config, validate or offsets")
        equal(_run(worker, "apply -", config).stderr, "")
        equal(_run(worker, "validate -", _run(worker, "config out").stdout).stdout, "The config of out is valid.\n")
        wait_for_copy(copy, "a\nb\n")
        contains(_run(worker, "reset-offsets out", code=1).stderr, "run ottla connectors stop first")
        _run(worker, "stop out")
        worker.wait_for("out", "STOPPED")
        contains(_run(worker, "alter-offsets out -", '{"offsets": [{"partition": {}}]}', 1).stderr, "must have the form")
        _run(worker, "alter-offsets out --to daily:0=0")
        stored = _run(worker, "offsets out --json").stdout
        equal(json.loads(stored)["offsets"][0]["offset"], {"kafka_offset": 0})
        _run(worker, "reset-offsets out")
        equal(json.loads(_run(worker, "offsets out --json").stdout), {"offsets": []})
        _run(worker, "alter-offsets out -", stored)
        _run(worker, "resume out")
        wait_for_copy(copy, "a\nb\na\nb\n")
        _run(worker, "apply -", f"{config}file={copy}/missing")
        until("the status has the error", lambda: "missing" in _run(worker, "status out").stdout.partition("Last error")[2])
        # Between its restarts, the task is FAILED for a few seconds.
        until("health names the connector", lambda: "The connector out has failed" in node.attempt("health").stdout)
