"""Workers and the broker are killed while a source writes."""
import contextlib
import random
import re
import signal
import threading
import time
from collections.abc import Iterator

from ..servers import Node
from ..waiting import until
from .worker import Settings, Worker, append, sink, size, source, wait_for_copy

SESSION_TIMEOUT_S = 8
SHORT_SESSION = {"session.timeout.ms": str(1000 * SESSION_TIMEOUT_S)}
# For checks that also hold if a living worker loses its session.
SHORTEST_SESSION = {"session.timeout.ms": "1500"}
LINES_PER_KILL = 10_000
LINES_PER_WRITE = 100
CAME, LEFT = "is assigned to", "has left"


class Flow:
    """A file that a source copies to a topic."""

    def __init__(self, node: Node, name: str, worker: Worker) -> None:
        self.node, self.name, self.lines = node, name, 0
        self.file = node.directory / f"{name}.in"
        self.file.touch()
        # After a full batch, Java's connector keeps the last lines of a file until further ones come.
        worker.configure(name, source(self.file, name) | {"batch.size": str(2 * LINES_PER_KILL)})

    @contextlib.contextmanager
    def under_load(self, worker: Worker) -> Iterator[None]:
        """Enters at a random moment while lines are appended and the source commits them."""
        before, writer = size(self.file), threading.Thread(target=self._write)
        writer.start()
        try:
            until("the source commits", lambda: self._position(worker) > before, pause_s=0.01)
            time.sleep(random.uniform(0, 0.1))
            yield
        finally:
            writer.join()

    def wait_until_committed(self, worker: Worker) -> None:
        worker.wait_for(self.name, "RUNNING", "RUNNING")
        until("all lines are committed", lambda: self._position(worker) == size(self.file))

    def check(self, worker: Worker) -> None:
        """A last line is written after all others are committed, so that a duplicate cannot hide behind it."""
        self.wait_until_committed(worker)
        append(self.file, range(self.lines, self.lines + 1))
        found = self.node.tool("console-consumer", "--topic", self.name, "--from-beginning", "--isolation-level",
                               "read_committed", "--max-messages", str(self.lines + 1))
        assert found == self.file.read_text(), f"topic {self.name} has other lines than {self.file}"

    def _write(self) -> None:
        for _ in range(LINES_PER_KILL // LINES_PER_WRITE):
            append(self.file, range(self.lines, self.lines + LINES_PER_WRITE))
            self.lines += LINES_PER_WRITE
            time.sleep(0.005)

    def _position(self, worker: Worker) -> int:
        status, body, _ = worker.call("GET", f"/connectors/{self.name}/offsets")
        return sum(entry["offset"]["position"] for entry in body["offsets"]) if status == 200 else 0


def of_workers(rounds: int, node: Node) -> None:
    with _workers(node, "kill-workers", 3) as workers:
        flow = Flow(node, "kill-workers", workers[0])
        for _ in range(rounds):
            flow.wait_until_committed(workers[0])
            owners = [worker for worker in workers if worker.id in _owners(workers[0]).values()]
            victim = random.choice(workers + 3 * owners)
            with flow.under_load(victim):
                victim.kill()
            victim.start()
        flow.check(workers[0])


def of_broker(rounds: int, server: str, node: Node) -> None:
    with _workers(node, "kill-broker", 2) as workers:
        flow = Flow(node, "kill-broker", workers[0])
        for _ in range(rounds):
            flow.wait_until_committed(workers[0])
            with flow.under_load(workers[0]):
                node.kill()
            node.start(server)
        node.kill()
        try:
            until("no worker shows a task of its own as running", lambda: all(w.id not in _owners(w).values() for w in workers))
        finally:
            node.start(server)
        flow.check(workers[1])


def of_java_worker(node: Node) -> None:
    settings = {"exactly.once.source.support": "enabled", "session.timeout.ms": "6000", "scheduled.rebalance.max.delay.ms": "0"}
    with Worker(node, "kill-java", settings) as worker:
        worker.start("kafka")
        flow = Flow(node, "kill-java", worker)
        with flow.under_load(worker):
            worker.kill()
        worker.start("kafka")
        flow.check(worker)


def of_sink(node: Node) -> None:
    """The broker of this lane keeps a silent consumer for longer than a check waits."""
    lines, copy = node.directory / "heir.in", node.directory / "heir.out"
    append(lines, range(10))
    with _workers(node, "heir", 2) as workers:
        workers[0].configure("heir-in", source(lines, "heir"))
        workers[0].configure("heir-out", sink("heir", copy))
        wait_for_copy(copy, lines.read_text())
        until("both tasks run", lambda: len(_owners(workers[0])) == 2)
        owner = _owners(workers[0])["heir-out"]
        next(worker for worker in workers if worker.id == owner).kill()
        killed_at = time.monotonic()
        append(lines, range(10, 20))
        until("the copy has all lines", lambda: set(copy.read_text().split()) == set(lines.read_text().split()))
        print(f"     the sink wrote again {time.monotonic() - killed_at:.1f} s after the kill")


def frozen_leader(node: Node) -> None:
    with Worker(node, "frozen", SHORTEST_SESSION) as leader, Worker(node, "frozen") as heir:
        leader.start()
        flow = Flow(node, "frozen", leader)
        leader.wait_for("frozen", "RUNNING", "RUNNING")
        heir.start()
        with flow.under_load(heir):
            leader.running().send_signal(signal.SIGSTOP)
        until("the task has moved", lambda: _owners(heir) == {"frozen": heir.id})
        with flow.under_load(heir):
            leader.running().send_signal(signal.SIGCONT)
        flow.check(heir)
        until("the former leader forwards", lambda: leader.call("PUT", "/connectors/frozen/pause").status == 202)
        heir.wait_for("frozen", "PAUSED", "PAUSED")


def takeover(node: Node) -> None:
    """The logs show when each task came to a worker and left it."""
    file = node.directory / "three.in"
    file.touch()
    with _workers(node, "three", 3, SHORT_SESSION) as workers:
        victim, witness = workers[:2]
        even = sorted(2 * [worker.id for worker in workers])
        for number in range(6):
            workers[number % 3].configure(f"c{number}", source(file, "three"))
        until("each worker has two tasks", lambda: sorted(_owners(witness).values()) == even)
        lost = sorted(name for name, owner in _owners(witness).items() if owner == victim.id)
        seen = len(_moves(workers))

        victim.kill()
        killed_at = time.monotonic()
        until("all tasks run elsewhere", lambda: sum(owner != victim.id for owner in _owners(witness).values()) == 6)
        print(f"     tasks ran again {time.monotonic() - killed_at:.1f} s after the kill; the session timeout is {SESSION_TIMEOUT_S} s")
        assert sorted(_moves(workers)[seen:]) == [(name, CAME) for name in lost], _moves(workers)

        victim.start()
        until("each worker has two tasks again", lambda: sorted(_owners(witness).values()) == even)
        moves = sorted(_moves(workers)[seen + len(lost):], key=lambda move: move[0])
        moved = sorted({name for name, _ in moves})
        assert len(moved) == 2 and moves == [(name, event) for name in moved for event in (LEFT, CAME)], _moves(workers)
        for worker in workers:
            assert all(worker.call("POST", f"/connectors/c{number}/tasks/0/restart").status == 204 for number in range(6))


@contextlib.contextmanager
def _workers(node: Node, name: str, count: int, settings: Settings = SHORTEST_SESSION) -> Iterator[list[Worker]]:
    """Starts workers. The first one leads."""
    with contextlib.ExitStack() as stack:
        workers = [stack.enter_context(Worker(node, name, settings)) for _ in range(count)]
        for worker in workers:
            worker.start()
        yield workers


def _moves(workers: list[Worker]) -> list[tuple[str, str]]:
    """Returns connector and event of all moves of tasks, in the order of time."""
    lines = sorted(line for worker in workers for line in worker.log.read_text().splitlines())
    return re.findall(rf"task-(\w+)-0 ({CAME}|{LEFT}) this worker", "\n".join(lines))


def _owners(worker: Worker) -> dict[str, str]:
    """Returns the worker of each connector's running task."""
    connectors = worker.call("GET", "/connectors?expand=status").body
    return {name: task["worker_id"] for name, parts in connectors.items() for task in parts["status"]["tasks"]
            if task["state"] == "RUNNING"}
