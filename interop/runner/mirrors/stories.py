"""The parts of the lane that differ in their source."""
import functools
import pathlib
from collections.abc import Callable
from typing import Any

from ..waiting import PATIENCE_S, until
from . import interrupts, kills, records, sites, switch
from .sites import AUTHORIZER, MirrorSite

Checks = dict[str, Callable[[], None]]
EQUAL = "all codecs, transactions and compaction are equal byte for byte after {} kills"
SWITCHED = "a switch under load has each acknowledged record once, for the log and for each group"


def from_ottla(folder: pathlib.Path, rounds: int) -> Checks:
    """Three nodes of Ottla on each side."""
    source = sites.ottla(folder / "source", 3)
    target = sites.ottla(folder / "target", 3)
    return {EQUAL.format(rounds): functools.partial(kills.check, source, target, rounds),
            SWITCHED: functools.partial(switch.check, source, target, has_copier=False)}


def from_oldest_kafka(folder: pathlib.Path, rounds: int) -> Checks:
    """Kafka 2.1 has no topic ids, and replaces all settings of a topic at once."""
    source = sites.OldestKafka(folder / "source").start()
    target = sites.ottla(folder / "target", 3)
    return {EQUAL.format(rounds): functools.partial(kills.check, source, target, rounds),
            "an abort leaves the source as it was": functools.partial(interrupts.aborted, source, target, ["Step 4"]),
            SWITCHED: functools.partial(switch.check, source, target, "classic", has_copier=False)}


def from_secured_kafka(folder: pathlib.Path, rounds: int, nodes: int = 3) -> Checks:
    """The mirror has only the rights that the manual names."""
    source = sites.secured_kafka(folder / "source", nodes)
    target = sites.ottla(folder / "target", nodes, AUTHORIZER)

    def lacks_right() -> None:
        said = target.tool("migrate", *source.origin, "--switch", code=1)
        assert "Give a login with AlterConfigs" in said and "Nothing was changed." in said and "for these users: mover." in said, said
        assert "User:mover" in target.tool("acls", "--list")
        assert "mover-secret" not in target.tool("configs", "--describe", "--entity-type", "brokers", "--entity-default")
        source.tool("acls", "--add", "--allow-principal", "User:mover", "--topic", "*", "--operation", "AlterConfigs")

    return {EQUAL.format(rounds): functools.partial(kills.check, source, target, rounds),
            "a login that only reads is refused before a switch changes anything": lacks_right,
            f"{SWITCHED}, and for Kafka's transactional copier": functools.partial(switch.check, source, target)}


def from_one_kafka(folder: pathlib.Path, _rounds: int) -> Checks:
    """The short story of the gate."""
    source = MirrorSite(folder / "source", ["kafka"]).start()
    target = sites.ottla(folder / "target")
    return {SWITCHED: functools.partial(switch.check, source, target, has_copier=False)}


def back_to_kafka(folder: pathlib.Path, _rounds: int) -> Checks:
    """Apache Kafka opens the directory of a stopped mirror."""
    source = sites.ottla(folder / "source")
    target = sites.ottla(folder / "target")

    def transact(site: MirrorSite, name: str) -> Any:
        client = site.producer({"transactional.id": name})
        client.init_transactions(PATIENCE_S)
        client.begin_transaction()
        client.produce("orders", name, partition=0)
        client.flush(PATIENCE_S)
        return client

    def check() -> None:
        source.create("orders", 1)
        records.write(source, "orders", ["copied"], 1)
        source.tool("consumer-groups", "--group", "billing", "--topic", "orders", "--reset-offsets", "--to-latest", "--execute")
        transact(source, "left open")
        target.mirror("east", source)
        target.mirrors("east", "--start", "--topics", "orders")
        records.check_bytes(source, target, "orders")
        until("the group is copied", lambda: target.committed("billing", "orders", 1) == [1])
        assert "Aborted the open transaction" in target.mirrors("east", "--stop", "--topics", "orders")
        [node] = target.nodes
        node.stop()
        node.server = "kafka"
        target.cluster.start_again([node])
        records.write(target, "orders", ["written at Kafka"], 1)
        transact(target, "committed at Kafka").commit_transaction(PATIENCE_S)
        until("Kafka serves all records", lambda: records.values(target, "orders", 1) == [["copied", "written at Kafka", "committed at Kafka"]],
              lambda: records.values(target, "orders", 1))
        assert target.committed("billing", "orders", 1) == [1]
        assert "has no mirrors" in target.tool("migrate", *source.origin, code=1)

    return {"Apache Kafka opens the directory of a stopped mirror, and takes writes": check}
