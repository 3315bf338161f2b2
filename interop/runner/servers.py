"""The broker under test: Ottla or Apache Kafka, started on free ports in a directory of its own."""
import fcntl
import functools
import os
import pathlib
import random
import signal
import socket
import subprocess
import tempfile
import time
import uuid
import base64

from . import cache

REPOSITORY = cache.INTEROP.parent
# The first start of Apache Kafka on a loaded machine takes minutes.
READY_WITHIN_S = {"kafka": 240, "ottla": 60}
STOPPED_WITHIN_S = 120
# The ports that this process has given out.
_CLAIMED: set[int] = set()


class Node:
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
        self.process = None
        self.has_dynamic_voters = has_dynamic_voters
        self.directory.mkdir(parents=True, exist_ok=True)
        self.configure(settings or {})

    @property
    def address(self):
        return f"{self.host}:{self.port}"

    def format(self, server, options=(), cluster_id=None):
        """Formats the data directory as `server` does it."""
        command = _program(server, "format") + ["-t", cluster_id or random_id(), "-c", str(self.properties), *options]
        if self.has_dynamic_voters:
            command.append("--standalone")
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if done.returncode != 0:
            raise SystemExit(f"{server} does not format {self.data}:\n{done.stdout}")

    def start(self, server):
        """Starts `server` on the directory and returns when its port answers."""
        self.launch(server)
        self.wait(server)

    def launch(self, server):
        """Starts the process of `server` and returns at once."""
        command = [*self.prefix, *_program(server, "start", **self.JAVA), *_config_arguments(server, self.properties)]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, cwd=self.directory)

    def wait(self, server):
        """Returns when the port answers."""
        deadline = time.monotonic() + READY_WITHIN_S[server]
        while not self.answers():
            if self.process.poll() is not None:
                raise SystemExit(f"{server} ended with {self.process.returncode}:\n{self.log_tail()}")
            if time.monotonic() > deadline:
                raise SystemExit(f"{server} does not answer on {self.address}:\n{self.log_tail()}")
            time.sleep(0.02)

    def stop(self):
        """Stops cleanly with SIGTERM and checks that the server exits by itself."""
        self.process.send_signal(signal.SIGTERM)
        code = self.process.wait(STOPPED_WITHIN_S)
        if code not in (0, 143):
            raise SystemExit(f"exit code {code} after SIGTERM:\n{self.log_tail()}")
        self.process = None

    def kill(self):
        """Ends the server with SIGKILL."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process = None

    def log_tail(self):
        return self.log.read_text(errors="replace")[-4000:]

    def answers(self):
        """Whether the port accepts connections."""
        try:
            socket.create_connection((self.host, self.port), 1).close()
            return True
        except OSError:
            return False

    def _quorum(self):
        address = f"{self.host}:{self.controller_port}"
        if self.has_dynamic_voters:
            return {"controller.quorum.bootstrap.servers": address}
        return {"controller.quorum.voters": f"1@{address}"}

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
        self.properties.write_text("".join(f"{key}={value}\n" for key, value in lines.items() if value is not None))


def ottla_binary():
    """`OTTLA_BIN`, or a release build of this repository."""
    named = os.environ.get("OTTLA_BIN")
    if named:
        return named
    subprocess.run(["cargo", "build", "--release", "--quiet", "--features", "ottla-cli/mongodb"], cwd=REPOSITORY, check=True)
    target = pathlib.Path(os.environ.get("CARGO_TARGET_DIR") or REPOSITORY / "target")
    return str(REPOSITORY / target / "release" / "ottla")


def xtask() -> list[str]:
    """Command line of `cargo xtask`. The gate has built it beside `OTTLA_BIN`."""
    built = pathlib.Path(os.environ.get("OTTLA_BIN", "/")).absolute().parent / "xtask"
    if built.is_file():
        return ["env", f"CARGO_MANIFEST_DIR={REPOSITORY / 'xtask'}", str(built)]
    return ["cargo", "run", "--quiet", "--manifest-path", str(REPOSITORY / "xtask/Cargo.toml"), "--"]


def cargo_profile(binary):
    """The profile of cargo that has built a server. What it has compiled is used again."""
    return {"debug": "dev", "release": "release"}.get(pathlib.Path(binary).absolute().parent.name, "gate")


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


def free_ports(count):
    """Ports that nobody listens on, below those that Linux gives to outgoing connections: no client takes one while its server is down."""
    ports = []
    while len(ports) < count:
        port = random.randrange(12000, 32000)
        if _is_free(port) and _claim(port):
            ports.append(port)
    return ports


def _is_free(port: int) -> bool:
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
