"""The table sink and the query source."""
import argparse
import functools

from ...connect import Checks
from ..servers import MariaDb, MySql, Postgres
from . import chance, copies, families, order, query, sink, ties, tls, views
from .bench import on_bench


def checks(options: argparse.Namespace) -> Checks:
    found: Checks = {}
    for kind in (Postgres, MySql, MariaDb):
        found |= {
            f"sink into {kind.SCHEME}: modes, dead letters, a second writer, resets, bad input": on_bench(kind, sink.STORIES),
            f"order in {kind.SCHEME}: children in other topics, shared keys, held orphans": on_bench(kind, order.STORIES),
            f"views into {kind.SCHEME}: plain JSON and NULL groups": on_bench(kind, views.STORIES),
            f"families in {kind.SCHEME}: {options.rounds} random histories": functools.partial(families.check, kind, options.rounds),
            f"query of {kind.SCHEME}: types, open transactions, equal timestamps, offsets": on_bench(kind, query.STORIES),
            f"tied rows in {kind.SCHEME}: {options.rounds} random histories": functools.partial(ties.check, kind, options.rounds),
        }
    found["TLS in every mode"] = tls.modes
    for source, target in ((Postgres, MySql), (MySql, Postgres)):
        way = f"copy from {source.SCHEME} to {target.SCHEME}"
        found[f"{way}: all column types"] = functools.partial(copies.types, source, target)
        found[f"{way}: {options.rounds} kills apply each change once"] = functools.partial(copies.kills, source, target, options.rounds)
    for source, target in ((Postgres, Postgres), (MySql, MySql), (MariaDb, MariaDb), (Postgres, MySql), (Postgres, MariaDb), (MySql, Postgres)):
        name = f"random tables from {source.SCHEME} to {target.SCHEME}: {options.rounds} rounds"
        found[name] = functools.partial(chance.check, source, target, options.rounds)
    found["keys and generated columns that the log lacks"] = copies.unlogged_columns
    return found
