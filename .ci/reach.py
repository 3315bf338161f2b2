#!/usr/bin/env python3
"""Prints the tests and the lanes of the gate that the changes since a commit can reach: `.ci/reach.py COMMIT`.

The first line has the arguments of `cargo test`, and the second has the lanes. Uncommitted and new files count as changes.
The answer comes from Cargo's graph, from the paths that Rust sources name, from the imports of the lanes' runners, and from
`interop/gate.toml`. A changed file that none of these explains reaches everything.
"""
import ast
import functools
import json
import os
import pathlib
import re
import subprocess
import sys
import tomllib
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[1]
RUNNER = "interop/runner"
# This module imports the runners of all lanes, and starts each of them.
DISPATCHER = f"{RUNNER}/command.py"
# Any lane shows that all modules can be imported, also those of the lanes outside the gate.
QUICKEST_LANE = "book"
# The test `layers` of this package reads the whole repository.
ALWAYS_TESTED = "xtask"
# The tests of the MongoDB connectors exist only with these features.
FEATURES = {"ottla-cli": "mongodb", "ottla-mongodb": "driver"}


class CargoPackage(NamedTuple):
    folder: str
    # The packages of the workspace that its library and its programs need.
    dependencies: set[str]
    dev_dependencies: set[str]


class GateSelection(NamedTuple):
    packages: set[str]
    lanes: set[str]


def output(*command: str) -> str:
    return subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout


def git_paths(*arguments: str) -> set[str]:
    return set(output("git", arguments[0], "-z", *arguments[1:]).split("\0")) - {""}


def is_below(file: str, folders: Iterable[str]) -> bool:
    return any(f"{file}/".startswith(f"{folder}/") for folder in folders)


def is_test(file: str) -> bool:
    """Returns whether a file of a package is left out of its library and its programs."""
    return not {"tests", "tests.rs"}.isdisjoint(file.split("/"))


def closure(start: Iterable[str], neighbours: Callable[[str], Iterable[str]]) -> set[str]:
    found = set(start)
    pending = list(found)
    while pending:
        new = set(neighbours(pending.pop())) - found
        found |= new
        pending += new
    return found


def cargo_packages() -> dict[str, CargoPackage]:
    packages = {}
    for package in json.loads(output("cargo", "metadata", "--no-deps", "--format-version=1"))["packages"]:
        local = [dependency for dependency in package["dependencies"] if dependency.get("path")]
        packages[package["name"]] = CargoPackage(os.path.relpath(os.path.dirname(package["manifest_path"]), ROOT),
                                                 {dependency["name"] for dependency in local if dependency["kind"] != "dev"},
                                                 {dependency["name"] for dependency in local if dependency["kind"] == "dev"})
    return packages


@functools.cache
def imported_modules(module: str) -> set[str]:
    """Returns the files that a file of the runner imports. An import from a submodule does not count as one of its package."""
    def file_of(path: pathlib.Path) -> str | None:
        return next((str(file.relative_to(ROOT)) for file in (path.with_suffix(".py"), path / "__init__.py") if file.is_file()), None)

    if not (ROOT / module).is_file():
        sys.exit(f"interop/gate.toml names the runner {module}, which does not exist")
    files = set()
    for node in ast.walk(ast.parse((ROOT / module).read_text(), module)):
        if isinstance(node, ast.ImportFrom) and node.level:
            source = (ROOT / module).parents[node.level - 1].joinpath(*(node.module or "").split("."))
            files |= {file_of(source / alias.name) or file_of(source) for alias in node.names}
    return {file for file in files if file}


class ReachGraph:
    """What each test and each lane of the gate depends on."""

    def __init__(self) -> None:
        self.gate = tomllib.loads((ROOT / "interop/gate.toml").read_text())
        self.packages = cargo_packages()
        self.named_paths = list(self._named_paths())
        self.runner_modules = closure([DISPATCHER], imported_modules)
        self.lane_modules = {name: closure((f"{RUNNER}/{module}" for module in lane["runner"]), imported_modules) | {DISPATCHER}
                             for name, lane in self.gate["lanes"].items()}

    def reach(self, file: str) -> GateSelection | None:
        """Returns the tests and lanes that a change of a file can break, or None if that is unknown."""
        readers = closure([file], lambda read: (reader for reader, path in self.named_paths if is_below(read, [path])))
        owners = {reader: owner for reader in readers if (owner := self._owner(reader))}
        rebuilt = {owner for reader, owner in owners.items() if not is_test(reader)}
        packages = set(owners.values()) | {name for name, paths in self.gate["tests"].items() if is_below(file, paths)}
        packages |= {name for name, package in self.packages.items() if rebuilt & self._linked([name, *package.dev_dependencies])}
        lanes = {name for name, lane in self.gate["lanes"].items()
                 if is_below(file, lane.get("paths", [])) or file in self.lane_modules[name] or rebuilt & self._exercised(name)}
        if file in self.runner_modules:
            lanes.add(QUICKEST_LANE)
        exercised = set().union(*map(self._exercised, self.gate["lanes"]))
        if (rebuilt & self._linked(self.gate["every-lane"]["dispatchers"])) - exercised:
            return None
        return GateSelection(packages, lanes) if packages or lanes else None

    def _owner(self, file: str) -> str | None:
        holders = [name for name, package in self.packages.items() if is_below(file, [package.folder])]
        return max(holders, key=lambda name: len(self.packages[name].folder), default=None)

    def _linked(self, names: Iterable[str]) -> set[str]:
        return closure(names, lambda name: self.packages[name].dependencies)

    def _exercised(self, lane: str) -> set[str]:
        shared = self.gate["every-lane"]
        return self._linked([*shared["crates"], *self.gate["lanes"][lane].get("crates", [])]) | set(shared["dispatchers"])

    def _named_paths(self) -> Iterator[tuple[str, str]]:
        """Yields each Rust file with each path that it names by `..`, from its own folder or from its package's."""
        for file in git_paths("ls-files", "--cached", "--others", "--exclude-standard", "*.rs"):
            text = (ROOT / file).read_text() if (ROOT / file).is_file() else ""
            if "../" not in text or not (owner := self._owner(file)):
                continue
            for literal in re.findall(r'"/?(\.\./[\w./-]+)["{]', text):
                for folder in (os.path.dirname(file), self.packages[owner].folder):
                    path = os.path.normpath(f"{folder}/{literal}")
                    if path == "." and owner not in self.gate["tests"]:
                        sys.exit(f"{file} opens the root of the repository: list what {owner} reads there in interop/gate.toml")
                    yield file, path


def select(graph: ReachGraph, changed: Iterable[str]) -> GateSelection:
    selection = GateSelection({ALWAYS_TESTED}, set())
    for file in sorted(changed):
        reached = graph.reach(file)
        if reached is None:
            print(f"Everything runs, because neither Cargo nor interop/gate.toml says what {file} reaches.", file=sys.stderr)
            return GateSelection(set(graph.packages), set(graph.gate["lanes"]))
        selection.packages.update(reached.packages)
        selection.lanes.update(reached.lanes)
    return selection


def main(commit: str) -> None:
    # A moved file counts at both of its paths.
    changed = git_paths("diff", "--name-only", "--no-renames", commit, "--")
    changed |= git_paths("ls-files", "--others", "--exclude-standard")
    graph = ReachGraph()
    selection = select(graph, changed)
    features = [f"--features={name}/{feature}" for name, feature in FEATURES.items() if name in selection.packages]
    print(*(f"--package={name}" for name in sorted(selection.packages)), *features)
    print(*(lane for lane in graph.gate["lanes"] if lane in selection.lanes))


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    try:
        main(sys.argv[1])
    except subprocess.CalledProcessError as error:
        sys.exit(f"`{' '.join(error.cmd)}` has failed")
