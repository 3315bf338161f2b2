"""Parts of `sql-figures` and `view-figures`: what a change, a restart and a read by key cost at two sizes of a state, and the memory of a large one."""
import contextlib
import json
import random
import resource
import statistics
import time
from collections.abc import Callable, Iterable, Iterator
from types import ModuleType

from . import processes
from .connect.worker import Worker
from .expect import equal
from .processes import cpu_s, memory_mib
from .programs import ottla_binary
from .servers import Node

ROWS = 2_000_000
READS = 9
CHANGES = 100
# Each change gets a commit of its own.
CHANGE_PAUSE_S = 0.15
BUDGET_MIB = 256
ROW_BYTES = 1000
# Numbers of queries, and of the partitions of each.
SHAPES = ((1, 4), (1, 200), (20, 10))
# Longer than committed rows stay in memory.
REST_S = 7
# A worker at rest uses less than this part of a core.
REST_LOAD_MAX = 0.01
CATCH_UP_S = 900


class StateBench:
    """Tables or views of the newest page of each user, each run by a worker of its own. `kind` is the word behind `CREATE`."""

    def __init__(self, node: Node, kafka: ModuleType, kind: str) -> None:
        self.node = node
        self.kafka = kafka
        self.kind = kind
        self.directory = node.directory / "sql-state"
        self.worker = Worker(node, "sql-state", {"heartbeat.interval.ms": "3000", "ottla.state.dir": str(self.directory),
                                                 "ottla.state.memory.bytes": str(BUDGET_MIB << 20)})

    def sizes(self, rows: int = ROWS) -> None:
        small, large = self._costs(rows // 10), self._costs(rows)
        for name in small:
            print(f"     {name}: {small[name]:.4f} CPU s at {rows // 10} rows, {large[name]:.4f} at {rows}: {large[name] / small[name]:.1f} times")

    def memory(self, all_rows: int = ROWS, shapes: Iterable[tuple[int, int]] = SHAPES) -> None:
        for queries, partitions in shapes:
            rows, topic = all_rows // queries, f"PAGES_{queries}_{partitions}"
            dice = random.Random(1)
            pages = (dice.randbytes(ROW_BYTES // 2).hex() for _ in range(rows))
            with self._tables(topic, partitions, pages, queries):
                time.sleep(REST_S)
                self._check_totals(topic, rows, rows)
                size = sum(file.stat().st_blocks * 512 for file in self.directory.rglob("*") if file.is_file())
                peak = memory_mib(self.worker.running().pid)
            print(f"     {queries} queries of {partitions} partitions: at most {peak:.0f} MiB, "
                  f"with {size / 1e9:.1f} GB of state on disk and a budget of {BUDGET_MIB} MiB")

    def _costs(self, rows: int) -> dict[str, float]:
        topic = f"CLICKS_{rows}"
        with self._tables(topic, 1, (f"https://example.com/shop/{number}" for number in range(rows)), 1):
            self._rest()
            costs = {"a read by key": statistics.mean(self._read(topic, 1) for _ in range(READS)),
                     "a change": self._change(topic, rows),
                     "a clean restart": self._restart(topic, self.worker.stop),
                     "a restart after a kill": self._restart(topic, self.worker.kill)}
            self._read(topic, 3)
            self._check_totals(topic, rows, rows + CHANGES + 2)
            return costs

    def _rest(self) -> None:
        """Waits until the worker has indexed the keys of the result, and has written and merged its files."""
        def is_at_rest() -> bool:
            before_s = cpu_s(worker.pid)
            time.sleep(REST_S)
            return cpu_s(worker.pid) - before_s < REST_LOAD_MAX * REST_S

        worker = self.worker.running()
        worker.until("the worker is at rest", is_at_rest, within_s=CATCH_UP_S)

    def _check_totals(self, topic: str, users: int, clicks: int) -> None:
        row = json.loads(self._sql(f"SELECT COUNT(*) AS users, SUM(n) AS clicks FROM {topic}_0"))
        equal(list(row.values()), [users, clicks])

    def _servers_cpu_s(self) -> float:
        return cpu_s(self.worker.running().pid) + cpu_s(self.node.running().pid)

    def _change(self, topic: str, rows: int) -> float:
        """Returns the CPU time of the worker and the broker for a further click of some user but the first."""
        def clicks() -> Iterator[dict[str, str]]:
            dice = random.Random(1)
            for _ in range(CHANGES):
                yield {"key": f"user-{dice.randrange(1, rows)}", "value": json.dumps({"page": "again"})}
                time.sleep(CHANGE_PAUSE_S)

        before_s = self._servers_cpu_s()
        self.node.produce(topic, clicks())
        return (self._servers_cpu_s() - before_s) / CHANGES

    def _read(self, topic: str, clicks: int) -> float:
        """Returns the CPU time of the command, the worker and the broker."""
        def used_s() -> float:
            command = resource.getrusage(resource.RUSAGE_CHILDREN)
            return command.ru_utime + command.ru_stime + self._servers_cpu_s()

        before_s = used_s()
        row = json.loads(self._sql(f"SELECT n FROM {topic}_0 WHERE id = 'user-0'"))
        equal(list(row.values()), [clicks])
        return used_s() - before_s

    def _restart(self, topic: str, end: Callable[[], None]) -> float:
        """Returns the CPU time of a new worker until it has processed one more click."""
        end()
        self.worker.start()
        self._write(topic, ["again"])
        self._catch_up(topic)
        return cpu_s(self.worker.running().pid)

    @contextlib.contextmanager
    def _tables(self, topic: str, partitions: int, pages: Iterable[str], queries: int) -> Iterator[None]:
        self.worker.start()
        self._sql(f"CREATE STREAM {topic} (id STRING KEY, page STRING) WITH (KAFKA_TOPIC='{topic}', VALUE_FORMAT='JSON', PARTITIONS={partitions})")
        self._write(topic, pages)
        select = f"SELECT id, COUNT(*) n, LATEST_BY_OFFSET(page) page FROM {topic} GROUP BY id"
        self._sql(";".join(f"CREATE {self.kind} {topic}_{number} AS {select}" for number in range(queries)))
        self._catch_up(topic)
        yield
        self._sql(";".join([*(f"DROP {self.kind} {topic}_{number} DELETE TOPIC" for number in range(queries)), f"DROP STREAM {topic} DELETE TOPIC"]))
        self.worker.stop()

    def _write(self, topic: str, pages: Iterable[str]) -> None:
        producer = self.kafka.Producer({"bootstrap.servers": self.node.address, "partitioner": "murmur2", "enable.idempotence": True,
                                        "queue.buffering.max.messages": 0, "linger.ms": 100, "batch.size": 65536})
        for number, page in enumerate(pages):
            producer.produce(topic, json.dumps({"page": page}), f"user-{number}")
            if number % 100_000 == 0:
                assert not producer.flush(60)
        assert not producer.flush(60)

    def _catch_up(self, topic: str) -> None:
        deadline = time.monotonic() + CATCH_UP_S
        while True:
            queries = [query for query in map(json.loads, self._sql("SHOW QUERIES").splitlines()) if query["RESULT"].startswith(topic)]
            if all(query["STATE"] == "RUNNING" and query["LAG"] == 0 for query in queries):
                return
            assert time.monotonic() < deadline and all(query["STATE"] != "FAILED" for query in queries), queries
            time.sleep(1)

    def _sql(self, statements: str) -> str:
        command = [ottla_binary(), "sql", "-b", self.node.address, "--connect", f"http://{self.worker.id}", "--format", "json", statements]
        return processes.output(command, within_s=CATCH_UP_S)
