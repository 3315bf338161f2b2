"""The lane `earlier-tests`: the gate's lanes and the SQL scripts of an earlier release pass with today's program.

A change that breaks a program can also edit the test that would have caught it. It cannot edit the tests in git's history.
"""
import argparse
import functools
import pathlib
import re
import shutil
import sys
from collections.abc import Callable

from .. import cache, processes
from ..programs import REPOSITORY, built, check_out, earlier_programs, ottla_binary
from ..promises import PROMISED
from ..tally import Tally
from . import sql_scripts
from .outcomes import CheckOutcome, allowed_failures, printed_outcomes, unexpected

LAST_RELEASE = "5809b86"
# It checks the release's own pages, and starts no program of today.
MANUAL_LANE = "book"
ALLOWED = cache.INTEROP / "earlier-failures.toml"
DRIVER = [sys.executable, "-IB", str(pathlib.Path(__file__).with_name("lane_driver.py"))]
LANE_S = 3600


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    tree = folder / "tree"
    check_out(options.release, tree)
    # The files of the image and of the packages belong to the product, and not to the tests.
    shutil.rmtree(tree / "packaging")
    shutil.copytree(REPOSITORY / "packaging", tree / "packaging", symlinks=True)
    server = _programs(options.release, folder / "programs")
    parts: dict[str, Callable[[], list[CheckOutcome]]] = {
        "promised-names": lambda: _promised_names(tree),
        "sql-scripts": lambda: sql_scripts.run(tree, folder / "sql-scripts"),
        **{lane: functools.partial(_run_lane, tree, server, lane) for lane in processes.output([*DRIVER, tree]).split() if lane != MANUAL_LANE}}
    chosen = options.only.split(",") if options.only else list(parts)
    allowed = allowed_failures(ALLOWED.read_text(), processes.output(["git", "rev-parse", "HEAD"], cwd=tree))
    if unknown := {*chosen, *(failure.part for failure in allowed)} - set(parts):
        raise SystemExit(f"--only or {ALLOWED.name} names {', '.join(unknown)}, but {options.release} has these parts: {', '.join(parts)}")
    for part in chosen:
        outcomes = parts[part]()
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


def _promised_names(tree: pathlib.Path) -> list[CheckOutcome]:
    """The lane `promises` compares today's lists with today's sources, so no line of the release's lists may leave them."""
    outcomes = []
    for listing in sorted((tree / "interop/promises").glob("*.txt")):
        present = set((PROMISED / listing.name).read_text().splitlines())
        outcomes += [CheckOutcome(name in present, f"{listing.name}: {name}: it is not listed") for name in listing.read_text().splitlines()]
    return outcomes


def _run_lane(tree: pathlib.Path, server: pathlib.Path, lane: str) -> list[CheckOutcome]:
    driver = processes.Process(["env", f"OTTLA_BIN={server}", *DRIVER, tree, lane], tree.with_name(f"{lane}.log"), cwd=tree, start_new_session=True)
    try:
        driver.wait(LANE_S)
    finally:
        # After SIGKILL, the driver would leave the lane's servers running.
        driver.stop()
    # The lane keeps its folder after a listed failure too.
    for kept in re.findall(r"^ +directories and server logs: (.*)", driver.logged(), re.M):
        shutil.move(kept, tree.with_name(lane))
    return printed_outcomes(driver.logged(), r"^\d+ passed, \d+ failed$")
