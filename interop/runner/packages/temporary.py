"""The lanes of `ottla --temporary`: its promises, the packages for Python and Node, and the examples of the page on testing."""
import argparse
import functools
import json
import os
import pathlib
import shutil
import signal
import socket
import sys
import urllib.request
from collections.abc import Callable
from subprocess import PIPE
from typing import Any

from .. import cache, processes
from ..processes import Process
from ..programs import REPOSITORY, ottla_binary, xtask
from ..tally import Tally
from ..waiting import until

EXAMPLES = REPOSITORY / "examples"
Checks = dict[str, Callable[[pathlib.Path], None]]


class Temporary:
    """One run of the program, with its directory in `folder`."""

    def __init__(self, folder: pathlib.Path, *options: str) -> None:
        self.process = Process([ottla_binary(), "--temporary", *options], folder / "log", stdin=PIPE, stdout=PIPE, env=_environment(folder))
        self.found = json.loads(self.process.read_line())

    def send(self, command: str, **fields: object) -> Any:
        return json.loads(self.process.ask(json.dumps({"command": command, **fields})))

    def tool(self, line: str, text: str = "") -> str:
        return processes.output([ottla_binary(), *line.split(), "--bootstrap-server", self.found["bootstrap_servers"]], text)

    def http(self, server: str, path: str, body: object = None) -> bytes:
        data = None if body is None else json.dumps(body).encode()
        with urllib.request.urlopen(urllib.request.Request(self.found[server] + path, data, {"Content-Type": "application/json"}), timeout=120) as response:
            return bytes(response.read())

    def close(self) -> None:
        assert (self.process.finish(), self.process.returncode) == ("", 0), self.process.logged()
        assert not os.path.exists(self.found["directory"])


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the checks whose names hold `--only`."""
    return _run({name: check for name, check in (OF_PROGRAM | OF_LANGUAGES).items() if (options.only or "") in name}, folder, tally)


def run_short(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the checks that need only the program."""
    return _run(OF_PROGRAM, folder, tally)


def _run(checks: Checks, folder: pathlib.Path, tally: Tally) -> bool:
    folder.mkdir(exist_ok=True)
    return all(tally.check(name, functools.partial(check, folder)) for name, check in checks.items())


def _environment(folder: pathlib.Path) -> dict[str, str]:
    return os.environ | {"TMPDIR": str(folder)}


def _leftovers(folder: pathlib.Path) -> list[pathlib.Path]:
    return list(folder.glob("ottla-temporary-*"))


def _servers(folder: pathlib.Path) -> None:
    cluster = Temporary(folder)
    assert cluster.tool("topics --list").strip() == ""
    fault = cluster.send("fail", api="Produce", error="INVALID_RECORD", times=None)
    cluster.http("schema_registry_url", "/subjects/a/versions", {"schema": '"int"'})
    assert cluster.send("met", **fault) == {"met": 0}
    assert cluster.send("stop") == {}
    with socket.socket() as client:
        assert client.connect_ex(("127.0.0.1", int(cluster.found["bootstrap_servers"].split(":")[1]))) != 0
    assert cluster.send("start") == {}
    assert cluster.http("schema_registry_url", "/subjects") == b'["a"]'
    for server, path in (("rest_proxy_url", "/topics"), ("connect_url", "/"), ("console_url", "/"), ("iceberg_catalog_url", "/v1/config")):
        cluster.http(server, path)
    cluster.close()


def _three_nodes(folder: pathlib.Path) -> None:
    cluster = Temporary(folder, "--nodes=3")
    cluster.tool("topics --create --topic a --replication-factor 3")
    of_followers = cluster.send("disconnect", api="Fetch", times=None)
    faults = [cluster.send("fail", api="Produce", error="NOT_ENOUGH_REPLICAS", topic="a"), cluster.send("lose_answer", api="Produce")]
    assert cluster.send("restart", node=1) == {}
    cluster.tool("console-producer --topic a --producer-property retries=100", "once\n")
    assert [cluster.send("met", **fault)["met"] for fault in (*faults, of_followers)] == [1, 1, 0]
    assert cluster.tool("get-offsets --topic a") == "a:0:1\n"
    cluster.close()


def _audited(folder: pathlib.Path) -> None:
    cluster = Temporary(folder, "--override=ottla.audit.enable=true")
    assert cluster.send("restart") == {}
    cluster.http("schema_registry_url", "/subjects/after-restart/versions", {"schema": '"int"'})
    read = [ottla_binary(), "consume", "__ottla_audit", "--bootstrap-server", cluster.found["bootstrap_servers"]]
    until("the audit topic has the new schema", lambda: "after-restart" in processes.run(read).stdout, pause_s=0.2)
    cluster.close()


def _secured(folder: pathlib.Path) -> None:
    cluster = Temporary(folder, "--override=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
    assert [cluster.found[server] for server in ("schema_registry_url", "connect_url", "iceberg_catalog_url")] == [None] * 3
    cluster.close()


def _mistakes(folder: pathlib.Path) -> None:
    cluster = Temporary(folder, "--override=num.partitons=3")
    assert cluster.found["warnings"] == ["unknown setting num.partitons is ignored"]
    for named, reply in {
        "times": cluster.send("disconnect", api="Fetch", times=0),
        "explode": cluster.send("explode"),
        "nodes": cluster.send("stop", nodes=1),
        "no node 2": cluster.send("stop", node=2),
        "Publish": cluster.send("delay", api="Publish", ms=1),
        "NONE": cluster.send("fail", api="Produce", error="NONE"),
        "Vote": cluster.send("fail", api="Vote", error="INVALID_REQUEST"),
        "no fault 0": cluster.send("met", fault=0),
    }.items():
        assert named in reply["error"], reply
    cluster.close()
    refused = processes.run([ottla_binary(), "--temporary", "--nodes=3", "--override=num.partitions=many"], "", env=_environment(folder))
    assert (refused.returncode, refused.stdout, _leftovers(folder)) == (1, "", []) and "num.partitions" in refused.stderr, refused


def _signals(folder: pathlib.Path) -> None:
    Temporary(folder).process.kill()
    for how in (signal.SIGTERM, signal.SIGHUP):
        assert (Temporary(folder).process.stop(how), _leftovers(folder)) == (0, [])


@functools.cache
def _packages(folder: pathlib.Path) -> list[str]:
    command = [*xtask(), "test-packages", "--binary", ottla_binary(), "--out", str(folder / "built")]
    return processes.output(command, within_s=processes.BUILD_S).splitlines()


def _killed_test_leaves_nothing(command: list[str], project: pathlib.Path) -> None:
    test = Process(command, stdout=PIPE, cwd=project, env=_environment(project), start_new_session=True)
    assert [pathlib.Path(test.read_line())] == _leftovers(project)
    os.killpg(test.pid, signal.SIGKILL)
    until("the directory is removed", lambda: not _leftovers(project))


def _python(folder: pathlib.Path) -> None:
    project = shutil.copytree(EXAMPLES / "testing/python", folder / "python")
    python = str(folder / "venv/bin/python")
    processes.output([sys.executable, "-m", "venv", "--without-pip", folder / "venv"])
    processes.output([sys.executable, "-m", "pip", "--python", python, *cache.PIP_INSTALL, "-r", "requirements.txt", _packages(folder)[0]], cwd=project)
    assert processes.output([folder / "venv/bin/ottla", "--version"]).startswith("ottla ")
    processes.output([python, "-m", "pytest", "-Werror"], cwd=project, env=_environment(project))
    _killed_test_leaves_nothing([python, "-uc", "import ottla, signal; it = ottla.start(); print(it.directory); signal.pause()"], project)


def _node(folder: pathlib.Path) -> None:
    project = shutil.copytree(EXAMPLES / "testing/node", folder / "node")
    install = ["npm", "install", "--no-audit", "--ignore-scripts", "--save-dev"]
    processes.output([*install, f"ottla@file:{_packages(folder)[1]}"], cwd=project)
    processes.output(["npm", "ci", "--no-audit", "--ignore-scripts"], cwd=project)
    assert processes.output([project / "node_modules/.bin/ottla", "--version"]).startswith("ottla ")
    processes.output(["npm", "test"], cwd=project, env=_environment(project))
    start = "require('ottla').start().then((it) => console.log(it.directory))"
    _killed_test_leaves_nothing(["node", "-e", f"{start}; setInterval(() => {{}}, 1000)"], project)
    processes.output(["node", "-e", start], cwd=project, env=_environment(project))
    until("a cluster that was never closed is removed", lambda: not _leftovers(project))
    # As it is published: `ottla` selects the package of the platform.
    selecting = shutil.copytree(EXAMPLES / "testing/node", folder / "selecting")
    processes.output([*install, *_packages(folder)[1:]], cwd=selecting)
    processes.output(["npm", "test"], cwd=selecting, env=_environment(selecting))


def _example(source: str, command: str, expected: str, folder: pathlib.Path) -> None:
    project = shutil.copytree(EXAMPLES / source, folder / source)
    variables = {"PATH": f"{os.path.dirname(ottla_binary())}:{os.environ['PATH']}", "JAVA_TOOL_OPTIONS": " ".join(cache.QUICK_START)}
    printed = processes.output(command.split(), cwd=project, env=_environment(folder) | variables, within_s=processes.BUILD_S)
    assert expected in printed and not _leftovers(folder), printed


OF_PROGRAM: Checks = {
    "program: every server keeps its address over a restart, and the registry meets no fault": _servers,
    "program: with three nodes, faults meet clients and no followers": _three_nodes,
    "program: the registry writes the audit topic, also after a restart": _audited,
    "program: servers without a login do not run beside an authorizer": _secured,
    "program: wrong commands and settings are named": _mistakes,
    "program: signals leave no directory, and the next start removes that of SIGKILL": _signals,
}
OF_LANGUAGES: Checks = {
    "wheel: it installs, pytest passes with confluent-kafka, and a killed test leaves nothing": _python,
    "npm: it installs, the typed test passes with KafkaJS, and a killed test leaves nothing": _node,
    "Go: the example passes": functools.partial(_example, "go", "go test -count=1 -v", "--- PASS"),
    "Java: the examples for JUnit and Spring pass": functools.partial(_example, "testing/java", "mvn -B test", "Tests run: 2, Failures: 0"),
}
