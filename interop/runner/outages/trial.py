"""One outage at one server. Each kind of client runs through it, and a second one of each kind starts in the middle of it."""
import collections
import time
from concurrent.futures import ThreadPoolExecutor

from .. import processes
from ..network import Network
from ..nodes import Cluster
from ..waiting import PATIENCE_S, until
from .clients import LIMIT_S, OutageClient, factories, launch_java
from .faults import Outage
from .scene import OutageScene
from .table import RUNS, STARTS, Column, Outcome

# Clients start when the session of a silent broker has ended, and an informed cluster has had three more seconds.
STARTS_AFTER_S = 14
# Running clients begin steps for this long.
RUNS_FOR_S = 24
PAUSE_S = 1
RETRY_PAUSE_S = 0.2


class TimedClient:
    """Gives a client its steps, and notes how they went. A step that fails is repeated, as an application would do it."""

    def __init__(self, client: OutageClient, threads: ThreadPoolExecutor) -> None:
        self.client = client
        self.threads = threads
        self.attempts = 0
        self.acknowledged: list[str] = []
        self.longest_s = 0.0
        self.error: str | None = None

    def warm_up(self) -> None:
        """Starts the client and waits for its first step, before the outage."""
        self.client.start()
        assert self._step(PATIENCE_S), f"{self.client.name} does not work before the outage: {self.error}"
        self.longest_s = 0

    def run_through(self) -> None:
        end = time.monotonic() + RUNS_FOR_S
        while time.monotonic() < end and self._step(LIMIT_S):
            time.sleep(PAUSE_S)

    def start_late(self) -> None:
        time.sleep(STARTS_AFTER_S)
        self.client.start()
        self._step(LIMIT_S)

    def outcome(self, stored: collections.Counter[str]) -> Outcome:
        lost = sum(max(0, self.client.records - stored[token]) for token in self.acknowledged)
        return Outcome(round(self.longest_s, 2), lost, self.error)

    def _step(self, limit_s: float) -> bool:
        began = time.monotonic()
        self.error = "no response"
        while (left_s := began + limit_s - time.monotonic()) > 0:
            self.attempts += 1
            token = f"{self.client.name}-{self.attempts}"
            try:
                error = self.threads.submit(self.client.step, token).exception(left_s)
            except TimeoutError:
                break
            if error is None:
                self.acknowledged.append(token)
                self.longest_s = max(self.longest_s, time.monotonic() - began)
                self.error = None
                return True
            self.error = repr(error)[:300]
            time.sleep(RETRY_PAUSE_S)
        return False


def measure(cluster: Cluster, network: Network, outage: Outage) -> Column:
    """Returns how each client has fared. Afterwards the cluster is whole again."""
    scene = OutageScene(cluster, outage)
    # Each client needs a thread for its step, and one that waits for it. The pool starts only the threads that are needed.
    with ThreadPoolExecutor(max_workers=1000) as threads:
        with processes.scope():
            kinds = factories(launch_java(scene))
            clients = {f"{kind}, {mode}": TimedClient(create(scene, f"{scene.label}-{number}-{mode}"), threads)
                       for number, (kind, create) in enumerate(kinds.items()) for mode in (RUNS, STARTS)}
            running = [client for row, client in clients.items() if row.endswith(RUNS)]
            list(threads.map(TimedClient.warm_up, running))
            _restore_leaders(cluster)
            outage.begin(cluster, network)
            list(threads.map(lambda client: client.run_through() if client in running else client.start_late(), clients.values()))
        outage.end(cluster, network)
    for timed in clients.values():
        timed.client.close()
    stored = collections.Counter(scene.stored_values())
    return {row: client.outcome(stored) for row, client in clients.items()}


def _restore_leaders(cluster: Cluster) -> None:
    """Waits until every partition is whole and has its preferred leader, which an earlier outage or a busy machine may have changed."""
    def misplaced() -> list[str]:
        lines = cluster.tool("topics", "--describe").splitlines()
        return [line for line in lines if "Leader: " in line and line.split("Leader: ")[1][0] != line.split("Replicas: ")[1][0]]

    cluster.wait_until_whole()
    if misplaced():
        cluster.attempt("leader-election", "--election-type", "preferred", "--all-topic-partitions")
        until("the preferred replicas lead", lambda: not misplaced(), misplaced)
