"""The catalog of SeaweedFS, behind a proxy that lets botocore check each signature, as S3 Tables would."""
import contextlib
import http.client
import http.server
import json
import pathlib
import re
import sys
import urllib.parse
from collections.abc import Iterator

from .. import cache, processes
from ..background import listening
from ..tier import stores
from ..waiting import until
from .site import running

TABLE_BUCKET = "tables"
SERVICE = "s3tables"
WAREHOUSE = f"arn:aws:s3tables:{stores.REGION}:123456789012:bucket/{TABLE_BUCKET}"
PREFIX = urllib.parse.quote(WAREHOUSE, safe="")


class _Proxy(http.server.BaseHTTPRequestHandler):
    catalog_port = 0

    def _is_signed(self, body: bytes) -> bool:
        given = re.search(r"SignedHeaders=(.*), Signature=(.*)", self.headers.get("authorization", ""))
        if not given:
            return False
        botocore = sys.modules["botocore"]
        headers = {name: self.headers[name] for name in given[1].split(";") if name != "x-amz-content-sha256"}
        request = botocore.awsrequest.AWSRequest(self.command, f"http://{self.headers['host']}{self.path}", headers, body)
        request.context["timestamp"] = self.headers["x-amz-date"]
        signer = botocore.auth.SigV4Auth(botocore.credentials.Credentials(stores.ACCESS_KEY, stores.SECRET_KEY), SERVICE, stores.REGION)
        request.headers["x-amz-content-sha256"] = signer.payload(request)
        return bool(given[2] == signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request))

    def _response(self, body: bytes) -> tuple[int, bytes]:
        if not self._is_signed(body):
            return 403, b'{"error": {"message": "The signature does not match."}}'
        if self.path.startswith("/v1/config"):
            return 200, json.dumps({"defaults": {"prefix": PREFIX}, "overrides": {}}).encode()
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.catalog_port, timeout=60)) as catalog:
            catalog.request(self.command, self.path.replace(PREFIX, TABLE_BUCKET), body, {"Content-Type": "application/json"})
            response = catalog.getresponse()
            return response.status, response.read()

    def do_GET(self) -> None:
        """Passes a request on if its signature is right."""
        status, body = self._response(self.rfile.read(int(self.headers.get("content-length", 0))))
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        """Does the same as for GET."""
        self.do_GET()


@contextlib.contextmanager
def _proxy(catalog_port: int) -> Iterator[str]:
    cache.python_module("botocore", "botocore==1.45.*")
    for name in "auth", "awsrequest", "credentials":
        __import__(f"botocore.{name}")
    with listening(type("Proxy", (_Proxy,), {"catalog_port": catalog_port})) as address:
        yield f"http://{address}"


@processes.scope()
def run(folder: pathlib.Path) -> None:
    """An upsert table gets columns and merges, and a wrong key stops the table with the remedy."""
    store = stores.Seaweed(folder / "seaweed", has_catalog=True)
    status, text = store.request("PUT", "/buckets", json.dumps({"name": TABLE_BUCKET}).encode(), service=SERVICE)
    assert status == 200, text
    with _proxy(store.catalog_port) as url:
        settings = {"ottla.lake.catalog.uri": url, "ottla.lake.catalog.warehouse": WAREHOUSE, "ottla.lake.listeners": "", "ottla.lake.location": "",
                    "ottla.lake.catalog.rest.sigv4-enabled": "true", "ottla.lake.catalog.rest.signing-name": SERVICE}
        _upserts(folder / "right", store, settings)
        with running(folder / "wrong", store=store, settings=settings | {"ottla.lake.s3.secret.access.key": "wrong"}) as site:
            site.create("refused")
            until("the table stops", lambda: "check the keys of ottla.lake.s3" in site.report("refused"), lambda: site.report("refused"), pause_s=0.25)


def _upserts(folder: pathlib.Path, store: stores.Seaweed, settings: dict[str, str]) -> None:
    with running(folder, store=store, settings=settings) as site:
        site.create("signed", "cleanup.policy=compact", ".partition.by=bucket(2, id)")
        newest: dict[int, int] = {}
        for step in range(20):
            keys = [(step * 3 + number) % 25 for number in range(5)]
            site.send("signed", [(str(key), json.dumps({"id": key, "step": step, f"f{step // 5}": {"a": [1]}})) for key in keys])
            newest.update(dict.fromkeys(keys, step))
            site.wait("signed")
        status, text = store.request("GET", f"/v1/{TABLE_BUCKET}/namespaces/kafka/tables/signed", port=store.catalog_port)
        assert status == 200, text
        rows = site.readers.rows(json.loads(text)["metadata-location"])
        assert sorted((row["id"], row["step"]) for row in rows) == sorted(newest.items()), rows
        assert "maintenance fails" not in site.report("signed"), site.report("signed")
