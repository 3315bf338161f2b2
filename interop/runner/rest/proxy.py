"""A broker with a schema registry and a REST proxy, each a process of its own."""
import contextlib
import dataclasses
import pathlib
from collections.abc import Iterator

from ..processes import Process
from ..programs import ottla_binary
from ..registry import BROKER, Registry, call, running
from ..servers import Node, free_ports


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
    with running(Node(folder, BROKER | broker_settings), server) as broker:
        port, registry_port = free_ports(2)
        registry = Registry(broker, registry_port)
        started = Platform(broker, f"http://127.0.0.1:{registry_port}", port, folder / "kafka-rest.log")
        file = folder / "kafka-rest.properties"
        file.write_text(f"listeners={started.url}\nbootstrap.servers=PLAINTEXT://{broker.address}\nschema.registry.url={started.registry}\n{lines}")
        process = Process(["kafka-rest-start", file], started.log, executable=ottla_binary())
        registry.wait()
        process.until("the proxy responds", lambda: call(port, "/")[0] == 200)
        yield started
        assert process.stop() == 0 and "panicked" not in started.log.read_text(), started.log.read_text()[-2000:]
