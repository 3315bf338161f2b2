"""What Kafka's tool lacks: `share-groups --inspect` and `--redrive`. Both work on either server."""
import collections
import select
import time
from subprocess import DEVNULL, PIPE

from ..expect import contains, equal
from ..processes import Process
from ..programs import ottla_binary
from ..tally import Tally
from ..waiting import PATIENCE_S, until
from .members import Member
from .queue import Queue

LETTERS_OF_A_KILL = 300
# Keys that reach every partition.
LAST = 30


def run(address: str, rounds: int, tally: Tally) -> bool:
    checks = {
        "--inspect says why a queue is stuck": lambda: _inspect(address),
        "--redrive keeps keys and headers, falls back on copies, and lists what it does not send": lambda: _redrive(address),
        f"--redrive is killed {rounds} times; a group with read_uncommitted gets each record once":
            lambda: _redrive_killed(address, "read_uncommitted", rounds),
        f"--redrive is killed {rounds} times; a group with read_committed gets each record once":
            lambda: _redrive_killed(address, "read_committed", rounds),
    }
    return all(tally.check(name, check) for name, check in checks.items())


def _inspect(address: str) -> None:
    queue = Queue(address, "stuck", 1)
    queue.send([("customer-7", "poison")])
    for _ in range(3):
        queue.consume(1, "--release")
    said = queue.groups("--inspect")
    contains(said, "offset 0, key customer-7, delivered 3 of 5 times")
    contains(said, "stuck-0: the group has no members")
    holder = Member("go", queue, work_ms=600_000)
    with holder.process:
        until("a delivery", lambda: holder.deliveries, lambda: holder)
        contains(queue.groups("--inspect"), "offset 0 was released or timed out 3 times; after 2 more failures it goes to dlq.stuck.")
    equal(queue.consume(1), ["poison"])
    contains(queue.groups("--inspect"), "Every record is finished.")
    queue.send(("late", number) for number in range(3))
    queue.site.tool("delete-records", "--offset-json-file", "/dev/stdin",
                    input_text='{"version":1,"partitions":[{"topic":"stuck","partition":0,"offset":4}]}')
    contains(queue.groups("--inspect"), "stuck-0: the log has deleted 3 offsets that the group had not finished.")


def _redrive(address: str) -> None:
    queue = Queue(address, "redriven", 1)
    queue.send([("gone", 0)])
    _reject(queue, 1)
    queue.set("errors.deadletterqueue.copy.record.enable=true")
    queue.site.tool("console-producer", "--topic", queue.name, "--reader-property", "parse.key=true", "--reader-property",
                    "parse.headers=true", input_text="trace:6\tcopied\t1\ntrace:7\twhole\t2\n")
    _reject(queue, 2)
    queue.site.tool("delete-records", "--offset-json-file", "/dev/stdin",
                    input_text='{"version":1,"partitions":[{"topic":"redriven","partition":0,"offset":2}]}')
    queue.site.tool("consumer-groups", "--group", "audit", "--reset-offsets", "--topic", queue.name, "--to-latest", "--execute")
    gone = "Not sent: offset 0 of redriven-0 (letter dlq.redriven-0@0): the record is gone, and the letter holds no copy.\n"
    equal(queue.groups("--redrive", "--dry-run"),
          gone + "2 dead letters would go back to redriven. The group audit also reads redriven and would see them again.\n")
    contains(queue.groups("--redrive", "--execute"), "2 dead letters went back to redriven.")
    equal(_reject(queue, 2), ["trace:6,redrive.count:1,redrive.letter:dlq.redriven-0@1\tcopied\t1",
                              "trace:7,redrive.count:1,redrive.letter:dlq.redriven-0@2\twhole\t2"])
    for count in (2, 3):
        queue.groups("--redrive", "--execute")
        contains(_reject(queue, 2)[1], f"trace:7,redrive.count:{count},")
    equal(queue.groups("--redrive", "--execute").count("it was sent back 3 times already"), 2)
    equal(queue.groups("--redrive", "--execute"), "The group redriven has no dead letters to send back.\n")


def _reject(queue: Queue, count: int) -> list[str]:
    """Rejects records, waits for their letters, and returns their headers, keys and values."""
    wanted = sum(queue.ends(queue.letters).values()) + count
    lines = queue.consume(count, "--reject", "--formatter-property", "print.headers=true", "--formatter-property", "print.key=true")
    until(f"{wanted} dead letters", lambda: sum(queue.ends(queue.letters).values()) >= wanted)
    return lines


def _redrive_killed(address: str, isolation: str, rounds: int) -> None:
    queue = Queue(address, isolation, 3, f"share.isolation.level={isolation}")
    count = LETTERS_OF_A_KILL * (rounds + 1)
    queue.send((f"key-{number}", number) for number in range(count))
    _reject(queue, count)
    for _ in range(rounds):
        _kill_while_it_writes(queue)
    queue.groups("--redrive", "--execute")
    member = Member("rust", queue)
    until("all records", lambda: len(member.deliveries) >= count, lambda: member)
    # Each partition is delivered in order, so a second copy would come before these last records.
    queue.send((f"last-{number}", 0) for number in range(LAST))
    until("the last records", lambda: sum(each.key.startswith("last") for each in member.deliveries) >= LAST, lambda: member)
    member.kill()
    times = collections.Counter(delivery.key for delivery in member.deliveries)
    equal((len(times), [key for key, seen in times.items() if seen != 1]), (count + LAST, []))


def _kill_while_it_writes(queue: Queue) -> None:
    """Kills a redrive when its first records are in the log."""
    command = [ottla_binary(), "console-consumer", "--bootstrap-server", queue.address, "--topic", queue.name, "--partition", "0",
               "--offset", str(queue.ends()[0]), "--max-messages", "1"]
    with (Process(command, stdout=PIPE, stderr=DEVNULL) as witness,
          Process(queue.site.command("share-groups", "--group", queue.name, "--redrive", "--execute")) as redrive):
        assert witness.stdout
        deadline = time.monotonic() + PATIENCE_S
        while redrive.poll() is None and not select.select([witness.stdout], [], [], 0.1)[0]:
            assert time.monotonic() < deadline, "the redrive writes nothing"
