"""MongoDB as a process on a free port, and the jar of MongoDB's own connectors."""
import contextlib
import pathlib
import shutil
import signal
import tempfile
from collections.abc import Sequence
from typing import Any, Self

from .. import cache, processes
from ..processes import Process
from ..servers import free_ports

PACKAGE = "mongodb=8.0"
ORIGINAL = "2.0.1"


def original_plugin() -> pathlib.Path:
    """Returns a folder for `plugin.path` with `mongo-kafka-connect` and its libraries."""
    artifact = f"org.mongodb.kafka:mongo-kafka-connect:{ORIGINAL}:jar:all"
    return pathlib.Path(cache.prepared(f"plugin-mongodb-{ORIGINAL}", lambda partial: processes.output(
        ["mvn", "-q", "-B", "dependency:copy", f"-Dartifact={artifact}", f"-DoutputDirectory={partial}/mongodb"], within_s=600)))


def driver() -> Any:
    """Returns the module `pymongo`. After this call, `bson` can be imported too."""
    return cache.python_module("pymongo", "pymongo==4.21.*")


class Mongod:
    """A replica set of one member, or a standalone server. It runs during a `with` block, and `client` is connected to it."""

    def __init__(self, logs: pathlib.Path, *, replica_set: str | None = "rs", flags: Sequence[str] = ()) -> None:
        (self.port,) = free_ports(1)
        self.address = f"127.0.0.1:{self.port}"
        self.uri = f"mongodb://{self.address}"
        self.replica_set = replica_set
        self.flags = [*flags, *(["--replSet", replica_set] if replica_set else [])]
        self.log = logs / f"mongod-{self.port}.log"
        self.data = pathlib.Path(tempfile.mkdtemp(prefix="ottla-mongod-"))
        self.process: Process | None = None
        self.client: Any = self._connect()

    def __enter__(self) -> Self:
        try:
            self.start()
            # The first client has seen a server without a replica set, and would refuse sessions for a while.
            self.client.close()
            self.client = self._connect()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.client.close()
        self.kill()
        shutil.rmtree(self.data, ignore_errors=True)

    def start(self) -> None:
        """Returns when the server accepts writes."""
        command = [str(cache.conda_package(PACKAGE) / "bin" / "mongod"), "--dbpath", str(self.data), "--bind_ip", "127.0.0.1",
                   "--port", str(self.port), "--nounixsocket", "--quiet", "--wiredTigerCacheSizeGB", "0.25",
                   "--setParameter", "diagnosticDataCollectionEnabled=false", *self.flags]
        self.process = Process(command, self.log)
        self.process.until("MongoDB accepts writes", self._is_writable, pause_s=0.2)

    def stop(self) -> None:
        self._end(signal.SIGTERM)

    def kill(self) -> None:
        self._end(signal.SIGKILL)

    def _connect(self) -> Any:
        return driver().MongoClient(self.uri, directConnection=True, serverSelectionTimeoutMS=2000, connect=False)

    def _is_writable(self) -> bool:
        with contextlib.suppress(driver().errors.PyMongoError):
            hello = self.client.admin.command("hello")
            if self.replica_set and "setName" not in hello:
                self.client.admin.command("replSetInitiate", {"_id": self.replica_set, "members": [{"_id": 0, "host": self.address}]})
            return bool(hello["isWritablePrimary"])
        return False

    def _end(self, how: signal.Signals) -> None:
        if self.process:
            self.process.stop(how)
        self.process = None
