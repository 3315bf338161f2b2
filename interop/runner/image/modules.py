"""What the Kafka modules of Testcontainers and Quarkus do with an image.

Each replaces the command by a loop, adds a start script that advertises the published port, and waits.
"""
import dataclasses
import functools
import pathlib
import re
from collections.abc import Callable, Iterator

from . import clients
from .archive import Image
from .engine import Container, Spec, engine

# A container's default host name is the start of its id.
HOST = "3f9c2ab41d07"
CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"
UNFENCED = r".*Transitioning from RECOVERY to RUNNING.*"
STARTED = r".*Kafka Server started.*"
STARTED_WITH_ZOOKEEPER = r".*\[KafkaServer id=\d+\] started.*"
APACHE, CONFLUENT = "/etc/kafka/docker", "/etc/confluent/docker"


def _variables(client_port: int, **more: str) -> dict[str, str]:
    """Returns the variables of a module with ZooKeeper. Brokers use the other of the ports 9092 and 9093."""
    return {f"KAFKA_{name}": value for name, value in {
        "LISTENERS": f"PLAINTEXT://0.0.0.0:{client_port},BROKER://0.0.0.0:{9092 + 9093 - client_port}",
        "LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
        "INTER_BROKER_LISTENER_NAME": "BROKER",
        "BROKER_ID": "1",
        "OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
        "OFFSETS_TOPIC_NUM_PARTITIONS": "1",
        "LOG_FLUSH_INTERVAL_MESSAGES": str(2**63 - 1),
        "GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
        **more}.items()}


def _kraft(client_port: int, cluster_id: str = CLUSTER_ID, **more: str) -> dict[str, str]:
    variables = _variables(client_port, PROCESS_ROLES="broker,controller", NODE_ID="1", CONTROLLER_LISTENER_NAMES="CONTROLLER",
                           CONTROLLER_QUORUM_VOTERS="1@localhost:9094", **more)
    variables["KAFKA_LISTENERS"] += ",CONTROLLER://0.0.0.0:9094"
    variables["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"] += ",CONTROLLER:PLAINTEXT"
    return variables | {"CLUSTER_ID": cluster_id}


def _without(variables: dict[str, str], *names: str) -> dict[str, str]:
    return {name: value for name, value in variables.items() if name.removeprefix("KAFKA_") not in names}


def _format_with(options: str) -> str:
    command = f"kafka-storage format --ignore-formatted {options} -c /etc/kafka/kafka.properties"
    return f"sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' {CONFLUENT}/configure\necho '{command}' >> {CONFLUENT}/configure\n"


def _zookeeper(file: str) -> str:
    return f"echo 'clientPort=2181' > {file}\necho 'dataDir=/var/lib/zookeeper/data' >> {file}\nzookeeper-server-start {file} &\n"


@dataclasses.dataclass
class Module:
    """One module in one mode."""

    name: str
    variables: dict[str, str]
    # The lines of the start script after the advertised listeners are exported.
    script: str
    # The line that it waits for, or the ports.
    wait: str | tuple[int, ...]
    port: int = 9092
    path: str = "/tmp/testcontainers_start.sh"
    # The program of the loop, the test of the loop, and the words before the path that run the script.
    shell: str = "sh"
    test: str = "-f"
    runner: str = ""
    # What follows the client's listener in the advertised listeners.
    others: str = f"BROKER://{HOST}:9093"
    # The script is written by a command in the container, as the image's user.
    is_written_inside: bool = False
    # The client's listener has TLS and a login.
    is_secured: bool = False


NO_ENSURE = f"echo '' > {CONFLUENT}/ensure\n"
ZOOKEEPER = "localhost:2181"
ON_9093 = functools.partial(Module, port=9093, others=f"BROKER://{HOST}:9092")
PYTHON = functools.partial(Module, port=9093, path="/tc-start.sh", runner="sh ", others="BROKER://$(hostname -i):9092")
PYTHON_STEPS = f". {CONFLUENT}/bash-config\n{CONFLUENT}/configure\n{CONFLUENT}/launch"
DOTNET = functools.partial(Module, path="/testcontainers.sh", shell="/bin/sh", others="BROKER://127.0.0.10:9093,")
DOTNET_VARIABLES = _kraft(9092) | {"KAFKA_LISTENERS": "PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094"}
NATIVE = "/opt/kafka/kafka.Kafka -Duser.name=appuser -Duser.home=/home/appuser"
NODE_SECURED = _kraft(9093, SSL_PROTOCOL="TLSv1.2", SSL_KEYSTORE_LOCATION="/etc/kafka/secrets/server.keystore.pfx",
                      SSL_KEYSTORE_PASSWORD=clients.STORE_PASSWORD, SSL_KEYSTORE_TYPE="PKCS12", SASL_ENABLED_MECHANISMS="SCRAM-SHA-512") | {
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:SASL_SSL,CONTROLLER:PLAINTEXT",
    "KAFKA_LISTENER_NAME_PLAINTEXT_SCRAM-SHA-512_SASL_JAAS_CONFIG": "org.apache.kafka.common.security.scram.ScramLoginModule required;"}

MODULES = [
    Module("Java for Apache's image, with a further listener",
           _without(_kraft(9092), "BROKER_ID") | {
               "KAFKA_LISTENERS": f"PLAINTEXT://0.0.0.0:9092,TC-0://{HOST}:19092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094",
               "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,TC-0:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"},
           f"{APACHE}/run", UNFENCED, others=f"BROKER://{HOST}:9093,TC-0://{HOST}:19092"),
    Module("Java for Confluent's image", _without(_kraft(9092), "BROKER_ID"), f"{CONFLUENT}/run", UNFENCED),
    ON_9093("Java's old class with KRaft", _kraft(9093), f"{NO_ENSURE}{_format_with(f'-t {CLUSTER_ID}')}{CONFLUENT}/run", UNFENCED),
    ON_9093("Java's old class with ZooKeeper", _variables(9093, ZOOKEEPER_CONNECT=ZOOKEEPER),
            f"{NO_ENSURE}{_zookeeper('/tmp/zookeeper.properties')}{CONFLUENT}/run", STARTED_WITH_ZOOKEEPER),
    ON_9093("Go", _kraft(9093, "kraftCluster", REST_BOOTSTRAP_SERVERS="PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092"),
            f"source {CONFLUENT}/bash-config\n" + _format_with('-t "$(kafka-storage random-uuid)"')
            + f"{NO_ENSURE}{CONFLUENT}/configure\n{CONFLUENT}/launch", UNFENCED, path="/usr/sbin/testcontainers_start.sh", runner="bash "),
    ON_9093("Node.js with KRaft", _kraft(9093, CONFLUENT_SUPPORT_METRICS_ENABLE="false"), f"{CONFLUENT}/run", (9093,)),
    ON_9093("Node.js with ZooKeeper", _variables(9093, ZOOKEEPER_CONNECT=ZOOKEEPER),
            f"{NO_ENSURE}{_zookeeper('zookeeper.properties')}{CONFLUENT}/run", (9093, 2181)),
    ON_9093("Node.js with TLS and SCRAM", NODE_SECURED,
            _format_with(f'-t {CLUSTER_ID} --add-scram "SCRAM-SHA-512=[name=app,password=app-secret]"') + f"{CONFLUENT}/run",
            (9093,), is_secured=True),
    PYTHON("Python with KRaft", _kraft(9093, "MkU3OEVBNTcwNTJENDM2Qk"), _format_with("-t MkU3OEVBNTcwNTJENDM2Qk") + PYTHON_STEPS, STARTED),
    PYTHON("Python with ZooKeeper", _variables(9093),
           f"{_zookeeper('zookeeper.properties')}export KAFKA_ZOOKEEPER_CONNECT={ZOOKEEPER}\n{PYTHON_STEPS}", STARTED_WITH_ZOOKEEPER),
    Module("Rust", _without(_kraft(9092), "NODE_ID"), f"{APACHE}/run", STARTED, path="/opt/kafka/testcontainers_start.sh", shell="bash",
           runner="chmod 755 /opt/kafka/testcontainers_start.sh && ", others="BROKER://localhost:9093", is_written_inside=True),
    DOTNET(".NET for Apache's image", DOTNET_VARIABLES, f"exec {APACHE}/run", UNFENCED),
    DOTNET(".NET with ZooKeeper", _without(DOTNET_VARIABLES, "PROCESS_ROLES", "CONTROLLER_LISTENER_NAMES") | {"KAFKA_ZOOKEEPER_CONNECT": ZOOKEEPER},
           f"{NO_ENSURE}{_zookeeper('zookeeper.properties')}exec {CONFLUENT}/run", STARTED_WITH_ZOOKEEPER),
    Module("Quarkus", _kraft(9092, GROUP_COORDINATOR_REBALANCE_PROTOCOLS="classic,consumer,share", UNSTABLE_API_VERSIONS_ENABLE="true"),
           f"""[ -f /opt/kafka/kafka.Kafka ] || exit 1
           for script in bash-config configureDefaults configure; do . {APACHE}/$script; done
           export KAFKA_JMX_OPTS=-Dcom.sun.management.jmxremote=true KAFKA_JMX_HOSTNAME=$(hostname -i | cut -d' ' -f1)
           {NATIVE} setup --default-configs-dir {APACHE} --mounted-configs-dir /mnt/shared/config --final-configs-dir /opt/kafka/config
           exec {NATIVE} start --config /opt/kafka/config/server.properties -Dkafka.logs.dir=/opt/kafka/logs/ $KAFKA_JMX_OPTS""",
           UNFENCED, test="-x"),
]


def checks() -> Iterator[tuple[str, Callable[[Image, pathlib.Path], None]]]:
    for module in MODULES:
        yield f"Testcontainers: {module.name}", functools.partial(_replay, module)


def _replay(module: Module, image: Image, folder: pathlib.Path) -> None:
    loop = f"while [ ! {module.test} {module.path} ]; do sleep 0.1; done; {module.runner}{module.path}"
    with engine(image, folder, [HOST]) as docker:
        container = docker.run(Spec(HOST, module.variables, [module.shell, "-c", loop]))
        port = docker.network.publish(HOST, module.port)
        settings = _secure(container, folder) if module.is_secured else {}
        script = f"#!/usr/bin/env bash\nexport KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:{port},{module.others}\n{module.script}\n"
        if module.is_written_inside:
            container.shell(f"echo '{script}' > {module.path}.new && mv {module.path}.new {module.path}")
        else:
            container.put(module.path, script, 0o755)
        _wait(container, module.wait)
        clients.round_trip(port, settings)
        container.until_logged(STARTED)
        has_zookeeper = "zookeeper-server-start" in module.script
        counts = [len(re.findall(line, container.output())) for line in (UNFENCED, STARTED, STARTED_WITH_ZOOKEEPER)]
        assert counts == [1, 1, has_zookeeper], container.output()
        assert not re.search("unknown setting|ERROR|denied|not found", container.errors()), container.errors()


def _wait(container: Container, strategy: str | tuple[int, ...]) -> None:
    if isinstance(strategy, str):
        container.until_logged(strategy)
        return
    for port in strategy:
        # The module accepts any of three checks in the container. Each has to work here.
        for line in (f"cat /proc/net/tcp* | awk '{{print $2}}' | grep -i :{port:04x}", f"nc -vz -w 1 localhost {port}",
                     f"</dev/tcp/localhost/{port}"):
            container.until_succeeds("/bin/sh", "-c", line)


def _secure(container: Container, folder: pathlib.Path) -> clients.Settings:
    clients.certificates(folder, [])
    container.put("/etc/kafka/secrets/server.keystore.pfx", (folder / "keystore.p12").read_bytes())
    return {"security.protocol": "SASL_SSL", "ssl.ca.location": str(folder / "ca.pem"), "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": "app", "sasl.password": "app-secret"}
