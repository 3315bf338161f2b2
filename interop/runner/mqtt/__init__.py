"""The MQTT source against Mosquitto."""
import argparse
import functools
import pathlib

from ..connect import run_checks
from ..tally import Tally
from . import kills, sessions


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `mqtt`."""
    few = max(2, options.rounds // 20)
    return run_checks(options, folder, tally, {
        "TLS with a client certificate and a password": sessions.encrypted,
        "a server that is away loses nothing, and one that has lost the session shows": sessions.away,
        "a message that Kafka refuses stays at the server": sessions.refused,
        "a session that was left takes no share of the messages": sessions.shares,
        f"QoS 2: {few} kills lose no message": functools.partial(kills.check, kills.Trial("twice", 2, few)),
        f"fallback to 3.1.1: {few} kills lose no message": functools.partial(kills.check, kills.Trial("old", 1, few, is_old=True)),
        f"QoS 1: {options.rounds} kills lose no message": functools.partial(kills.check, kills.Trial("once", 1, options.rounds)),
    })
