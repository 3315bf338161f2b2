"""The lane `kerberos`: logins by GSSAPI against MIT's KDC, to Ottla, to Apache Kafka and between both."""
import argparse
import functools
import pathlib
from collections.abc import Callable, Mapping

from ..tally import Tally
from . import lasting, logins, peers
from .site import Site

Checks = Mapping[str, Callable[[Site], None]]


def run_short(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The checks that need neither Apache Kafka's broker nor the end of a ticket."""
    return _run(options, folder, tally, logins.CHECKS)


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """All checks."""
    return _run(options, folder, tally, logins.CHECKS | peers.CHECKS | lasting.CHECKS)


def _run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally, checks: Checks) -> bool:
    site = Site(folder)
    try:
        site.start()
        chosen = {name: check for name, check in checks.items() if (options.only or "") in name}
        outcomes = [tally.check(name, functools.partial(check, site)) for name, check in chosen.items()]
        return all(outcomes)
    finally:
        site.stop()
