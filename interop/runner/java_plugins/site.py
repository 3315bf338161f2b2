"""A worker with Java plug-ins, the folders of these plug-ins, and what the checks read from topics."""
import json
import pathlib
import shutil
import zipfile
from typing import Any, NamedTuple

from .. import cache, processes
from ..connect.worker import Settings, Worker
from ..servers import Node
from ..waiting import until

SAMPLES = cache.INTEROP / "lanes" / "plugins"
SERVICES = {
    "org.apache.kafka.connect.source.SourceConnector": ["Samples$Numbers", "Probe$In"],
    "org.apache.kafka.connect.sink.SinkConnector": ["Probe$Out"],
    "org.apache.kafka.connect.transforms.Transformation": ["Samples$Suffix", "Probe$Step"],
    "org.apache.kafka.connect.transforms.predicates.Predicate": ["Samples$IsShort"],
    "org.apache.kafka.connect.storage.Converter": ["Samples$Backwards"],
    "org.apache.kafka.common.config.provider.ConfigProvider": ["Samples$Safe", "Probe$Logins"],
}
NUMBERS = "samples.Samples$Numbers"
IN_JAVA = {"connector.runtime": "java"}
QUICK_RESTARTS = {"errors.restart.backoff.ms": "100", "errors.restart.backoff.max.ms": "500"}
JSON = "org.apache.kafka.connect.json.JsonConverter"


class Record(NamedTuple):
    topic: str
    key: str | None
    value: str | None
    headers: list[list[str | None]]


class JavaWorker(Worker):
    """Only its environment tells it where Kafka's jars are, so its properties file is one that Apache's worker takes too."""

    def __init__(self, node: Node, name: str, settings: Settings | None = None, *plugins: pathlib.Path) -> None:
        self.folder = node.directory / name
        home = self.folder / "kafka"
        if not home.exists():
            home.mkdir(parents=True)
            (home / "libs").symlink_to(jars("connect"))
        paths = ",".join(map(str, [*plugins, samples(), *jars("connect").glob("connect-file-*.jar")]))
        super().__init__(node, name, {"plugin.path": paths} | (settings or {}))
        self.environment |= {"KAFKA_HOME": str(home), "XDG_CACHE_HOME": str(self.folder), "KAFKA_HEAP_OPTS": "-Xmx256m",
                             "KAFKA_OPTS": " ".join([*cache.QUICK_START, "-Duser.timezone=UTC"])}

    def jvm(self) -> int | None:
        """Returns the process id of the worker's JVM."""
        for thread in pathlib.Path(f"/proc/{self.running().pid}/task").iterdir():
            for child in _text(thread / "children").split():
                if is_alive(int(child)):
                    return int(child)
        return None

    def running_jvm(self) -> int:
        pid = self.jvm()
        assert pid, "no JVM runs"
        return pid

    def put(self, name: str, settings: Settings) -> Any:
        return self.call("PUT", f"/connectors/{name}/config", json.dumps(settings))

    def delete(self, *names: str) -> None:
        for name in names:
            assert self.call("DELETE", f"/connectors/{name}").status == 204

    def wait_for_log(self, text: str) -> None:
        until(f"the log has {text!r}", lambda: text in self.log.read_text(), pause_s=0.2)


def jars(kind: str) -> pathlib.Path:
    return pathlib.Path(cache.jars(kind)).parent


def samples() -> pathlib.Path:
    """Returns a folder for `plugin.path` with the plug-ins of `lanes/plugins`."""
    classes = pathlib.Path(cache.classes(SAMPLES, "connect").rpartition(":")[2])

    def pack(partial: pathlib.Path) -> None:
        partial.mkdir()
        with zipfile.ZipFile(partial / "samples.jar", "w") as jar:
            for file in classes.rglob("*.class"):
                jar.write(file, file.relative_to(classes))
            for interface, names in SERVICES.items():
                jar.writestr(f"META-INF/services/{interface}", "".join(f"samples.{name}\n" for name in names))

    return pathlib.Path(cache.prepared(f"plugin-{classes.name}", pack))


def plugin(kind: str, *patterns: str) -> pathlib.Path:
    """Returns a folder for `plugin.path` with those jars of a file in `kafka/` whose names match."""
    source = jars(kind)

    def copy(partial: pathlib.Path) -> None:
        (partial / kind).mkdir(parents=True)
        for jar in (jar for pattern in patterns for jar in source.glob(pattern)):
            shutil.copy(jar, partial / kind)

    return pathlib.Path(cache.prepared(f"plugin-{source.name}", copy))


def is_alive(pid: int) -> bool:
    return _text(pathlib.Path(f"/proc/{pid}/stat")).rpartition(")")[2].split()[:1] not in ([], ["Z"])


def numbers(topic: str, end: int, settings: Settings | None = None) -> Settings:
    return {"connector.class": NUMBERS, "topic": topic, "end": str(end)} | QUICK_RESTARTS | (settings or {})


def records(node: Node, prefix: str) -> list[Record]:
    """Returns the committed records of all topics whose names begin with `prefix`."""
    program = cache.python_program("librdkafka", cache.INTEROP / "lanes" / "databases" / "topics.py")
    return [Record(*json.loads(line)) for line in processes.output([*program, node.address, prefix]).splitlines()]


def wait_for_values(node: Node, topic: str, count: int) -> list[str | None]:
    values: list[str | None] = []

    def is_complete() -> bool:
        values[:] = [record.value for record in records(node, topic) if record.topic == topic]
        return len(values) >= count

    until(f"{topic} has {count} records", is_complete, lambda: len(values), pause_s=0.5)
    return values


def _text(file: pathlib.Path) -> str:
    try:
        return file.read_text()
    except OSError:
        return ""
