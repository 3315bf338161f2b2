"""The audit and the rights of groups, on a broker with a separate controller."""
import argparse
import functools
import pathlib

from ..tally import Tally
from . import stories
from .world import World


def run(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the stories with Ottla alone."""
    return _tell(World(folder, "ottla"), stories.OF_OTTLA, tally)


def run_with_kafka(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs the stories under a controller of Apache Kafka, and then swaps the servers of both directories."""
    return _tell(World(folder, "kafka"), stories.WITH_KAFKA, tally)


def _tell(world: World, told: list[stories.Story], tally: Tally) -> bool:
    world.start()
    return all(tally.check(f"audit: {story.__name__.replace('_', ' ')}", functools.partial(story, world)) for story in told)
