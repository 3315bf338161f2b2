"""The calls that plug-ins get from Apache's worker and from Ottla's, from their start to the worker's stop."""
import difflib
import os
import signal

from ..servers import Node
from ..waiting import until
from .site import JavaWorker

# Commits by time would fall between other calls by chance.
WORKER = {"offset.flush.interval.ms": "3600000", "config.providers": "logins", "config.providers.logins.class": "samples.Probe$Logins"}
LOGIN = {"user": "${logins:database:user}", "password": "${logins:database:password}"}
SOURCE = LOGIN | {"connector.class": "samples.Probe$In", "transforms": "s", "transforms.s.type": "samples.Probe$Step"}
SINK = LOGIN | {"connector.class": "samples.Probe$Out", "errors.restart.max": "0"}


class Story:
    def __init__(self, worker: JavaWorker, kind: str) -> None:
        self.worker = worker
        self.topic = f"probe-{kind}"
        self.source = f"{kind}-in"
        self.sink = f"{kind}-out"
        self.calls = worker.folder / "calls"
        self.calls.touch()
        worker.environment["PROBE"] = str(worker.folder)

    def order(self, file: str, text: object) -> None:
        (self.worker.folder / file).write_text(str(text))

    def wait_for(self, call: str, count: int = 1) -> None:
        until(f"{call} is called", lambda: self.calls.read_text().count(call) >= count, self.calls.read_text)

    def change(self, method: str, name: str, path: str, *states: str) -> None:
        until(f"{path} of {name} is accepted", lambda: 200 <= self.worker.call(method, f"/connectors/{name}{path}").status < 300, pause_s=0.5)
        self.worker.wait_for(name, *states)

    def start(self) -> None:
        for name, config in ((self.source, SOURCE | {"topic": self.topic}), (self.sink, SINK | {"topics": self.topic})):
            self.worker.configure(name, config)
            self.worker.wait_for(name, "RUNNING", "RUNNING")
        self.order("end", 1)
        self.wait_for("put 0")

    def pause(self) -> None:
        for name in (self.source, self.sink):
            self.change("PUT", name, "/pause", "PAUSED", "PAUSED")
            self.change("PUT", name, "/resume", "RUNNING", "RUNNING")
        self.order("end", 2)
        self.wait_for("put 1")

    def fail(self, name: str, call: str, number: int) -> None:
        self.order("fail", call)
        self.order("end", number + 1)
        self.worker.wait_for(name, "RUNNING", "FAILED")
        self.order("fail", "")
        self.change("POST", name, "/tasks/0/restart", "RUNNING", "RUNNING")
        self.wait_for(f"put {number}", 2 if call == "put" else 1)

    def change_login(self) -> None:
        self.change("PUT", self.source, "/pause", "PAUSED", "PAUSED")
        self.order("login", "new")
        self.change("PUT", self.source, "/resume", "RUNNING", "RUNNING")
        self.wait_for("InTask 3 start")

    def delete(self) -> None:
        self.change("DELETE", self.sink, "")
        self.wait_for("OutTask 2 stop")

    def reset(self) -> None:
        self.change("PUT", self.source, "/stop", "STOPPED")
        self.wait_for("InTask 3 stop")
        self.order("end", 1)
        self.change("DELETE", self.source, "/offsets", "STOPPED")
        self.change("PUT", self.source, "/resume", "RUNNING", "RUNNING")
        self.wait_for("commitRecord 0", 2)

    def stop_service(self) -> None:
        """As systemd does, it signals every process."""
        if jvm := self.worker.jvm():
            os.kill(jvm, signal.SIGTERM)
        self.worker.stop()


def calls_under(kind: str, node: Node) -> list[str]:
    """Returns the calls of each class in their order. Different classes run in different threads."""
    with JavaWorker(node, f"probe-{kind}", WORKER) as worker:
        story = Story(worker, kind)
        node.create_topic(story.topic, 1)
        worker.start(kind)
        story.start()
        story.pause()
        story.fail(story.source, "apply", 2)
        story.fail(story.sink, "put", 3)
        story.delete()
        story.change_login()
        story.reset()
        story.stop_service()
    return sorted(story.calls.read_text().splitlines(), key=lambda line: line.split()[0])


def compare(node: Node) -> None:
    apache = calls_under("kafka", node)
    # The manual names this difference: the resume of a STOPPED connector makes a new instance.
    ours = [line.replace("In 4 ", "In 2 ") for line in calls_under("ottla", node) if line != "In 4 initialize"]
    assert ours == apache, "\n".join(difflib.unified_diff(apache, ours, "Apache", "Ottla", lineterm=""))
