"""One node with tiered storage, and a partition of numbered records on it."""
import concurrent.futures
import pathlib
import random
import re
import time
from typing import Any, ClassVar

from .. import processes
from ..processes import memory_mib
from ..programs import ottla_binary
from ..servers import Node
from ..site import Site, kafka
from ..waiting import until
from . import raw

RECORD_BYTES = 1000
# The record at an offset has the timestamp FIRST_TIME + 10 × offset.
FIRST_TIME = 1_700_000_000_000
SILENCE_S = 180
SETTINGS = {
    "remote.log.storage.system.enable": "true",
    "remote.log.manager.task.interval.ms": "500",
    "remote.log.manager.task.retry.backoff.max.ms": "2000",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
    "log.retention.check.interval.ms": "200",
    "log.initial.task.delay.ms": "0",
    "group.initial.rebalance.delay.ms": "0",
    "offsets.topic.num.partitions": "1",
    "share.coordinator.state.topic.num.partitions": "1",
}
# The options of a tiered topic with a table.
WITH_TABLE = ("--config=ottla.lake.enable=true", "--config=ottla.lake.format=bytes", "--config=ottla.lake.commit.interval.ms=1000")
_FILLING = random.Random(1).randbytes(2 * RECORD_BYTES)


class Broker(Node):
    """A node that is formatted and runs."""

    def __init__(self, folder: pathlib.Path, settings: dict[str, str], prefix: tuple[str, ...] = ()) -> None:
        # A broker of another lane may have the port of the metrics, which would cause a warning.
        self.settings = SETTINGS | {"ottla.http.listener": ""} | settings
        super().__init__(folder, self.settings)
        self.prefix: Any = prefix
        self.start_new("ottla")

    def restart(self, changes: dict[str, str] | None = None) -> None:
        """Starts the node again, without any download in memory. The changes last until the next restart."""
        self.stop()
        self.configure(self.settings | (changes or {}))
        self.start("ottla")

    def problems(self) -> list[str]:
        """Returns the warnings and errors of its log."""
        return [line for line in self.log.read_text().splitlines() if re.search(r"\b(WARN|ERROR)\b", line)]

    def memory_bytes(self) -> int:
        """Returns its resident memory without files."""
        return int(memory_mib(self.running().pid, "RssAnon") * 2**20)


class Topic(Site):
    """A topic of one partition whose records tell their offsets."""

    TOOL_OPTIONS: ClassVar = {"within_s": 3600}

    def __init__(self, address: str, name: str, *options: str) -> None:
        super().__init__(address)
        self.name = name
        self.count = 0
        self.tool("topics", "--create", "--topic", name, "--config=retention.ms=-1", "--config=file.delete.delay.ms=0", *options)

    def tier(self, local_bytes: int) -> None:
        """Turns tiered storage on."""
        self.tool("configs", "--alter", "--topic", self.name, "--add-config", f"remote.storage.enable=true,local.retention.bytes={local_bytes}")

    def write(self, megabytes: float) -> None:
        """Appends records, and fails if one is not acknowledged."""
        producer = kafka().Producer({"bootstrap.servers": self.address, "enable.idempotence": True, "batch.size": 65536,
                                       "linger.ms": 20, "delivery.report.only.error": True, "message.timeout.ms": SILENCE_S * 1000})
        errors: list[object] = []
        first, self.count = self.count, self.count + int(megabytes * 1e6) // RECORD_BYTES
        for offset in range(first, self.count):
            self.send(producer, offset, errors)
            if offset % 20_000 == 0:
                producer.flush()
        producer.flush()
        assert not errors, f"{len(errors)} records were refused: {errors[0]}"

    def send(self, producer: Any, offset: int, errors: list[Any]) -> None:
        """Queues the record of an offset. If it is refused, the error is added to `errors`."""
        producer.produce(self.name, _value(offset), partition=0, timestamp=FIRST_TIME + 10 * offset,
                         on_delivery=lambda error, _: errors.extend([error] if error else []))

    def mark(self, which: int) -> int:
        """Returns an offset of ListOffsets, or -1."""
        listed = raw.list_offset(self.address, self.name, which)
        return -1 if listed.error else listed.offset

    def until_remote(self, offset: int) -> None:
        """Waits until an offset is in the store only."""
        until(f"offset {offset} of {self.name} is remote", lambda: self.mark(raw.EARLIEST_LOCAL) > offset,
              lambda: f"the local start is {self.mark(raw.EARLIEST_LOCAL)}", within_s=SILENCE_S + self.count // 5000)

    def until_rows(self, count: int) -> None:
        """Waits until the topic's table has so many rows."""
        def report() -> str:
            return processes.run([ottla_binary(), "tables", "--bootstrap-server", self.address]).stdout

        until(f"the table has {count} rows", lambda: re.search(rf"\tappend\s+{count}\s", report()), report, pause_s=0.5, within_s=SILENCE_S)

    def read(self, start: int = 0) -> None:
        """Reads from an offset to the end, and compares every record."""
        consumer = kafka().Consumer({"bootstrap.servers": self.address, "group.id": "reader", "enable.auto.commit": False,
                                       "auto.offset.reset": "error", "check.crcs": True, "fetch.queue.backoff.ms": 10})
        consumer.assign([kafka().TopicPartition(self.name, 0, start)])
        offset, progress = start, time.monotonic()
        try:
            while offset < self.count:
                assert time.monotonic() - progress < SILENCE_S, f"offset {offset} does not arrive"
                for record in consumer.consume(min(1000, self.count - offset), 0.2):
                    assert not record.error(), f"at offset {offset}: {record.error()}"
                    found = (record.offset(), record.timestamp()[1], record.value())
                    assert found == (offset, FIRST_TIME + 10 * offset, _value(offset)), f"offset {offset} is {found!r:.100}"
                    offset, progress = offset + 1, time.monotonic()
        finally:
            consumer.close()

    def seek(self, count: int) -> None:
        """Finds offsets all over the log by their time, and fetches each."""
        for offset in [0, self.count - 1, *random.Random(2).sample(range(self.count), count)]:
            found = self.mark(FIRST_TIME + 10 * offset - 5)
            assert found == offset, f"the time of offset {offset} gives {found}"
            assert _value(offset) in self.fetch(offset)[0], f"the first batch at offset {offset} lacks it"

    def fetch(self, offset: int) -> list[bytes]:
        """Fetches until batches arrive."""
        batches: list[bytes] = []

        def has_fetched() -> bool:
            batches.extend(raw.fetch(self.address, self.name, offset).batches)
            return bool(batches)

        until(f"offset {offset} is fetched", has_fetched, lambda: raw.fetch(self.address, self.name, offset), pause_s=0.001)
        return batches

    def share(self) -> None:
        """Lets a share group take every record."""
        self.tool("configs", "--alter", "--entity-type", "groups", "--entity-name", self.name, "--add-config", "share.auto.offset.reset=earliest")
        lines = self.tool("share-consumer-perf-test", "--topic", self.name, "--group", self.name, "--num-records", str(self.count),
                          "--timeout", str(SILENCE_S * 1000)).splitlines()
        taken = dict(zip(*(line.split(", ") for line in lines[-2:]), strict=False))["data.consumed.in.nMsg"]
        assert int(taken) == self.count, f"{taken} of {self.count} records"


def memory_of_cold_readers(broker: Broker, topic: Topic, readers: int) -> int:
    """Lets readers begin at distant remote offsets at once, and returns by how many bytes the broker has grown at most."""
    stride = topic.mark(raw.EARLIEST_LOCAL) // readers

    def read(number: int) -> None:
        offset = number * stride
        for _ in range(3):
            offset = raw.next_offset(topic.fetch(offset)[-1])

    before = most = broker.memory_bytes()
    with concurrent.futures.ThreadPoolExecutor(readers) as pool:
        reads = [pool.submit(read, number) for number in range(readers)]
        while concurrent.futures.wait(reads, 0.02).not_done:
            most = max(most, broker.memory_bytes())
    for done in reads:
        done.result()
    return most - before


def _value(offset: int) -> bytes:
    at = offset % RECORD_BYTES
    return b"%012d" % offset + _FILLING[at:at + RECORD_BYTES - 12]
