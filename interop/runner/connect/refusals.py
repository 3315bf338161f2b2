"""What a worker refuses, and what it keeps to itself."""
import base64
import json

from ..servers import Node
from ..waiting import until
from .worker import Worker, append, sink, source, wait_for_copy

SECRET = "s3cr3t-value"
EXTENSION = "org.apache.kafka.connect.rest.basic.auth.extension"
BASIC_AUTH = {"rest.extension.classes": f"{EXTENSION}.BasicAuthSecurityRestExtension"}


def bad_input(node: Node) -> None:
    node.tool("topics", "--create", "--topic", "two", "--partitions", "2", "--config", "cleanup.policy=compact")
    node.create_topic("deleting", 1)
    for settings, *texts in (
        ({"config.storage.topic": "two"}, "'two'", "config.storage.topic", "Name a topic that has one partition"),
        ({"config.storage.topic": "deleting"}, "cleanup.policy=delete", "--topic deleting --add-config cleanup.policy=compact"),
        ({"status.storage.topic": "new", "status.storage.replication.factor": "3"}, "status.storage.replication.factor=3"),
        ({"session.timeout.ms": "soon", "plugin.paht": ""}, "session.timeout.ms: Not a number", "Did you mean plugin.path?"),
        ({"value.converter": "com.example.Mine"}, "com.example.Mine", "JsonConverter"),
        ({"rest.extension.classes": "com.example.Guard"}, "com.example.Guard", "BasicAuthSecurityRestExtension"),
        (BASIC_AUTH, "java.security.auth.login.config"),
        ({"listeners": "8083"}, "listeners", "http://HOST:PORT"),
    ):
        with Worker(node, "bad", settings) as worker:
            worker.launch("ottla")
            assert worker.running().wait() == 1, settings
            assert all(text in worker.log.read_text() for text in texts), worker.log.read_text()
    good = source(node.directory / "bad.in", "bad")
    with Worker(node, "bad") as worker, Worker(node, "closed", {"plugin.path": ""}) as closed:
        worker.start()
        closed.start()
        for asked, settings, *texts in (
            (worker, {"connector.class": "com.example.Mine"}, "com.example.Mine", "FileStreamSourceConnector"),
            (worker, {"connector.class": "FileStreamSource", "file": "a", "topci": "a"}, "topci", "topic"),
            (worker, good | {"tasks.max": "many"}, "tasks.max: Not a number of type INT"),
            (closed, good, "plugin.path", "connect-file"),
        ):
            status, body, _ = asked.call("PUT", "/connectors/bad/config", json.dumps(settings))
            assert status >= 400 and all(text in body["message"] for text in texts), body


def secrets(node: Node) -> None:
    providers = {"group.id": "discreet", "config.providers": "env",
                 "config.providers.env.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider"}
    copy = node.directory / SECRET / "out"
    lines = node.directory / "secret.in"
    settings = sink("secret", node.directory / "${env:HIDDEN}" / "out") | {
        "name": "secret", "errors.restart.backoff.ms": "100", "errors.restart.max": "2"}
    append(lines, range(3))
    with Worker(node, "secret", providers) as worker, Worker(node, "secret", providers | {"listeners": "${env:HIDDEN}"}) as wrong:
        worker.environment = wrong.environment = {"HIDDEN": SECRET, "OTTLA_LOG": "debug"}
        wrong.launch("ottla")
        assert wrong.running().wait() == 1
        worker.start()
        worker.configure("secret-in", source(lines, "secret") | {"producer.override.ssl.key.password": "plain"})
        assert "use a config provider" in worker.log.read_text()
        worker.configure("secret", settings)
        worker.wait_for("secret", "RUNNING", "FAILED")
        shown = [worker.call("GET", path) for path in ("/connectors?expand=status&expand=info", "/connectors/secret/tasks", "/metrics")]
        assert "No such file" in str(shown[0]), shown[0]
        for path in ("/connectors/secret/config", "/connector-plugins/FileStreamSink/config/validate"):
            shown.append(worker.call("PUT", path, json.dumps(settings | {"tasks.max": "${env:HIDDEN}"})))
        copy.parent.mkdir()
        assert worker.call("POST", "/connectors/secret/restart?includeTasks=true&onlyFailed=true").status == 202
        worker.wait_for("secret", "RUNNING", "RUNNING")
        wait_for_copy(copy, lines.read_text())
        worker.stop()
    assert SECRET not in str(shown), shown
    stored = [worker.log, wrong.log, *node.data.glob("secret-*/*.log")]
    assert any(b"${env:HIDDEN}" in file.read_bytes() for file in stored[2:])
    assert not [file for file in stored if SECRET.encode() in file.read_bytes()], "a log or a topic has the secret"


def passwords(node: Node) -> None:
    users, jaas, lines = (node.directory / f"guarded.{name}" for name in ("users", "jaas", "in"))
    users.write_text("anna: right\n")
    jaas.write_text(f'KafkaConnect {{\n  {EXTENSION}.PropertyFileLoginModule required\n  file="{users}";\n}};\n')
    lines.touch()
    with Worker(node, "guarded", BASIC_AUTH) as leader, Worker(node, "guarded", BASIC_AUTH) as follower:
        for worker in (leader, follower):
            worker.environment["KAFKA_OPTS"] = f"-Djava.security.auth.login.config={jaas}"
            worker.headers = _login("anna:right")
            worker.start()
        # One of the two runs on the follower, which stores its tasks by a signed call.
        for name in ("a", "b"):
            follower.configure(name, source(lines, "guarded"))
            follower.wait_for(name, "RUNNING", "RUNNING")
        signature = {"X-Connect-Authorization": "AAAA", "X-Connect-Request-Signature-Algorithm": "HmacSHA256"}
        for headers in ({}, _login("anna:wrong"), signature):
            leader.headers = headers
            for path in ("/", "/connectors/a/tasks", "/connectors?forward=true", "/admin/loggers", "/metrics"):
                assert leader.call("GET", path).status == 401, (headers, path)
            assert leader.call("POST", "/connectors/a/tasks", "[]").status == (403 if headers == signature else 400)


def _login(pair: str) -> dict[str, str]:
    return {"Authorization": f"Basic {base64.b64encode(pair.encode()).decode()}"}


def without_transactions(node: Node) -> None:
    lines, copy = node.directory / "plain.in", node.directory / "plain.out"
    for name in ("connect-cluster-connect-plain", "connect-plain-plain-in-0"):
        node.tool("acls", "--add", "--deny-principal", "User:*", "--operation", "All", "--transactional-id", name)
    with Worker(node, "plain", {"exactly.once.source.support": "enabled"}) as strict:
        strict.launch("ottla")
        assert strict.running().wait() == 1
        assert "TRANSACTIONAL_ID_AUTHORIZATION_FAILED" in strict.log.read_text(), strict.log.read_text()
    with Worker(node, "plain") as worker:
        worker.start()
        worker.configure("plain-out", sink("plain", copy))
        for turn in range(2):
            append(lines, range(10 * turn, 10 * turn + 10))
            worker.configure("plain-in", source(lines, "plain") | {"batch.size": str(turn + 1)})
            wait_for_copy(copy, lines.read_text())
        until("the log warns", lambda: "the source runs without transactions" in worker.log.read_text())
