"""A part of the lane `streams-judge`: Kafka Streams and `ottla-streams` run the same random programs on the same random records."""
import time
from subprocess import STDOUT

from . import client, processes, streams_judge
from .streams_programs import Program

PROGRAMS_PER_ROUND = 50
# Kafka's optimizer cannot merge two repartition topics if it has already moved what lies above both: it throws this exception, and not
# the `TopologyException` of a wrong topology.
OPTIMIZER_FAILED = "\n\n! StreamsException\n"


def run(rounds, folder, tally):
    """Compares `rounds` times 50 programs. The seeds are new each time; a failure names its file, which holds the seed."""
    first = time.time_ns() // 1_000_000
    return all(run_round(seed, folder, tally) for seed in range(first, first + rounds * PROGRAMS_PER_ROUND, PROGRAMS_PER_ROUND))


def run_round(first, folder, tally):
    """Compares the programs of 50 seeds, one after the other."""
    folder.mkdir(parents=True, exist_ok=True)
    return tally.check(f"{PROGRAMS_PER_ROUND} random programs from seed {first} on do the same in Kafka Streams and here",
                       lambda: _compare(range(first, first + PROGRAMS_PER_ROUND), folder))


def _compare(seeds, folder):
    """Lets Kafka Streams run the programs of some seeds, and then the comparison test of the crate on all that it could build."""
    paths = [folder / f"random_{seed}.txt" for seed in seeds]
    for seed, path in zip(seeds, paths):
        path.write_text(Program(seed).text())
    streams_judge.write(paths)
    for path in paths:
        if OPTIMIZER_FAILED in path.read_text():
            path.unlink()
    done = processes.run(client.cargo_test("streams", "judge::", OTTLA_SCENARIOS=folder), stderr=STDOUT, within_s=processes.BUILD_S)
    if done.returncode != 0:
        raise RuntimeError(done.stdout[:4000])
    for path in paths:
        path.unlink(missing_ok=True)
