"""Pictures of the gallery's pages, light and dark, wide and narrow, compared with those in `interop/console/pictures`.

A picture is kept at half its size in 16 colours. A pixel has changed if its colour is not found within one pixel of its place,
so that another rounding or smoothing of letters does not count.
"""
import argparse
import contextlib
import functools
import io
import pathlib
from typing import Any

from .. import cache
from ..programs import REPOSITORY
from ..tally import Tally
from .browser import check_accessibility, check_columns
from .mock import serving

PILLOW = "pillow==13.1.0"
GALLERY = REPOSITORY / "crates" / "services" / "console" / "tests" / "gallery"
ASSETS = REPOSITORY / "crates" / "services" / "console" / "assets"
KEPT = cache.INTEROP / "console" / "pictures"
# The major version of the Chromium that has taken the kept pictures.
VERSION = KEPT / "chromium-version.txt"
SIZES = {"wide": {"width": 1280, "height": 800}, "narrow": {"width": 390, "height": 800}}
CHANGED_MAX = 0.002
# Another Chromium may draw its own controls differently or break a line elsewhere, which moves all below it.
CHANGED_MAX_WITH_OTHER_VERSION = 0.15
COLOUR_TOLERANCE = 40
KEPT_BYTES_MAX = 3_000_000


def run(browser: Any, options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Checks each page of the gallery. The pictures in full size are written to `folder`."""
    pages = [page for page in sorted(GALLERY.glob("*.html")) if (options.only or "") in f"pictures of {page.stem}"]
    version = browser.version.split(".")[0]
    if options.renew and pages:
        _prepare_renewal(version, is_whole=len(pages) == len(list(GALLERY.glob("*.html"))))
    limit = CHANGED_MAX if VERSION.exists() and VERSION.read_text().strip() == version else CHANGED_MAX_WITH_OTHER_VERSION
    with serving(_content) as url, contextlib.closing(browser.new_context(reduced_motion="reduce")) as context:
        context.set_default_timeout(120_000)
        tab = context.new_page()

        def check(page: pathlib.Path) -> None:
            tab.goto(f"{url}/{page.name}")
            changes = [_compare(name, picture, limit, options.renew) for name, picture in _take(tab, page.stem, folder)]
            assert not any(changes), f"{'; '.join(filter(None, changes))}. See {folder}; if that is intended, run with --renew"

        passed = [tally.check(f"pictures of {page.stem}, and its accessibility", functools.partial(check, page)) for page in pages]
    if pages and options.keep:
        print(f"     the pictures in full size: {folder}")
    return all(passed) and (not pages or bool(tally.check("the kept pictures are small", _check_size)))


def _prepare_renewal(version: str, is_whole: bool) -> None:
    KEPT.mkdir(parents=True, exist_ok=True)
    names = {f"{page.stem}-{size}-{scheme}" for page in GALLERY.glob("*.html") for size in SIZES for scheme in ("light", "dark")}
    for kept in KEPT.glob("*.png"):
        if kept.stem not in names:
            kept.unlink()
    if is_whole or not VERSION.exists():
        VERSION.write_text(version + "\n")


def _content(path: str) -> bytes | None:
    """Serves the assets as the console does, but no script, so that the pages stand still."""
    if path == "/console.css":
        sheets = sorted(ASSETS.glob("*.css"), key=lambda sheet: (sheet.name != "console.css", sheet.name))
        return b"".join(sheet.read_bytes() for sheet in sheets)
    files = {f"/{file.name}": file for file in [*GALLERY.iterdir(), *ASSETS.iterdir()] if file.suffix != ".js"}
    return files[path].read_bytes() if path in files else None


def _take(tab: Any, page: str, folder: pathlib.Path) -> list[tuple[str, Any]]:
    cache.python_module("PIL", PILLOW)
    from PIL import Image  # type: ignore[import-not-found]
    taken = []
    for size, viewport in SIZES.items():
        tab.set_viewport_size(viewport)
        for scheme in ("light", "dark"):
            tab.emulate_media(color_scheme=scheme)
            name = f"{page}-{size}-{scheme}"
            picture = tab.screenshot(path=folder / f"{name}.png", animations="disabled")
            taken.append((name, Image.open(io.BytesIO(picture)).convert("RGB").reduce(2)))
            if size == "wide":
                check_columns(tab)
                check_accessibility(tab, ["color-contrast"] if scheme == "dark" else None)
    return taken


def _compare(name: str, picture: Any, limit: float, renews: bool) -> str:
    """Returns what has changed, or nothing. A picture that has not changed is not renewed, so that the history stays small."""
    from PIL import Image
    file, picture = KEPT / f"{name}.png", picture.quantize(16, Image.Quantize.FASTOCTREE, dither=Image.Dither.NONE)
    changed = _changed(picture.convert("RGB"), Image.open(file).convert("RGB")) if file.exists() else 1.0
    if renews and changed > 0:
        picture.save(file, optimize=True, bits=4)
    return "" if renews or changed <= limit else f"{changed:.1%} of {name} have changed"


def _changed(new: Any, old: Any) -> float:
    from PIL import ImageChops, ImageFilter
    if new.size != old.size:
        return 1.0
    if not ImageChops.difference(new, old).getbbox():
        return 0.0
    outside = [ImageChops.lighter(ImageChops.subtract(one, other.filter(ImageFilter.MaxFilter(3))),
                                  ImageChops.subtract(other.filter(ImageFilter.MinFilter(3)), one))
               for one, other in ((new, old), (old, new))]
    distance = functools.reduce(ImageChops.lighter, ImageChops.lighter(*outside).split())
    return float(sum(distance.histogram()[COLOUR_TOLERANCE:]) / (new.width * new.height))


def _check_size() -> None:
    size = sum(file.stat().st_size for file in KEPT.iterdir())
    assert size <= KEPT_BYTES_MAX, f"they have {size} bytes"
