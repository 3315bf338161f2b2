"""The chart with all its parts: SCRAM, an authorizer, racks, the schema registry, Connect, psql and the console work together."""
import base64
import dataclasses
import http.client
import json
import pathlib
import re
import ssl
import urllib.parse
from typing import Any

from ..waiting import until
from . import clients
from .archive import Image
from .chart import DOMAIN, NAME, Kubelet, render
from .engine import WITHIN_S, Container, Engine, engine
from .rules import psql

SUFFIX = "data.svc.cluster.local"
CONSOLE, CONNECT = f"{NAME}-console", f"{NAME}-connect"
PASSWORDS = {"admin": "admin-secret", "app": 'a "secret", [\\] & $(HOME) ä'}
PARTS = {"schemaRegistry": {"enabled": True}, "console": {"enabled": True}, "postgresql": {"enabled": True}}
# Few partitions make the start quick.
SMALL_TOPICS = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}
WORKER = {"plugin.path": "connect-file", "offset.storage.partitions": 1, "status.storage.partitions": 1,
          "value.converter": "io.confluent.connect.avro.AvroConverter"}
SOURCE = {"connector.class": "FileStreamSource", "file": "/etc/passwd", "topic": "lines"}
# The pause between two requests, each of which costs a handshake and the check of a password.
PAUSE_S = 0.5


@dataclasses.dataclass
class Response:
    status: int
    text: str
    cookie: str


@dataclasses.dataclass
class Server:
    """An HTTP server of a pod, reached as by `kubectl port-forward`."""

    port: int
    # The authority, or None without TLS.
    authority: str | None

    def send(self, line: str, headers: dict[str, str] | None = None, body: str | None = None) -> Response:
        """Sends `METHOD /path`. The status is 0 while the server does not listen."""
        connection = http.client.HTTPConnection("localhost", self.port, timeout=WITHIN_S)
        if self.authority:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.load_verify_locations(cadata=self.authority)
            connection = http.client.HTTPSConnection("localhost", self.port, timeout=WITHIN_S, context=context)
        method, path = line.split()
        try:
            connection.request(method, path, body, headers or {})
            got = connection.getresponse()
            return Response(got.status, got.read().decode(), got.getheader("set-cookie", "").split(";")[0])
        except (ConnectionError, ssl.SSLEOFError) as error:
            return Response(0, str(error), "")
        finally:
            connection.close()

    def as_user(self, user: str | None, line: str, body: Any = None) -> Response:
        headers = {"Content-Type": "application/json"}
        if user:
            headers["Authorization"] = f"Basic {base64.b64encode(f'{user}:{PASSWORDS[user]}'.encode()).decode()}"
        return self.send(line, headers, None if body is None else json.dumps(body))

    def until_shown(self, words: str, line: str, headers: dict[str, str]) -> None:
        until(f"{words} in {line}", lambda: words in self.send(line, headers).text, lambda: str(self.send(line, headers)),
              pause_s=PAUSE_S)


class Platform:
    """The running pods of a release."""

    def __init__(self, docker: Engine, kubelet: Kubelet, zones: str, workers: int) -> None:
        self.docker, self.kubelet = docker, kubelet
        # A service leads to its first pod.
        docker.network.addresses[f"{NAME}.{SUFFIX}"] = docker.network.addresses[f"{NAME}-0.{DOMAIN}"]
        docker.network.addresses[f"{CONNECT}.{SUFFIX}"] = docker.network.addresses[_worker(0)]
        has_tls = ("Secret", f"{NAME}-tls") in kubelet.manifests
        self.authority = kubelet.files("Secret", f"{NAME}-tls")["ca.crt"] if has_tls else None
        # Kubernetes starts all pods at once, so the others have to wait for the nodes.
        self.workers = [kubelet.start_of("StatefulSet", CONNECT, _worker(number)) for number in range(workers)]
        self.console = kubelet.start_of("Deployment", CONSOLE, CONSOLE)
        # The name of the console's cookie has the port, so all requests use one.
        self.pages = self.server(self.console, 8080)
        self.nodes = [kubelet.start(number, zone) for number, zone in enumerate(zones)]
        kubelet.until_ready(*self.nodes)
        for pod, port in [(self.console, "8080"), *((worker, "8083") for worker in self.workers)]:
            pod.until_succeeds("nc", "-z", pod.spec.name, port)

    def server(self, pod: Container, port: int) -> Server:
        return Server(self.docker.network.publish(pod.spec.name, port), self.authority)

    def copy_lines_as_avro(self, user: str | None) -> None:
        """Creates a connector at each worker, so that one of them forwards. Its converter registers a schema."""
        for number, worker in enumerate(self.workers):
            _until_ok(self.server(worker, 8083), user, f"PUT /connectors/copy-{number}/config", SOURCE)
        for node in self.nodes:
            _until_ok(self.server(node, 8081), user, "GET /subjects/lines-value/versions/1")

    def psql(self, login: str, statement: str) -> str:
        authority = self.docker.folder / "ca.crt"
        authority.write_text(self.authority or "")
        options = f"sslmode=verify-full&sslrootcert={authority}" if self.authority else ""
        return psql(self.docker.network.publish(self.nodes[0].spec.name, 8432), login, options, statement)

    def check_view(self, login: str) -> None:
        """The view reads Avro, so the listener has to reach the registry as well as Connect."""
        created = self.psql(login, "CREATE MATERIALIZED VIEW counts AS SELECT count(*) AS n FROM lines")
        assert "ERROR" not in created and "error" not in created, created
        until("the view", lambda: self.psql(login, "SELECT n > 0 FROM counts") == "t\n", lambda: self.psql(login, "SELECT * FROM counts"),
              pause_s=PAUSE_S)

    def check_console(self, cookie: str) -> None:
        for words, path in [("lines-value", "/schemas"), ("copy-0", "/connectors"), ("appuser", "/topics/lines/records")]:
            self.pages.until_shown(words, f"GET {path}", {"Cookie": cookie})
        for pod in [*self.nodes, *self.workers, self.console]:
            assert "unknown setting" not in pod.errors(), pod.errors()


def _until_ok(server: Server, user: str | None, line: str, body: Any = None) -> None:
    until(line, lambda: server.as_user(user, line, body).status in (200, 201), lambda: str(server.as_user(user, line, body)),
          pause_s=PAUSE_S)


def _worker(number: int) -> str:
    return f"{CONNECT}-{number}.{CONNECT}.{SUFFIX}"


def _hosts(nodes: int, workers: int) -> list[str]:
    return [*(f"{NAME}-{number}.{DOMAIN}" for number in range(nodes)), *map(_worker, range(workers)), CONSOLE, f"{NAME}-users"]


def _with_logins(image: Image, folder: pathlib.Path) -> None:
    with engine(image, folder, _hosts(3, 2)) as docker:
        ports = [docker.network.publish(host, 9095) for host in _hosts(3, 0)[:3]]
        kubelet = Kubelet(docker, render(folder, PARTS | {
            "bindAddress": "$(POD_IP)", "racks": {"enabled": True}, "config": SMALL_TOPICS,
            "auth": {"mechanism": "SCRAM-SHA-512", "users": PASSWORDS, "authorizer": True, "superUsers": ["admin"]},
            "connect": {"enabled": True, "replicaCount": 2, "config": WORKER},
            "external": {"addresses": [f"localhost:{port}" for port in ports]}}))
        without_zone = kubelet.start(0)
        assert without_zone.wait() == 1 and "topology.kubernetes.io/zone" in without_zone.errors(), without_zone.errors()
        platform = Platform(docker, kubelet, "abc", 2)
        job = kubelet.start_of("Job", f"{NAME}-users", f"{NAME}-users")
        assert job.wait() == 0, job.output() + job.errors()
        _check_rights(platform, ports[0])
        platform.copy_lines_as_avro("admin")
        platform.check_view(f"admin:{PASSWORDS['admin']}")
        assert "password is wrong" in platform.psql("admin:wrong", "SELECT 1")
        assert "ERROR" in platform.psql(f"app:{urllib.parse.quote(PASSWORDS['app'], safe='')}", "SELECT * FROM lines")
        console = platform.pages
        assert console.send("GET /topics").status != 200
        form = {"Content-Type": "application/x-www-form-urlencoded", "Origin": f"https://localhost:{console.port}"}
        session = console.send("POST /login", form, urllib.parse.urlencode({"name": "admin", "password": PASSWORDS["admin"]}))
        platform.check_console(session.cookie)


def _check_rights(platform: Platform, port: int) -> None:
    """The user `app` may use only the topic of its ACL, at the brokers and at each registry."""
    node = platform.nodes[0]
    cluster = f"--bootstrap-server {node.spec.name}:9094 --command-config /mnt/shared/config/admin.properties"
    assert [row.split()[3] for row in node.shell(f"kafka-cluster list-endpoints {cluster}").splitlines()[1:]] == ["a", "b", "c"]
    node.shell(f"kafka-acls {cluster} --add --allow-principal User:app --producer --consumer --topic greetings --group readers")
    node.shell(f"kafka-topics {cluster} --create --topic greetings")
    client = {"security.protocol": "SASL_SSL", "ssl.ca.pem": platform.authority or "", "sasl.mechanism": "SCRAM-SHA-512",
              "sasl.username": "app", "sasl.password": PASSWORDS["app"]}
    clients.round_trip(port, client)
    assert list(clients.metadata(port, client).topics) == ["greetings"]
    assert clients.is_refused(port, client | {"sasl.password": "wrong"})
    for registry in (platform.server(pod, 8081) for pod in platform.nodes):
        schema = {"schema": json.dumps({"type": "string", "port": registry.port})}
        _until_ok(registry, "admin", f"POST /subjects/at-{registry.port}/versions", schema)
        _until_ok(registry, "app", "POST /subjects/greetings-value/versions", {"schema": '"string"'})
        assert [registry.as_user(user, "POST /subjects/other-value/versions", schema).status for user in (None, "app")] == [401, 403]
    worker = platform.server(platform.workers[0], 8083)
    assert [worker.as_user(user, "GET /connectors").status for user in (None, "app")] == [401, 403]


def _without_logins(image: Image, folder: pathlib.Path) -> None:
    for has_tls in (True, False):
        with engine(image, folder / str(has_tls), _hosts(1, 1)) as docker:
            kubelet = Kubelet(docker, render(folder, PARTS | {
                "replicaCount": 1, "tls": {"enabled": has_tls}, "config": SMALL_TOPICS, "connect": {"enabled": True, "config": WORKER}}))
            platform = Platform(docker, kubelet, "a", 1)
            platform.copy_lines_as_avro(None)
            platform.check_view("anybody")
            platform.check_console(_follow_login_link(platform))


def _follow_login_link(platform: Platform) -> str:
    """Returns the cookie of the link in the console's log."""
    platform.console.until_logged("link: .*\n")
    [path] = re.findall(r"link: \w+://[^/]+(\S+)", platform.console.output())
    assert platform.pages.send("GET /topics").status != 200
    return platform.pages.send(f"GET {path}").cookie


CHECKS = [
    ("chart: three zones with SCRAM and ACLs; a connector registers a schema, and the console shows all of it", _with_logins),
    ("chart: the registry, Connect and the console work without logins, with TLS and without", _without_logins),
]
