"""Azure Blob Storage and Google Cloud Storage on loopback."""
import base64
import email.utils
import hmac
import http.client
import http.server
import json
import pathlib
import threading
import urllib.parse

from .. import cache, processes
from ..processes import Process
from ..servers import free_ports, listens
from . import stores

AZURITE = "azurite@3.38.0"
ACCOUNT = "lane"
KEY = base64.b64encode(b"hunter2" * 8).decode()
VERSION = "2021-08-06"


class Azurite:
    """Microsoft's emulator with the container `archive`. It checks signatures."""

    def __init__(self, folder: pathlib.Path) -> None:
        folder.mkdir(parents=True)
        root = cache.prepared(f"npm-{AZURITE}", lambda partial: processes.output(
            ["npm", "install", "--silent", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", partial, AZURITE], within_s=600))
        [port] = free_ports(1)
        self.url = f"http://127.0.0.1:{port}/{ACCOUNT}"
        command = ["env", f"AZURITE_ACCOUNTS={ACCOUNT}:{KEY}", str(root / "node_modules" / ".bin" / "azurite-blob"), "--disableTelemetry",
                   "--inMemoryPersistence", "--blobHost", "127.0.0.1", "--blobPort", str(port)]
        Process(command, folder / "server.log", cwd=folder).until("Azurite listens", lambda: listens(port), pause_s=0.2)
        date = email.utils.formatdate(usegmt=True)
        path = f"/{ACCOUNT}/{stores.BUCKET}"
        signature = _signed(["PUT", *[""] * 11, f"x-ms-date:{date}", f"x-ms-version:{VERSION}", f"/{ACCOUNT}{path}", "restype:container"])
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        headers = {"x-ms-date": date, "x-ms-version": VERSION, "Authorization": f"SharedKey {ACCOUNT}:{signature}"}
        connection.request("PUT", f"{path}?restype=container", headers=headers)
        assert connection.getresponse().status == 201
        connection.close()

    @staticmethod
    def sas_token() -> str:
        """Returns a shared access signature for the blobs of the account."""
        end = "2999-01-01T00:00:00Z"
        signature = _signed([ACCOUNT, "rwdlc", "b", "co", "", end, "", "", VERSION, "", ""])
        return urllib.parse.urlencode({"sv": VERSION, "ss": "b", "srt": "co", "sp": "rwdlc", "se": end, "sig": signature})


def _signed(lines: list[str]) -> str:
    return base64.b64encode(hmac.digest(base64.b64decode(KEY), "\n".join(lines).encode(), "sha256")).decode()


class Google(http.server.ThreadingHTTPServer):
    """Google's tokens, its metadata service and its condition of a put, before a MinIO that serves the rest of the XML API.

    fake-gcs-server cannot stand in, because it takes no upload through that API.
    """

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(("127.0.0.1", free_ports(1)[0]), _GoogleHandler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.tokens: set[str] = set()
        self.minio = stores.Minio(folder)
        resources = [f"arn:aws:s3:::{stores.BUCKET}", f"arn:aws:s3:::{stores.BUCKET}/*"]
        policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": resources}]}
        assert self.minio.request("PUT", f"/{stores.BUCKET}", json.dumps(policy).encode(), "policy=")[0] == 204
        threading.Thread(target=self.serve_forever, daemon=True).start()


class _GoogleHandler(http.server.BaseHTTPRequestHandler):
    server: Google

    def log_message(self, *_: object) -> None:
        pass

    def _serve(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        token = self.headers.get("Authorization", "").removeprefix("Bearer ")
        if self.headers["Metadata-Flavor"]:
            return self._reply(200, {}, b'{"access_token": "of-the-instance", "expires_in": 3600}')
        if token in ("", "revoked"):
            return self._reply(401, {}, b"<Error><Code>AuthenticationRequired</Code></Error>")
        self.server.tokens.add(token)
        headers = {"Range": self.headers["Range"]} if self.headers["Range"] else {}
        headers |= {"If-None-Match": "*"} if self.headers["x-goog-if-generation-match"] == "0" else {}
        path, mark, query = self.path.partition("?")
        connection = http.client.HTTPConnection("127.0.0.1", self.server.minio.port, timeout=60)
        connection.request(self.command, urllib.parse.quote(urllib.parse.unquote(path)) + mark + query, body, headers)
        response = connection.getresponse()
        self._reply(response.status, {name: value for name, value in response.getheaders() if name != "Transfer-Encoding"}, response.read())
        return connection.close()

    def _reply(self, status: int, headers: dict[str, str], body: bytes) -> None:
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = _serve
