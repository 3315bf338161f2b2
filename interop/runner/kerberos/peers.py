"""Apache Kafka and our other servers as peers of a login."""
import json
import subprocess
import urllib.error
import urllib.request

from .. import cache
from ..servers import REPOSITORY, Node, free_ports, ottla_binary, random_id
from ..waiting import PATIENCE_S, until
from .site import Settings, Site, address

NAMES = REPOSITORY / "crates/node/broker/src/security/authentication/kerberos/kafka.txt"


def names_are_kafkas(_site: Site) -> None:
    recorded = [line for line in NAMES.read_text().splitlines() if not line.startswith("#")]
    made = cache.output(cache.java_program(cache.INTEROP / "lanes" / "kerberos", "Names"), "\n".join(recorded)).splitlines()
    assert made == recorded, set(made) - set(recorded)


def mixed_cluster(site: Site) -> None:
    """Each server is a voter and a broker, and leads a partition that the other follows."""
    nodes = {server: site.new_node(f"mixed-{server}", {}) for server in ("kafka", "ottla")}
    voters = ",".join(f"{number}@localhost:{node.controller_port}" for number, node in enumerate(nodes.values(), 1))
    cluster_id = random_id()
    try:
        for number, (server, node) in enumerate(nodes.items(), 1):
            site.configure(node, {"node.id": number, "controller.quorum.voters": voters, "connections.max.reauth.ms": 10_000})
            node.format(server, cluster_id=cluster_id)
            node.launch(server)
        for server, node in nodes.items():
            node.wait(server)
        until("both brokers are registered", lambda: _brokers(site, nodes["ottla"]) == 2, nodes["kafka"].log_tail)
        for replicas, node in zip(("1:2", "2:1"), nodes.values(), strict=True):
            topic = site.create(node, site.alice, "--replica-assignment", replicas, "--config", "min.insync.replicas=2")
            site.write_and_read(node, site.alice, topic)
        site.create(nodes["kafka"], {}, variables=(site.kinit("alice", site.alice_keytab),))
        for node in nodes.values():
            assert "ailed authentication" not in node.log.read_text(), node.log_tail()
    finally:
        for node in nodes.values():
            node.kill()


def _brokers(site: Site, node: Node) -> int:
    return cache.output(site.tool(node, site.alice, "broker-api-versions")).count("(id: ")


def servers_log_in(site: Site) -> None:
    login = {"bootstrap.servers": address(site.node), "security.protocol": "SASL_PLAINTEXT"} | site.alice
    worker: Settings = {"group.id": "workers", "key.converter": "StringConverter", "value.converter": "StringConverter"}
    for store in ("config", "offset", "status"):
        worker |= {f"{store}.storage.topic": f"connect-{store}", f"{store}.storage.replication.factor": 1}
    assert _served(site, "connect-distributed", login | worker, "/connectors") == []
    assert _served(site, "schema-registry", {f"kafkastore.{name}": value for name, value in login.items()}, "/subjects") == []


def _served(site: Site, program: str, settings: Settings, path: str) -> list[str]:
    """Starts a server, and returns its response to a request that needs the cluster."""
    url = f"http://127.0.0.1:{free_ports(1)[0]}"
    log = site.folder / f"{program}.log"
    found: list[list[str]] = []

    def responds() -> bool:
        assert process.poll() is None, log.read_text()
        try:
            with urllib.request.urlopen(url + path, timeout=PATIENCE_S) as response:
                found.append(json.load(response))
        except urllib.error.URLError:
            return False
        return True

    with log.open("wb") as output:
        command = [*site.realm.environment(), ottla_binary(), program, str(site.properties(settings | {"listeners": url}))]
        process = subprocess.Popen(command, stdout=output, stderr=output)
    try:
        until(f"{program} responds", responds, log.read_text)
    finally:
        process.kill()
        process.wait()
    return found[0]


CHECKS = {
    "the recorded names are those of KerberosShortNamer": names_are_kafkas,
    "our tools log in to Apache Kafka, and a mixed cluster replicates": mixed_cluster,
    "Connect and the registry log in": servers_log_in,
}
