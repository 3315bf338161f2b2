"""`ottla console` in front of the newest and the oldest release of Apache Kafka that it is made for."""
import argparse
import contextlib
import functools
import pathlib
from unittest import mock

from .. import cache
from ..tally import Tally
from .browser import Way, chromium
from .stage import STORIES, Stage
from .stories import operator

OLDEST = "3.0.2"


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Tells the operator's first story for each release, or for that of `--kafka`."""
    story = next(story for story in STORIES if story.tell.__module__ == operator.__name__ and story.way is Way.MOUSE)
    passed = []
    with chromium(folder) as browser:
        for release in [options.kafka] if options.kafka else [None, OLDEST]:
            with mock.patch.dict(cache.RELEASES, {"broker": release} if release else {}), contextlib.ExitStack() as ending:
                name = cache.release("broker")
                stage = Stage(browser, story.way, "kafka", folder / name, ending)
                passed.append(tally.check(f"Apache Kafka {name}: {story.title}", functools.partial(story.tell, stage)))
    return all(passed)
