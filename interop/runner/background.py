"""Work on threads while a block runs: repeated steps, and small servers."""
import contextlib
import socketserver
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor


@contextlib.contextmanager
def repeated(*steps: Callable[[], object], pause_s: float) -> Iterator[None]:
    """Repeats each step on a thread. An exception of a step fails the block."""
    done = threading.Event()

    def repeat(step: Callable[[], object]) -> None:
        while not done.wait(pause_s):
            step()

    with ThreadPoolExecutor(len(steps)) as threads:
        results = threads.map(repeat, steps)
        try:
            yield
        finally:
            done.set()
    list(results)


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
