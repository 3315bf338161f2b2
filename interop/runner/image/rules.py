"""What an engine and its users demand: any user, a read-only root, volumes of other owners, limits, and health checks."""
import json
import pathlib
import re
import signal

from .. import processes
from ..databases.servers import Postgres
from ..waiting import until
from .archive import Image
from .engine import Container, Spec, engine
from .life import DATA, NODE, STARTED
from .volumes import HOST_USER

HEALTH = ("ottla", "container", "health")
WORKER = {"BOOTSTRAP_SERVERS": "kafka:9092", "CONFIG_STORAGE_TOPIC": "configs", "OFFSET_STORAGE_TOPIC": "offsets",
          "CONNECT_OFFSET_STORAGE_PARTITIONS": "1", "CONNECT_STATUS_STORAGE_PARTITIONS": "1"}
BITNAMI = {name.replace("KAFKA_", "KAFKA_CFG_"): value for name, value in NODE.items()}
POSTGRESQL = {"KAFKA_OTTLA_POSTGRESQL_LISTENER": ":8432"}
ANONYMOUS = {"KAFKA_OTTLA_REST_OTTLA_ANONYMOUS_ENABLE": "true", "KAFKA_OTTLA_QUICK_START": "container"}


def psql(port: int, login: str, options: str, statement: str) -> str:
    """Returns both outputs of psql."""
    url = f"postgresql://{login}@localhost:{port}/ottla?hostaddr=127.0.0.1&{options}"
    done = processes.run([str(Postgres.programs() / "psql"), "-XAt", url, "-c", statement])
    return done.stdout + done.stderr


def _stop(container: Container) -> None:
    container.send(signal.SIGTERM)
    assert container.wait() == 0, container.errors()


def _findings(container: Container) -> dict[str, str]:
    report = json.loads(container.execute("ottla", "health", "--json").stdout)
    return {finding["name"]: json.dumps(finding) for finding in report["findings"]}


def _any_user(image: Image, folder: pathlib.Path) -> None:
    starts = [(None, {}, DATA), (["/etc/confluent/docker/run"], NODE, DATA), (["/entrypoint.sh", "/run.sh"], BITNAMI, "/bitnami/kafka/data")]
    with engine(image, folder) as docker:
        for number, (command, variables, data) in enumerate(starts):
            for read_only in (set[str](), {"/"}):
                name = f"data-{number}-{len(read_only)}"
                container = docker.run(Spec("kafka", variables, command, read_only=read_only, user=HOST_USER, volumes={data: name}))
                container.until_healthy()
                container.shell(f"test -f {data}/meta.properties")
                # Only Confluent's script makes a new file for the settings. The other file belongs to the image's user.
                assert ("/dev/shm/" in container.errors()) == bool(read_only or variables is not NODE), container.errors()
                container.shell("kafka-server-stop --process-role broker,controller")
                assert container.wait() == 0, container.errors()


def _volumes_of_apache(image: Image, folder: pathlib.Path) -> None:
    with engine(image, folder) as docker:
        for name, user in (("kafka-logs", None), ("kraft-combined-logs", HOST_USER)):
            container = docker.run(Spec(environment=NODE, volumes={f"/tmp/{name}": name}, user=user))
            container.until_logged(STARTED)
            container.shell(f"test -f /tmp/{name}/meta.properties")
            assert "mount-unused" not in _findings(container)
            _stop(container)


def _unused_mounts(image: Image, folder: pathlib.Path) -> None:
    samples = folder / "samples"
    samples.mkdir(parents=True)
    (samples / "orders.json").write_text("{}")
    cases = [
        (Spec(environment=NODE, mounts={DATA: folder / "missing"}), "Give that volume to the container's user"),
        (Spec(environment=NODE, volumes={"/var/lib/kafka": "parent"}), f"Mount yours at {DATA}"),
        (Spec(environment=NODE | {"KAFKA_LOG_DIRS": "/tmp/logs"}, volumes={DATA: "data"}), f"Set KAFKA_LOG_DIRS to {DATA}"),
        (Spec(environment=NODE, mounts={"/data": samples}), ""),
        (Spec(environment=NODE, volumes={"/data": "empty"}), f"Mount it at {DATA}"),
        (Spec(environment=NODE), ""),
    ]
    with engine(image, folder) as docker:
        for spec, remedy in cases:
            container = docker.run(spec)
            container.until_logged(STARTED)
            finding = _findings(container).get("mount-unused", "")
            assert bool(finding) == bool(remedy) and remedy in finding and remedy in container.errors(), (finding, container.errors())
            _stop(container)


def _health_knows_its_role(image: Image, folder: pathlib.Path) -> None:
    assert image.config["Healthcheck"]["Interval"] <= 3e9, image.config
    servers = {"connect": WORKER, "registry": {"SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS": "kafka:9092"},
               "proxy": {"KAFKA_REST_BOOTSTRAP_SERVERS": "kafka:9092", "KAFKA_REST_LISTENERS": "http://proxy:18082"}}
    with engine(image, folder, ["kafka", "tools", *servers]) as docker:
        lonely = docker.run(Spec(environment=NODE | {"KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9093,2@localhost:9193"}))
        lonely.until_succeeds("wget", "-qO-", "localhost:9404/live")
        assert "not ready" in lonely.execute(*HEALTH).stderr
        _stop(lonely)
        assert docker.run(Spec("tools", {"KAFKA_BROKER_ID": "ignored"}, ["sleep", "600"])).execute(*HEALTH).returncode == 0
        assert docker.run(Spec("tools", WORKER, ["sleep", "600"])).execute(*HEALTH).returncode == 0
        late_start = ["sh", "-c", "sleep 600; connect-distributed"]
        assert "does not run yet" in docker.run(Spec("connect", WORKER, late_start)).execute(*HEALTH).stderr
        docker.run(Spec(environment=NODE | {"KAFKA_OTTLA_HTTP_LISTENER": ""})).until_healthy()
        for name, variables in servers.items():
            server = docker.run(Spec(name, variables, read_only={"/"}, user=HOST_USER))
            server.until_healthy()
            server.shell("/etc/confluent/docker/healthcheck.sh && confluent-hub install --no-prompt mongodb/kafka-connect-mongodb:latest")


def _unreachable_address(image: Image, folder: pathlib.Path) -> None:
    variables = NODE | {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:19092", "KAFKA_LISTENERS": NODE["KAFKA_LISTENERS"]}
    check = "kafka-broker-api-versions --bootstrap-server localhost:9092 | grep 'id: 1 .* ERROR'"
    with engine(image, folder) as docker:
        docker.run(Spec(environment=variables)).until_healthy({"test": check, "timeout": "10s"})


def _query_beyond_memory(image: Image, folder: pathlib.Path) -> None:
    with engine(image, folder) as docker:
        container = docker.run(Spec(environment=NODE))
        container.until_healthy()
        container.shell("""seq 1000 | sed 's/.*/{"n": &}/' | kafka-console-producer --bootstrap-server localhost:9092 --topic t""")
        query = "SELECT REPEAT(CAST(n AS STRING), 200000) AS v FROM t ORDER BY v"
        done = container.execute("sh", "-c", f"ulimit -d {192 << 10}; ottla sql '{query}' >/dev/null")
        assert (done.returncode, "select.memory.max.bytes" in done.stderr) == (1, True), done


def _postgresql(image: Image, folder: pathlib.Path) -> None:
    with engine(image, folder) as docker:
        refused = docker.run(Spec(environment=POSTGRESQL))
        assert refused.wait() == 1 and "ottla.anonymous.enable" in refused.errors(), refused.errors()
        container = docker.run(Spec(environment=POSTGRESQL | ANONYMOUS, read_only={"/"}))
        container.until_logged(STARTED)
        container.shell("""echo '{"n": 7}' | kafka-console-producer --bootstrap-server localhost:9092 --topic t""")
        port = docker.network.publish("kafka", 8432)
        created = psql(port, "ada", "", "CREATE MATERIALIZED VIEW sums AS SELECT sum(n) AS total FROM t")
        until("the view", lambda: psql(port, "ada", "", "SELECT total FROM sums") == "7\n", lambda: created + container.errors()[-2000:])
        assert "unknown setting" not in container.errors(), container.errors()
        container.shell("kafka-configs --bootstrap-server localhost:9092 --alter --user ada --add-config 'SCRAM-SHA-512=[password=secret]'")
        _stop(container)
        with_login = docker.run(Spec(environment=POSTGRESQL, mounts={DATA: container.mounts[DATA]}))
        assert with_login.wait() == 1 and "in the clear" in with_login.errors(), with_login.errors()


def _names_fail(image: Image, folder: pathlib.Path) -> None:
    """Only the quorum uses the names. Clients use addresses, because a new process has no earlier lookup."""
    names = [f"kafka-{number}" for number in (1, 2, 3)]
    with engine(image, folder, names) as docker:
        nodes = [docker.run(Spec(name, {
            "NODE_ID": name[-1], "NODE_ROLE": "combined", "KAFKA_OTTLA_HTTP_LISTENER": f"{address}:9404",
            "KAFKA_CONTROLLER_QUORUM_VOTERS": ",".join(f"{voter[-1]}@{voter}:9093" for voter in names),
            "KAFKA_LISTENERS": f"PLAINTEXT://{address}:9092,CONTROLLER://{address}:9093",
        })) for name, address in docker.network.addresses.items()]
        for node in nodes:
            node.until_healthy()
            node.put("/etc/hosts", "127.0.0.1 localhost\n")
        status = nodes[0].shell(f"kafka-metadata-quorum --bootstrap-server {docker.network.addresses[names[0]]}:9092 describe --status")
        [leader] = re.findall(r"LeaderId:\s+(\d)", status)
        nodes.pop(int(leader) - 1).send(signal.SIGKILL)
        survivor = f"--bootstrap-server {docker.network.addresses[nodes[0].spec.name]}:9092"
        nodes[0].until_succeeds("sh", "-c", f"timeout 20 kafka-topics {survivor} --create --if-not-exists --topic t --replication-factor 2")
        assert any("its last addresses are used" in node.errors() for node in nodes)


SHORT_CHECKS = [
    ("engine: any user starts it by each image's command, on a read-only root too", _any_user),
    ("engine: a new named volume at either of Apache's directories gets the data", _volumes_of_apache),
    ("engine: a mount that does not get the data is a finding with its remedy", _unused_mounts),
    ("engine: the image's health check knows nodes, workers, registries, proxies and tools", _health_knows_its_role),
    ("engine: kafka-broker-api-versions passes as a health check where the advertised port refuses", _unreachable_address),
    ("engine: a query beyond the process's memory ends with a message", _query_beyond_memory),
]
CHECKS = [
    *SHORT_CHECKS,
    ("engine: psql creates a view at a published port, and no password is taken in the clear", _postgresql),
    ("engine: three nodes with Debezium's variables survive the loss of their controller and of all names", _names_fail),
]
