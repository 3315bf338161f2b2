"""Each alert rule fires in its trouble, and none on a healthy cluster. Dashboards find their metrics."""
import contextlib
import fnmatch
import functools
import json
import os
import pathlib
import re
import resource
import shutil
import socket
import time
from collections.abc import Callable, Iterator

from .. import processes
from ..background import repeated
from ..network import SmallDisk
from ..programs import REPOSITORY
from ..servers import Node, free_ports
from ..site import kafka
from ..tally import Tally
from ..waiting import until
from .prometheus import Prometheus, alert_names, queries
from .world import Watched, load, scrape

SETTINGS = {
    "auto.leader.rebalance.enable": "false",
    # A frozen follower leaves the ISRs because it lags, long before it is fenced.
    "broker.session.timeout.ms": "60000",
    "log.cleaner.backoff.ms": "500",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    "remote.log.storage.system.enable": "true",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
}
MANUAL = REPOSITORY / "docs" / "reference/metrics.md"
ORDERS = 24
HOUR_MS = 3_600_000
Trouble = Callable[[], contextlib.AbstractContextManager[object]]


def run(folder: pathlib.Path, tally: Tally) -> bool:
    """The part `alerts`."""
    with contextlib.ExitStack() as stack:
        story = Story(folder, stack)
        checks = {
            "no alert fires on a healthy cluster under load": story.healthy,
            "the metrics of Strimzi's and Confluent's dashboards are there, or docs/reference/metrics.md says why not": story.names,
            **{f"{title}: {', '.join(names)}": functools.partial(story.fires, names, trouble)
               for title, (names, trouble) in story.troubles().items()},
            "every rule has fired; every query of the dashboard and every metric of the manual has had a value": story.complete,
        }
        return all(tally.check(name, check) for name, check in checks.items())


def optional_metrics(folder: pathlib.Path, names: set[str]) -> None:
    """A node with a rack, a backup, an audit topic and client telemetry has these metrics."""
    port, collector = free_ports(2)
    (folder / "backup").mkdir(parents=True)
    node = Node(folder / "node", {"ottla.http.listener": f"127.0.0.1:{port}", "broker.rack": "a", "ottla.audit.enable": "true",
                                  "ottla.backup.location": str(folder / "backup"), "ottla.telemetry.endpoint": f"http://127.0.0.1:{collector}"})
    node.start_new("ottla")
    node.tool("topics", "--create", "--topic", "orders")
    node.tool("console-producer", "--topic", "orders", input_text="first\n")

    def missing() -> set[str]:
        return names - set(re.findall(r"^\w+", scrape(f"127.0.0.1:{port}"), re.MULTILINE))

    until("the node has the other metrics", lambda: not missing(), missing, pause_s=0.5)


class Story:
    """One cluster that gets into one trouble after the other."""

    def __init__(self, folder: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.folder = folder
        self.store = folder / "store"
        self.store.mkdir(parents=True)
        (folder / "lake").mkdir()
        self.cluster = cluster = Watched(folder, SETTINGS | {"rsm.config.storage.root": str(self.store), "ottla.lake.location": str(folder / "lake")})
        self.address = cluster.address
        self.fired: set[str] = set()
        # Only root can mount a small disk. Other users leave its rule out.
        self.second = cluster.node(4).directory / "second"
        self.disk = SmallDisk(self.second, 512) if os.geteuid() == 0 else None
        if self.disk:
            stack.callback(self.disk.close)
        cluster.node(4).add_settings({"log.dirs": f"{cluster.node(4).data},{self.second}"})
        usage = shutil.disk_usage(folder)
        self.ignored = {"KafkaDiskNearlyFull"} if usage.free < usage.total * 0.15 else set()
        stack.enter_context(processes.scope())
        # A transaction that its coordinator allows is then late on broker 2 after five minutes.
        cluster.node(2).add_settings({"transaction.max.timeout.ms": "1000"})
        cluster.start()
        cluster.create("__transaction_state", "3:4", "cleanup.policy=compact")
        cluster.create("orders", ",".join(["2:3:4", "2:4:3", "3:2:4", "4:2:3"] * (ORDERS // 4)))
        cluster.create("strict", "2:3:4", "min.insync.replicas=3")
        cluster.create("single", "4")
        cluster.create("moved", "2")
        cluster.create("table", "2:3:4", "ottla.lake.enable=true")
        cluster.create("risky", "4:3", "min.insync.replicas=1")
        cluster.create("synced", "2:3:4,3:2:4", "flush.messages=1")
        cluster.create("keys", "2", "segment.ms=1")
        self.prometheus = Prometheus(folder / "prometheus", list(cluster.ports.values()))

    def troubles(self) -> dict[str, tuple[list[str], Trouble]]:
        """What happens, in this order, with the alerts that must fire."""
        full: dict[str, tuple[list[str], Trouble]] = {"a disk fills up": (["KafkaDiskNearlyFull"], self.full_disk)}
        return {
            "clients misbehave": (["KafkaTransactionHanging", "KafkaGroupBehind", "KafkaClientsRefused"], self.clients),
            "a log is damaged, files run short": (["KafkaCompactionFailing", "KafkaOpenFilesNearLimit"], self.damage),
            "the object store is away": (["KafkaRemoteCopiesBehind"], self.store_away),
            "a mirror's source misbehaves": (["KafkaMirrorFailed", "KafkaMirrorBehind", "KafkaMirrorLagUnknown", "KafkaMirrorLostRecords"],
                                             self.mirror),
            "a follower is frozen": (["KafkaIsrShrinking"], self.frozen),
            "a broker is killed": (["KafkaNodeDown", "KafkaBrokerFenced", "KafkaPartitionsOffline", "KafkaPartitionsUnderMinIsr",
                                    "KafkaPartitionsAtMinIsr", "KafkaPartitionsUnderReplicated", "KafkaReassignmentStuck"], self.killed),
            "a stale replica is elected": (["KafkaUncleanElection", "KafkaLeadersImbalanced"], self.unclean),
            "a disk is slow, a certificate is old": (["KafkaFollowerSlow", "KafkaAppendsSlow", "KafkaCertificateExpiring"], self.slow),
            **(full if self.disk and not self.ignored else {}),
            "a disk fails": (["KafkaLogDirectoryOffline"], self.failed_disk),
            "the controller is killed": (["KafkaNoActiveController"], self.no_controller),
        }

    def fires(self, names: list[str], trouble: Trouble) -> None:
        """The alerts are silent before the trouble, and fire in it."""
        firing = self.prometheus.firing
        until("the alerts are silent", lambda: not set(names) & set(firing()), firing)
        with trouble():
            def have_fired() -> bool:
                now = firing()
                assert not any("<error" in summary or "<no value>" in summary for summary in now.values()), now
                self.fired |= set(names) & set(now)
                return self.fired >= set(names)

            until("the alerts fire", have_fired, lambda: set(names) - self.fired)

    def healthy(self) -> None:
        """Producers, a group and a quota are at work for eight scrapes."""
        quota = "producer_byte_rate=1000000,consumer_byte_rate=1000000,request_percentage=200"
        self.cluster.tool("configs", "--alter", "--entity-type", "clients", "--entity-name", "shop", "--add-config", quota)
        consumer = kafka().Consumer({"bootstrap.servers": self.address, "group.id": "billing", "client.id": "shop",
                                     "auto.offset.reset": "earliest", "auto.commit.interval.ms": 1000, "log_level": 0})
        consumer.subscribe(["orders"])
        with load(self.address, "orders", ORDERS), repeated(lambda: consumer.consume(1000, 0.1), pause_s=0.2):
            self.prometheus.wait_for("count(count_over_time(kafka_brokers[5m]) >= 8) == 4 and count(kafka_consumergroup_lag)")
        consumer.close()
        fired = {series["metric"]["alertname"] for series in self.prometheus.query('last_over_time(ALERTS{alertstate="firing"}[5m])')}
        # Some topics of this cluster have one replica, which is a finding.
        assert fired <= self.ignored | {"OttlaFinding"}, fired
        self.prometheus.wait_for('ALERTS{alertname="OttlaFinding", alertstate="firing", finding="single-replica"}')
        assert not self.prometheus.query('ottla_health_findings{severity="critical"}')
        assert all("object" not in series["metric"] for series in self.prometheus.query("ottla_health_findings"))
        self.prometheus.wait_for("sum(ottla_health_findings) == sum(ottla_health_finding_objects)")
        self.fired.add("OttlaFinding")

    def names(self) -> None:
        """Runs while the quota's use is still recent."""
        manual = MANUAL.read_text().split("## Names that do not exist")[1].split("\n## ")[0]
        absent = re.findall(r"`(\w[\w*]+)`", "".join(line.split("|")[1] for line in manual.splitlines() if line.startswith("|")))
        client = self.cluster.producer({"message.max.bytes": 4 << 20})
        client.produce("moved", bytes(2 << 20))
        client.flush(30)
        self.cluster.tool("console-consumer", "--topic", "orders", "--partition", "0", "--offset", "0", "--max-messages", "1",
                          "--command-property", "client.id=shop")
        for path, *wanted in map(str.split, pathlib.Path(__file__).with_name("dashboards.txt").read_text().split("\n\n")[1:]):
            shown = set(re.findall(r"^\w+", "".join(scrape(port, path) for port in self.cluster.ports.values()), re.MULTILINE))
            missing = {name for name in wanted if not any(fnmatch.fnmatch(name, pattern) for pattern in absent)} - shown
            assert not missing, f"{path} lacks {sorted(missing)}"
            denied = [name for pattern in absent for name in fnmatch.filter(shown, pattern)]
            assert not denied, f"{path} has {denied}, which the manual denies"

    def complete(self) -> None:
        """Only the rule of a full disk may have been left out."""
        assert set(alert_names()) - self.fired <= {"KafkaDiskNearlyFull"}, set(alert_names()) - self.fired
        empty = [query for query in queries() if not self.prometheus.query(f"last_over_time(({query})[1h:3s])")]
        assert not empty, empty
        # This cluster has no share groups and no traces.
        documented = re.findall(r"^\| `(\w+)`", MANUAL.read_text().split("## All metrics")[1], re.MULTILINE)
        unseen = {name for name in documented if "share" not in name and not self.prometheus.query(f"last_over_time({name}[1h])")}
        optional_metrics(self.folder / "optional", unseen - {"ottla_traces_total"})

    @contextlib.contextmanager
    def clients(self) -> Iterator[None]:
        """A transaction stays open, a group has not read an hour-old record, and strangers knock."""
        old = int(time.time() * 1000) - HOUR_MS
        plain, open_one = self.cluster.producer(), self.cluster.producer({"transactional.id": "forgotten", "transaction.timeout.ms": 900_000})
        plain.produce("strict", b"old", timestamp=old)
        plain.flush(60)
        self.cluster.tool("consumer-groups", "--group", "late", "--topic", "strict", "--reset-offsets", "--to-earliest", "--execute")
        open_one.init_transactions(60)
        open_one.begin_transaction()
        open_one.produce("strict", b"open")
        open_one.flush(60)
        until("the transaction is late", lambda: self.prometheus.query("ottla_late_transaction_start_offset"), within_s=600, pause_s=5)

        def knock() -> None:
            with socket.create_connection(("127.0.0.1", self.cluster.node(2).port)) as connection, contextlib.suppress(ConnectionResetError):
                connection.sendall(b"GET / HTTP/1.1\r\n\r\n")
                connection.recv(1)

        with repeated(knock, pause_s=0.1):
            yield
        open_one.abort_transaction(60)

    @contextlib.contextmanager
    def mirror(self) -> Iterator[None]:
        """While their copies rest, one topic is deleted and another loses records. A third gets a leader that has never fetched."""
        source = Node(self.folder / "source", {"ottla.http.listener": ""})
        source.start_new("ottla")
        mirror = functools.partial(self.cluster.tool, "cluster-mirrors", "--mirror", "source")
        with source.running():
            for topic in ("deleted", "trimmed", "resting"):
                source.tool("topics", "--create", "--topic", topic)
                source.tool("console-producer", "--topic", topic, input_text="first\n")
            self.cluster.tool("migrate", "--from", source.address)
            mirror("--pause", "--topics", ".*")
            self.prometheus.wait_for("count(ottla_mirror_lost_offsets_total) == 3")
            source.tool("console-producer", "--topic", "trimmed", input_text="a\nb\n")
            cut = self.folder / "cut.json"
            cut.write_text(json.dumps({"version": 1, "partitions": [{"topic": "trimmed", "partition": 0, "offset": 3}]}))
            source.tool("delete-records", "--offset-json-file", str(cut))
            source.tool("topics", "--delete", "--topic", "deleted")
            mirror("--resume", "--topics", "deleted,trimmed")
            leader = self.cluster.leader("resting").number
            moves = [{"topic": "resting", "partition": 0, "replicas": [number for number in (2, 3, 4) if number != leader]}]
            cut.write_text(json.dumps({"version": 1, "partitions": moves}))
            self.cluster.tool("reassign-partitions", "--execute", "--reassignment-json-file", str(cut))
            yield
            mirror("--stop", "--topics", ".*")
            mirror("--delete")

    @contextlib.contextmanager
    def damage(self) -> Iterator[None]:
        """A byte of a closed segment changes before its first compaction, and the controller's limit of files shrinks."""
        client = self.cluster.producer()
        for age in (3000, 2000, 1000):
            client.produce("keys", b"v" * 100, key=b"k", timestamp=int(time.time() * 1000) - age)
            client.flush(60)
        with min((self.cluster.node(2).data / "keys-0").glob("*.log")).open("r+b") as segment:
            segment.seek(100)
            segment.write(b"damage")
        self.cluster.tool("configs", "--alter", "--topic", "keys", "--add-config", "cleanup.policy=compact")
        pid = self.cluster.node(1).running().pid
        before, in_use = resource.prlimit(pid, resource.RLIMIT_NOFILE), len(os.listdir(f"/proc/{pid}/fd"))
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (int(in_use / 0.85), before[1]))
        yield
        resource.prlimit(pid, resource.RLIMIT_NOFILE, before)

    @contextlib.contextmanager
    def store_away(self) -> Iterator[None]:
        """The directory of remote segments is gone, while a tiered topic closes segments."""
        away = self.store.rename(self.folder / "away")
        self.cluster.create("tiered", "2", "remote.storage.enable=true", "segment.ms=1")
        client = self.cluster.producer()
        for age in (2000, 1000):
            client.produce("tiered", b"old", timestamp=int(time.time() * 1000) - age)
            client.flush(60)
        yield
        away.rename(self.store)

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        """Broker 3 stops where it stands, while records go to the partitions that it follows."""
        with load(self.address, "orders", ORDERS):
            self.prometheus.wait_for("sum(increase(kafka_server_brokertopicmetrics_messagesin_total[7s])) > 0")
            self.cluster.node(3).freeze()
            try:
                yield
            finally:
                self.cluster.node(3).thaw()
        self.cluster.wait_until_whole()

    @contextlib.contextmanager
    def killed(self) -> Iterator[None]:
        """Broker 4 dies, and a partition is told to move there."""
        self.cluster.node(4).kill()
        plan = self.folder / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "moved", "partition": 0, "replicas": [4]}]}))
        self.cluster.tool("reassign-partitions", "--execute", "--reassignment-json-file", str(plan))
        yield

    @contextlib.contextmanager
    def unclean(self) -> Iterator[None]:
        """The only replica in sync dies too, and broker 4 comes back first."""
        self.cluster.node(3).kill()
        self.prometheus.wait_for("max(kafka_controller_kafkacontroller_fencedbrokercount) == 2")
        self.cluster.start_again([self.cluster.node(4)])
        self.cluster.tool("leader-election", "--election-type", "unclean", "--topic", "risky", "--partition", "0")
        self.cluster.start_again([self.cluster.node(3)])
        yield

    @contextlib.contextmanager
    def slow(self) -> Iterator[None]:
        """Broker 3 comes back with a slow disk, and with a listener whose certificate is valid for five days."""
        node, key, certificate = self.cluster.node(3), self.folder / "key.pem", self.folder / "certificate.pem"
        processes.output(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
                          "-keyout", str(key), "-out", str(certificate), "-days", "5", "-subj", "/CN=localhost"])
        key.write_text(key.read_text() + certificate.read_text())
        listeners = f"PLAINTEXT://{node.address},SSL://127.0.0.1:{free_ports(1)[0]}"
        node.add_settings({"listeners": listeners, "advertised.listeners": listeners, "ssl.keystore.location": str(key),
                            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL"})
        self.cluster.slow_down(3, "synced", 2)
        self.cluster.tool("leader-election", "--election-type", "preferred", "--all-topic-partitions")
        with load(self.address, "synced", 2):
            yield

    @contextlib.contextmanager
    def full_disk(self) -> Iterator[None]:
        """A twentieth of the second disk of broker 4 stays free."""
        usage = shutil.disk_usage(self.second)
        with (self.second / "ballast").open("wb") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, usage.free - usage.total // 20)
        yield
        (self.second / "ballast").unlink()

    @contextlib.contextmanager
    def failed_disk(self) -> Iterator[None]:
        """Broker 4 restarts without its second directory."""
        self.cluster.node(4).stop()
        if self.disk:
            self.disk.close()
        shutil.rmtree(self.second)
        self.second.touch()
        self.cluster.start_again([self.cluster.node(4)])
        yield

    @contextlib.contextmanager
    def no_controller(self) -> Iterator[None]:
        """The only controller dies."""
        self.cluster.node(1).kill()
        yield
