"""`migrate` is killed at each step, and then repeated or aborted."""
import functools
import os
import pathlib
import pty
import signal
from collections.abc import Callable

from .. import processes
from ..waiting import until
from . import records, sites
from .sites import MirrorSite, Running
from .switch import is_closed

STEPS = ["Until step 5", "Step 1", "Step 2", "Step 3", "Step 4"]
# The topic has a value of its own, which an abort has to restore, and another one that no request may drop.
SETTINGS = ("max.message.bytes=2000000", "retention.ms=999999999")


def story(folder: pathlib.Path, _rounds: int) -> dict[str, Callable[[], None]]:
    """The part `interrupts`."""
    source = sites.ottla(folder / "source")
    target = sites.ottla(folder / "target")
    return {
        "a first copy that is killed is repeated, and shows its progress": functools.partial(first_copy, source, target),
        "after a kill at each step, an abort leaves the source as it was": functools.partial(aborted, source, target, STEPS),
        "Ctrl-C names the two ways on, and a terminal is asked first": functools.partial(asked, source, target),
        "a switch that is killed at each step in turn is repeated to its end": functools.partial(repeated, source, target),
        "--no-fence changes nothing on the source, and later records are named": functools.partial(unfenced, source, target),
    }


def _copied(source: MirrorSite, target: MirrorSite, topics: dict[str, tuple[str, ...]]) -> list[str]:
    """Creates topics with their settings, copies them, and returns the options of `migrate` for them."""
    for topic, settings in topics.items():
        source.create(topic, records.PARTITIONS, *settings)
        records.write(source, topic, records.numbered("first", 10))
    options = [*source.origin, "--topics", ",".join(topics), "--timeout", "3min"]
    assert "Safe to switch." in target.tool("migrate", *options)
    return options


def _kill_at(target: MirrorSite, words: str, *options: str) -> None:
    with Running(target, "migrate", *options) as tool:
        tool.until_said(words)


def first_copy(source: MirrorSite, target: MirrorSite) -> None:
    """A throttle keeps the copy from ending."""
    source.create("large", 1)
    source.tool("producer-perf-test", "--topic", "large", "--num-records", "20000", "--record-size", "1000", "--throughput", "-1")
    throttle = ("configs", "--alter", "--entity-type", "brokers", "--entity-default")
    target.tool(*throttle, "--add-config", "mirror.replication.throttled.rate=300000")
    options = [*source.origin, "--topics", "large", "--timeout", "2min"]
    _kill_at(target, "Copying 1 topic", *options)
    _kill_at(target, "of 20000 records copied, about", *options)
    target.tool(*throttle, "--delete-config", "mirror.replication.throttled.rate")
    assert "Safe to switch." in target.tool("migrate", *options)
    records.check_bytes(source, target, "large")


def aborted(source: MirrorSite, target: MirrorSite, steps: list[str]) -> None:
    """The copy goes on after each abort."""
    topics: dict[str, tuple[str, ...]] = {"own": SETTINGS, "default": ()}
    options = _copied(source, target, topics)
    before = [source.overrides(topic) for topic in topics]
    for step in steps:
        _kill_at(target, step, *options, "--switch", *(() if step == "Step 2" else ("--force",)))
        if step == "Step 4":
            # A broker with ZooKeeper describes a setting before it applies it. The step's quiet time covers that.
            until("the source is closed", lambda: is_closed(source, "own"))
        assert "The source is as it was" in target.tool("migrate", *options, "--abort")
        assert [source.overrides(topic) for topic in topics] == before, step
        for topic in topics:
            until("the topic is a copy again", functools.partial(_is_mirroring, target, topic))
            records.write(source, topic, records.numbered(step, 3))
            records.check_bytes(source, target, topic)
    assert target.overrides("own")["max.message.bytes"] == "2000000"


def _is_mirroring(target: MirrorSite, topic: str) -> bool:
    return target.states("source", topic) == {"MIRRORING"}


def asked(source: MirrorSite, target: MirrorSite) -> None:
    """A refusal changes nothing."""
    options = _copied(source, target, {"asked": ()})
    ours, theirs = pty.openpty()
    os.write(ours, b"n\n")
    refused = processes.run(target.command("migrate", *options, "--switch"), stdin=theirs)
    for end in (ours, theirs):
        os.close(end)
    assert refused.returncode == 1 and "Switch now?" in refused.stderr and "--delete-config max.message.bytes" in refused.stdout, refused
    assert _is_mirroring(target, "asked")
    with Running(target, "migrate", *options, "--switch") as tool:
        tool.until_said("Step 2")
        tool.send_signal(signal.SIGINT)
        tool.until_said("--abort in place of --switch to undo it")
        assert tool.wait() == 1
    assert "Aborted." in target.tool("migrate", *options, "--abort")


def repeated(source: MirrorSite, target: MirrorSite) -> None:
    """The value from before the first attempt is what the last one would restore."""
    options = _copied(source, target, {"repeated": SETTINGS})
    for step in [*STEPS, "--topic repeated --add-config max.message.bytes=2000000", "Step 5"]:
        _kill_at(target, step, *options, "--switch", "--force")
    for _ in range(2):
        assert "Switched 1 topic" in target.tool("migrate", *options, "--switch")
    assert "cannot be aborted" in target.tool("migrate", *options, "--abort", code=1)
    assert "writable here already" in target.tool("migrate", *options)
    assert is_closed(source, "repeated"), "the source takes a record"
    records.write(target, "repeated", records.numbered("second", 10))
    records.check_equal("repeated", records.values(target, "repeated"), [records.numbered("first", 10) + records.numbered("second", 10)] * 3)


def unfenced(source: MirrorSite, target: MirrorSite) -> None:
    """Both the command and the mirror's task name the records."""
    options = _copied(source, target, {"open": ()})
    assert "Switched 1 topic" in target.tool("migrate", *options, "--switch", "--no-fence")
    assert not source.overrides("open")
    records.write(source, "open", records.numbered("late", 2), partitions=1)
    assert "Offsets 10 to 11 of open-0 exist only on the source." in target.tool("migrate", *options, "--switch", code=1)
    source.create("forgotten", 1)
    for words in ("open-0 has grown on the source", "copies them: forgotten."):
        until("the task names them", functools.partial(_describes, target, words))


def _describes(target: MirrorSite, words: str) -> bool:
    return words in target.mirrors("source", "--describe")
