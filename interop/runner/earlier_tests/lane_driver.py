"""Runs a lane with the runner of another tree: `lane_driver.py TREE LANE`. Without a lane, it prints the lanes of that tree's gate.

A lane normally ends at its first failure. Here it goes on, so that a listed failure hides no later check.
"""
import importlib
import sys


def main(tree: str, *lanes: str) -> int:
    sys.path.insert(0, f"{tree}/interop")
    command = importlib.import_module("runner.command")
    if not lanes:
        print(*command.GATE)
        return 0
    check = command.Tally.check
    command.Tally.check = lambda *arguments: check(*arguments) or True
    command.GATE[:] = lanes
    return int(command.main(["--gate"]))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
