"""The checks of the change connectors for MySQL and MariaDB."""
import argparse
from collections.abc import Callable, Iterable
from functools import partial

from ...connect import Checks
from ...servers import Node
from . import binlog, moves, refusals, topics
from .steps import SERVERS

# GTIDs change nothing about types.
FAMILIES = ("MySQL with GTIDs", "MariaDB")


def checks(_: argparse.Namespace) -> Checks:
    return {
        **_each(FAMILIES, "topics equal the recorded ones", topics.equals_recording),
        **_each(FAMILIES, "a snapshot goes by keys of all types", binlog.keys_of_all_types),
        **_each(SERVERS, "rollbacks, XA, compression, later DDL and a restart", binlog.unusual_events),
        **_each(SERVERS, "a snapshot waits for an invisible commit", binlog.invisible_commit),
        **_each(SERVERS, "bad input names its remedy", refusals.bad_input),
        "options of its own, overrides and a signal": binlog.own_options,
        "a failover to a replica loses and repeats nothing": binlog.failover,
    }


def debezium_checks(options: argparse.Namespace) -> Checks:
    return {
        **(_each(FAMILIES, "Debezium's topics are recorded", topics.record) if options.renew else {}),
        **_each(SERVERS, "there and back: Debezium, Ottla, Debezium", moves.there_and_back),
    }


def _each(servers: Iterable[str], name: str, check: Callable[[str, Node], None]) -> Checks:
    return {f"{name}, {server}": partial(check, server) for server in servers}
