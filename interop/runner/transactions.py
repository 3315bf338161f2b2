"""Exactly-once loops: copiers by several clients, killed in between, and a broker that is killed."""
import pathlib
import threading
import time
from subprocess import DEVNULL, PIPE

from . import cache, processes
from .processes import Process

LANES = cache.INTEROP / "lanes" / "copiers"
# In each of three partitions.
RECORDS = 1500
DONE_WITHIN_S = 180
TOOL = "org.apache.kafka.tools.TransactionalMessageCopier"
SETTINGS = {"transaction.state.log.num.partitions": "5", "offsets.topic.num.partitions": "5",
            "group.initial.rebalance.delay.ms": "0"}


def _tool(address, name, source, target):
    """Kafka's own copier, which ends by itself."""
    return cache.java("tools", TOOL, "--broker-list", address, "--transactional-id", name, "--consumer-group", name,
                      "--input-topic", source, "--output-topic", target, "--input-partition", "0", "--transaction-size", "50",
                      "--enable-random-aborts", "--group-mode")


COPIERS = {
    "Java": lambda *words: [*cache.java_program(LANES / "java", "Copier"), *words],
    "librdkafka": lambda *words: [*cache.python_program("librdkafka", LANES / "librdkafka" / "copier.py"), *words],
    "aiokafka": lambda *words: [*cache.python_program("aiokafka", LANES / "aiokafka" / "copier.py"), *words],
    "franz-go": lambda *words: [*cache.go_program(LANES / "go"), *words],
    "kafkajs": lambda *words: [*cache.node_program(LANES / "kafkajs", "copier.js"), *words],
    "TransactionalMessageCopier": _tool,
}


def run(node, server, tally, only):
    """Every client copies a topic; false at the first that loses, repeats or reorders a record."""
    chosen = {name: copier for name, copier in COPIERS.items() if not only or only in name}
    return all(tally.check(f"{name} copies exactly once while it and the broker are killed",
                           lambda name=name, copier=copier: _Story(node, server, name, copier).run())
               for name, copier in chosen.items())


class _Story:
    def __init__(self, node, server, name, copier):
        self.node, self.server = node, server
        self.topics = (f"{name}-input", f"{name}-output")
        self.command = copier(node.address, f"copy-{name}", *self.topics)
        self.log = pathlib.Path(node.directory) / f"{name}.log"
        self.seen = 0
        self.lines = []

    def run(self):
        ledger = cache.java_program(LANES / "java", "Ledger")
        processes.output([*ledger, "fill", self.node.address, *self.topics, str(RECORDS)])
        checker = Process([*ledger, "check", self.node.address, self.topics[1], str(RECORDS)], stdout=PIPE, stderr=DEVNULL)
        threading.Thread(target=self._follow, args=(checker,), daemon=True).start()
        self._start()
        try:
            self._wait(checker, RECORDS // 3)
            self.copier.kill()
            self._start()
            self._wait(checker, RECORDS)
            self.node.kill()
            self.node.start(self.server)
            self._wait(checker, None)
            if checker.returncode != 0:
                raise AssertionError("; ".join(self.lines[-2:]))
        finally:
            self.copier.kill()
            checker.kill()

    def _follow(self, checker):
        for line in checker.stdout:
            self.lines.append(line.strip())
            if line.startswith("seen "):
                self.seen = int(line.split()[1])

    def _start(self):
        self.copier = Process(self.command, self.log)

    def _wait(self, checker, count):
        """Waits until so many records were seen, or the checker has ended. A copier that ends is started again."""
        deadline = time.monotonic() + DONE_WITHIN_S
        while checker.poll() is None and (count is None or self.seen < count):
            if time.monotonic() > deadline:
                raise AssertionError(f"only {self.seen} records were copied: {self.log.read_text(errors='replace')[-1500:]}")
            if self.copier.poll() is not None:
                self._start()
            time.sleep(0.1)
