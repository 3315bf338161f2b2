"""A broker with a schema registry and a REST proxy, each a process of its own."""
import contextlib
import dataclasses
import pathlib
import subprocess
from collections.abc import Iterator

from ..registry import BROKER, Registry, call, running
from ..servers import Node, free_ports, ottla_binary
from ..waiting import until


@dataclasses.dataclass
class Platform:
    broker: Node
    registry: str
    port: int
    log: pathlib.Path

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"


@contextlib.contextmanager
def platform(folder: pathlib.Path, server: str, broker_settings: dict[str, str], lines: str = "") -> Iterator[Platform]:
    """Starts the proxy under the name of Confluent's script. In the end it must stop cleanly."""
    with running(Node(folder, BROKER | broker_settings), server) as broker, contextlib.ExitStack() as stack:
        port, registry_port = free_ports(2)
        registry = Registry(broker, registry_port)
        stack.callback(registry.kill)
        started = Platform(broker, f"http://127.0.0.1:{registry_port}", port, folder / "kafka-rest.log")
        file = folder / "kafka-rest.properties"
        file.write_text(f"listeners={started.url}\nbootstrap.servers=PLAINTEXT://{broker.address}\nschema.registry.url={started.registry}\n{lines}")
        with started.log.open("ab") as log:
            process = subprocess.Popen(["kafka-rest-start", file], executable=ottla_binary(), stderr=log)
        stack.callback(process.kill)
        registry.wait()
        until("the proxy", lambda: call(port, "/")[0] == 200 or process.poll() is not None)
        assert process.poll() is None, started.log.read_text()
        yield started
        process.terminate()
        assert process.wait() == 0 and "panicked" not in started.log.read_text(), started.log.read_text()[-2000:]
