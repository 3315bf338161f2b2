"""Work on threads while a block runs: repeated steps, and small servers."""
import contextlib
import socketserver
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor


@contextlib.contextmanager
def on_threads(count: int, work: Callable[[int, threading.Event], None]) -> Iterator[None]:
    """Each thread gets its number, and an event that is set at the end of the block. An exception of a thread fails the block."""
    done = threading.Event()
    with ThreadPoolExecutor(count) as threads:
        results = threads.map(lambda number: work(number, done), range(count))
        try:
            yield
        finally:
            done.set()
    list(results)


def repeated(*steps: Callable[[], object], pause_s: float) -> contextlib.AbstractContextManager[None]:
    """Repeats each step on a thread."""
    def repeat(number: int, done: threading.Event) -> None:
        while not done.wait(pause_s):
            steps[number]()

    return on_threads(len(steps), repeat)


@contextlib.contextmanager
def listening(handler: type[socketserver.BaseRequestHandler]) -> Iterator[str]:
    """Serves each connection to a loopback port on a thread, and yields the address."""
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()
