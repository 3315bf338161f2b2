"""The drill: a small company runs on the whole platform while a seed picks what goes wrong. One checker judges the run."""
import argparse
import pathlib
import random
import time

from .. import processes
from ..network import Distance
from ..tally import Tally
from . import events, journal
from .checker import evidence, planted, rules
from .checker.watch import Watch
from .company import Company, running

# By then the backup, the standby and the tier have the first orders and offsets.
QUIET_START_S = 25


def run(options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs `--rounds` seeds from `--seed` on, each for about `--minutes`."""
    verdicts = [_run_seed(options, seed, folder / str(seed), tally) for seed in range(options.seed, options.seed + options.rounds)]
    return all(verdicts)


@processes.scope()
def _run_seed(options: argparse.Namespace, seed: int, folder: pathlib.Path, tally: Tally) -> bool:
    chance = random.Random(seed)
    acts = events.named(options.only, chance) if options.only else events.drawn(chance)
    with journal.kept(folder), running(folder, acts[0].first_binary(), Distance.of(options)) as company:
        watch = Watch(company)
        with watch.watching():
            if not tally.check(f"seed {seed}: the manual's commands repair everything", lambda: _play(company, acts, options.minutes)):
                return False
        found = evidence.gather(company, watch)
        verdicts = [tally.check(f"seed {seed}: {rule.name}", rule.check_of(found)) for rule in rules.RULES]
        return all(verdicts)


def _play(company: Company, acts: list[events.Act], minutes: float) -> None:
    end = time.monotonic() + minutes * 60
    with company.shop.selling():
        company.wait_until_orders_flow()
        time.sleep(QUIET_START_S)
        for act in acts:
            act.play(company)
            company.shop.add_column()
            company.wait_until_well()
            if time.monotonic() > end:
                break


def run_planted(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Proves the checker: each of its rules has to object to a fault that is planted in a running company."""
    with journal.kept(folder), running(folder) as company:
        found = planted.run(company)
        verdicts = [tally.check(f"a planted fault breaks the rule: {rule.name}", planted.check_of(rule, found)) for rule in rules.RULES]
        return all(verdicts)
