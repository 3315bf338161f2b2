"""The lane `earlier-tests`: the gate's lanes and the SQL scripts of an earlier release pass with today's program.

A change that breaks a program can also edit the test that would have caught it. It cannot edit the tests in git's history.
"""
import argparse
import pathlib
import shutil
import sys
from subprocess import STDOUT

from .. import cache, processes
from ..programs import REPOSITORY, built, check_out, earlier_programs, ottla_binary
from ..tally import Tally
from . import sql_scripts
from .outcomes import CheckOutcome, allowed_failures, printed_outcomes, unexpected

LAST_RELEASE = "5809b86"
SQL_SCRIPTS = "sql-scripts"
ALLOWED = cache.INTEROP / "earlier-failures.toml"
DRIVER = [sys.executable, "-IB", str(pathlib.Path(__file__).with_name("lane_driver.py"))]
LANE_S = 3600


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    tree = folder / "tree"
    check_out(options.release, tree)
    # The files of the image and of the packages belong to the product, and not to the tests.
    shutil.rmtree(tree / "packaging")
    shutil.copytree(REPOSITORY / "packaging", tree / "packaging", symlinks=True)
    parts = [SQL_SCRIPTS, *processes.output([*DRIVER, tree]).split()]
    chosen = options.only.split(",") if options.only else parts
    assert set(chosen) <= set(parts), f"{options.release} has these parts: {', '.join(parts)}"
    server = _programs(options.release, folder / "programs")
    allowed = allowed_failures(ALLOWED.read_text(), processes.output(["git", "rev-parse", "HEAD"], cwd=tree))
    assert {failure.part for failure in allowed} <= set(parts), f"{ALLOWED.name} names a part that {options.release} lacks"
    for part in chosen:
        outcomes = sql_scripts.run(tree, folder / part) if part == SQL_SCRIPTS else _run_lane(tree, server, part, folder / f"{part}.log")
        problems = unexpected(outcomes, [failure for failure in allowed if failure.part == part])
        failures = sum(not outcome.has_passed for outcome in outcomes)
        if problems:
            tally.fail(f"{part} of {options.release}", "".join(f"\n     {problem}" for problem in problems))
        else:
            tally.ok(f"{part} of {options.release}: {len(outcomes) - failures} checks pass, and {failures} fail as listed")
    return not tally.failed


def _programs(release: str, folder: pathlib.Path) -> pathlib.Path:
    """Returns today's `ottla`, beside today's packager and the clients and checkers of the release."""
    shutil.copytree(earlier_programs(release, "ottla-bench", "ottla-examples"), folder)
    shutil.copy(built("xtask"), folder / "xtask")
    return pathlib.Path(shutil.copy(ottla_binary(), folder / "ottla"))


def _run_lane(tree: pathlib.Path, server: pathlib.Path, lane: str, log: pathlib.Path) -> list[CheckOutcome]:
    with log.open("w") as file:
        done = processes.run(["env", f"OTTLA_BIN={server}", *DRIVER, tree, lane], within_s=LANE_S, cwd=tree, stdout=file, stderr=STDOUT, start_new_session=True)
    return printed_outcomes(log.read_text(errors="replace"), done.returncode)
