"""`COUNT_DISTINCT` of a stored query in hopping windows and sessions, where its values are in stores of their own."""
import collections
import json
import pathlib
import random
import time
from collections.abc import Callable

from .site import single_node, start_services

RECORDS = 600
MINUTE_MS = 60_000
SIZE_MS = 7 * MINUTE_MS
ADVANCE_MS = 2 * MINUTE_MS
GAP_MS = 20_000
SELECT = "SELECT page, COUNT_DISTINCT(person) AS people FROM visits WINDOW"
STATEMENTS = f"""
    CREATE STREAM visits (page STRING, person INT) WITH (KAFKA_TOPIC='visits', VALUE_FORMAT='JSON', PARTITIONS=1);
    CREATE TABLE hopping AS {SELECT} HOPPING (SIZE {SIZE_MS} MILLISECONDS, ADVANCE BY {ADVANCE_MS} MILLISECONDS, GRACE PERIOD 5 MINUTES) GROUP BY page;
    CREATE TABLE sessions AS {SELECT} SESSION ({GAP_MS} MILLISECONDS, GRACE PERIOD 5 MINUTES) GROUP BY page;
"""
# The time, the page and the person.
Visit = tuple[int, str, int]


def _visits(start_ms: int) -> list[Visit]:
    """A third of them is up to three minutes out of order, which merges sessions."""
    dice = random.Random(1)
    return [(start_ms + 4000 * number - dice.choice([0, 0, dice.randrange(3 * MINUTE_MS)]), dice.choice("abc"), dice.randrange(40))
            for number in range(RECORDS)]


def _counts(visits: list[Visit]) -> dict[str, list[tuple[str, int, int]]]:
    people: dict[str, dict[tuple[str, int], set[int]]] = {name: collections.defaultdict(set) for name in ("hopping", "sessions")}
    sessions: dict[str, tuple[int, int]] = {}
    for at, page, person in sorted(visits):
        for start in range(at - at % ADVANCE_MS, at - SIZE_MS, -ADVANCE_MS):
            people["hopping"][page, start].add(person)
        start, end = sessions.get(page, (at, at))
        sessions[page] = (start if at - end <= GAP_MS else at, at)
        people["sessions"][page, sessions[page][0]].add(person)
    return {name: [(*window, len(own)) for window, own in windows.items()] for name, windows in people.items()}


class DistinctStory:
    """One node and one worker."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.node, self.site = single_node(folder)
        self.now_ms = int(time.time()) * 1000
        self.visits = _visits(self.now_ms - 24 * 60 * MINUTE_MS)

    def through_a_kill(self) -> None:
        self.node.start_new("ottla")
        start_services(self.site)
        self.site.sql(STATEMENTS)
        self._write(self.visits[:RECORDS // 2])
        self._until_counts(self.visits[:RECORDS // 2])
        self.site.workers[0].kill()
        self._write(self.visits[RECORDS // 2:])
        self.site.workers[0].start()
        self._until_counts(self.visits)

    def closed_sessions(self) -> None:
        self._write([(self.now_ms, "a", 1)])
        changelog = f"connect-{self.site.queries()['SESSIONS']['QUERY']}-members-changelog"
        self.site.until_rows(f"SELECT COUNT(*) FROM `{changelog}` AS OF NOW", [(1,)])

    def _write(self, visits: list[Visit]) -> None:
        self.site.produce("visits", [{"value": json.dumps({"page": page, "person": person}), "timestamp": at} for at, page, person in visits])

    def _until_counts(self, visits: list[Visit]) -> None:
        for name, rows in _counts(visits).items():
            self.site.until_rows(f"SELECT page, WINDOWSTART, people FROM {name}", rows)


def checks(folder: pathlib.Path) -> dict[str, Callable[[], None]]:
    story = DistinctStory(folder)
    return {"distinct counts of hopping windows and sessions are those of a model, also after a kill": story.through_a_kill,
            "only the values of open sessions are kept": story.closed_sessions}
