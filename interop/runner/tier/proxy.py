"""An HTTP proxy before a store on this machine, which adds the faults of a network and of a busy server."""
import contextlib
import dataclasses
import http.client
import http.server
import random
import threading
import time
from collections.abc import Iterator

from ..servers import free_ports

SLOW_DOWN = b"<Error><Code>SlowDown</Code><Message>Please reduce your request rate.</Message></Error>"


@dataclasses.dataclass(frozen=True)
class Faults:
    """What happens to requests. The first three are the shares of requests that they hit."""

    dropped: float = 0
    busy: float = 0
    # The store carries the request out. The response is cut off in its body, or before its head if it has no body.
    lost: float = 0
    delay_s: float = 0


class Proxy(http.server.ThreadingHTTPServer):
    """Passes requests on with their headers, so that signatures stay valid."""

    request_queue_size = 128

    def __init__(self, store_port: int) -> None:
        [self.port] = free_ports(1)
        super().__init__(("127.0.0.1", self.port), _Exchange)
        self.store_port = store_port
        self.faults = Faults()
        self.chance = random.Random(1)
        self.hits = 0
        threading.Thread(target=self.serve_forever, daemon=True).start()

    @contextlib.contextmanager
    def having(self, faults: Faults) -> Iterator[None]:
        """Applies faults for a while."""
        self.faults, self.hits = faults, 0
        try:
            yield
        finally:
            self.faults = Faults()

    def end(self) -> None:
        """Closes the port."""
        self.shutdown()
        self.server_close()


class _Exchange(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Proxy

    def handle(self) -> None:
        # A broker that is stopped breaks its connections.
        with contextlib.suppress(ConnectionError):
            super().handle()

    def log_message(self, format: str, *args: object) -> None:
        pass

    def _pass(self) -> None:
        proxy, faults = self.server, self.server.faults
        is_dropped, is_busy, is_lost = (proxy.chance.random() < share for share in (faults.dropped, faults.busy, faults.lost))
        proxy.hits += is_dropped or is_busy or is_lost or faults.delay_s > 0
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        self.close_connection = is_dropped or is_lost
        time.sleep(faults.delay_s)
        if is_busy:
            self._respond(503, [], SLOW_DOWN)
        elif not is_dropped:
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", proxy.store_port, timeout=120)) as store:
                store.request(self.command, self.path, body, dict(self.headers))
                response = store.getresponse()
                content = response.read()
            if content or not is_lost:
                self._respond(response.status, response.getheaders(), content, len(content) // 2 if is_lost else None)

    def _respond(self, status: int, headers: list[tuple[str, str]], body: bytes, cut: int | None = None) -> None:
        passed = {name.lower(): value for name, value in headers if name.lower() not in ("connection", "transfer-encoding")}
        self.send_response_only(status)
        for name, value in ({"content-length": str(len(body))} | passed).items():
            self.send_header(name, value)
        self.end_headers()
        if sent := memoryview(b"" if self.command == "HEAD" else body)[:cut]:
            self.wfile.write(sent)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = _pass
