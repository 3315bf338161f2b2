"""A web server on a loopback port, in a thread."""
import contextlib
import http.server
import mimetypes
from collections.abc import Callable, Iterator

from ..background import listening


@contextlib.contextmanager
def serving(content: Callable[[str], bytes | None]) -> Iterator[str]:
    """Serves what `content` returns for a path, and yields the URL."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            body = content(self.path)
            self.send_response(404 if body is None else 200)
            self.send_header("Content-Type", mimetypes.guess_type(self.path)[0] or "text/plain")
            self.send_header("Cache-Control", "max-age=3600")
            self.end_headers()
            self.wfile.write(body or b"")

        do_POST = do_GET

        def log_message(self, *_: object) -> None:
            pass

    with listening(Handler) as address:
        yield f"http://{address}"
