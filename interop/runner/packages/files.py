"""The results of `cargo xtask package`, and the commands that pages show."""
import dataclasses
import os
import pathlib
import re

from .. import cache, processes
from ..programs import REPOSITORY, xtask
from . import machine


@dataclasses.dataclass(frozen=True)
class Packages:
    """One run's folder."""

    folder: pathlib.Path

    @staticmethod
    def build(folder: pathlib.Path, umask: int = 0o022) -> "Packages":
        """Packs `OTTLA_BIN`, or builds the static program. It is not trained, so that two builds are equal."""
        cache.debian_program("rpmbuild", "rpm")
        given = ["--binary", os.environ["OTTLA_BIN"]] if "OTTLA_BIN" in os.environ else ["--no-training"]
        processes.output([*xtask(), "package", "--out", str(folder), *given], umask=umask, within_s=processes.BUILD_S)
        return Packages(folder)

    def one(self, ending: str) -> pathlib.Path:
        """The file whose name ends so."""
        return next(self.folder.glob(f"*{ending}"))

    def is_static(self) -> bool:
        """Whether the program needs no loader."""
        return "INTERP" not in processes.output(["readelf", "--program-headers", "--wide", self.one(".debug")])

    def suite(self) -> str:
        """The oldest Debian that runs the program."""
        return machine.OLDEST_SUITE if self.is_static() else machine.OWN_SUITE

    def earlier_deb(self) -> pathlib.Path:
        """The deb that `OTTLA_EARLIER_DEB` names, or else this one with a lower version and other default settings."""
        if "OTTLA_EARLIER_DEB" in os.environ:
            return pathlib.Path(os.environ["OTTLA_EARLIER_DEB"])
        tree, earlier = self.folder.with_name("earlier"), self.folder.with_name("earlier.deb")
        processes.output(["dpkg-deb", "--raw-extract", str(self.one(".deb")), str(tree)])
        control = tree / "DEBIAN/control"
        control.write_text(re.sub("Version: .*", "Version: 0.0.1-1", control.read_text()))
        with (tree / "etc/kafka/server.properties").open("a") as settings:
            settings.write("# An earlier release.\n")
        processes.output(["dpkg-deb", "-Znone", "--build", str(tree), str(earlier)])
        return earlier


def commands(page: str, heading: str) -> list[str]:
    """The lines of the first block of commands below a heading of a page in docs."""
    section = (REPOSITORY / "docs" / page).read_text().partition(f"# {heading}\n")[2]
    return section.split("```\n")[1].replace("\\\n", "").splitlines()
