"""Materialized views of an earlier release go on from their state, without computing themselves again.

An archive in `interop/stored` has a node and its worker's state. With that release's program as `OTTLA_BIN`,
`interop/run stored --only PART --renew` writes it. The records of the sources are deleted, so a view that needs them stops.
"""
import dataclasses
import pathlib
import re
import shutil
from collections.abc import Callable, Sequence
from typing import Any

from . import cache, processes
from .expect import equal
from .servers import Node
from .sql import stored
from .sql.site import SqlSite, ordered, single_node, start_services
from .stored_stamps import STATE_FOLDER, pack, unpack
from .tally import Tally

# With this setting, the views take the same steps at each age of the archive.
SETTINGS = stored.SETTINGS | {"log.cleaner.delete.retention.ms": str(2**62)}
# The stages: in the archive, after changes that meet the worker's directory, and after changes that meet the changelogs alone.
ARCHIVED, FROM_DIRECTORY, FROM_CHANGELOGS = range(3)


@dataclasses.dataclass(frozen=True)
class ViewArchive:
    part: str
    commit: str
    # The `cleanup.policy` of each topic that loses its records.
    sources: dict[str, str]
    # Returns the statements of a stage.
    statements: Callable[[int], str]
    # Returns the right rows of each SELECT after a stage.
    rows: Callable[[int], dict[str, Sequence[tuple[Any, ...]]]]

    @processes.scope()
    def record(self, folder: pathlib.Path) -> None:
        """Writes the archive with the program under test."""
        node, site = single_node(folder, SETTINGS)
        node.start_new("ottla")
        start_services(site)
        for topic, policy in self.sources.items():
            site.create_topic(topic, 2, f"cleanup.policy={policy}")
        site.sql(self.statements(ARCHIVED))
        self._until_rows(site, ARCHIVED)
        site.workers[0].stop()
        self._has_archived_rows(site)
        for topic in self.sources:
            site.delete_records(topic)
        # This stands for a pause that outlasts the offsets of the groups.
        for group in (group for group in site.groups() if group.startswith("connect-sql-")):
            site.tool("consumer-groups", "--delete", "--group", group)
        node.kill()
        pack(node, self._path())

    @processes.scope()
    def run(self, folder: pathlib.Path, tally: Tally) -> bool:
        node, site = single_node(folder, SETTINGS)
        checks = {f"the views of {self.commit} go on from the worker's directory": lambda: self._from_directory(node, site),
                  f"the views of {self.commit} go on from their changelogs": lambda: self._from_changelogs(node, site),
                  f"no view of {self.commit} was computed again": lambda: equal(_logged(site, r".*is computed again.*"), [])}
        return all(tally.check(name, check) for name, check in checks.items())

    def _path(self) -> pathlib.Path:
        return cache.INTEROP / "stored" / f"{self.part}.tar.xz"

    def _from_directory(self, node: Node, site: SqlSite) -> None:
        unpack(node, self._path())
        node.start("ottla")
        self._has_archived_rows(site)
        site.sql(self.statements(FROM_DIRECTORY))
        start_services(site)
        self._until_rows(site, FROM_DIRECTORY)
        equal(_logged(site, r"restored from the changelog topics.*records=[1-9].*"), [])

    def _from_changelogs(self, node: Node, site: SqlSite) -> None:
        site.workers[0].stop()
        shutil.rmtree(node.directory / STATE_FOLDER)
        site.sql(self.statements(FROM_CHANGELOGS))
        start_services(site)
        self._until_rows(site, FROM_CHANGELOGS)

    def _has_archived_rows(self, site: SqlSite) -> None:
        wanted = self.rows(ARCHIVED)
        equal({select: site.rows(select) for select in wanted}, {select: ordered(rows) for select, rows in wanted.items()})

    def _until_rows(self, site: SqlSite, stage: int) -> None:
        for select, rows in self.rows(stage).items():
            site.until_rows(select, rows)


def inserts(source: str, *rows: str) -> str:
    return "".join(f"INSERT INTO {source} VALUES ({row});" for row in rows)


def _logged(site: SqlSite, pattern: str) -> list[str]:
    return re.findall(pattern, site.workers[0].log.read_text())
