"""Three nodes with default timeouts, and the small client. Node 1 takes the heavy loads, and has the slow disk."""
import argparse
import collections
import contextlib
import itertools
import json
import pathlib
import re
from collections.abc import Iterator
from subprocess import PIPE
from typing import Any

from .. import cache, processes
from ..nodes import SETTINGS, Cluster
from ..processes import Process
from ..programs import ottla_binary
from ..security import SCRAM, Certificates
from ..servers import free_ports, listens, write_properties
from ..site import coordinator_partition
from ..waiting import until
from .disk import PROGRAMS
from .requests import MECHANISM

USER = "heavy"
PASSWORD = "heavy-secret"
SMALL_TOPIC = "small"
OFFSETS_TOPIC = "__consumer_offsets"
# In both topics, node 1 leads the first partition and follows the second.
ASSIGNMENT = "1:2:3,2:1:3"
GROUPS = ("small-a", "small-b")
WRITE_PERIOD_S = 0.01
SEARCHED_RECORDS = 200_000
BROKER = dict.fromkeys(SETTINGS) | {"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "2",
                                    "log.cleaner.backoff.ms": "100", "log.segment.delete.delay.ms": "0"}
# This lets node 1 win the first election. The fetch timeout, after which a voter gives up its leader, is the default.
LATE_CANDIDATE = {"controller.quorum.election.timeout.ms": "8000"}


class RsaCertificates(Certificates):
    """With RSA, a handshake costs the server more than the client."""

    def _key(self, name: str) -> list[object]:
        return super()._key(name) if name == "ca" else ["-newkey", "rsa:4096", "-nodes", "-keyout", self.folder / f"{name}.key"]


class LoadedCluster(Cluster):
    def __init__(self, folder: pathlib.Path, disk: pathlib.Path, workers: int | None, options: argparse.Namespace) -> None:
        """Starts Ottla with a number of workers, or else Apache Kafka."""
        super().__init__(folder, ["ottla" if workers else "kafka"] * 3, BROKER)
        self.seconds: float = options.seconds
        self.searched_records: int = options.records or SEARCHED_RECORDS
        self.loaded = self.nodes[0]
        self.loaded.data = disk / "data"
        self._topic_numbers = itertools.count()
        *login_ports, self.console_port = free_ports(4)
        self.login_port = login_ports[0]
        certificates = RsaCertificates(folder / "certificates")
        self._add_login_listeners(certificates, login_ports)
        console = self._console_settings(certificates)
        own = {"log.dirs": self.loaded.data, "metadata.log.dir": self.loaded.directory / "metadata"} | (console if workers else {})
        for node in self.nodes:
            node.prefix = ("env", f"TOKIO_WORKER_THREADS={workers}") if workers else ()
            node.add_settings(own if node is self.loaded else LATE_CANDIDATE)
        self.start()
        if not workers:
            write_properties(folder / "console.properties", console | {"bootstrap.servers": self.address})
            Process([ottla_binary(), "console", "--config", folder / "console.properties"], folder / "console.log")
        until("the console listens", lambda: listens(self.console_port))
        self.tool("configs", "--alter", "--user", USER, "--add-config", f"{MECHANISM}=[password={PASSWORD}]")
        self._start_small_client(folder)

    def _add_login_listeners(self, certificates: Certificates, ports: list[int]) -> None:
        stores = certificates.server(certificates.sign("node")["store"])
        for node, port in zip(self.nodes, ports, strict=True):
            listeners = f"PLAINTEXT://{node.address},LOGINS://{node.host}:{port}"
            node.add_settings(stores | {
                "listeners": f"{listeners},CONTROLLER://{node.controller_address}", "advertised.listeners": listeners,
                "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,LOGINS:SASL_SSL",
                "listener.name.logins.sasl.enabled.mechanisms": MECHANISM, f"listener.name.logins.{MECHANISM.lower()}.sasl.jaas.config": SCRAM})

    def _console_settings(self, certificates: Certificates) -> dict[str, str]:
        """A console in a broker with SASL needs a login, so its users read over TLS at both servers."""
        login = {"client.bootstrap.servers": f"{self.loaded.host}:{self.login_port}", "client.security.protocol": "SASL_SSL", "mechanisms": MECHANISM,
                 "client.ssl.truststore.type": "PEM", "client.ssl.truststore.location": str(certificates.ca)}
        return {"ottla.console.listeners": f"http://127.0.0.1:{self.console_port}"} | {f"ottla.console.login.{name}": value for name, value in login.items()}

    def _start_small_client(self, folder: pathlib.Path) -> None:
        assert {coordinator_partition(group, 2) for group in GROUPS} == {0, 1}, "each group needs its own coordinator"
        self.create_assigned(SMALL_TOPIC, ASSIGNMENT)
        self.create_assigned(OFFSETS_TOPIC, ASSIGNMENT, "cleanup.policy=compact")
        # A client on a machine of its own would not wait for the brokers' processors.
        command = ["nice", "-n", "-10", *cache.python_program("librdkafka", PROGRAMS / "small.py"), self.address, SMALL_TOPIC, *GROUPS]
        self._small = Process(command, folder / "small.log", stdin=PIPE, stdout=PIPE)
        self.settle()

    def write_small(self, seconds: float, period_s: float = WRITE_PERIOD_S) -> None:
        self._small.ask(f"{seconds} {period_s}")

    def small_report(self) -> dict[str, Any]:
        return dict(json.loads(self._small.ask("report")))

    def create_assigned(self, topic: str, assignment: str, *settings: str) -> None:
        self.tool("topics", "--create", "--topic", topic, "--replica-assignment", assignment, *(f"--config={each}" for each in settings))
        until(f"each partition of {topic} has its leader", lambda: len(self.ends(topic)) == len(assignment.split(",")))

    @contextlib.contextmanager
    def topic(self, partitions: int, *settings: str, node: int = 1) -> Iterator[str]:
        """Yields a new topic with one replica, and deletes it afterwards."""
        name = f"heavy{next(self._topic_numbers)}"
        self.create_assigned(name, ",".join([str(node)] * partitions), *settings)
        try:
            yield name
        finally:
            self.tool("topics", "--delete", "--topic", name)

    def settle(self) -> None:
        """Waits until the small client is served by its preferred leaders, whatever the last load has done."""
        def is_as_assigned() -> bool:
            described = self.attempt("topics", "--describe", "--topic", f"{SMALL_TOPIC}|{OFFSETS_TOPIC}").stdout
            if re.findall(r"Leader: (\d).*Isr: \d,\d,\d", described) == ["1", "2"] * 2:
                return True
            self.attempt("leader-election", "--election-type", "preferred", "--all-topic-partitions")
            return False

        until("the small client's partitions are in sync, and have their preferred leaders", is_as_assigned)
        self.write_small(0.2)
        errors = self.small_report()["errors"]
        assert not errors, f"the small client fails without a load: {errors[0]}"

    def disruptions(self) -> collections.Counter[str]:
        """Counts in the metadata log of node 2, which also has the changes that were too short for a client to see."""
        files = ",".join(map(str, sorted(self.nodes[1].data.glob("__cluster_metadata-0/*.log"))))
        dump = processes.output([ottla_binary(), "dump-log", "--cluster-metadata-decoder", "--files", files])
        records = collections.defaultdict(list)
        for record in map(json.loads, re.findall(r"payload: (\{.*)", dump)):
            records[record["type"]].append(record["data"])
        topics = {topic["topicId"] for topic in records["TOPIC_RECORD"] if topic["name"] in (SMALL_TOPIC, OFFSETS_TOPIC)}
        assert len(topics) == 2, f"the metadata log lacks the small client's topics: {dump[-1000:]}"
        changes = [change for change in records["PARTITION_CHANGE_RECORD"] if change["topicId"] in topics]
        return collections.Counter({
            "fencings": len(records["FENCE_BROKER_RECORD"]) + sum(change.get("fenced") == 1 for change in records["BROKER_REGISTRATION_CHANGE_RECORD"]),
            "leader elections": sum("leader" in change for change in changes),
            "quorum elections": len(set(re.findall(r"partitionLeaderEpoch: (\d+)", dump))),
            "ISR changes": sum("isr" in change for change in changes)})
