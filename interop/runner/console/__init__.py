"""The web console in headless Chromium: stories of its users, and pictures of its pages."""
import argparse
import contextlib
import functools
import importlib
import pathlib
import pkgutil
from typing import Any

from ..tally import Tally
from . import pictures, stories
from .browser import Way, chromium
from .stage import STORIES, Stage, Story


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Tells each story in each of its ways, and compares the pictures. `--only` takes the checks whose names hold it."""
    with chromium(folder) as browser:
        told = [_tell(options, folder / f"story-{number}", tally, browser, story)
                for number, story in enumerate(_stories()) if (options.only or "") in story.title]
        return pictures.run(browser, options, folder, tally) and all(told)


def run_short(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Tells the stories that are marked as short, by mouse."""
    with chromium(folder) as browser:
        return all(_tell(options, folder / f"story-{number}", tally, browser, story)
                   for number, story in enumerate(_stories()) if story.is_short and story.way is Way.MOUSE)


def _stories() -> list[Story]:
    for module in pkgutil.iter_modules(stories.__path__):
        importlib.import_module(f"{stories.__name__}.{module.name}")
    return STORIES


def _tell(options: argparse.Namespace, folder: pathlib.Path, tally: Tally, browser: Any, story: Story) -> bool:
    def tell(stage: Stage) -> None:
        try:
            story.tell(stage)
            stage.check()
        except Exception:
            stage.keep_pictures()
            raise

    with contextlib.ExitStack() as ending:
        return bool(tally.check(story.title, functools.partial(tell, Stage(browser, story.way, options.server, folder, ending))))
