"""How the connectors reach their databases, what they report while they wait, and what they refuse in a binlog."""
import argparse
from functools import partial

from ...connect import Checks
from ..servers import EarlyMySql, MariaDb, MySql, Postgres
from ..tables.bench import on_bench
from . import certificates, demands, matching, pooler, waits


def checks(_: argparse.Namespace) -> Checks:
    found: Checks = {
        "each sslmode does what psql does": on_bench(Postgres, certificates.OF_POSTGRES),
        "options of the URL rule out servers and logins": on_bench(Postgres, [demands.options_are_honoured_or_refused]),
        "PgBouncer in transaction mode": on_bench(Postgres, pooler.STORIES),
        "a member of Group Replication delivers": waits.group_replication,
    }
    for kind in (MySql, MariaDb):
        found[f"certificates of {kind.__name__}"] = on_bench(kind, certificates.OF_MYSQL)
    for server in (Postgres, MySql, MariaDb):
        found[f"status and log name a wait for {server.__name__}"] = on_bench(server, waits.STORIES)
    for release in (EarlyMySql, MySql, MariaDb):
        found[f"the binlog of {release.__name__} is matched or refused"] = partial(matching.check, release)
    return found
