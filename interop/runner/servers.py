"""The broker under test: Ottla or Apache Kafka, started on free ports in a directory of its own."""
import base64
import fcntl
import functools
import os
import pathlib
import random
import socket
import tempfile
import uuid
from collections.abc import Mapping

from . import cache, processes
from .processes import Process
from .programs import ottla_binary
from .site import Site

# The first start of Apache Kafka on a loaded machine takes minutes.
READY_WITHIN_S = {"kafka": 240, "ottla": 60}
# The ports that this process has given out.
_CLAIMED: set[int] = set()


class Node(Site):
    """One broker and controller on one data directory; may be started, stopped, killed and started again, as either server."""

    # What Apache Kafka's processes are given.
    JAVA = {"heap": "512m"}
    # Where it listens, and the words before its command.
    host = "127.0.0.1"
    prefix = ()

    def __init__(self, directory, settings=None, has_dynamic_voters=False):
        self.directory = pathlib.Path(directory)
        self.data = self.directory / "data"
        self.properties = self.directory / "server.properties"
        self.log = self.directory / "server.log"
        self.port, self.controller_port = free_ports(2)
        super().__init__(f"{self.host}:{self.port}")
        self.process = None
        self.has_dynamic_voters = has_dynamic_voters
        self.directory.mkdir(parents=True, exist_ok=True)
        self.configure(settings or {})

    def format(self, server, options=(), cluster_id=None):
        """Formats the data directory as `server` does it."""
        command = _program(server, "format") + ["-t", cluster_id or random_id(), "-c", str(self.properties), *options]
        if self.has_dynamic_voters:
            command.append("--standalone")
        processes.output(command)

    def start_new(self, server):
        """Formats the directory, and starts `server` on it."""
        self.format(server)
        self.start(server)

    def start(self, server):
        """Starts `server` on the directory and returns when its port answers."""
        self.launch(server)
        self.wait(server)

    def launch(self, server):
        """Starts the process of `server` and returns at once."""
        command = [*self.prefix, *_program(server, "start", **self.JAVA), *_config_arguments(server, self.properties)]
        self.process = Process(command, self.log, cwd=self.directory)

    def wait(self, server):
        """Returns when the port answers."""
        self.running().until(f"{server} answers on {self.address}", self.answers, pause_s=0.02, within_s=READY_WITHIN_S[server])

    def running(self) -> Process:
        assert self.process, "the node is down"
        return self.process

    def stop(self):
        """Stops cleanly with SIGTERM and checks that the server exits by itself."""
        code = self.running().stop()
        assert code in (0, 143), f"exit code {code} after SIGTERM:\n{self.log_tail()}"
        self.process = None

    def kill(self) -> None:
        """Ends the server with SIGKILL."""
        if self.process is not None:
            self.process.kill()
            self.process = None

    def log_tail(self):
        return self.log.read_text(errors="replace")[-4000:]

    def answers(self):
        """Whether the port accepts connections."""
        return listens(self.port, self.host)

    def _quorum(self):
        address = f"{self.host}:{self.controller_port}"
        if self.has_dynamic_voters:
            return {"controller.quorum.bootstrap.servers": address}
        return {"controller.quorum.voters": f"1@{address}"}

    def add_settings(self, settings: Mapping[str, object]) -> None:
        append_properties(self.properties, settings)

    def configure(self, settings):
        """Writes the properties file with `settings` over its own; None takes one away."""
        listeners = f"PLAINTEXT://{self.address},CONTROLLER://{self.host}:{self.controller_port}"
        lines = {
            "process.roles": "broker,controller",
            "node.id": "1",
            "listeners": listeners,
            "advertised.listeners": f"PLAINTEXT://{self.address}",
            "controller.listener.names": "CONTROLLER",
            "inter.broker.listener.name": "PLAINTEXT",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
            "log.dirs": str(self.data),
            "offsets.topic.replication.factor": "1",
            "transaction.state.log.replication.factor": "1",
            "transaction.state.log.min.isr": "1",
            "share.coordinator.state.topic.replication.factor": "1",
            "share.coordinator.state.topic.min.isr": "1",
            "auto.create.topics.enable": "false",
        } | self._quorum() | settings
        write_properties(self.properties, {key: value for key, value in lines.items() if value is not None})


def write_properties(file: pathlib.Path, settings: Mapping[str, object]) -> None:
    file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))


def append_properties(file: pathlib.Path, settings: Mapping[str, object]) -> None:
    """Adds settings to a file, where the last value of a name counts."""
    with file.open("a") as lines:
        lines.writelines(f"{name}={value}\n" for name, value in settings.items())


def listens(port: int, host: str = "127.0.0.1") -> bool:
    with socket.socket() as probe:
        probe.settimeout(1)
        return probe.connect_ex((host, port)) == 0


def _program(server, action, **java):
    if server == "kafka":
        names = {"format": ["kafka.tools.StorageTool", "format"], "start": ["kafka.Kafka"]}
        return cache.java("broker", *names[action], **java)
    names = {"format": ["storage", "format"], "start": ["server"]}
    return [ottla_binary(), *names[action]]


def _config_arguments(server, properties):
    return [str(properties)] if server == "kafka" else ["--config", str(properties)]


def random_id():
    """A cluster id as Kafka makes them: never one that looks like an option."""
    text = base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")
    return random_id() if text.startswith("-") else text


def free_ports(count: int) -> list[int]:
    """Ports that nobody listens on, below those that Linux gives to outgoing connections: no client takes one while its server is down."""
    ports = []
    while len(ports) < count:
        port = random.randrange(12000, 32000)
        if is_free(port) and _claim(port):
            ports.append(port)
    return ports


def is_free(port: int) -> bool:
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def _claim(port: int) -> bool:
    """Locks the port's byte in a file until this process ends, so that no lane gets a port whose server has not started yet or is down."""
    if port in _CLAIMED:
        return False
    try:
        fcntl.lockf(_claims(), fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
    except OSError:
        return False
    _CLAIMED.add(port)
    return True


@functools.cache
def _claims() -> int:
    return os.open(pathlib.Path(tempfile.gettempdir()) / f"ottla-ports-{os.getuid()}", os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
