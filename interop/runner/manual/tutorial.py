"""The lane `tutorial`: types pages of the manual, and compares the output with what they show."""
import argparse
import dataclasses
import functools
import html
import pathlib
import re

from .. import cache
from ..databases.servers import Postgres
from ..lake.readers import duckdb_program
from ..programs import REPOSITORY
from ..tally import Tally
from ..waiting import until
from .terminal import Terminal, expect, missing_lines, terminal

PAGES = [REPOSITORY / "docs" / name for name in ("start/tutorial.md", "start/concepts.md", "develop/terminal.md", "develop/sql.md",
                                                  "reference/sql-examples.md")]
# A block of commands or a link to a search, and the block of output that may follow.
STEP = re.compile(r"(?:```sh\n(?P<commands>.*?)```|<(?P<link>http://\S+\?\S+)>[^\n]*)(?:\n\n```text\n(?P<output>.*?)```)?", re.DOTALL)


@dataclasses.dataclass(frozen=True)
class Step:
    """Commands to type or a link to open, and lines of the result."""

    commands: str
    link: str
    output: str


def run(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Follows each page from section to section."""
    cache.debian_program("curl", "curl")
    cache.debian_program("jq", "jq")
    programs = [Postgres.programs(), duckdb_program(folder / "duckdb")]
    passed = [_type(page, folder / page.stem, programs, tally) for page in PAGES]
    return all(passed)


def _type(page: pathlib.Path, folder: pathlib.Path, programs: list[pathlib.Path], tally: Tally) -> bool:
    sections = [section.split("\n", 1) for section in page.read_text().split("\n## ")[1:]]
    with terminal(folder, *programs) as user:
        return all(tally.check(f"{page.stem}: {heading}", functools.partial(_follow, user, text))
                   for heading, text in sections if "```" in text)


def _follow(user: Terminal, section: str) -> None:
    steps = [Step(**found.groupdict("")) for found in STEP.finditer(section)]
    assert sum(bool(step.commands) + bool(step.output) for step in steps) == section.count("```") // 2, "a block is not checked"
    for step in steps:
        _take(user, step)


def _take(user: Terminal, step: Step) -> None:
    if step.link:
        page = user.run(f"curl -sSf '{step.link}'")
        expect(step.output, " ".join(html.unescape(re.sub("<[^>]*>", "", page)).split()))
    elif step.commands.startswith(("ottla --nodes", "ottla\n")):
        expect(step.output, user.start_ottla(step.commands))
    elif step.commands.startswith("ottla explain"):
        # A person types more slowly than the controller notices a dead node.
        until("the dead node is named", lambda: not missing_lines(step.output, user.run(f"{step.commands.strip()} || true")),
              lambda: user.read("typed.out"))
    elif "PID" in step.commands:
        node_3 = re.findall(r"node 3 .*process (\d+)", user.read("ottla.out"))[0]
        expect(step.output, user.run(step.commands.replace("PID", node_3)))
    else:
        expect(step.output, user.run(step.commands))
