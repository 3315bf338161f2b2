"""MinIO with a key for encryption, and the settings of a sink that writes to it."""
import base64
import html
import urllib.parse

from ..connect.worker import Settings
from ..servers import Node
from ..sinks.topics import SinkWorker
from ..tier.stores import ACCESS_KEY, BUCKET, REGION, SECRET_KEY, Minio

S3_SINK = "io.confluent.connect.s3.S3SinkConnector"
PARTITIONERS = "io.confluent.connect.storage.partitioner."
FORMATS = {
    "JsonFormat": "io.confluent.connect.s3.format.json.JsonFormat",
    "AvroFormat": "io.confluent.connect.s3.format.avro.AvroFormat",
    "ParquetFormat": "io.confluent.connect.s3.format.parquet.ParquetFormat",
    "ByteArrayFormat": "io.confluent.connect.s3.format.bytearray.ByteArrayFormat",
}


class Bucket(Minio):
    """The bucket of all checks. Each connector has its name as `topics.dir`."""

    def _command(self) -> tuple[list[str], dict[str, str]]:
        command, variables = super()._command()
        return command, variables | {"MINIO_KMS_SECRET_KEY": "lane:" + base64.b64encode(bytes(range(32))).decode()}

    def settings(self, name: str, kind: str = "JsonFormat", port: int | None = None) -> Settings:
        """Endpoint and keys are always set."""
        return {"store.url": f"http://127.0.0.1:{port or self.port}", "s3.bucket.name": BUCKET, "s3.region": REGION,
                "aws.access.key.id": ACCESS_KEY, "aws.secret.access.key": SECRET_KEY, "topics.dir": name,
                "storage.class": "io.confluent.connect.s3.storage.S3Storage", "format.class": FORMATS[kind]}

    def objects(self, name: str) -> dict[str, bytes]:
        """Returns the objects of a connector by their names below its directory."""
        keys = map(html.unescape, self.all_keys(f"{name}/"))
        return {key.removeprefix(f"{name}/"): self.get(urllib.parse.quote(key)) for key in keys}

    def encryption(self, key: str) -> str | None:
        """Returns the algorithm with which the server has encrypted an object."""
        listing = self._checked("GET", f"/{BUCKET}", query=f"list-type=2&metadata=true&prefix={urllib.parse.quote(key, safe='')}")
        return next((name for name in ("AES256", "aws:kms") if name.encode() in listing), None)


def worker(node: Node, name: str, settings: Settings | None = None) -> SinkWorker:
    made = SinkWorker(node, name, settings)
    made.environment |= {"AWS_EC2_METADATA_DISABLED": "true", "TMPDIR": str(node.directory)}
    return made
