"""Waits for a condition."""
import time
from collections.abc import Callable

PATIENCE_S = 180
# A slow look, such as a run of a tool, is followed by a pause of its own length, up to this one.
SLOW_PAUSE_S = 0.5


def until(what: str, holds: Callable[[], object], found: Callable[[], object] = str, *,
          pause_s: float = 0.05, within_s: float = PATIENCE_S) -> None:
    """Returns when `holds` returns something true. After a timeout, the error names `what` and shows what `found` returns."""
    deadline = time.monotonic() + within_s
    while True:
        began = time.monotonic()
        if holds():
            return
        now = time.monotonic()
        if now > deadline:
            raise AssertionError(f"not within {within_s} s: {what} {found()}")
        time.sleep(max(pause_s, min(now - began, SLOW_PAUSE_S)))
