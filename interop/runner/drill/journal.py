"""What happened in a run, with the times: events are printed, and `journal.log` also has each command and its output."""
import contextlib
import logging
import pathlib
import time
from collections.abc import Iterator

_LOG = logging.getLogger("drill")


@contextlib.contextmanager
def kept(folder: pathlib.Path) -> Iterator[None]:
    folder.mkdir(parents=True)
    handler = logging.FileHandler(folder / "journal.log")
    handler.setFormatter(logging.Formatter("%(asctime)s %(message)s"))
    _LOG.setLevel(logging.INFO)
    _LOG.addHandler(handler)
    try:
        yield
    finally:
        _LOG.removeHandler(handler)
        handler.close()


def note(text: str) -> None:
    _LOG.info(text)


def announce(text: str) -> None:
    note(f"== {text}")
    print(f"     {time.strftime('%T')} {text}", flush=True)
