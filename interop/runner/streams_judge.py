"""The lane `streams-judge`: Kafka Streams writes anew what it does with the scenarios, and nothing may differ."""
import difflib
import pathlib
import shutil

from . import cache, processes

SCENARIOS = cache.INTEROP.parent / "crates" / "streams" / "tests" / "scenarios"
DIFFERENCES_SHOWN = 20
# State stores in memory, if the machine has such a folder: RocksDB waits for the disk at every commit.
MEMORY = pathlib.Path("/dev/shm")


def write(scenarios):
    """Lets Kafka Streams write its part of each scenario, in place."""
    options = [f"-Djava.io.tmpdir={MEMORY}"] if MEMORY.is_dir() else []
    program = cache.java_program(cache.INTEROP / "streams-judge", "Judge", "streams", options)
    processes.output([*program, *map(str, scenarios)])


def run(folder, tally):
    """Renews a copy of all scenarios; a check fails when Kafka Streams wrote other lines than the tree holds."""
    shutil.copytree(SCENARIOS, folder)
    scenarios = sorted(folder.glob("*.txt"))
    return tally.check(f"Kafka Streams does what {len(scenarios)} scenarios say", lambda: _compare(scenarios))


def _compare(scenarios):
    write(scenarios)
    differences = [line for renewed in scenarios for line in difflib.unified_diff(
        (SCENARIOS / renewed.name).read_text().splitlines(), renewed.read_text().splitlines(),
        f"tree/{renewed.name}", f"kafka/{renewed.name}", lineterm="", n=0)]
    if differences:
        raise RuntimeError("interop/streams-judge/renew writes other lines:\n" + "\n".join(differences[:DIFFERENCES_SHOWN]))
