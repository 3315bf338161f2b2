"""Heavy clients on threads, and the count of the work that a broker has done for them."""
import contextlib
import socket
import threading
import time
from collections.abc import Callable, Generator, Iterator, Sequence

from ..background import on_threads
from ..servers import Node
from ..waiting import until
from .requests import connect

# A client yields the amount of work that each of its steps has finished.
Steps = Generator[float]
RETRY_PAUSE_S = 0.2
# The sockets' buffers hold more requests than a broker serves in this time.
REFILL_PAUSE_S = 0.01


class Progress:
    def __init__(self, clients: int) -> None:
        self.amounts = [0.0] * clients
        self.errors: list[str] = []

    def wait_for_first(self) -> None:
        until("the load is served", lambda: any(self.amounts), lambda: self.errors[:1], within_s=60)

    def rate_during(self, wait: Callable[[], object]) -> float:
        before = sum(self.amounts)
        began = time.monotonic()
        wait()
        return (sum(self.amounts) - before) / (time.monotonic() - began)


@contextlib.contextmanager
def running(count: int, client: Callable[[int], Steps]) -> Iterator[Progress]:
    """Runs numbered clients during a block. A client that fails begins again, so that the load outlasts a fencing."""
    progress = Progress(count)

    def work(number: int, done: threading.Event) -> None:
        while not done.is_set():
            try:
                with contextlib.closing(client(number)) as steps:
                    while not done.is_set():
                        progress.amounts[number] += next(steps)
            except (AssertionError, OSError) as error:
                progress.errors.append(repr(error))
                done.wait(RETRY_PAUSE_S)
        if not progress.amounts[number]:
            progress.errors.append(f"client {number} was never served")

    with on_threads(count, work):
        yield progress


def flood(node: Node, topic: str, frames: Sequence[bytes], amount: float) -> Steps:
    """Keeps one connection full of each produce request. Each acknowledgement counts as `amount`."""
    with contextlib.ExitStack() as ending:
        pipelines = [ProducePipeline(ending.enter_context(connect(node.host, node.port)), topic, frame) for frame in frames]
        while True:
            yield amount * sum(pipeline.refill() for pipeline in pipelines)
            time.sleep(REFILL_PAUSE_S)


class ProducePipeline:
    """Repeats a request of version 8 for one partition. All its successful responses have one size, so they are checked in bulk."""

    def __init__(self, connection: socket.socket, topic: str, frame: bytes) -> None:
        connection.setblocking(False)
        self.connection = connection
        self.frames = memoryview(frame * (1 + (1 << 20) // len(frame)))
        self.position = 0
        self.received = b""
        self.code_at = 23 + len(topic)
        self.response_size = 58 + len(topic)

    def refill(self) -> int:
        """Returns the number of new acknowledgements."""
        with contextlib.suppress(BlockingIOError):
            self.position = (self.position + self.connection.send(self.frames[self.position:])) % len(self.frames)
        with contextlib.suppress(BlockingIOError):
            self.received += self.connection.recv(1 << 20)
        count = len(self.received) // self.response_size
        codes = self.received[self.code_at::self.response_size].lstrip(b"\0")
        assert not codes, f"Produce has the error {codes[0]}"
        self.received = self.received[count * self.response_size:]
        return count
