"""An operator changes topics, settings, groups, replicas and transactions.

Where a story has two things named `…page…` and `…tool…`, it changes the first in the browser, and the second by the command that
the page has shown. Both must end in the same state.
"""
import contextlib
import re
from collections.abc import Callable

from ...nodes import Cluster
from ...site import kafka
from ...waiting import until
from ..browser import Way
from ..shell import confirm, run, shown, tool
from ..stage import PATIENCE_S, ConsoleSite, Stage, story
from ..visitor import Visitor

ONCE = [Way.NO_SCRIPT]


def _repeat(me: Visitor, state: Callable[[str], str], wanted: str) -> None:
    """Runs the page's command for the twin. `state` describes one of the two, and must then match `wanted` for both."""
    run(shown(me).replace("page", "tool"))
    until(f"{wanted!r} after {shown(me)}", lambda: all(re.search(wanted, state(twin)) for twin in ("page", "tool")))


def _commit(site: ConsoleSite, group: str, topic: str, offset: int) -> None:
    tool(site.node.address, "consumer-groups", f"--group={group} --reset-offsets --topic {topic} --to-offset {offset} --execute")


def _join_and_close(site: ConsoleSite, group: str) -> None:
    """Leaves the static member `one` in a group."""
    member = kafka().Consumer(site.client | {"group.id": group, "group.instance.id": "one", "session.timeout.ms": 300_000})
    with contextlib.closing(member):
        member.subscribe(["orders"])
        until("the member has its partition", lambda: member.poll(0.1) or member.assignment())


@story("an operator creates a topic, shortens its retention and deletes it")
def _(stage: Stage) -> None:
    site = stage.site()
    site.create_topic("other")
    me = stage.visit(site.url, "/topics")
    me.follow("New topic…")
    me.fill("Name", "orders")
    me.fill("Partitions", "3")
    me.choose("Keep records", "for 30 days")
    me.press("Create")
    me.sees("3 partitions")
    me.follow("Settings")
    me.follow("retention.ms")
    me.fill("New value", "3600000")
    confirm(me, "orders", "Change")
    me.sees("3600000 (1 h)")
    me.follow("Delete…")
    confirm(me, "orders", "Delete the topic")
    me.sees("The topic orders is deleted.")
    until("orders is gone", lambda: tool(site.node.address, "topics", "--list --exclude-internal") == "other\n")


@story("an operator moves a group back to a time, after a preview")
def _(stage: Stage) -> None:
    site = stage.site()
    site.create_topic("orders", 1, "retention.ms=-1")
    site.write("orders", ({"value": "order", "timestamp": 1_700_000_040_000 + minute * 60_000} for minute in range(10)))
    _commit(site, "billing", "orders", 9)
    me = stage.visit(site.url, "/groups/billing")
    me.follow("Move offsets…")
    me.choose("Move to", "a time")
    me.fill("Value", "2023-11-14 22:18")
    me.press("Preview")
    me.sees("The group reads 5 offsets again")
    confirm(me, "billing", "Move the offsets")
    me.sees("The offsets of billing have moved in 1 partition.")
    assert re.search(r"orders +0 +4 +10", tool(site.node.address, "consumer-groups", "--describe --group billing"))


@story("the shell commands for topics and settings do what the pages do", ONCE)
def _(stage: Stage) -> None:
    site = stage.site()
    address, me = site.node.address, stage.visit(site.url, "/new-topic")
    site.create_topic("tool-x")

    def described(twin: str) -> str:
        return tool(address, "topics", f"--describe --if-exists --topic '{twin}[.]x'")

    me.fill("Name", "page.x")
    me.fill("Further settings", "cleanup.policy=compact,delete")
    me.press("Create")
    _repeat(me, described, "PartitionCount: 1.*cleanup.policy=compact,delete")
    me.follow("Add partitions…")
    confirm(me, "page.x", "Add partitions")
    _repeat(me, described, "PartitionCount: 2")
    me.open("/topics/page.x/settings?name=leader.replication.throttled.replicas")
    me.fill("New value", "0:1,1:1")
    me.press("Change")
    _repeat(me, described, "replicas=0:1,1:1")
    me.follow("leader.replication.throttled.replicas")
    me.press("Reset")
    _repeat(me, described, "^(?!.*throttled)")
    for twin in ("page", "tool"):
        site.write(f"{twin}.x", [{"key": "a", "value": "b", "partition": 1}])
    me.follow("Empty…")
    confirm(me, "page.x", "Empty the topic")
    _repeat(me, lambda twin: tool(address, "get-offsets", f"--topic '{twin}[.]x' --time earliest"), "x:1:1")
    me.follow("Delete…")
    confirm(me, "page.x", "Delete the topic")
    _repeat(me, described, r"\A\Z")
    assert "PartitionCount: 1" in tool(address, "topics", "--describe --topic tool-x"), "a dot in a name matches only itself"
    me.open("/brokers/1/settings?name=log.roll.ms")
    me.fill("New value", "70000")
    me.choose("For", "all brokers without a value of their own")
    me.press("Change")
    run(shown(me).replace("70000", "80000"))
    me.sees(re.compile(r"80000 .*all brokers"))


@story("the shell commands for groups and transactions do what the pages do", ONCE)
def _(stage: Stage) -> None:
    site = stage.site()
    address, me = site.node.address, stage.visit(site.url, "/groups")
    site.create_topic("orders", 1, "retention.ms=-1")
    site.write("orders", ({"value": "order", "timestamp": 1_700_000_040_000 + minute * 60_000} for minute in range(10)))

    def described(twin: str) -> str:
        return tool(address, "consumer-groups", f"--describe --group=-{twin}")

    for twin in ("page", "tool"):
        _commit(site, f"-{twin}", "orders", 9)
    me.sees("-page")
    for query, offset in [("oldest", 0), ("time&at=2023-11-14+22:18", 4), ("shift&at=-1&topic=orders", 3),
                          ("offset&at=7&topic=orders&partition=0", 7), ("newest", 10)]:
        me.open(f"/groups/-page/offsets?to={query}")
        confirm(me, "-page", "Move the offsets")
        _repeat(me, described, f"orders +0 +{offset} ")
    for twin in ("page", "tool"):
        _join_and_close(site, f"-{twin}")
    me.sees("1 member")
    me.follow("Remove members…")
    me.tick("one")
    confirm(me, "-page", "Remove the chosen members")
    _repeat(me, lambda twin: tool(address, "consumer-groups", f"--describe --state --group=-{twin}"), "Empty")
    site.create_topic("old")
    for twin in ("page", "tool"):
        _commit(site, f"-{twin}", "old", 0)
    me.sees("0 members")
    me.follow("Delete offsets…")
    me.choose("Topic", "old")
    confirm(me, "-page", "Delete the offsets")
    _repeat(me, described, r"\A(?![\s\S]* old )[\s\S]* orders ")
    me.follow("Delete…")
    confirm(me, "-page", "Delete the group")
    _repeat(me, lambda _: tool(address, "consumer-groups", "--list"), r"\A\s*\Z")
    producers = [kafka().Producer(site.client | {"transactional.id": twin, "transaction.timeout.ms": 600_000}) for twin in ("page", "tool")]
    for producer in producers:
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        producer.produce("orders", "open")
        producer.flush(PATIENCE_S)
    me.follow("Transactions")
    me.follow("page")
    confirm(me, "page", "Abort the transaction")
    _repeat(me, lambda twin: tool(address, "transactions", f"describe --transactional-id {twin}"), "Empty|CompleteAbort")


@story("an operator moves replicas, cancels a move and elects leaders, as the shell commands do", ONCE)
def _(stage: Stage) -> None:
    cluster = Cluster(stage.folder, [stage.server, f"{stage.server}:broker", f"{stage.server}:broker"],
                      {"auto.leader.rebalance.enable": "false", "min.insync.replicas": "1"})
    cluster.start()
    first, second, third = cluster.nodes
    for twin in ("page", "tool"):
        tool(first.address, "topics", f"--create --topic {twin} --replica-assignment 2")

    def described(twin: str) -> str:
        return tool(first.address, "topics", f"--describe --topic {twin}")

    def move(topic: str, brokers: str) -> None:
        me.open(f"/replicas?topic={topic}")
        me.fill("New replicas of partition 0", brokers)
        confirm(me, topic, "Move the replicas")

    me = stage.visit(stage.console_of(first), "/brokers")
    me.follow("Move replicas…")
    move("page", "3, 2")
    _repeat(me, described, "Leader: 2\tReplicas: 3,2\tIsr: [23],[23]")
    me.open("/leaders")
    me.sees("page-0")
    me.press("Elect the preferred leaders")
    me.sees("The leader has changed in 2 partitions.")
    _repeat(me, described, "Leader: 3")
    third.stop()
    until("broker 3 has left", lambda: all("Isr: 2\t" in described(twin) for twin in ("page", "tool")))
    second.stop()
    cluster.start_again([third])
    me.open("/leaders")
    me.sees("Partitions without a leader")
    me.fill("Partition", "page-0")
    me.press("Elect an unclean leader")
    _repeat(me, described, "Leader: 3")
    tool(first.address, "topics", "--create --topic pagex --replica-assignment 1")
    tool(first.address, "topics", "--create --topic toolx --replica-assignment 1")
    move("pagex", "2")
    move("toolx", "2")
    me.press("Cancel")
    _repeat(me, lambda twin: described(f"{twin}x"), "Replicas: 1\t")


@story("an operator raises and lowers a replication factor, and each rack gets a replica", ONCE)
def _(stage: Stage) -> None:
    cluster = Cluster(stage.folder, [stage.server, f"{stage.server}:broker", f"{stage.server}:broker"], {"min.insync.replicas": "1"})
    for node, rack in zip(cluster.nodes, "aab", strict=True):
        node.add_settings({"broker.rack": rack})
    cluster.start()
    first = cluster.nodes[0]
    for twin in ("page", "tool"):
        tool(first.address, "topics", f"--create --topic {twin} --replica-assignment 1,2")
    ConsoleSite(first, "").write("page", [{"value": "order"}] * 10)

    def described(twin: str) -> str:
        return tool(first.address, "topics", f"--describe --topic {twin}")

    me = stage.visit(stage.console_of(first), "/topics/page/partitions")
    for factor, wanted in [("2", r"Replicas: 1,3\t[\s\S]*Replicas: 2,3\t"), ("1", r"Replicas: 1\t[\s\S]*Replicas: 2\t")]:
        me.follow("Replication…")
        me.fill("New replication factor", factor)
        me.press("Preview")
        confirm(me, "page", "Change the replication factor")
        _repeat(me, described, wanted)
    me.open("/topics/page/replication?factor=4")
    me.sees("page-0 cannot have 4 replicas")
