"""Ottla's Connect workers as processes, and beside Apache Kafka's."""
import argparse
import functools
import pathlib
from collections.abc import Callable

from .. import processes
from ..servers import Node
from ..tally import Tally
from . import calls, commands, kills, moves, refusals

BROKER = {
    "group.initial.rebalance.delay.ms": "0",
    "group.min.session.timeout.ms": "1000",
    "group.consumer.session.timeout.ms": "600000",
    "group.consumer.max.session.timeout.ms": "600000",
    "auto.create.topics.enable": "true",
    "offsets.topic.num.partitions": "3",
    "transaction.state.log.num.partitions": "3",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}

Checks = dict[str, Callable[[Node], None]]

SHORT: Checks = {
    "REST calls get the responses of Java's worker": calls.compare,
    "a file is copied, and again after its offsets are reset": moves.copy_twice,
    "the commands validate a config, stop a connector and move its offsets": commands.daily_work,
    "a standalone worker goes on from its offsets file": functools.partial(moves.standalone, ("ottla", "ottla")),
    "bad input names the thing and the remedy": refusals.bad_input,
    "a missing file fails its task, and no secret shows": refusals.secrets,
    "basic authentication guards all but signed calls": refusals.passwords,
    "without the right to transactions, sources are at least once": refusals.without_transactions,
}


def run_short(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `connect-short`, which starts no JVM and waits for no session."""
    return run_checks(options, folder, tally, SHORT)


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `connect`."""
    rounds = options.rounds
    return run_checks(options, folder, tally, SHORT | {
        "there and back: Java, Ottla, Java, and the second kind is refused": functools.partial(moves.there_and_back, {}),
        f"{rounds} kills of workers: each line once and in order": functools.partial(kills.of_workers, rounds),
        f"{rounds} kills of the broker: each line once and in order": functools.partial(kills.of_broker, rounds, options.server),
        "a frozen leader wakes up: each line once and in order": kills.frozen_leader,
        "three workers: only the tasks of a killed one move": kills.takeover,
        "the sink of a killed worker does not wait for its consumer's session": kills.of_sink,
    })


def run_java(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `connect-java`: what needs further starts of Java's worker."""
    return run_checks(options, folder, tally, {
        **({"record the responses of Java's worker": calls.record} if options.renew else {}),
        "there and back with transactions on both sides":
            functools.partial(moves.there_and_back, {"exactly.once.source.support": "enabled"}),
        "a killed Java worker finds its connectors and offsets again": kills.of_java_worker,
        "standalone workers share their offsets file": functools.partial(moves.standalone, ("kafka", "ottla", "kafka")),
    })


@processes.scope()
def run_checks(options: argparse.Namespace, folder: pathlib.Path, tally: Tally, checks: Checks) -> bool:
    """Runs the checks that `--only` chooses, on one broker."""
    node = Node(folder, BROKER)
    node.start_new(options.server)
    chosen = [name for name in checks if (options.only or "") in name]
    passed = [tally.check(name, functools.partial(checks[name], node)) for name in chosen]
    return bool(passed) and all(passed)
