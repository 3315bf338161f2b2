"""What a story is given: clusters with a console, Kafka clients, and visitors. All of it ends with the story."""
import contextlib
import dataclasses
import pathlib
import shutil
from collections.abc import Callable, Iterable
from typing import Any

from .. import processes
from ..processes import Process
from ..programs import ottla_binary
from ..servers import Node, free_ports, listens, write_properties
from ..site import Site, kafka
from ..waiting import until
from .browser import Way
from .visitor import Visitor

BROKER = {"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}
PATIENCE_S = 90


@dataclasses.dataclass(frozen=True)
class Story:
    title: str
    way: Way
    tell: Callable[["Stage"], None]
    is_short: bool


STORIES: list[Story] = []


def story(title: str, ways: Iterable[Way] = Way, is_short: bool = False) -> Callable[[Callable[["Stage"], None]], None]:
    """Registers a story. It is told once in each way, each time on a new stage."""
    return lambda tell: STORIES.extend(Story(f"{title}, {way.value}", way, tell, is_short) for way in ways)


class ConsoleSite(Site):
    """A broker and the address of its console."""

    def __init__(self, node: Node, url: str) -> None:
        super().__init__(node.address)
        self.node = node
        self.url = url

    def write(self, topic: str, records: Iterable[dict[str, Any]], settings: dict[str, Any] | None = None) -> None:
        """Writes records, each with the arguments of `Producer.produce`. Keys get the partitions that Java gives them."""
        self.produce(topic, records, {"partitioner": "murmur2_random", "enable.idempotence": True} | (settings or {}))

    def read(self, topic: str, partition: int = 0) -> list[Any]:
        """Returns all messages of a partition."""
        consumer = kafka().Consumer(self.client | {"group.id": "story", "enable.auto.commit": False, "enable.partition.eof": True})
        with contextlib.closing(consumer):
            consumer.assign([kafka().TopicPartition(topic, partition, kafka().OFFSET_BEGINNING)])
            messages = []
            while not (message := consumer.poll(PATIENCE_S)).error():
                messages.append(message)
            assert message.error().code() == kafka().KafkaError._PARTITION_EOF, message.error()
            return messages


class Stage:
    """One telling of a story."""

    def __init__(self, browser: Any, way: Way, server: str, folder: pathlib.Path, ending: contextlib.ExitStack) -> None:
        self.browser, self.way, self.server, self.folder, self.ending = browser, way, server, folder, ending
        self._visitors: list[Visitor] = []
        ending.enter_context(processes.scope())

    def site(self, broker: dict[str, str] | None = None, console: dict[str, str] | None = None) -> ConsoleSite:
        """Starts a broker with its console. In front of Apache Kafka, the console is a process of its own."""
        [port] = free_ports(1)
        own = {"ottla.console.listeners": f"http://127.0.0.1:{port}"} | (console or {})
        node = Node(self.folder / f"site-{port}", BROKER | (broker or {}) | (own if self.server == "ottla" else {}))
        disk = shutil.disk_usage(node.directory)
        assert disk.free >= disk.total // 50, f"less than 2 % of the disk of {node.directory} is free, which the console reports"
        node.start_new(self.server)
        if self.server != "ottla":
            admin = kafka().admin.AdminClient(node.client)
            # Apache Kafka 3.0 opens its port before it names a controller.
            until("a controller", lambda: admin.list_topics(timeout=PATIENCE_S).controller_id >= 0)
            self.console({"bootstrap.servers": node.address} | own)
        until(f"the console of {node.log}", lambda: listens(port))
        return ConsoleSite(node, f"http://127.0.0.1:{port}")

    def console(self, settings: dict[str, str]) -> Process:
        """Starts `ottla console` with these settings, and returns at once."""
        self.folder.mkdir(parents=True, exist_ok=True)
        file = self.folder / f"console-{len(list(self.folder.glob('console-*.properties')))}.properties"
        write_properties(file, settings)
        return Process([ottla_binary(), "console", "--config", file], file.with_suffix(".log"))

    def console_of(self, node: Node, settings: dict[str, str] | None = None) -> str:
        """Starts `ottla console` in front of a node, and returns its URL when it listens."""
        [port] = free_ports(1)
        self.console({"bootstrap.servers": node.address, "ottla.console.listeners": f"http://127.0.0.1:{port}"} | (settings or {}))
        until(f"the console of {node.log}", lambda: listens(port))
        return f"http://127.0.0.1:{port}"

    def visit(self, url: str, path: str = "/", zone: str = "UTC") -> Visitor:
        """Opens a page in a browser without cookies, on a computer in this time zone."""
        visitor = Visitor(self.browser, self.way, url, zone)
        self.ending.callback(visitor.context.close)
        self._visitors.append(visitor)
        visitor.open(path)
        return visitor

    def check(self) -> None:
        for visitor in self._visitors:
            visitor.check()

    def keep_pictures(self) -> None:
        """Writes what each visitor sees into the folder of the story."""
        for number, visitor in enumerate(self._visitors):
            with contextlib.suppress(Exception):
                visitor.page.screenshot(path=self.folder / f"visitor-{number}.png", timeout=10_000)
