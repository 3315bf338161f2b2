"""The sink and the source for MongoDB against the real server."""
import argparse
import functools
import pathlib
from collections.abc import Callable

from ..connect import run_checks
from ..servers import Node
from ..tally import Tally
from . import beside, faults, gaps, kills, logins, shards
from .mongod import Mongod
from .rig import Rig

Checks = dict[str, Callable[[Rig], None]]

SHORT: Checks = {
    "one malformed document of 1,000 is the only dead letter": faults.malformed,
    "writes that alternate with deletes keep their order in few commands": faults.alternating,
    "writes to alternating collections keep their order in few commands": faults.alternating_collections,
    "texts from records stay texts in queries and names": faults.texts_stay_texts,
    "a copy begins right after the last write": faults.quiet_copy,
}


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `mongodb`."""
    return run_with_server(options, folder, tally, SHORT | {
        "a server that is away or frozen loses nothing, and the status says why": faults.away,
        "lost responses and unknown commits repeat nothing": faults.lost_responses,
        "a stream goes on behind drops, and stops if its history is lost": faults.stream_survives,
        "deleted offsets replay a topic, also into a capped collection": faults.replay,
        "without its group, a sink writes again only to a new or missing collection": faults.reload,
        "no gap: each partition fills a dropped collection again": gaps.dropped_collection,
        "no gap: a database that has lost writes stops its sink": gaps.restored_database,
        "no gap: a collection that refuses every document drains no topic": gaps.refusing_collection,
        "no gap: a timeout in the URI keeps the majority": gaps.majority,
        "no gap: a collection that is renamed during the copy is copied whole": gaps.renamed_collection,
        "no gap: the fragments of a split event are one record": gaps.split_event,
        "no gap: a filter that now rejects the last event survives a restart": gaps.filtered_restart,
        "no gap: a source keeps its offset when its hosts change": gaps.changed_hosts,
        "a standalone server takes writes, and has no changes": faults.standalone,
        "logins by password and by certificate, and a user with few rights": logins.check,
        "a sharded cluster is written, copied and watched": shards.check,
        "beside the original: equal collections and topics, and hand-over both ways": beside.check,
        f"{options.rounds} kills: each change, document and write once": functools.partial(kills.check, options.rounds),
    })


def run_short(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `mongodb-short`."""
    return run_with_server(options, folder, tally, SHORT)


def run_with_server(options: argparse.Namespace, folder: pathlib.Path, tally: Tally, checks: Checks) -> bool:
    folder.mkdir(parents=True, exist_ok=True)
    with Mongod(folder, flags=["--setParameter", "enableTestCommands=1"]) as server:
        def on_rig(check: Callable[[Rig], None], node: Node) -> None:
            check(Rig(node, server))

        return run_checks(options, folder, tally, {name: functools.partial(on_rig, check) for name, check in checks.items()})
