"""One container with the image's own command: start, health checks, stop, kill -9, other users, and wrong input."""
import pathlib
import re
import signal

from . import clients
from .archive import Image
from .engine import Container, Engine, Spec, engine

STARTED = "Kafka Server started"
DATA = "/var/lib/kafka/data"
LINE = r"\[\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}\] INFO \[\w+ \w+=1\] .+ \([\w.]+\)"
NODE = {
    "KAFKA_PROCESS_ROLES": "broker,controller", "KAFKA_NODE_ID": "1", "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093", "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9093",
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1", "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "1",
}
HEALTH_CHECKS = [
    "/opt/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9092 --list",
    "./opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092 > /dev/null",
    "/opt/bitnami/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server localhost:9092",
    "kafka-topics.sh --bootstrap-server kafka:9092 --describe",
    "kafka-topics --bootstrap-server localhost:9092 --list",
    "/usr/bin/kafka-broker-api-versions --bootstrap-server localhost:9092",
    "cub kafka-ready -b localhost:9092 1 60",
    "nc -z localhost 9092 && nc -zv -w 2 kafka 9092 && nc -zw1 localhost 9092 && ! nc -z localhost 9091",
    "bash -c 'echo > /dev/tcp/localhost/9092'",
]
# Variables, and the words that the error has.
WRONG = [
    (NODE | {"KAFKA_NUM_PARTITIONS": "many"}, "num.partitions"),
    (NODE | {"KAFKA_LISTENERS": "9092"}, "NAME://host:port"),
    (NODE | {"KAFKA_PROCESS_ROLES": "controller", "KAFKA_ADVERTISED_LISTENERS": "A://a:1"}, "not supported on a KRaft controller"),
    (NODE | {"KAFKA_ADVERTISED_LISTENERS": "SSL://localhost:9092"}, "KAFKA_SSL_KEYSTORE_FILENAME"),
    (NODE | {"KAFKA_ADVERTISED_LISTENERS": "SSL://localhost:9092", "KAFKA_SSL_KEYSTORE_FILENAME": "no.jks"}, "/etc/kafka/secrets/no.jks"),
    (NODE | {"KAFKA_CREATE_TOPICS": "orders"}, "name:partitions:replicas"),
    (NODE | {"KAFKA_LOG_DIRS": "/usr/share"}, "not writable for user 1000"),
    (NODE | {"CLUSTER_ID": "two\nlines"}, "control character"),
    ({"KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2181", "KAFKA_BROKER_ID": "2"}, "each would become a separate cluster"),
]


def _started(docker: Engine, spec: Spec) -> Container:
    container = docker.run(spec)
    container.until_logged(STARTED)
    return container


def _refused(docker: Engine, spec: Spec, words: str) -> None:
    container = docker.run(spec)
    code = container.wait()
    assert (code, words in container.errors(), STARTED in container.output()) == (1, True, False), (code, words, container.errors())


def _without_settings(image: Image, folder: pathlib.Path) -> None:
    with engine(image, folder) as docker:
        container = _started(docker, Spec())
        assert [bool(re.fullmatch(LINE, line)) for line in container.output().splitlines()[-2:]] == [True, True], container.output()
        assert container.shell("id -un; cat /proc/1/comm").split() == ["appuser", "ottla"]
        for line in HEALTH_CHECKS:
            container.shell(line)
        # The node reports its start after a short wait for its logs. /ready waits for all of them.
        container.until_succeeds("sh", "-c", "wget -qO- localhost:9404/ready | grep -x ready")
        [link] = re.findall(r"http://localhost:8080/login/link\?token=[\w-]{43}", container.output())
        assert "Log in" in container.shell("wget -qO- kafka:8080/topics"), link
        container.shell("! cub kafka-ready -b localhost:9092 2 0 && ! touch /usr/bin/x && ! test -w /etc/passwd")
        container.shell("grep -q BEGIN /etc/ssl/certs/ca-certificates.crt && test -f /usr/share/zoneinfo/Europe/Berlin")
        container.shell("echo hello | kafka-console-producer.sh --bootstrap-server localhost:9092 --topic a")
        read = container.shell("kafka-console-consumer.sh --bootstrap-server localhost:9092 --topic a --partition 0 --offset 0 --max-messages 1")
        assert read == "hello\n", read
        assert not re.search("unknown setting|process.roles", container.errors()), container.errors()
        container.execute("kafka-server-stop.sh")
        assert container.wait() == 0


def _stop_and_kill(image: Image, folder: pathlib.Path) -> None:
    with engine(image, folder) as docker:
        port, volume = docker.network.publish("kafka", 9092), docker.volume("data")
        variables = NODE | {"KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://localhost:{port}"}
        # A new file system has this folder.
        (volume / "lost+found").mkdir()
        first = _started(docker, Spec(environment=variables | {"CLUSTER_ID": "kraftCluster"}, mounts={DATA: volume}))
        clients.send(port, "before SIGTERM")
        first.send(signal.SIGTERM)
        assert first.wait() == 0 and (volume / ".kafka_cleanshutdown").exists(), first.errors()
        first.start()
        first.until_logged(STARTED)
        clients.send(port, "before kill -9")
        first.send(signal.SIGKILL)
        assert first.wait() == 137
        _refused(docker, Spec(environment=variables | {"CLUSTER_ID": "another"}, mounts={DATA: volume}), "Expected another, but read kraftCluster")
        _refused(docker, Spec(environment=variables, mounts={DATA: volume}, read_only={DATA}), "not writable")
        _started(docker, Spec(environment=variables, mounts={DATA: volume}))
        assert clients.read(port, 2) == ["before SIGTERM", "before kill -9"]
        assert clients.metadata(port).cluster_id == "kraftCluster"


def _stop_without_quorum(image: Image, folder: pathlib.Path) -> None:
    with engine(image, folder) as docker:
        container = docker.run(Spec(environment=NODE | {"KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9093,2@localhost:9193"}))
        container.until_succeeds("wget", "-qO-", "localhost:9404/live")
        container.send(signal.SIGTERM)
        assert container.wait() == 0 and "INFO" not in container.output(), container.output()


def _in_a_foreign_pod(image: Image, folder: pathlib.Path) -> None:
    links = {"KAFKA_SERVICE_HOST": "127.0.0.1", "KAFKA_PORT": "tcp://127.0.0.1:9092", "KAFKA_PORT_9092_TCP_PROTO": "tcp"}
    java = {"KAFKA_HEAP_OPTS": "-Xmx1G", "KAFKA_JMX_PORT": "9101", "KAFKA_LOG4J_ROOT_LOGLEVEL": "WARN"}
    with engine(image, folder) as docker:
        listen = "for port in 8080 8082 9404; do nc -ll -p $port -e true & done; wait"
        sidecar = docker.run(Spec(command=["sh", "-c", listen]))
        sidecar.until_succeeds("sh", "-ec", "for port in 8080 8082 9404; do nc -z localhost $port; done")
        command = ["/etc/kafka/docker/run", "KAFKA_NUM_PARTITIONS=7"]
        container = _started(docker, Spec(environment=NODE | links | java, command=command, user=(1000680000, 0)))
        assert container.shell("grep num.partitions=7 /opt/kafka/config/server.properties") and "/var/lib/kafka/data" in container.output()
        assert "no metrics" in container.errors() and not re.search("INFO|unknown setting", container.errors()), container.errors()


def _named_ports(image: Image, folder: pathlib.Path) -> None:
    named = {"KAFKA_OTTLA_HTTP_LISTENER": ":9404", "KAFKA_SCHEMA_REGISTRY_LISTENERS": "http://0.0.0.0:8081",
             "KAFKA_OTTLA_CONSOLE_LISTENERS": "http://localhost:8080"}
    with engine(image, folder) as docker:
        container = _started(docker, Spec(environment=named))
        for url in ("kafka:9404/metrics", "kafka:8081/subjects", "localhost:8080/"):
            container.until_succeeds("wget", "-qO-", url)
        container.send(signal.SIGTERM)
        assert container.wait() == 0, container.errors()


def _written_for_zookeeper(image: Image, folder: pathlib.Path) -> None:
    with engine(image, folder) as docker:
        old = docker.volume("old")
        files = {"1/meta.properties": "version=0\nbroker.id=1\n", "1/orders-0/00000000000000000000.log": "records"}
        for name, text in files.items():
            (old / name).parent.mkdir(parents=True, exist_ok=True)
            (old / name).write_text(text)
        debezium = {"ZOOKEEPER_CONNECT": "zookeeper:2181", "CREATE_TOPICS": "history:1:1"}
        for mounts in ({"/kafka/data": old}, {"/kafka": old}, {DATA: old / "1"}):
            _refused(docker, Spec(environment=debezium, mounts=mounts), "a broker that ran with ZooKeeper")
        assert {str(path.relative_to(old)): path.read_text() for path in old.rglob("*") if path.is_file()} == files
        spec = Spec(environment=debezium, mounts={"/kafka/data": docker.volume("empty")})
        first = _started(docker, spec)
        assert "WARN Ottla uses no ZooKeeper" in first.errors(), first.errors()
        first.shell("echo hello | kafka-console-producer.sh --bootstrap-server kafka:9092 --topic history")
        first.send(signal.SIGKILL)
        first.wait()
        read = _started(docker, spec).shell("kafka-get-offsets.sh --bootstrap-server kafka:9092 --topic history")
        assert read == "history:0:1\n", read


def _wrong_input(image: Image, folder: pathlib.Path) -> None:
    with engine(image, folder) as docker:
        for variables, words in WRONG:
            _refused(docker, Spec(environment=variables), words)
        # Settings that are mounted at the place of the written ones must not be ignored.
        written = "/opt/kafka/config"
        _refused(docker, Spec(mounts={written: docker.volume("config")}, read_only={written}), f"{written}/server.properties")


CHECKS = [
    ("container: without settings it serves, passes health checks in all spellings, and ends by kafka-server-stop", _without_settings),
    ("container: SIGTERM stops cleanly, and the volume keeps its records and its id through kill -9", _stop_and_kill),
    ("container: without a quorum it reports no start, and still stops at SIGTERM", _stop_without_quorum),
    ("container: it starts as any user of the group root, with service links and its HTTP ports taken", _in_a_foreign_pod),
    ("container: metrics, the schema registry and the console listen where variables name them", _named_ports),
    ("container: one broker of ZooKeeper starts on an empty volume, and leaves ZooKeeper's data as it is", _written_for_zookeeper),
    ("container: wrong input ends with 1 and names what is wrong", _wrong_input),
]
