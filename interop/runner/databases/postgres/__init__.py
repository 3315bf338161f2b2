"""The connector for changes of PostgreSQL, as a user runs it and beside Debezium."""
import argparse
import functools

from ...connect import Checks
from . import copies, equal, handover, old_names, troubles


def checks(options: argparse.Namespace) -> Checks:
    """The checks that need no Java."""
    return {
        "topics equal the recording of Debezium's": equal.compare,
        "chunks copy each row once, whatever its key": copies.from_primary,
        "a standby is copied and streamed": copies.from_standby,
        "restarts inside snapshots and transactions repeat and skip nothing": functools.partial(handover.take_turns, ("ottla",) * 3),
        "bad input names its remedy": troubles.bad_input,
        "the names of Debezium 1 and Kafka 3 hide what they name": old_names.hide,
        "an array with two dimensions is null only on request": troubles.deep_array,
        "TLS, with a certificate as the login": troubles.certificates,
        "a recreated or lost slot stops the task and names the ways on": troubles.slots,
        "the database restarts, and everything goes on": troubles.restart,
        "the replication connection outlasts back-pressure": troubles.back_pressure,
        "a table is described when the commit that altered it is visible": troubles.late_commit,
        "a silent table lets the slot advance": functools.partial(troubles.quiet_table, options.rounds),
    }


def debezium_checks(options: argparse.Namespace) -> Checks:
    return {
        **({"record Debezium's topics": equal.record} if options.renew else {}),
        "hand-over from Debezium and back, inside snapshots and transactions":
            functools.partial(handover.take_turns, ("debezium", "ottla", "debezium")),
    }
