"""SeaweedFS and MinIO on this machine, without telemetry and updates, and a small S3 client that inspects them."""
import datetime
import hashlib
import hmac
import http.client
import json
import os
import pathlib
import re
import ssl
import urllib.parse

from .. import cache, processes
from ..processes import Process
from ..servers import free_ports

ACCESS_KEY, SECRET_KEY, REGION = "lane-access", "lane-secret-hunter2", "us-east-1"
BUCKET = "archive"


class Store:
    """A running server with the bucket `archive`."""

    name = ""
    host = "127.0.0.1"

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        (folder / "data").mkdir(parents=True)
        [self.port] = free_ports(1)
        self.url = f"http://{self.host}:{self.port}"
        self.start()

    def start(self) -> None:
        command, variables = self._command()
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder)} | variables
        self.process = Process(command, self.folder / "server.log", cwd=self.folder, env=environment)
        self.process.until(f"{self.name} takes objects", self._is_ready, pause_s=0.2)

    def _command(self) -> tuple[list[str], dict[str, str]]:
        raise NotImplementedError

    def _connection(self, port: int) -> http.client.HTTPConnection:
        return http.client.HTTPConnection(self.host, port, timeout=60)

    def _is_ready(self) -> bool:
        try:
            self.request("PUT", f"/{BUCKET}")
            return self.request("PUT", f"/{BUCKET}/ready", b"x")[0] == 200 and self.request("DELETE", f"/{BUCKET}/ready")[0] == 204
        except OSError:
            return False

    def keys(self, prefix: str) -> list[str]:
        """Like `all_keys`, without the objects that a cluster saves for its restore."""
        return [key for key in self.all_keys(prefix) if "ottla/" not in key]

    def all_keys(self, prefix: str) -> list[str]:
        """Returns the names of the objects with a prefix."""
        keys, page = [], ""
        while True:
            listing = self._checked("GET", f"/{BUCKET}", query=f"{page}list-type=2&prefix={urllib.parse.quote(prefix, safe='')}").decode()
            keys += re.findall("<Key>([^<]*[^/])</Key>", listing)
            if not (token := re.search("<NextContinuationToken>([^<]+)<", listing)):
                return sorted(keys)
            page = f"continuation-token={urllib.parse.quote(token[1], safe='')}&"

    def get(self, key: str) -> bytes:
        """Returns an object."""
        return self._checked("GET", f"/{BUCKET}/{key}")

    def put(self, key: str, body: bytes) -> None:
        """Writes an object."""
        self._checked("PUT", f"/{BUCKET}/{key}", body)

    def _checked(self, method: str, path: str, body: bytes = b"", query: str = "") -> bytes:
        status, response = self.request(method, path, body, query)
        assert status == 200, f"{method} {path}: {status} {response[:300]!r}"
        return response

    def request(self, method: str, path: str, body: bytes = b"", query: str = "", *, service: str = "s3", port: int = 0) -> tuple[int, bytes]:
        """Sends a request with a signature of version 4, and returns status and body."""
        port = port or self.port
        now = datetime.datetime.now(datetime.UTC).strftime("%Y%m%dT%H%M%SZ")
        digest = hashlib.sha256(body).hexdigest()
        headers = {"host": f"{self.host}:{port}", "x-amz-content-sha256": digest, "x-amz-date": now}
        canonical = "\n".join([method, path, query, *(f"{name}:{value}" for name, value in headers.items()), "", ";".join(headers), digest])
        scope = f"{now[:8]}/{REGION}/{service}/aws4_request"
        key = f"AWS4{SECRET_KEY}".encode()
        for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"]:
            key = hmac.digest(key, part.encode(), "sha256")
        signature = f"AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/{scope}, SignedHeaders={';'.join(headers)}, Signature={key.hex()}"
        connection = self._connection(port)
        try:
            connection.request(method, f"{path}?{query}" if query else path, body, headers | {"authorization": signature})
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()


class Minio(Store):
    """MinIO."""

    name = "MinIO"

    def _command(self) -> tuple[list[str], dict[str, str]]:
        program = cache.conda_package("minio-server=2025.01.20.14.49.07") / "bin" / "minio"
        variables = {"MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CALLHOME_ENABLE": "off", "MINIO_CI_CD": "on",
                     "MINIO_ROOT_USER": ACCESS_KEY, "MINIO_ROOT_PASSWORD": SECRET_KEY}
        return [str(program), "server", "--quiet", "--address", f"{self.host}:{self.port}", "data"], variables


class SecureMinio(Minio):
    """MinIO with HTTPS. Its certificate is for 127.0.0.1, and signed by the private authority in the file `authority`."""

    def _command(self) -> tuple[list[str], dict[str, str]]:
        certificates = self.folder / "certificates"
        certificates.mkdir()
        self.authority = self.folder / "authority.pem"
        key = self.folder / "authority.key"
        make = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        processes.output([*make, "-subj", "/CN=authority", "-keyout", key, "-out", self.authority])
        processes.output([*make, "-subj", "/CN=store", "-keyout", certificates / "private.key", "-out", certificates / "public.crt",
                          "-CA", self.authority, "-CAkey", key, "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"])
        command, variables = super()._command()
        return [*command[:-1], "--certs-dir", str(certificates), command[-1]], variables

    def _connection(self, port: int) -> http.client.HTTPConnection:
        context = ssl.create_default_context(cafile=self.authority)
        # The authority has no key usage.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        return http.client.HTTPSConnection("127.0.0.1", port, timeout=60, context=context)


class Seaweed(Store):
    """SeaweedFS."""

    name = "SeaweedFS"

    def __init__(self, folder: pathlib.Path, *, has_catalog: bool = False) -> None:
        self.catalog_port = free_ports(1)[0] if has_catalog else 0
        super().__init__(folder)

    def _command(self) -> tuple[list[str], dict[str, str]]:
        program = cache.conda_package("seaweedfs=4.18") / "bin" / "weed"
        identity = {"name": "lane", "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}], "actions": ["Admin"]}
        (self.folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
        names = ["master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc", "s3.port.grpc"]
        ports = [f"-{name}={port}" for name, port in zip(names, free_ports(len(names)), strict=True)]
        return [str(program), "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-dir=data", "-filer", "-s3",
                f"-s3.port={self.port}", f"-s3.port.iceberg={self.catalog_port}", "-s3.config=s3.json", "-master.volumeSizeLimitMB=1024", "-volume.max=64",
                "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock", *ports], {}


def settings(port: int, prefix: str) -> dict[str, str]:
    """Returns a broker's settings for the store, or for a proxy before it. Endpoint and keys are always set."""
    return {
        "rsm.config.storage.s3.bucket.name": BUCKET,
        "rsm.config.storage.s3.region": REGION,
        "rsm.config.storage.s3.endpoint.url": f"http://127.0.0.1:{port}",
        "rsm.config.storage.aws.access.key.id": ACCESS_KEY,
        "rsm.config.storage.aws.secret.access.key": SECRET_KEY,
        "rsm.config.key.prefix": prefix,
    }
