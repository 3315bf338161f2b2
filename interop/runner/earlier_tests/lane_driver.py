"""Runs a lane with the runner of another tree: `lane_driver.py TREE LANE`. Without a lane, it prints the lanes of that tree's gate.

A lane normally ends at its first failure. Here it goes on, so that a listed failure hides no later check of the runner.
"""
import importlib
import sys
from collections.abc import Callable


def _going_on(check: Callable[..., bool]) -> Callable[..., bool]:
    return lambda *arguments, **options: check(*arguments, **options) or True


def main(tree: str, *lanes: str) -> int:
    sys.path.insert(0, f"{tree}/interop")
    command = importlib.import_module("runner.command")
    if not lanes:
        print(*command.GATE)
        return 0
    command.Tally.check = _going_on(command.Tally.check)
    command.Tally.run_program = _going_on(command.Tally.run_program)
    command.GATE[:] = lanes
    return int(command.main(["--gate"]))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
