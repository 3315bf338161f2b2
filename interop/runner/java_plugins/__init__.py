"""Java plug-ins under Ottla's worker."""
import argparse
import functools
import pathlib

from ..connect import Checks, run_checks
from ..servers import Node
from ..tally import Tally
from . import basics, equal, failures, originals, probe
from .site import JavaWorker


def run_short(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `java-plugins-short`, which starts one JVM."""
    return run_checks(options, folder, tally, _basics(2))


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `java-plugins`."""
    return run_checks(options, folder, tally, _basics(10) | {
        "a probe gets the same calls as from Apache's worker": probe.compare,
        "a task starts slowly, fails, exits, runs out of memory and hangs": failures.of_tasks,
        "the JVM halts if its worker freezes or dies": failures.of_worker,
        "no JVM runs while no Java plug-in is used": failures.no_idle_jvm,
        "a standalone worker has one offsets file for both sides": failures.standalone,
        f"{options.rounds} kills of JVM or worker: each record once": functools.partial(failures.kills, options.rounds),
        "transforms of Kafka give equal bytes on both sides": equal.transforms,
        "release 3.9 of Kafka's jars": functools.partial(failures.release, "3.9.1"),
        "release 4.4 of Kafka's jars": functools.partial(failures.release, "4.4.0"),
        "the host runs on Java 17": failures.oldest_java,
        "original: MongoDB's source and sink": originals.mongodb,
        "original: Debezium hands over and back, with its router as a Java step": originals.debezium,
        "original: a step comes from the folder of its connector": originals.step_folder,
        "original: Iceberg's sink commits to a table": originals.iceberg,
        "original: MirrorMaker copies a topic": originals.mirror,
    })


def _basics(turns: int) -> Checks:
    def all_kinds(node: Node) -> None:
        with JavaWorker(node, "basics", basics.SAFE) as worker:
            worker.start()
            for check in (basics.connector, basics.steps, basics.providers, functools.partial(basics.sides, turns)):
                check(node, worker)
            worker.stop()

    return {
        "the jar equals its source": lambda _: basics.jar_equals_source(),
        f"plug-ins of all kinds run, and connectors change sides {turns} times": all_kinds,
    }
