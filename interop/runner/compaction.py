"""One compacted topic, two servers: each goes on compacting what the other has compacted."""
from . import cache, dump, processes
from .clients import LANES
from .servers import Node
from .waiting import until

SETTINGS = {
    "log.cleaner.backoff.ms": "100",
    "log.cleaner.dedupe.buffer.size": "10485760",
    "log.segment.delete.delay.ms": "0",
}
COMPACTED_WITHIN_S = 60


def run(options, folder, tally):
    """Both directions, with a kill in between; false at the first check that fails."""
    pairs = [("kafka", "kafka")] if options.server == "kafka" else [(options.server, "kafka"), ("kafka", options.server)]
    return all(Compacted(folder / f"{writer}-{reader}", writer, reader).run(tally) for writer, reader in pairs)


class Compacted:
    """A directory whose compacted topic `writer` fills and compacts, `reader` fills and compacts further, and `writer` opens again."""

    def __init__(self, folder, writer, reader):
        self.node = Node(folder, SETTINGS)
        self.writer, self.reader = writer, reader
        self.told = None

    @processes.scope()
    def run(self, tally):
        steps = [
            (f"{self.writer} compacts a topic with tombstones", self.begin),
            ("kafka-dump-log reads the compacted segments", lambda: dump.check(self.node.data)),
            (f"{self.reader} shows the same keys and compacts more", self.go_on),
            ("kafka-dump-log reads the compacted segments again", lambda: dump.check(self.node.data)),
            (f"{self.writer} shows the same keys", self.reopen),
        ]
        return all(tally.check(f"{self.writer} to {self.reader}: {step}", call) for step, call in steps)

    def begin(self):
        self.node.start_new(self.writer)
        self._client("create")
        self._fill(self.writer, "0")
        self.node.stop()

    def go_on(self):
        self.node.start(self.reader)
        self._tell()
        self._fill(self.reader, "1")
        self.node.kill()
        self.node.start(self.reader)
        self._tell()
        self.node.stop()

    def reopen(self):
        self.node.start(self.writer)
        self._tell()

    def _fill(self, server, number):
        """Writes to the topic; what its keys hold must be the same before and after it is compacted."""
        self._client("fill", number, "transactions" if server == "kafka" else "plain")
        self.told = self._client("tell")
        until("compaction reaches the last segment", lambda: self._compacted_to() >= self._last_segment(),
              lambda: (self._compacted_to(), self._last_segment()), within_s=COMPACTED_WITHIN_S)
        self._tell()

    def _tell(self):
        told = self._client("tell")
        if told != self.told:
            raise AssertionError(f"got {told!r}, wanted {self.told!r}")

    def _last_segment(self):
        return max(int(path.stem) for path in (self.node.data / "compacted-0").glob("*.log"))

    def _compacted_to(self):
        checkpoint = self.node.data / "cleaner-offset-checkpoint"
        lines = checkpoint.read_text().splitlines() if checkpoint.exists() else []
        offsets = [int(line.split()[2]) for line in lines if line.startswith("compacted 0 ")]
        return offsets[0] if offsets else -1

    def _client(self, *action):
        return processes.output([*cache.java_program(LANES / "java", "Compacted"), self.node.address, *action], within_s=120)
