"""The lane `readme-picture`: writes docs/console.png, the console's first page while `ottla --demo` runs."""
import argparse
import io
import pathlib
import time

from .. import cache
from ..console.browser import chromium
from ..console.pictures import PILLOW
from ..programs import REPOSITORY
from ..tally import Tally
from .terminal import terminal

PICTURE = REPOSITORY / "docs" / "console.png"
VIEWPORT = {"width": 1440, "height": 800}
# The plots show up to ten minutes.
TRAFFIC_S = 600
BYTES_MAX = 80_000
# On a file system of its own, the demo gets no finding about the disk of this machine.
START = "mkdir ottla-data; unshare --map-root-user --mount sh -c 'mount -t tmpfs -o size=100G data ottla-data && exec ottla --demo'"


def run(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Replaces the picture. Look at it before you commit it."""
    return bool(tally.check(f"{PICTURE.relative_to(REPOSITORY)} is written", lambda: _save(_take(folder))))


def _take(folder: pathlib.Path) -> bytes:
    with terminal(folder) as user:
        user.start_ottla(START)
        time.sleep(TRAFFIC_S)
        user.network.addresses["console"] = "127.0.0.1"
        with chromium(folder / "browser") as browser:
            tab = browser.new_page(viewport=VIEWPORT, reduced_motion="reduce")
            tab.goto(f"http://127.0.0.1:{user.network.publish('console', 8080)}/")
            return bytes(tab.screenshot(animations="disabled"))


def _save(screenshot: bytes) -> None:
    cache.python_module("PIL", PILLOW)
    from PIL import Image  # type: ignore[import-not-found]
    Image.open(io.BytesIO(screenshot)).convert("RGB").quantize(64, Image.Quantize.FASTOCTREE, dither=Image.Dither.NONE).save(PICTURE, optimize=True)
    assert PICTURE.stat().st_size <= BYTES_MAX, f"the picture has {PICTURE.stat().st_size} bytes"
