"""Mirrors: `ottla migrate` and `ottla cluster-mirrors`, with Apache Kafka and Ottla as sources."""
import argparse
import functools
import pathlib
from collections.abc import Callable

from .. import processes
from ..tally import Tally
from . import belongings, failback, interrupts, restarts, sources, stories

# A story gets its folder and the number of rounds. It returns its checks in their order.
Checks = dict[str, Callable[[], None]]
Story = Callable[[pathlib.Path, int], Checks]

PARTS: dict[str, Story] = {
    "belongings": belongings.story,
    "interrupts": interrupts.story,
    "failback": failback.story,
    "sources": sources.story,
    "restarts": restarts.story,
    "patience": functools.partial(restarts.story, steps=range(1, 2), pause_s=restarts.LONG_WAIT_S),
    "ottla": stories.from_ottla,
    "oldest": stories.from_oldest_kafka,
    "secured": stories.from_secured_kafka,
    "secured-alone": functools.partial(stories.from_secured_kafka, nodes=1),
    "back": stories.back_to_kafka,
}


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `mirrors`. `--only` takes some parts, with commas between them."""
    names = options.only.split(",") if options.only else list(PARTS)
    if not set(names) <= set(PARTS):
        raise SystemExit(f"the lane mirrors has the parts {', '.join(PARTS)}")
    return all(_tell(name, PARTS[name], options.rounds, folder / name, tally) for name in names)


def run_short(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """The lane `mirrors-short`."""
    parts: dict[str, Story] = {"short": stories.from_one_kafka, "schemas": sources.short_story, "recovery": failback.short_story}
    return all(_tell(name, story, 0, folder / name, tally) for name, story in parts.items())


def _tell(part: str, story: Story, rounds: int, folder: pathlib.Path, tally: Tally) -> bool:
    folder.mkdir(parents=True)
    with processes.scope():
        return all(tally.check(f"{part}: {name}", check) for name, check in story(folder, rounds).items())
