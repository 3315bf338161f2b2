"""Headless Chromium, driven by Playwright, and the checker of accessibility."""
import contextlib
import enum
import functools
import os
import pathlib
import shutil
import tarfile
from collections.abc import Iterator
from typing import Any

from .. import cache, processes

PLAYWRIGHT = "playwright==1.66.1"
AXE = "axe-core@4.14.2"
FONTS = "dejavu-fonts-ttf@2.37.3"
FLAGS = ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update",
         "--disable-sync", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
         "--font-render-hinting=none", "--disable-lcd-text", "--force-color-profile=srgb", "--lang=en-US"]
# The browser knows only these fonts, so that a picture does not depend on those of the machine.
FONT_CONFIG = """<fontconfig><dir>{fonts}</dir><cachedir>{cache}</cachedir>
<alias binding="same"><family>monospace</family><prefer><family>DejaVu Sans Mono</family></prefer></alias>
<alias binding="same"><family>sans-serif</family><prefer><family>DejaVu Sans</family></prefer></alias></fontconfig>"""
AXE_RUN = """async rules => (await axe.run(document, {runOnly: rules, resultTypes: ["violations"]})).violations
    .map(fault => `${fault.id} (${fault.help}): ${fault.nodes.slice(0, 3).map(node => node.html.slice(0, 200)).join(" | ")}`)"""
# The meaning of a setting is an excerpt, whose link leads to the whole text.
CUT_COLUMNS = """() => [...document.querySelectorAll("html, .table:not(.result), th, td:not(.meaning)")]
    .filter(box => box.scrollWidth > box.clientWidth + 1).map(box => `${box.nodeName} ${box.innerText.slice(0, 80)}`)"""
WCAG = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa"]


class Way(enum.Enum):
    """How a person uses the pages."""
    MOUSE = "by mouse"
    KEYS = "by keyboard"
    NO_SCRIPT = "without script"


def playwright() -> Any:
    """Returns Playwright's synchronous interface."""
    cache.python_module("playwright", PLAYWRIGHT)
    from playwright import sync_api  # type: ignore[import-not-found]
    return sync_api


@contextlib.contextmanager
def chromium(folder: pathlib.Path) -> Iterator[Any]:
    """Starts the browser with an empty profile."""
    folder.mkdir(parents=True, exist_ok=True)
    config = folder / "fonts.conf"
    config.write_text(FONT_CONFIG.format(fonts=_npm_package(FONTS) / "ttf", cache=folder / "font-cache"))
    program, environment = _program()
    with playwright().sync_playwright() as driver:
        browser = driver.chromium.launch(executable_path=program, args=FLAGS, timeout=180_000,
                                         env=os.environ | environment | {"FONTCONFIG_FILE": str(config)})
        with contextlib.closing(browser):
            yield browser


def check_accessibility(page: Any, rules: list[str] | None = None) -> None:
    """Fails if axe-core finds that the page breaks one of these rules, or else any of WCAG 2.1 AA."""
    if not page.evaluate("'axe' in window"):
        page.evaluate(_axe() + ";0")
    faults = page.evaluate(AXE_RUN, rules or WCAG)
    assert not faults, f"{page.url} is not accessible:\n     " + "\n     ".join(faults)


def check_columns(page: Any) -> None:
    """Fails if a cell cuts its text, or if a table or the page is wider than the window."""
    cut = page.evaluate(CUT_COLUMNS)
    assert not cut, f"{page.url} cuts {cut[:3]}"


@functools.cache
def _axe() -> str:
    return (_npm_package(AXE) / "axe.min.js").read_text(encoding="utf-8")


def _npm_package(package: str) -> pathlib.Path:
    def unpack(partial: pathlib.Path) -> None:
        partial.mkdir()
        processes.output(["npm", "pack", "--silent", package], cwd=partial)
        with tarfile.open(next(partial.glob("*.tgz"))) as archive:
            archive.extractall(partial, filter="data")

    return pathlib.Path(cache.prepared(f"npm-{package}", unpack)) / "package"


def _program() -> tuple[str, dict[str, str]]:
    """Returns the browser on PATH. Without one, root installs Debian's, and another user unpacks it into the cache."""
    if not (shutil.which("chromium") or shutil.which("chromium-browser")) and os.geteuid() == 0:
        cache.debian_program("chromium", "chromium")
    found = shutil.which("chromium") or shutil.which("chromium-browser")
    if found:
        return found, {}
    root = pathlib.Path(cache.prepared("debian-chromium", _unpack_chromium))
    libraries = [*root.glob("usr/lib/*-linux-gnu"), *root.glob("lib/*-linux-gnu"), *root.glob("usr/lib/*-linux-gnu/pulseaudio")]
    return str(root / "usr/lib/chromium/chromium"), {"LD_LIBRARY_PATH": ":".join(map(str, libraries))}


def _unpack_chromium(partial: pathlib.Path) -> None:
    """Unpacks the browser and those of its libraries that the machine lacks."""
    state = partial / "apt"
    for needed in ("partial", "archives/partial"):
        (state / needed).mkdir(parents=True)
    apt = ["apt-get", "-qq", "-o", f"Dir::State::Lists={state}", "-o", f"Dir::Cache={state}", "-o", "Debug::NoLocking=true"]
    processes.output([*apt, "update"])
    processes.output([*apt, "install", "--download-only", "--reinstall", "--no-install-recommends", "chromium", "chromium-common"],
                     within_s=processes.BUILD_S)
    for package in state.glob("archives/*.deb"):
        processes.output(["dpkg", "-x", str(package), str(partial)])
    shutil.rmtree(state)
