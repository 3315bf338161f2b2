"""An HTTP service on loopback whose responses a check decides."""
import http.client
import http.server
import ssl
import threading
from collections.abc import Callable
from typing import NamedTuple, Self

from ..servers import free_ports
from ..waiting import PATIENCE_S


class Request(NamedTuple):
    method: str
    target: str
    headers: dict[str, str]
    body: bytes


class Response(NamedTuple):
    status: int
    body: bytes = b""


# None closes the connection without a response.
Script = Callable[[Request], Response | None]


class Service:
    """It listens within a `with` block. Before that, its port refuses connections."""

    def __init__(self, script: Script, tls: ssl.SSLContext | None = None) -> None:
        (self.port,) = free_ports(1)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"
        self.script, self.tls = script, tls

    def __enter__(self) -> Self:
        self.server = _Server(("127.0.0.1", self.port), _Handler)
        self.server.script = self.script
        if self.tls:
            self.server.socket = self.tls.wrap_socket(self.server.socket, server_side=True)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.server.shutdown()
        self.server.server_close()


def forward(port: int, request: Request) -> Response:
    """Passes a request on to another server on loopback."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)
    try:
        connection.request(request.method, request.target, request.body, request.headers)
        response = connection.getresponse()
        return Response(response.status, response.read())
    finally:
        connection.close()


class _Server(http.server.ThreadingHTTPServer):
    script: Script
    request_queue_size = 128

    def handle_error(self, *_: object) -> None:
        """A killed worker breaks its connections, which is no news."""


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: _Server

    def respond(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        response = self.server.script(Request(self.command, self.path, dict(self.headers), body)) if len(body) == length else None
        if response is None:
            self.close_connection = True
            return
        self.send_response(response.status)
        self.send_header("Content-Length", str(len(response.body)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(response.body)

    do_GET = do_HEAD = do_POST = do_PUT = do_DELETE = respond

    def log_message(self, *_: object) -> None:
        """Requests are not logged."""
