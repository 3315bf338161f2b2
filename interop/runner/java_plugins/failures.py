"""Each way in which a task, the JVM or the worker can fail."""
import os
import random
import signal

from .. import cache
from ..connect.worker import append, source
from ..servers import Node, write_properties
from ..waiting import until
from .site import IN_JAVA, QUICK_RESTARTS, JavaWorker, is_alive, jars, numbers, records, wait_for_values

ENDLESS = 10**9
# The oldest Java on which a worker runs plug-ins.
OLDEST_JDK = "openjdk=17"


def of_tasks(node: Node) -> None:
    with JavaWorker(node, "faults", {"task.shutdown.graceful.timeout.ms": "1000"}) as worker:
        orders, lines = worker.folder / "orders", worker.folder / "lines"
        append(lines, range(1))
        worker.start()
        worker.configure("bystander", source(lines, "bystander"))
        orders.write_text("dawdle")
        worker.configure("faulty", numbers("faulty", 1, {"orders": str(orders)}))
        until("the status shows where the start is stuck", lambda: "NumbersTask.start" in worker.trace("faulty"))
        orders.unlink()
        worker.wait_for("faulty", "RUNNING", "RUNNING")
        for order, sign in [("throw", "ordered to fail"), ("exit", "task-thread-faulty-0 has called System.exit"), ("hoard", "Raise -Xmx")]:
            before = worker.running_jvm()
            orders.write_text(order)
            worker.wait_for_log(sign)
            orders.unlink()
            if order == "throw":
                assert is_alive(before), "a failed task has ended the JVM"
            else:
                _wait_for_end(before)
            until("a JVM runs", worker.jvm)
            worker.wait_for("faulty", "RUNNING", "RUNNING")
        before = worker.running_jvm()
        orders.write_text("hang")
        worker.wait_for_log("the task hangs")
        orders.unlink()
        worker.configure("faulty", numbers("successor", 2))
        worker.wait_for_log("task 0 of faulty has not stopped in time and is abandoned")
        assert wait_for_values(node, "successor", 1) and is_alive(before)
        assert 'restarts_total{connector="bystander",task="0"} 0' in worker.call("GET", "/metrics").body


def of_worker(node: Node) -> None:
    with JavaWorker(node, "orphan", {"session.timeout.ms": "4000"}) as worker:
        worker.start()
        worker.configure("orphan", numbers("orphan", 1))
        for how in (signal.SIGSTOP, signal.SIGKILL):
            until("a JVM runs", worker.jvm)
            worker.wait_for("orphan", "RUNNING", "RUNNING")
            jvm = worker.running_jvm()
            worker.running().send_signal(how)
            _wait_for_end(jvm)
            worker.running().send_signal(signal.SIGCONT)
            worker.wait_for_log("the worker was silent for session.timeout.ms")


def no_idle_jvm(node: Node) -> None:
    with JavaWorker(node, "idle", {"java.idle.timeout.ms": "1000"}) as worker:
        worker.start()
        worker.wait_for_log("no Java plug-in is in use")
        worker.stop()
        worker.start()
        assert len(worker.call("GET", "/connector-plugins?runtime=java").body) == 8
        assert worker.log.read_text().count("a JVM starts") == 1, "the cache has not saved the second scan"
        worker.configure("idle", numbers("idle", 1))
        worker.wait_for("idle", "RUNNING", "RUNNING")
        jvm = worker.running_jvm()
        worker.delete("idle")
        _wait_for_end(jvm)


def kills(rounds: int, node: Node) -> None:
    settings = {"exactly.once.source.support": "enabled", "session.timeout.ms": "4000", "producer.interceptor.classes": "samples.Samples$Interceptor"}
    with JavaWorker(node, "kills", settings) as worker:
        worker.start()
        worker.configure("killed", numbers("killed", ENDLESS))
        for turn in range(rounds):
            count = len(records(node, "killed")) + random.randrange(10, 300)
            wait_for_values(node, "killed", count)
            if turn % 2:
                worker.kill()
                worker.start()
            else:
                os.kill(worker.running_jvm(), signal.SIGKILL)
        values = wait_for_values(node, "killed", len(records(node, "killed")) + 100)
        wrong = [(at, value) for at, value in enumerate(values) if value != str(at)]
        assert not wrong, f"a number is missing or repeated; the first place and its number: {wrong[0]}"


def standalone(node: Node) -> None:
    """A Java source and a built-in one share the offsets file, and the Java source continues on the other side."""
    with JavaWorker(node, "alone", {"offset.storage.file.filename": str(node.directory / "alone.offsets")}) as worker:
        lines = worker.folder / "lines"
        files = [worker.folder / "one.properties", worker.folder / "two.properties"]
        for turn, side in enumerate([IN_JAVA, {}]):
            append(lines, range(10 * turn, 10 * turn + 10))
            write_properties(files[0], source(lines, "alone-lines") | {"name": "lines"} | side)
            write_properties(files[1], numbers("alone-numbers", 10 * turn + 10) | {"name": "numbers"} | QUICK_RESTARTS)
            worker.launch("ottla", *files)
            for topic in ("alone-lines", "alone-numbers"):
                assert wait_for_values(node, topic, 10 * turn + 10) == [str(number) for number in range(10 * turn + 10)]
            worker.stop()


def release(version: str, node: Node) -> None:
    """Kafka 3 has Log4j 1 in place of Log4j 2."""
    cache.RELEASES["runtime"] = version
    unwanted = "log4j-" if version.startswith("3.") else "none"
    classpath = ":".join(str(jar) for jar in jars("runtime").iterdir() if not jar.name.startswith(unwanted))
    name = f"release-{version}"
    with JavaWorker(node, name, {"java.worker.classpath": classpath, "exactly.once.source.support": "enabled"}) as worker:
        lines = worker.folder / "lines"
        append(lines, range(1))
        worker.start()
        worker.configure(name, numbers(name, 3))
        assert wait_for_values(node, name, 3) == ["0", "1", "2"]
        assert worker.call("GET", f"/connectors/{name}/offsets").body["offsets"][0]["offset"] == {"next": 3}
        assert worker.call("GET", "/connector-plugins/Samples$Numbers/config").status == 200
        step = {"transforms": "s", "transforms.s.type": "samples.Samples$Suffix", "transforms.s.suffix": "!"}
        worker.configure("step", source(lines, f"step-{version}") | step)
        assert wait_for_values(node, f"step-{version}", 1) == ["0!"]
        until("the records are counted", lambda: f'write_total{{connector="{name}",task="0"}} 3' in worker.call("GET", "/metrics").body)
        worker.stop()
        assert "loggers are not set" not in worker.log.read_text()


def oldest_java(node: Node) -> None:
    """The samples are compiled for a newer Java, so Kafka's file connector takes their place."""
    home = cache.conda_package(OLDEST_JDK) / "lib" / "jvm"
    (file_plugin,) = jars("connect").glob("connect-file-*.jar")
    with JavaWorker(node, "oldest-java", {"java.home": str(home), "plugin.path": str(file_plugin)}) as worker:
        lines = worker.folder / "lines"
        append(lines, range(3))
        worker.start()
        worker.configure("oldest-java", source(lines, "oldest-java") | IN_JAVA)
        assert wait_for_values(node, "oldest-java", 3) == ["0", "1", "2"]
        assert os.path.samefile(f"/proc/{worker.running_jvm()}/exe", home / "bin" / "java")
        worker.stop()


def _wait_for_end(pid: int) -> None:
    until("the JVM ends", lambda: not is_alive(pid), within_s=60)
