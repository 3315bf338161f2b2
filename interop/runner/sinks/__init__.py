"""The search sink and the HTTP sink, against OpenSearch and a service with faults."""
import argparse
import functools
import pathlib

from ..connect import run_checks
from ..tally import Tally
from . import kills, search, services
from .opensearch import OpenSearch


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `sinks`."""
    rounds = options.rounds
    with OpenSearch(folder / "opensearch") as server:
        return run_checks(options, folder, tally, {
            "search: one malformed document of 1,000 is the only dead letter": functools.partial(search.one_malformed, server),
            "search: the status says why a task waits, and nothing is lost": functools.partial(search.waits, server),
            "search: schemas become mappings, and texts stay texts": functools.partial(search.mappings, server),
            "search: data streams, aliases and routing": functools.partial(search.streams, server),
            "search: an index that refuses every document drains no topic": functools.partial(search.refusing_index, server),
            "search: a document that was deleted by hand returns with its key": functools.partial(search.deleted_by_hand, server),
            "search: updates and deletes find their documents after a rollover": functools.partial(search.rollover, server),
            "http: one malformed document of 1,000 is the only dead letter": functools.partial(services.one_malformed, server),
            "http: a slow service shows in the status, and a long batch is no hang": services.slow,
            "http: HTTPS with a client certificate": services.encrypted,
            f"search: {rounds} kills leave the newest document of each key": functools.partial(kills.of_search, server, rounds),
            f"http: {rounds} kills lose and reorder no record": functools.partial(kills.of_http, server, rounds),
        })
