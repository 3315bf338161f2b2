"""What brokers do for tables: retention and compaction wait for them, and rights guard their names."""
import pathlib

from ..site import kafka
from ..waiting import until
from .site import LakeSite, running

EAGER = {"log.retention.check.interval.ms": "200", "log.cleaner.backoff.ms": "200"}
STRICT = (".errors=stop", ".format=json")
COMPACTED = ("cleanup.policy=compact", "delete.retention.ms=1", "segment.ms=1", "min.cleanable.dirty.ratio=0")


def _start(site: LakeSite, topic: str) -> int:
    return int(site.tool("get-offsets", "--topic", topic, "--time", "earliest").rsplit(":", 1)[1])


def retention(folder: pathlib.Path, is_tiered: bool) -> None:
    """A stopped table keeps its records until its limit, although their timestamps are years old."""
    (folder / "tier").mkdir(parents=True)
    tier = {"remote.log.storage.system.enable": "true", "rsm.config.storage.root": str(folder / "tier"), "remote.log.manager.task.interval.ms": "200",
            "rlmm.config.remote.log.metadata.topic.replication.factor": "1", "rlmm.config.remote.log.metadata.topic.num.partitions": "1"}
    with running(folder, settings=EAGER | (tier if is_tiered else {})) as site:
        for topic, more in ("held", ()), ("limited", (".hold.ms=1000",)):
            site.create(topic, *STRICT, *more, "retention.ms=-1", f"remote.storage.enable={is_tiered}")
            site.send(topic, ['{"n": 0}', "bad", '{"n": 2}'], timestamp=1_700_000_000_000)
            _until_stopped(site, topic)
            site.tool("configs", "--alter", "--topic", topic, "--add-config", "retention.ms=1000")
        until("the limit ends the wait", lambda: _start(site, "limited") == 3, site.cluster.nodes[0].log_tail, pause_s=0.5)
        for topic in "held", "limited":
            site.alter(topic, "errors=skip")
        assert [row["n"] for row in site.rows("held")] == [0, 2]
        assert [row["n"] for row in site.rows("limited")] == [0] and "lacks 2 offsets" in site.report("limited")
        until("retention follows the table", lambda: _start(site, "held") == 3, site.cluster.nodes[0].log_tail, pause_s=0.5)


def _until_stopped(site: LakeSite, topic: str) -> None:
    until("the table stops", lambda: site.status(topic).get("STATE") == "stopped", lambda: site.report(topic), pause_s=0.25)


def tombstones(folder: pathlib.Path) -> None:
    """A stopped table gets its tombstone. Without a hold it reports the gap, which it does not for those of transactions."""
    with running(folder, settings=EAGER) as site:
        site.create("held", *STRICT, *COMPACTED)
        site.create("missed", *STRICT, *COMPACTED, ".hold.ms=0")
        for topic in "held", "missed":
            site.send(topic, [("erased", '{"n": 0}'), ("other", "bad")])
            _until_stopped(site, topic)
            site.send(topic, [("erased", None)])
        client = site.producer({"transactional.id": "filler"})
        client.init_transactions()

        def is_compacted(topic: str) -> bool:
            client.begin_transaction()
            for each in "held", "missed":
                client.produce(each, '{"n": 1}', "filler")
            client.commit_transaction()
            first = site.tool("console-consumer", "--topic", topic, "--partition", "0", "--offset", "earliest", "--max-messages", "2",
                              "--property", "print.key=true")
            return "erased" not in first

        until("the tombstone is removed", lambda: is_compacted("missed"), site.cluster.nodes[0].log_tail, pause_s=0.5)
        for topic in "held", "missed":
            site.alter(topic, "errors=skip")
        assert [row["n"] for row in site.rows("held")] == [1] and "may have rows" not in site.report("held"), site.report("held")
        site.wait("missed")
        assert "may have rows that were deleted" in site.report("missed"), site.report("missed")
        assert "The table of missed differs from its topic" in site.attempt("health").stdout
        until("compaction follows the table", lambda: is_compacted("held"), site.cluster.nodes[0].log_tail, pause_s=0.5)
        site.send("held", [(str(number), "bad") for number in range(100)])
        until("the skipped records are reported", lambda: "records were skipped" in site.report("held"), lambda: site.report("held"))


def rights(folder: pathlib.Path) -> None:
    """A user names only the tables of own topics, and needs Read also for a setting that a request removes by omission."""
    settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true"}
    with running(folder, settings=settings) as site:
        site.create("pay-in", ".enable=false", ".table=shop.sales")
        site.create("secret", ".enable=false")
        for denied, *resource in ("AlterConfigs", "--topic", "pay", "--resource-pattern-type", "prefixed"), ("Read", "--topic", "secret"), ("AlterConfigs", "--cluster"):
            site.tool("acls", "--add", *resource, "--allow-principal", "User:*", "--operation", "All")
            site.tool("acls", "--add", *resource, "--deny-principal", "User:*", "--operation", denied)
        for name in "kafka.payments", "shop.sales":
            done = site.attempt("topics", "--create", "--topic", "team-x", "--config", f"ottla.lake.table={name}")
            assert "belongs to another topic" in done.stdout + done.stderr, done
        site.create("team-x", ".table=kafka.team_x_2")
        admin = kafka().admin
        client = admin.AdminClient(site.client)
        (replaced,) = client.alter_configs([admin.ConfigResource("topic", "secret", {"retention.ms": "5"})]).values()
        assert "also needs the right Read" in str(replaced.exception(60))
