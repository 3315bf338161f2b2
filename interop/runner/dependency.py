"""The lane `dependency`: projects of their own depend on ottla-client, by path and by git, and run the first program of its page."""
import os
import re

from . import processes
from .programs import REPOSITORY, cargo_profile, ottla_binary

PAGE = REPOSITORY / "docs" / "develop/client.md"
# The dependency as the page has it, and what projects elsewhere write.
ON_PAGE = r'path = "\.\./ottla/(crates/\w+)"'
WAYS = {"path": rf'path = "{REPOSITORY}/\1"', "git": f'git = "file://{REPOSITORY}"'}
PRINTED = re.compile(r"greetings-\d+ at offset \d+\n")


def run(node, folder, tally):
    """Builds and runs both projects; true when each has written its record."""
    return all(tally.check(f"a project that depends on ottla-client by {way} builds, and writes a record",
                           lambda way=way: _run(way, node, folder / way)) for way in WAYS)


def _run(way, node, project):
    page = PAGE.read_text()
    _write(project, f"greeting-by-{way}", re.sub(ON_PAGE, WAYS[way], _block(page, "toml")),
           _block(page, "rust").replace("localhost:9092", node.address))
    # What the build of the server has compiled is used again: the folder, the flags, the profile and the versions are the same.
    target = REPOSITORY / (os.environ.get("CARGO_TARGET_DIR") or "target")
    command = ["cargo", "run", "--quiet", "--config", str(REPOSITORY / ".cargo/config.toml"), "--profile", cargo_profile(ottla_binary())]
    done = processes.run(command, cwd=project, env=os.environ | {"CARGO_TARGET_DIR": str(target)}, within_s=processes.BUILD_S)
    if done.returncode or not PRINTED.fullmatch(done.stdout):
        raise AssertionError(f"exit code {done.returncode}: {done.stdout}{done.stderr[-3000:]}")


def _write(project, name, dependencies, program):
    manifest = (REPOSITORY / "Cargo.toml").read_text()
    profiles = manifest[manifest.index("[profile."):]
    package = f'[package]\nname = "{name}"\nversion = "0.1.0"\nedition = "2024"\n'
    (project / "src").mkdir(parents=True)
    (project / "src" / "main.rs").write_text(program)
    (project / "Cargo.toml").write_text(f"{package}\n{dependencies}\n{profiles}")
    (project / "Cargo.lock").write_text((REPOSITORY / "Cargo.lock").read_text())


def _block(page, language):
    """The first block of a language on a page."""
    return page.split(f"```{language}\n", 1)[1].split("```", 1)[0]
