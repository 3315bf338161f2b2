"""The lane `examples`: runs each program of `examples` against `ottla`, and checks what it prints and leaves behind."""
import argparse
import functools
import pathlib
import re
import shlex
from collections.abc import Callable

from .. import cache
from ..programs import REPOSITORY, built
from ..tally import Tally
from .terminal import Terminal, expect, terminal

EXAMPLES = REPOSITORY / "examples"
PRINTED = {
    "produce": "wrote en: Hello\nwrote fr: Bonjour\nwrote es: Hola\n",
    "consume": "read en: Hello\nread fr: Bonjour\nread es: Hola\n",
    "transaction": "committed\n",
    "queue": "accepted 1\naccepted 2\nrejected three\n",
    "schema": "Ada paid 1250 cents\n",
}
# A member of a queue gets its partitions with a heartbeat, and the default interval would be most of the lane's time.
START = "ottla --override group.share.min.heartbeat.interval.ms=200 --override group.share.heartbeat.interval.ms=200"
# Returns the command line of a task.
Language = Callable[[str], list[str]]


def run(_options: argparse.Namespace, folder: pathlib.Path, tally: Tally) -> bool:
    """Runs all languages against one broker, so that each also finds what the others have left."""
    languages = {"Rust": _rust(), "Java": _java(), "Python": _python(), "Go": _go()}
    create_queue, send_jobs, send_line, read_counts = re.findall(r"```sh\n(.*?)```", (EXAMPLES / "README.md").read_text(), re.DOTALL)
    with terminal(folder) as user:
        user.start_ottla(START)
        user.run(create_queue)
        checks = {f"the examples in {name} print their lines": functools.partial(_run_tasks, user, language, send_jobs)
                  for name, language in languages.items()}
        checks["every example has committed its work"] = functools.partial(_check_results, user, len(languages))
        checks["the stream processor counts words"] = functools.partial(_count_words, user, languages["Rust"], send_line, read_counts)
        return all(tally.check(name, check) for name, check in checks.items())


def _run_tasks(user: Terminal, language: Language, send_jobs: str) -> None:
    user.run(send_jobs)
    for task, expected in PRINTED.items():
        printed = user.run(shlex.join(language(task)))
        assert printed == expected, f"{task} has printed {printed!r}"


def _check_results(user: Terminal, runs: int) -> None:
    expect(f"readers …greetings … {3 * runs} … {3 * runs} … 0 …", user.run("ottla consumer-groups --describe --group readers"))
    expect("workers …jobs … 0", user.run("ottla share-groups --describe --group workers"))
    read = f"ottla console-consumer --from-beginning --isolation-level read_committed --max-messages {runs} --topic"
    assert user.run(f"{read} invoices; {read} payments") == "invoice 42\n" * runs + "payment 42\n" * runs
    assert user.run("ottla get-offsets --topic purchases") == f"purchases:0:{runs}\n"


def _count_words(user: Terminal, rust: Language, send_line: str, read_counts: str) -> None:
    user.run(send_line)
    user.start(shlex.join(rust("word-count")), "word-count")
    expect("to\t2\nbe\t2\nor\t1\nnot\t1", user.run(read_counts))


def _rust() -> Language:
    program = built("ottla-examples")
    return lambda task: [program, task]


def _java() -> Language:
    classpath = cache.project_classes(EXAMPLES / "java")
    return lambda task: ["java", *cache.QUICK_START, "-cp", classpath, task.title()]


def _python() -> Language:
    """The environment of the lane `registry` has the release that the examples require."""
    required = (EXAMPLES / "python/requirements.txt").read_text().strip().partition("==")[2]
    assert cache.PYTHON_CLIENTS["registry"][0].endswith(f"=={required}"), "the examples require another release of confluent-kafka"
    *python, folder = cache.python_program("registry", EXAMPLES / "python")
    # A file `queue.py` would hide a module of Python.
    return lambda task: [*python, f"{folder}/{task.replace('queue', 'queue_worker')}.py"]


def _go() -> Language:
    program = cache.go_program(EXAMPLES / "go")
    return lambda task: [*program, task]
