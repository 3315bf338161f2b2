"""The lane `promises`: the names that programs rely on may be added to, but none in `interop/promises` may be lost."""
import argparse
import functools
import pathlib
import re
from collections.abc import Callable, Iterator

from . import cache, processes, rust_items
from .programs import REPOSITORY, ottla_binary
from .sql import promised as sql_promised
from .tally import Tally

PROMISED = cache.INTEROP / "promises"
CRATES = REPOSITORY / "crates"


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Compares each list with the product, and continues stored queries; true when nothing is lost."""
    if options.renew:
        return tally.check(f"{sql_promised.ARCHIVE.name} is written anew", lambda: sql_promised.record(folder))
    names_are_kept = all([tally.check(f"nothing of promises/{name}.txt is lost", functools.partial(_check, name)) for name in LISTS])
    return all(tally.check(name, check) for name, check in sql_promised.checks(folder).items()) and names_are_kept


def extend() -> None:
    """Adds the names of today's product to the lists."""
    for name, present in LISTS.items():
        _path(name).write_text("".join(f"{line}\n" for line in sorted(_promised(name) | present())))


def _check(name: str) -> None:
    lost = sorted(_promised(name) - LISTS[name]())
    if lost:
        raise AssertionError("programs rely on these; keep each, if only as an alias:\n  " + "\n  ".join(lost))


def _path(name: str) -> pathlib.Path:
    return PROMISED / f"{name}.txt"


def _promised(name: str) -> set[str]:
    return set(_path(name).read_text().splitlines())


def _flags() -> set[str]:
    shown = set(_shown_flags([]))
    # An alias is missing in the help, but the parser takes it.
    return shown | {line for line in _promised("flags") - shown if _is_taken(line.split()[1:])}


def _is_taken(words: list[str]) -> bool:
    done = processes.run([ottla_binary(), *words, "--help"])
    return done.returncode == 0 or "a value is required" in done.stderr


def _shown_flags(command: list[str]) -> Iterator[str]:
    text = processes.output([ottla_binary(), *command, "--help"])
    for flags in re.findall(r"^ {2,6}((?:-\w, )?--?[\w.-]+)", text, re.M):
        yield from (" ".join(["ottla", *command, flag]) for flag in flags.split(", "))
    commands = "".join(re.findall(r"^Commands.*:\n((?:.+\n)+)", text, re.M))
    for name in re.findall(r"^  (?!help )(\S+)", commands, re.M):
        yield from _shown_flags([*command, name])


def _generated(page: str, part: str) -> str:
    """Returns a table of the docs that the test `reference` keeps equal to the declarations."""
    return (REPOSITORY / "docs" / page).read_text().split(f"cargo xtask docs: {part} -->")[1].split("<!-- end")[0]


def _literals(crate: str, pattern: str, beside: str = "") -> set[str]:
    """Returns the matches of a pattern in those sources of a crate that contain the word `beside`."""
    sources = (code for code in rust_items.sources(rust_items.folder(crate) / "src") if beside in code)
    return {f"{crate} {name}" for code in sources for name in re.findall(pattern, code)}


def _honoured(table: str) -> list[str]:
    """Returns the settings with a row, and those for which the table refers to another page."""
    referred = "".join(re.findall(r"^As for .*", table, re.M))
    return re.findall(r"^\| `(.*?)`", table, re.M) + re.findall("`(.*?)`", referred)


def _settings() -> set[str]:
    tables = {kind: _generated(f"reference/settings/{kind}.md", "settings") for kind in ("broker", "topic", "group")}
    lines = {f"{kind} {name}" for kind, table in tables.items() for name in _honoured(table)}
    idle = [name for table in tables.values() for name in re.findall(r"`([\w.]+)`", table.partition("have no effect:")[2])]
    lines |= {f"accepted {line.split()[-1]}" for line in [*lines, *idle]}
    lines |= {f"dynamic {name}" for name in re.findall("`(.*?)`", _generated("reference/settings/broker.md", "dynamic settings"))}
    named = {crate: _literals(crate, r'"([a-z]+(?:\.[a-z0-9]+)+)"') for crate in ("client", "streams", "auth")}
    # The client reads the settings of its logins through the crate `auth`.
    return lines | named["client"] | named["streams"] | {line.replace("auth ", "client ", 1) for line in named["auth"]}


def _metrics() -> set[str]:
    names = re.findall(r"^\| `(\w+)", _generated("reference/metrics.md", "metrics"), re.M)
    return {f"broker {name}" for name in names} | _literals("streams", r'"((?:kafka|ottla)_\w+)"')


def _routes() -> set[str]:
    paths = {route for crate in ("broker", "streams") for route in _literals(crate, r'"(/[a-z][a-z.]*/?)"', "StatusCode")}
    return paths | {f"{server} {method} {_path_pattern(path)}" for server, method, path in _served()}


def _served() -> Iterator[tuple[str, str, str]]:
    """Yields server, method and path of each row in the route tables of the four HTTP servers."""
    for method, path in re.findall(r'Route\("([A-Z]+)", "(.*?)"', _code("registry")):
        yield "registry", method, path
    for method, path in re.findall(r'^    \w+ +([A-Z]+) +"(/.*?)"', _code("connect"), re.M):
        yield "connect", method, path
    for method, path in re.findall(r'route!\(\s*"([A-Z]+) ([^"?]*)', _code("proxy")):
        yield "proxy", method, path.replace("~", "/v3/clusters/*")
    for kind, path in re.findall(r'Route::(\w+)\(\s*"(.*?)"', _code("console")):
        yield "console", "POST" if kind.endswith("action") else "GET", path


def _code(crate: str) -> str:
    return "\n".join(rust_items.sources(rust_items.folder(crate) / "src"))


def _path_pattern(path: str) -> str:
    """Leaves out the names of a path's parameters, which no caller depends on."""
    return re.sub(r"\{\w+\}", "*", path)


def _sql_names() -> set[str]:
    page = (REPOSITORY / "docs/reference/sql.md").read_text()
    options = "".join(re.findall(r"^\| (.*?) \|", page.partition("## Options")[2].partition("\n## ")[0], re.M))
    names = {"function": re.findall(r"^\| `(\w+)\(", _generated("reference/sql.md", "functions"), re.M),
             "setting": re.findall(r"^\| `(.*?)`", _generated("reference/sql.md", "settings"), re.M),
             "option": re.findall(r"`(\w+)`", options)}
    return {f"{kind} {name}" for kind, found in names.items() for name in found}


def _api_versions() -> set[str]:
    rows = re.findall(r"^\| \d+ \| (\w+) \| (\d+)-(\d+)", _generated("reference/apis.md", "APIs"), re.M)
    return {f"{name} {version}" for name, first, last in rows for version in range(int(first), int(last) + 1)}


LISTS: dict[str, Callable[[], set[str]]] = {
    "ottla-client": functools.partial(rust_items.public_items, CRATES / "client", CRATES / "base/auth/src/identity",
                                      CRATES / "base/auth/src/kerberos_files.rs"),
    **{f"ottla-{name}": functools.partial(rust_items.public_items, CRATES / name) for name in ("streams", "testing")},
    "ottla-registry": functools.partial(rust_items.public_items, CRATES / "registry", CRATES / "shared/schema/src"),
    "ottla-connect": functools.partial(rust_items.public_items, CRATES / "connect", CRATES / "connectors/connector/src"),
    "flags": _flags,
    "settings": _settings,
    "metrics": _metrics,
    "routes": _routes,
    "sql": _sql_names,
    "api-versions": _api_versions,
}
