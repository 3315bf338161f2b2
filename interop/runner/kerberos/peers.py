"""Apache Kafka and our other servers as peers of a login."""
import json
import urllib.error
import urllib.request

from .. import cache, processes
from ..processes import Process
from ..programs import REPOSITORY, ottla_binary
from ..servers import Node, free_ports, random_id
from ..waiting import PATIENCE_S, until
from .domain import Domain, Settings, address

NAMES = REPOSITORY / "crates/node/broker/src/security/authentication/kerberos/kafka.txt"


def names_are_kafkas(_domain: Domain) -> None:
    recorded = [line for line in NAMES.read_text().splitlines() if not line.startswith("#")]
    made = processes.output(cache.java_program(cache.INTEROP / "lanes" / "kerberos", "Names"), "\n".join(recorded)).splitlines()
    assert made == recorded, set(made) - set(recorded)


@processes.scope()
def mixed_cluster(domain: Domain) -> None:
    """Each server is a voter and a broker, and leads a partition that the other follows."""
    nodes = {server: domain.new_node(f"mixed-{server}", {}) for server in ("kafka", "ottla")}
    voters = ",".join(f"{number}@localhost:{node.controller_port}" for number, node in enumerate(nodes.values(), 1))
    cluster_id = random_id()
    for number, (server, node) in enumerate(nodes.items(), 1):
        domain.configure(node, {"node.id": number, "controller.quorum.voters": voters, "connections.max.reauth.ms": 10_000})
        node.format(server, cluster_id=cluster_id)
        node.launch(server)
    for server, node in nodes.items():
        node.wait(server)
    until("both brokers are registered", lambda: _brokers(domain, nodes["ottla"]) == 2, nodes["kafka"].log_tail)
    for replicas, node in zip(("1:2", "2:1"), nodes.values(), strict=True):
        topic = domain.create(node, domain.alice, "--replica-assignment", replicas, "--config", "min.insync.replicas=2")
        domain.write_and_read(node, domain.alice, topic)
    domain.create(nodes["kafka"], {}, variables=(domain.kinit("alice", domain.alice_keytab),))
    for node in nodes.values():
        assert "ailed authentication" not in node.log.read_text(), node.log_tail()


def _brokers(domain: Domain, node: Node) -> int:
    return processes.output(domain.tool(node, domain.alice, "broker-api-versions")).count("(id: ")


def servers_log_in(domain: Domain) -> None:
    login = {"bootstrap.servers": address(domain.node), "security.protocol": "SASL_PLAINTEXT"} | domain.alice
    worker: Settings = {"group.id": "workers", "key.converter": "StringConverter", "value.converter": "StringConverter"}
    for store in ("config", "offset", "status"):
        worker |= {f"{store}.storage.topic": f"connect-{store}", f"{store}.storage.replication.factor": 1}
    assert _served(domain, "connect-distributed", login | worker, "/connectors") == []
    assert _served(domain, "schema-registry", {f"kafkastore.{name}": value for name, value in login.items()}, "/subjects") == []


@processes.scope()
def _served(domain: Domain, program: str, settings: Settings, path: str) -> list[str]:
    """Starts a server, and returns its response to a request that needs the cluster."""
    url = f"http://127.0.0.1:{free_ports(1)[0]}"
    log = domain.folder / f"{program}.log"
    found: list[list[str]] = []

    def responds() -> bool:
        try:
            with urllib.request.urlopen(url + path, timeout=PATIENCE_S) as response:
                found.append(json.load(response))
        except urllib.error.URLError:
            return False
        return True

    command = [*domain.realm.environment(), ottla_binary(), program, str(domain.properties(settings | {"listeners": url}))]
    Process(command, log).until(f"{program} responds", responds)
    return found[0]


CHECKS = {
    "the recorded names are those of KerberosShortNamer": names_are_kafkas,
    "our tools log in to Apache Kafka, and a mixed cluster replicates": mixed_cluster,
    "Connect and the registry log in": servers_log_in,
}
