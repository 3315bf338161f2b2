"""A broker with a registry, and the commands that a user types at them."""
import contextlib
import dataclasses
import json
import pathlib
import subprocess
import urllib.request
from collections.abc import Iterator
from typing import Any

from ..processes import Process
from ..programs import ottla_binary
from ..servers import Node, free_ports, listens, write_properties


@dataclasses.dataclass
class User:
    """Types into a shell, in which a profile names the cluster."""

    folder: pathlib.Path
    brokers: str
    registry: str

    def command(self, script: str) -> list[str]:
        return ["env", "-C", str(self.folder), f"XDG_CONFIG_HOME={self.folder}", "OTTLA_PROFILE=lane", "bash", "-eo", "pipefail", "-c",
                f'PATH="$PWD/bin:$PATH"; {script}']

    def run(self, script: str, typed: bytes = b"") -> bytes:
        """Returns the output of a script that succeeds."""
        done = subprocess.run(self.command(script), input=typed, capture_output=True, timeout=180, check=False)
        assert done.returncode == 0, f"{script}: {done.stderr.decode()}"
        return done.stdout

    def refused(self, script: str, typed: bytes = b"") -> str:
        """Returns the errors of a script that ends with 1."""
        return self.run(f"{{ {script}; }} 2>&1 >/dev/null && exit 2; test $? = 1", typed).decode()

    def records(self, arguments: str) -> list[dict[str, Any]]:
        return [json.loads(line) for line in self.run(f"ottla consume {arguments}").splitlines()]

    def values(self, arguments: str) -> list[Any]:
        return [record["value"] for record in self.records(arguments)]

    def create(self, *topics: str, options: str = "") -> None:
        for topic in topics:
            self.run(f"ottla topics --create --topic {topic} {options}; "
                     f"until ottla get-offsets --topic {topic} --json; do sleep 0.1; done")

    def register(self, subject: str, language: str, schema: str) -> int:
        body = json.dumps({"schemaType": language, "schema": schema}).encode()
        request = urllib.request.Request(f"{self.registry}/subjects/{subject}/versions", body, {"Content-Type": "application/json"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
            return int(json.load(response)["id"])


def json_lines(values: list[Any]) -> bytes:
    return "".join(json.dumps(value) + "\n" for value in values).encode()


@contextlib.contextmanager
def started(folder: pathlib.Path, server: str) -> Iterator[User]:
    node = Node(folder / "node", {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 1, "log.retention.ms": -1})
    node.start_new(server)
    [port] = free_ports(1)
    user = User(folder, node.address, f"http://127.0.0.1:{port}")
    settings = folder / "registry.properties"
    write_properties(settings, {"listeners": user.registry, "host.name": "127.0.0.1", "kafkastore.bootstrap.servers": node.address})
    with node.running(), Process([ottla_binary(), "schema-registry", str(settings)], folder / "registry.log") as registry:
        registry.until("the registry listens", lambda: listens(port))
        (folder / "bin").mkdir()
        (folder / "bin" / "ottla").symlink_to(pathlib.Path(ottla_binary()).absolute())
        user.run(f"ottla links bin; ottla profile add lane --bootstrap-server {user.brokers} --registry {user.registry}")
        yield user
