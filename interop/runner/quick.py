"""`ottla` without a command, on its usual ports in a network of its own: the servers beside the broker, and the demo."""
import argparse
import contextlib
import functools
import http.client
import json
import os
import pathlib
import re
import signal
import time
from collections.abc import Callable, Iterator
from typing import Any

from . import processes
from .image.network import Network
from .processes import Process
from .programs import ottla_binary
from .sql import shop
from .sql.site import ordered
from .tally import Tally
from .waiting import PATIENCE_S, until

CONSOLE = 8080
REGISTRY = 8081
PROXY = 8082
CONNECT = 8083
FILE_PLUGIN = ("--override", "ottla.connect.plugin.path=connect-file")
PAST_ORDERS = 600
# A server warns of a controller that has refused its connections for 5 s.
ABSENCE_S = 8
SEPARATE = {
    "schema-registry": "kafkastore.bootstrap.servers=localhost:9092\nkafkastore.topic=mine\nschema.registry.group.id=mine",
    "kafka-rest": "bootstrap.servers=localhost:9092",
    "connect-standalone": "bootstrap.servers=localhost:9092\noffset.storage.file.filename=offsets\n"
                          "key.converter=StringConverter\nvalue.converter=StringConverter",
}


class Machine:
    """A folder, and a network with only loopback."""

    def __init__(self, folder: pathlib.Path, network: Network) -> None:
        self.folder = folder
        self._network = network

    @contextlib.contextmanager
    def running(self, *words: str, ready: str = "Ctrl-C", log: str = "ottla.log") -> Iterator[Callable[[], str]]:
        """Runs a server, and yields a function that returns its output. The server must stop cleanly."""
        file = self.folder / log
        file.unlink(missing_ok=True)
        with Process([*self._network.entered(), ottla_binary(), *words], file, cwd=self.folder) as process:
            process.until_logged(ready)
            yield process.logged
            assert process.stop() == 0, process.logged()

    def tool(self, *words: str, text: str = "") -> str:
        command = [*self._network.entered(), ottla_binary(), *words]
        return processes.run(command, text).stdout

    def records(self, topic: str) -> int:
        return sum(int(line.split(":")[2]) for line in self.tool("get-offsets", "--topic", topic).split())

    def call(self, port: int, path: str, body: object = None, headers: dict[str, str] | None = None) -> tuple[int, str]:
        """Returns the status and the text of a GET, or of a POST if there is a body."""
        with contextlib.closing(http.client.HTTPConnection("localhost", port)) as connection:
            connection.sock = self._network.connect("localhost", port)
            connection.sock.settimeout(PATIENCE_S)
            connection.request("POST" if body else "GET", path, json.dumps(body) if body else None,
                               {"Content-Type": "application/json"} | (headers or {}))
            response = connection.getresponse()
            return response.status, response.read().decode()


def _check_quiet(output: str) -> None:
    assert not re.search("WARN|ERROR|panicked", output), output


def _wired(machine: Machine) -> None:
    lines = machine.folder / "lines.txt"
    lines.write_text("one\n")
    with machine.running(*FILE_PLUGIN) as output:
        assert [machine.call(CONSOLE, page)[0] for page in ("/", "/schemas", "/connectors")] == [200] * 3
        assert not machine.tool("topics", "--list").strip(), "a look at the console creates no topic"
        config = {"connector.class": "FileStreamSource", "file": str(lines), "topic": "lines", "value.converter": "AvroConverter"}
        assert machine.call(CONNECT, "/connectors", {"name": "reader", "config": config})[0] == 201
        until("the converter's schema", lambda: "lines-value" in machine.call(CONSOLE, "/schemas")[1], output)
        until("the first line", lambda: machine.records("lines"), output)
        assert "reader" in machine.call(CONSOLE, "/connectors")[1]
        avro = {"Content-Type": "application/vnd.kafka.avro.v2+json"}
        assert machine.call(PROXY, "/topics/words", {"value_schema": '"string"', "records": [{"value": "a"}]}, avro)[0] == 200
        for port in (REGISTRY, PROXY, CONNECT):
            for foreign in ({"Origin": "http://other.example"}, {"Host": "other.example"}):
                assert machine.call(port, "/", headers=foreign)[0] == 403, (port, foreign)
    _check_quiet(output())
    lines.write_text("one\ntwo\n")
    with machine.running(*FILE_PLUGIN):
        assert "two" in machine.tool("console-consumer", "--topic", "lines", "--from-beginning", "--max-messages", "2")
    _check_quiet(output())


def _separate(machine: Machine) -> None:
    with contextlib.ExitStack() as servers, machine.running() as output:
        assert machine.call(REGISTRY, "/subjects/built-in/versions", {"schema": '"int"'})[0] == 200
        for command, settings in SEPARATE.items():
            (machine.folder / command).write_text(settings)
            servers.enter_context(machine.running(command, command, ready="http://", log=f"{command}.log"))
        assert [machine.call(REGISTRY, "/subjects"), machine.call(CONNECT, "/connectors")] == [(200, "[]")] * 2
        assert "has given its port" in machine.call(CONSOLE, "/schemas")[1]
        assert output().count("has given port") == len(SEPARATE), output()
        with machine.running("--listen", "127.0.0.1:19092", "--data", "second", log="second.log") as second:
            assert re.search(r"registry +left out: .*8081.*\n(.*\n)*  Connect +left out: .*8083", second()), second()
            assert "knows no schema registry" in machine.call(8084, "/schemas")[1]
        servers.close()


def _stopped_connector(machine: Machine) -> None:
    lines = machine.folder / "lines.txt"
    lines.write_text("one\n")
    command = "connect-standalone"
    (machine.folder / command).write_text(SEPARATE[command])
    config = {"connector.class": "FileStreamSource", "file": str(lines), "topic": "lines"}
    with contextlib.ExitStack() as separate:
        with machine.running(*FILE_PLUGIN) as output:
            assert machine.call(CONNECT, "/connectors", {"name": "reader", "config": config})[0] == 201
            separate.enter_context(machine.running(command, command, ready="http://", log="separate.log"))
            until("the warning", lambda: 'do not run until then: ["reader"]' in output(), output)
            until("the finding", lambda: "The connector reader stopped" in machine.call(CONSOLE, "/")[1], output)
        lines.write_text("one\ntwo\n")
        with machine.running(*FILE_PLUGIN):
            assert "two" in machine.tool("console-consumer", "--topic", "lines", "--from-beginning", "--max-messages", "2")
            assert "reader" in machine.call(CONSOLE, "/connectors")[1]
            assert machine.call(CONNECT, "/connectors") == (200, "[]")
            separate.close()


def _until_new_email(machine: Machine) -> None:
    before = max(machine.records("shop.emails"), PAST_ORDERS)
    until("a new email", lambda: machine.records("shop.emails") > before)


def _shop(machine: Machine, *flags: str) -> None:
    for _ in range(2):
        with machine.running("--demo", *flags) as output:
            _until_new_email(machine)
            until("the letter and the revenue", lambda: machine.records("dlq.shop.emails") and machine.records("shop.revenue"), output)
            assert machine.call(REGISTRY, "/subjects") == (200, '["shop.orders-value"]')
            until("the connector's task", lambda: machine.call(CONNECT, "/connectors/shop-shipping/status")[1].count("RUNNING") == 2, output)
            until("the stored query", lambda: "RUNNING" in machine.tool("sql", "SHOW QUERIES"), output)
            table = machine.tool("sql", "SELECT country, SUM(cents) AS cents FROM shop.orders GROUP BY country")
            assert re.match(r"country +cents\nBR +\d+\n", table), table
            assert machine.records("shop.orders") < 2 * PAST_ORDERS, "the past is written once"
        _check_quiet(output())


def _chain(machine: Machine) -> None:
    with machine.running("--demo") as output:
        _until_new_email(machine)

        def rows(select: str) -> list[tuple[Any, ...]]:
            return ordered(tuple(json.loads(line).values()) for line in machine.tool("sql", "--json", select).splitlines())

        orders = [shop.ShopOrder(*row) for row in rows("SELECT ROWTIME AS made, product, cents FROM shop.orders")]
        rates = shop.rates({order.product for order in orders}, range(orders[0].time_ms, orders[-1].time_ms, 45_000))
        machine.tool("sql", "SET 'tasks.max'='2'; " + shop.statements("shop.orders", "cents", 1000, "0 SECONDS", rates))
        # The shop goes on, so the last window is not whole.
        last = orders[-1].time_ms // shop.WINDOW_MS * shop.WINDOW_MS
        wanted = [row for row in shop.expected(orders, 1000, rates) if row[1] < last]
        assert len(wanted) > 40, wanted
        select = f"{shop.RESULT} WHERE WINDOWSTART < {last}"
        until(f"{wanted}, and not", lambda: rows(select) == wanted, lambda: f"{rows(select)} {output()}", within_s=90)


def _topic_of_a_user(machine: Machine) -> None:
    with machine.running():
        machine.tool("console-producer", "--topic", "shop.emails", text="mine\n")
    with machine.running("--demo", ready="shop.emails is not its own"):
        assert (machine.tool("topics", "--list").split(), machine.records("shop.emails")) == (["shop.emails"], 1)


def _login_link(machine: Machine) -> None:
    """The sessions of a login have a timer, which must not outlive the broker's."""
    with machine.running("--override", "ottla.console.listeners=http://0.0.0.0:8080") as output:
        [link] = re.findall(r"http://localhost:8080(/login/link\S+)", output())
        assert [machine.call(CONSOLE, path)[0] for path in (link + "A", link)] == [401, 303]
    _check_quiet(output())


def _absent_node(machine: Machine) -> None:
    """To the others, a node that has stopped is like one that is slow to start."""
    with machine.running("--nodes", "3") as output:
        os.kill(int(re.findall(r"process (\d+)", output())[-1]), signal.SIGTERM)
        until("the note", lambda: "node 3 has stopped" in output(), output)
        time.sleep(ABSENCE_S)
    assert "cannot be reached for the metadata quorum" not in output(), output()


def _own_group_of_a_sink(machine: Machine) -> None:
    def late_groups() -> list[str]:
        findings = json.loads(machine.tool("health", "--json"))["findings"]
        return [finding["summary"] for finding in findings if finding["name"] == "group-late"]

    with machine.running(*FILE_PLUGIN) as output:
        machine.tool("console-producer", "--topic", "lines", text="one\n")
        for group in "archive", "connect-writer":
            machine.tool("consumer-groups", "--reset-offsets", "--group", group, "--topic", "lines", "--to-earliest", "--execute")
        config = {"connector.class": "FileStreamSink", "topics": "lines", "consumer.override.group.id": "archive"}
        assert machine.call(CONNECT, "/connectors", {"name": "writer", "config": config, "initial_state": "STOPPED"})[0] == 201
        machine.tool("configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "ottla.health.group.delays=*:10000")
        until("a late group", late_groups, output)
        assert late_groups() == ["connect-writer is late"], late_groups()
        until("the console names it", lambda: "connect-writer is late" in machine.call(CONSOLE, "/")[1])
        assert "archive is late" not in machine.call(CONSOLE, "/")[1]


SHORT: dict[str, Callable[[Machine], None]] = {
    "the servers start when they are used, know each other, and resume": _wired,
    "separate servers get their usual ports, and taken ports are left alone": _separate,
    "connectors that stop with the built-in worker are named, and resume on another port": _stopped_connector,
    "an open console has a login link, and stops cleanly after a login": _login_link,
    "the demo runs, and goes on after a restart": _shop,
    "a filter, a join and a window over the shop's backlog give DuckDB's rows": _chain,
    "the demo leaves a user's topic alone": _topic_of_a_user,
}
LONG: dict[str, Callable[[Machine], None]] = {
    "three nodes run the demo, and restart without a warning": lambda machine: _shop(machine, "--nodes", "3"),
    "five nodes do the same": lambda machine: _shop(machine, "--nodes", "5"),
    "only the starting process reports a node that does not listen": _absent_node,
    "a pattern of delays leaves out the group of a sink, whatever its name is": _own_group_of_a_sink,
}


def run_short(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    return _run(SHORT, folder, tally)


def run(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    return _run(SHORT | LONG, folder, tally)


def _run(checks: dict[str, Callable[[Machine], None]], folder: pathlib.Path, tally: Tally) -> bool:
    results = []
    for number, (name, check) in enumerate(checks.items()):
        with contextlib.closing(Network([])) as network:
            network.addresses["localhost"] = "127.0.0.1"
            machine = Machine(folder / str(number), network)
            machine.folder.mkdir(parents=True)
            results.append(tally.check(f"quick: {name}", functools.partial(check, machine)))
    return all(results)
