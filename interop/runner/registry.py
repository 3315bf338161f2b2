"""The schema registry: real clients against a registry inside a broker, and three nodes whose leader is killed."""
import argparse
import base64
import contextlib
import http.client
import itertools
import json
import pathlib
import re
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from . import cache, processes
from .processes import Process
from .programs import ottla_binary
from .servers import Node, append_properties, free_ports
from .tally import Tally
from .waiting import until

LANE = cache.INTEROP / "lanes" / "registry"
PATIENCE_S = 90
SESSION_S = 2
CLIENTS = 4
SCHEMAS_PER_KILL = 100
# From this many kills on, the run is a measurement on an idle machine, and a long gap fails it.
MEASURED_KILLS = 20
BROKER = {"group.min.session.timeout.ms": "1000", "group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1"}
JAAS = 'Registry {{\n  org.eclipse.jetty.jaas.spi.PropertyFileLoginModule required file="{}";\n}};\n'


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs both parts, or the one that `--only` names."""
    return ((options.only == "kills" or _clients(folder / "clients", tally))
            and (options.only == "clients" or _kills(options, folder / "kills", tally)))


def call(port: int, path: str, body: object = None, login: str = "") -> tuple[int, Any]:
    """Returns the status and JSON of a GET, or of a POST if there is a body. The status is 0 if the connection fails."""
    headers = {"Content-Type": "application/json", "Authorization": f"Basic {base64.b64encode(login.encode()).decode()}"}
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)) as connection:
        try:
            connection.request("POST" if body else "GET", path, json.dumps(body).encode() if body else None, headers)
            response = connection.getresponse()
            return response.status, json.load(response)
        except (OSError, http.client.HTTPException):
            return 0, None


def schema(number: int) -> str:
    """Returns an Avro schema of about 200 bytes, as a registry stores it."""
    fields = [{"name": name, "type": "string"} for name in ("customer", "item", "currency", "address")]
    return json.dumps({"type": "record", "name": f"Order{number}", "namespace": "shop", "fields": fields}, separators=(",", ":"))


@contextlib.contextmanager
def running(broker: Node, server: str) -> Iterator[Node]:
    """Runs a new broker. The processes that the block starts end with it."""
    with processes.scope():
        broker.start_new(server)
        yield broker


class Registry:
    """A process that is started under the name of Confluent's script."""

    def __init__(self, broker: Node, port: int, settings: dict[str, str] | None = None) -> None:
        self.port = port
        self.file = broker.directory / f"registry-{port}.properties"
        self.log = self.file.with_suffix(".log")
        self.file.write_text(f"listeners=http://127.0.0.1:{port}\nkafkastore.bootstrap.servers=PLAINTEXT://{broker.address}\n"
                             f"kafkagroup.session.timeout.ms={SESSION_S * 1000}\nleader.election.sticky=true\n")
        append_properties(self.file, settings or {})
        self.start()

    def start(self) -> None:
        self.process = Process(["schema-registry-start", self.file], self.log, executable=ottla_binary())

    def wait(self) -> None:
        self.process.until("the registry responds", lambda: call(self.port, "/")[0], pause_s=0.01)

    def kill(self) -> None:
        self.process.kill()

    def last_lead(self) -> int:
        """Returns the last generation in which this node has led."""
        return max(map(int, re.findall(rf"leader .*:{self.port} generation=(\d+)", self.log.read_text())), default=-1)


def _clients(folder: pathlib.Path, tally: Tally) -> bool:
    [port] = free_ports(1)
    own = {"listeners": f"http://127.0.0.1:{port}", "authentication.method": "BASIC", "authentication.realm": "Registry",
           "authentication.roles": "admin", "authentication.skip.paths": "/"}
    broker: Any = Node(folder, BROKER | {f"schema.registry.{name}": value for name, value in own.items()})
    broker.add_settings({"confluent.schema.registry.url": own["listeners"], "confluent.basic.auth.user.info": "ann:secret"})
    (folder / "passwords").write_text("\ufeffann: secret,admin\r\nbob: secret,guest\r\n", encoding="utf-8")
    (folder / "jaas").write_text(JAAS.format(folder / "passwords"))
    broker.prefix = ("env", f"SCHEMA_REGISTRY_OPTS=-Djava.security.auth.login.config={folder / 'jaas'}")

    def logins() -> None:
        until("the registry inside the broker", lambda: call(port, "/")[0] == 200)
        statuses = [call(port, "/subjects", login=login)[0] for login in ("", "ann:wrong", "bob:secret", "ann:secret")]
        assert statuses == [401, 401, 403, 200], statuses

    def restart() -> None:
        before = call(port, "/schemas?deleted=true", login="ann:secret")
        broker.stop()
        broker.start("ottla")
        logins()
        assert before[1] and call(port, "/schemas?deleted=true", login="ann:secret") == before

    programs = [cache.python_program("registry", LANE / "lane.py"), cache.node_program(LANE, "lane.js")]
    with running(broker, "ottla"):
        return bool(tally.check("a registry inside a broker checks passwords and roles", logins)
                    and all(tally.run_program([*program, own["listeners"], "ann", "secret", broker.address]) for program in programs)
                    and tally.check("it has the same schemas after a restart", restart))


def _kills(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    with running(Node(folder, BROKER), options.server) as broker:
        nodes = [Registry(broker, port) for port in free_ports(3)]
        name = f"no id is lost or given twice while the leader of three nodes is killed {options.rounds} times"
        return bool(tally.check(name, lambda: _Kills(nodes).run(options.rounds)))


class _Kills:
    """Clients register new schemas without a pause, so that each kill meets writes in flight."""

    def __init__(self, nodes: list[Registry]) -> None:
        self.nodes = nodes
        # Number of the schema, its id, and the time of the response.
        self.acknowledged: list[tuple[int, int, float]] = []
        self.is_over = threading.Event()

    def run(self, kills: int) -> None:
        for node in self.nodes:
            node.wait()
        with ThreadPoolExecutor(CLIENTS) as pool:
            clients = pool.map(self._register, range(CLIENTS))
            try:
                for kill in range(kills):
                    self._kill_leader(returns_at_once=kill % 2 == 1)
            finally:
                self.is_over.set()
                list(clients)
        self._verify()
        gap = max(later - earlier for earlier, later in itertools.pairwise(sorted(at for _, _, at in self.acknowledged)))
        print(f"     {len(self.acknowledged)} schemas; the longest gap was {gap:.2f} s with a session of {SESSION_S} s")
        assert kills < MEASURED_KILLS or gap < SESSION_S + 1, f"no write for {gap:.2f} s"

    def _kill_leader(self, returns_at_once: bool) -> None:
        self._progress()
        leader = max(self.nodes, key=Registry.last_lead)
        assert leader.last_lead() > 0, "no log names a leader"
        leader.kill()
        if not returns_at_once:
            self._progress()
        elections = leader.log.read_text().count("generation=")
        leader.start()
        until("the node's return to the group", lambda: leader.log.read_text().count("generation=") > elections)
        self._progress()

    def _progress(self) -> None:
        goal = len(self.acknowledged) + SCHEMAS_PER_KILL // 2
        until("more registrations", lambda: len(self.acknowledged) >= goal, pause_s=0.01)

    def _register(self, client: int) -> None:
        """A failed registration is not repeated, so that a record without an acknowledgement may compete for the next id."""
        for number in itertools.takewhile(lambda _: not self.is_over.is_set(), itertools.count(client, CLIENTS)):
            status, body = call(self.nodes[number % len(self.nodes)].port, f"/subjects/s{number}/versions", {"schema": schema(number)})
            assert status in (0, 200, 500), body
            if status == 200:
                self.acknowledged.append((number, body["id"], time.monotonic()))

    def _verify(self) -> None:
        expected = {given: schema(number) for number, given, _ in self.acknowledged}
        assert len(expected) == len(self.acknowledged), "an id was given twice"
        for node in self.nodes:
            assert call(node.port, f"/schemas/ids/{max(expected)}")[0] == 200
            pages = (call(node.port, f"/schemas?offset={offset}")[1] for offset in itertools.count(0, 1000))
            found = {each["id"]: each["schema"] for page in itertools.takewhile(bool, pages) for each in page}
            assert expected.items() <= found.items(), f"the node on port {node.port} has lost or changed an id"
