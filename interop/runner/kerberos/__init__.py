"""The lane `kerberos`: logins by GSSAPI against MIT's KDC, to Ottla, to Apache Kafka and between both."""
import argparse
import functools
import pathlib
from collections.abc import Callable, Mapping

from .. import processes
from ..tally import Tally
from . import lasting, logins, peers
from .domain import Domain

Checks = Mapping[str, Callable[[Domain], None]]


def run_short(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The checks that need neither Apache Kafka's broker nor the end of a ticket."""
    return _run(options, folder, tally, logins.CHECKS)


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """All checks."""
    return _run(options, folder, tally, logins.CHECKS | peers.CHECKS | lasting.CHECKS)


@processes.scope()
def _run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally, checks: Checks) -> bool:
    domain = Domain(folder)
    domain.start()
    chosen = {name: check for name, check in checks.items() if (options.only or "") in name}
    outcomes = [tally.check(name, functools.partial(check, domain)) for name, check in chosen.items()]
    return all(outcomes)
