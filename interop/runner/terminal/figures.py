"""The rate and the memory of both commands for plain lines, beside kcat."""
from .. import cache
from ..expect import equal
from .user import User

LINE_BYTES = 200
MEMORY_MAX_MB = 100


def measure(user: User, megabytes: int) -> None:
    cache.debian_program("kcat", "kcat")
    cache.debian_program("time", "time")
    lines = megabytes * 1_000_000 // LINE_BYTES
    user.run(f"head -c {lines * (LINE_BYTES - 1) * 3 // 4} /dev/urandom | base64 -w {LINE_BYTES - 1} >lines.txt")
    user.create("ours", "theirs", options="--partitions 3")
    # With its defaults, kcat pauses for a second whenever its queue is full, and waits half a second at the end.
    read = f"kcat -b {user.brokers} -C -t ours -e -q -X fetch.wait.max.ms=10 -X queued.min.messages=10000000 -X queued.max.messages.kbytes=2000000"
    _timed(user, megabytes, "kcat -P", f"kcat -b {user.brokers} -P -t theirs -l lines.txt")
    _timed(user, megabytes, "ottla produce", "ottla produce ours --file lines.txt")
    for name, command in [("kcat -C", read), ("ottla consume --format raw", "ottla consume ours --format raw"),
                          ("kcat -C -J", f"{read} -J"), ("ottla consume", "ottla consume ours")]:
        equal(_timed(user, megabytes, name, command), lines)


def _timed(user: User, megabytes: int, name: str, command: str) -> int:
    """Prints the figures of a command, and returns the number of its lines."""
    printed = user.run(f"env time -o figures -f '%e %U %S %M' {command} | wc -l; cat figures")
    lines, seconds, in_user, in_system, kibibytes = map(float, printed.split())
    memory_mb = kibibytes * 1024 / 1e6
    print(f"     {name:28} {megabytes / max(seconds, 0.01):6.0f} MB/s {in_user + in_system:6.2f} s CPU {memory_mb:5.0f} MB", flush=True)
    assert name.startswith("kcat") or memory_mb < MEMORY_MAX_MB, f"{name} takes {memory_mb:.0f} MB"
    return int(lines)
