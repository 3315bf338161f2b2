"""The CPU of materialized views over a backlog, beside Kafka Streams and Flink SQL."""
import contextlib
import functools
import json
import pathlib
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from .. import peer, processes
from ..expect import equal
from ..processes import Process, cpu_s
from ..sql.site import ordered
from ..sql_figures import DECLARATIONS, PARTITIONS, RECORDS, Bench
from ..sql_flink import FlinkScript
from ..sql_state_figures import CATCH_UP_S
from ..waiting import PATIENCE_S

TOTALS = "SELECT {0}, SUM(price) AS total FROM bids GROUP BY {0}"
# The name of each sum in `Nexmark.java`, and its query. There are 10,000 auctions, 100 channels and 100,000 bidders.
SUMS = {
    "sum by the key": ("auction", TOTALS.format("auction")),
    "sum by a column": ("channel", TOTALS.format("channel")),
    "sum of many groups": ("bidder", TOTALS.format("bidder")),
    "sum in windows": ("sum", "SELECT auction, DATE_BIN(INTERVAL '10 seconds', ROWTIME) AS began, SUM(price) AS total FROM bids GROUP BY 1, 2"),
}
# Flink gets the same text, without `AS OF NOW`.
FLINK_QUERIES = {
    "sum by the key": TOTALS.format("auction"),
    "sum of many groups": TOTALS.format("bidder"),
    "top ten": f"{TOTALS.format('auction')} ORDER BY total DESC, auction LIMIT 10",
    "grouped join": "SELECT category, SUM(price) AS total FROM bids JOIN auctions ON auction = id GROUP BY category",
}
# Without small batches, Flink would write a result for each bid.
FLINK_BATCH_ROWS = 100_000
# A worker is at rest if it uses less than this part of a core for so long.
REST_LOAD_MAX = 0.05
REST_S = 0.5


class RunCost(NamedTuple):
    """CPU seconds for a million bids."""

    own: float
    broker: float

    def __float__(self) -> float:
        return self.own + self.broker

    def __str__(self) -> str:
        return f"{self.own:.2f} + {self.broker:.2f}"


# Runs a query that writes to a topic, and returns its cost. It calls the function while the topic has the whole result.
SideRun = Callable[[str, Callable[[], None]], RunCost]


class ViewBench(Bench):
    """All sides run exactly once over a backlog of bids, and commit as often as a view does that is behind."""

    COMMIT_MS = 1000
    JVM_FLAGS = (peer.KEEP_COMPILERS,)

    def __init__(self, folder: pathlib.Path, bids: int) -> None:
        super().__init__(folder, bids, [])
        # By query, and then by side.
        self.costs: dict[str, dict[str, float]] = {}

    def beside_streams(self, name: str) -> None:
        topology, select = SUMS[name]
        self._compare(name, select, "Kafka Streams", functools.partial(self._run_streams, topology))

    def beside_flink(self, name: str) -> None:
        self._compare(name, FLINK_QUERIES[name], "Flink SQL", functools.partial(self._run_flink, FLINK_QUERIES[name]))

    def _compare(self, name: str, select: str, side: str, run_peer: SideRun) -> None:
        """The view must have the rows of its `SELECT`. The peer writes its keys in another format, so only its totals are compared."""
        def check_view(topic: str) -> None:
            assert self.rows(f"SELECT * FROM {topic}") == wanted, "the view differs from its SELECT"

        def check_peer(topic: str) -> None:
            assert sorted(row["total"] for row in self._table(topic)) == sorted(row[-1] for row in wanted), f"{side} has other totals"

        self._fill("json")
        own_select = select.replace("FROM bids", "FROM bids_json").replace("JOIN auctions", "JOIN auctions_json AS OF NOW")
        processes.output(self._sql(DECLARATIONS.format("json")))
        wanted = self.rows(own_select)
        assert wanted
        ours = self.median_cost("ottla", name, functools.partial(self.run_view, own_select), check_view)
        theirs = self.median_cost(side, name, run_peer, check_peer)
        self.costs.setdefault(name, {}).update({"view": float(ours), side: float(theirs)})
        print(f"     CPU s per million bids, own + broker: view {ours}, {side} {theirs}: {float(theirs) / float(ours):.1f} times; {len(wanted)} rows")

    def median_cost(self, side: str, name: str, run_side: SideRun, check: Callable[[str], None]) -> RunCost:
        checks = [check]

        def once() -> RunCost:
            topic = f"RESULT_{next(self.numbers)}"
            cost = run_side(topic, lambda: checks.pop()(topic) if checks else None)
            self._topics("--delete", "--topic", f"{topic}(-.*)?")
            return cost

        return peer.warm(side, name, once)

    def run_view(self, select: str, topic: str, check: Callable[[], None]) -> RunCost:
        with self._metered(self.worker.running()) as costs:
            processes.output(self._sql(f"SET 'commit.interval.ms'='{self.COMMIT_MS}'; CREATE MATERIALIZED VIEW {topic} AS {select}"))
            self.wait_for_view(topic)
        check()
        processes.output(self._sql(f"DROP VIEW {topic}"))
        return costs[0]

    def wait_for_view(self, view: str) -> None:
        """Waits for the first result, and then until the worker has indexed its keys."""
        def is_published() -> bool:
            return any(not record.error() for record in consumer.consume(1, REST_S))

        worker = self.worker.running()
        with self.reader(view, [0]) as consumer:
            worker.until(f"{view} has its rows", is_published, within_s=CATCH_UP_S)
        worker.until("the worker is at rest", lambda: is_at_rest(worker.pid), within_s=CATCH_UP_S)

    def _run_streams(self, topology: str, topic: str, check: Callable[[], None]) -> RunCost:
        def has_summed_all() -> bool:
            """The last offset of a partition is the marker of a transaction."""
            moved = f"{topic}-prices-repartition"
            ends = self.node.ends(moved)
            return not ends or all(max(offset, 0) >= end - 1 for offset, end in zip(self.node.committed(topic, moved, len(ends)), ends, strict=True))

        self.node.create_topic(topic, PARTITIONS)
        with contextlib.ExitStack() as application, self._metered(self._jvm) as costs:
            application.enter_context(self._java(topology, "json", topic))
            self._wait_for_commits(self._jvm, topic, "json")
            self._jvm.until("all prices are summed", has_summed_all, pause_s=0.5)
        check()
        return costs[0]

    def _run_flink(self, select: str, topic: str, check: Callable[[], None]) -> RunCost:
        self.node.create_topic(topic)
        statements = FlinkScript(self.node.address, self.registry, "json", RECORDS).view(select, topic)
        return self.run_flink_job(statements, check)

    def run_flink_job(self, statements: list[str], check: Callable[[], None]) -> RunCost:
        batches = (f"table.exec.mini-batch.{each}" for each in ("enabled=true", f"allow-latency={self.COMMIT_MS} ms", f"size={FLINK_BATCH_ROWS}"))
        with contextlib.ExitStack() as meter, self._flink_job(statements, *batches) as jvm:
            costs = meter.enter_context(self._metered(jvm))
        check()
        return costs[0]

    @contextlib.contextmanager
    def _metered(self, process: Process) -> Iterator[list[RunCost]]:
        """Yields a list that gets the cost of the block at its end."""
        def used_s() -> tuple[float, float]:
            return peer.cpu_without_compilers_s(process.pid), cpu_s(self.node.running().pid)

        costs: list[RunCost] = []
        before = used_s()
        yield costs
        costs.append(RunCost(*((now - then) * 1e6 / self.bids for now, then in zip(used_s(), before, strict=True))))

    def sql(self, statements: str) -> None:
        processes.output(self._sql(statements), within_s=processes.LINE_S)

    def rows(self, statements: str) -> list[tuple[Any, ...]]:
        return ordered(tuple(json.loads(line).values()) for line in processes.output(self._sql("--json", statements)).splitlines())

    def _table(self, topic: str) -> list[dict[str, Any]]:
        """Returns the last value of each key that is not deleted."""
        return [json.loads(value) for value in dict(self.records(topic)).values() if value]

    def records(self, topic: str) -> Iterator[tuple[bytes | None, bytes | None]]:
        """Yields the keys and values of the committed records."""
        with self.reader(topic, [0] * len(self.node.ends(topic))) as consumer:
            unread = {place.partition for place in consumer.assignment()}
            while unread:
                record = consumer.poll(PATIENCE_S)
                if record.error():
                    equal(record.error().name(), "_PARTITION_EOF")
                    unread.discard(record.partition())
                else:
                    yield record.key(), record.value()

    def produce(self, topic: str, records: Iterable[tuple[str | None, str]]) -> None:
        settings = {"enable.idempotence": True, "queue.buffering.max.messages": 0, "linger.ms": 100, "batch.size": 65536}
        producer = self.kafka.Producer(self.node.client | settings)
        for number, (key, value) in enumerate(records):
            producer.produce(topic, value, key)
            if number % 100_000 == 0:
                assert not producer.flush(PATIENCE_S)
        assert not producer.flush(PATIENCE_S)

    @contextlib.contextmanager
    def reader(self, topic: str, offsets: list[int]) -> Iterator[Any]:
        settings = {"group.id": "reader", "enable.auto.commit": False, "enable.partition.eof": True, "isolation.level": "read_committed"}
        with contextlib.closing(self.kafka.Consumer(self.node.client | settings)) as consumer:
            consumer.assign([self.kafka.TopicPartition(topic, number, offset) for number, offset in enumerate(offsets)])
            yield consumer


def is_at_rest(pid: int) -> bool:
    before_s = cpu_s(pid)
    time.sleep(REST_S)
    return cpu_s(pid) - before_s < REST_LOAD_MAX * REST_S
