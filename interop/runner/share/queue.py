"""A topic, a share group and a dead letter topic, set up and read with Ottla's tools, which serve either server."""
from collections.abc import Iterable

from ..site import Site
from ..waiting import until

# Shorter than Kafka's defaults, so that members start soon, and the dead are found out soon.
SETTINGS = {
    "group.share.min.session.timeout.ms": "10000",
    "group.share.session.timeout.ms": "10000",
    "group.share.min.heartbeat.interval.ms": "500",
    "group.share.heartbeat.interval.ms": "500",
    "group.share.assignment.interval.ms": "0",
    "group.share.min.record.lock.duration.ms": "1000",
    "share.coordinator.state.topic.num.partitions": "5",
    "offsets.topic.num.partitions": "5",
    "transaction.state.log.num.partitions": "5",
}
ALONE = {"share.coordinator.state.topic.replication.factor": "1", "share.coordinator.state.topic.min.isr": "1"}
WITHIN_S = 120

# A record by its partition and offset.
Place = tuple[int, int]


class Queue:
    """A topic and a share group of the same name. The group starts at the earliest record and has a dead letter topic."""

    def __init__(self, address: str, name: str, partitions: int, *settings: str) -> None:
        self.address = address
        self.site = Site(address)
        self.name = name
        self.letters = f"dlq.{name}"
        self.site.create_topic(name, partitions)
        self.site.tool("topics", "--create", "--topic", self.letters, "--partitions", "2", "--config", "errors.deadletterqueue.group.enable=true")
        self.set("share.auto.offset.reset=earliest", f"errors.deadletterqueue.topic.name={self.letters}", *settings)

    def set(self, *settings: str) -> None:
        self.site.tool("configs", "--alter", "--entity-type", "groups", "--entity-name", self.name, "--add-config", ",".join(settings))

    def send(self, records: Iterable[tuple[str, object]]) -> None:
        """Writes pairs of key and value, in small batches."""
        self.site.tool("console-producer", "--topic", self.name, "--reader-property", "parse.key=true",
                       "--command-property", "batch.size=1000", input_text="".join(f"{key}\t{value}\n" for key, value in records))

    def groups(self, *words: str) -> str:
        return self.site.tool("share-groups", "--group", self.name, *words)

    def consume(self, count: int, *words: str) -> list[str]:
        """Returns the lines of a console share consumer that ends after `count` records."""
        words = ("--topic", self.name, "--group", self.name, "--max-messages", str(count), *words)
        return self.site.tool("console-share-consumer", *words).splitlines()

    def ends(self, topic: str | None = None) -> dict[int, int]:
        lines = self.site.tool("get-offsets", "--topic", topic or self.name).split()
        return {int(line.split(":")[1]): int(line.split(":")[2]) for line in lines}

    def wait_until_finished(self) -> None:
        """Waits until the stored state has no unfinished record."""
        def lags() -> list[str]:
            return [line.split()[-1] for line in self.groups("--describe").splitlines() if line.split()[:2] == [self.name, self.name]]
        until("the end of the queue", lambda: set(lags()) == {"0"}, lambda: self.groups('--inspect'))

    def dead_letters(self) -> list[Place]:
        count = sum(self.ends(self.letters).values())
        lines = self.site.tool("console-consumer", "--topic", self.letters, "--from-beginning", "--max-messages", str(count),
                               "--formatter-property", "print.headers=true", "--formatter-property", "print.value=false").splitlines()
        headers = [dict(pair.split(":", 1) for pair in line.split(",") if ":" in pair) for line in lines]
        return [(int(each["__dlq.errors.partition"]), int(each["__dlq.errors.offset"])) for each in headers]
