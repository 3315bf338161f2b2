"""The lane `packages`: what `cargo xtask package` builds, on fresh Debian systems."""
import argparse
import os
import pathlib
from collections.abc import Callable

from .. import cache, processes
from ..tally import Tally
from . import machine, secured, single
from .files import Packages

Story = Callable[[Packages, machine.Machine], None]


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Installs each package, packs twice, boots systemd, and sets up a secured cluster. `--only` takes one of these parts."""
    packages = _built(folder)

    def booted() -> pathlib.Path:
        return machine.debian(packages.suite(), "systemd", "dbus", "openssh-server", "ca-certificates")

    cache.debian_program("ssh-keygen", "openssh-client")
    parts: dict[str, Callable[[], bool]] = {
        "installed": lambda: _installed(packages, folder, tally),
        "twice": lambda: tally.check("packing twice gives the same bytes, whatever the umask is", lambda: single.expect(
            "the checksums", Packages.build(folder / "again", 0o077).one("SUMS").read_text(), packages.one("SUMS").read_text())),
        "systemd": lambda: _check(tally, "systemd runs the unit in its sandbox, and starts it again after kill -9",
                                  single.with_systemd, packages, machine.Machine(booted(), folder / "systemd")),
        "secured": lambda: secured.run(packages, booted(), folder / "secured", tally),
    }
    return all(part() for name, part in parts.items() if options.only in (None, name))


def _built(folder: pathlib.Path) -> Packages:
    if os.geteuid() != 0:
        raise SystemExit("the lanes for packages need root, because they install into systems of their own")
    packages = Packages.build(folder / "package")
    processes.output(["sh", "-c", f"cd '{packages.folder}' && sha256sum --check SHA256SUMS"])
    return packages


def _installed(packages: Packages, folder: pathlib.Path, tally: Tally) -> bool:
    system = machine.debian(packages.suite())
    stories: dict[str, Story] = {
        f"the deb on Debian {packages.suite()}: a record, a clean stop, an upgrade and a purge that keep the data": single.deb,
        "the rpm: a record, a clean stop, and a removal that keeps the data": single.rpm,
        "the tar.gz: a record through links with Kafka's names; completions": single.tarball,
    }
    return all(_check(tally, name, story, packages, machine.Machine(system, folder / story.__name__))
               for name, story in stories.items()) and (not packages.is_static() or bool(tally.check(
                   "the program needs no library", lambda: single.without_libraries(packages, folder / "empty"))))


def _check(tally: Tally, name: str, story: Story, packages: Packages, fresh: machine.Machine) -> bool:
    with fresh.switched_on():
        return bool(tally.check(name, lambda: story(packages, fresh)))
