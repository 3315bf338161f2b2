"""A broker on a real S3 server: it returns every record, and survives the faults of the store."""
import contextlib
import pathlib
import re
import sysconfig
from collections.abc import Callable, Iterator

from .. import cache, processes
from ..programs import REPOSITORY
from ..tally import Tally
from ..waiting import until
from . import raw, stores
from .broker import FIRST_TIME, Broker, Topic, memory_of_cold_readers
from .proxy import Faults, Proxy

Check = tuple[str, Callable[[], object]]

KAFKA_STORAGE_ERROR = 56
MIB = 1 << 20
KEYS = REPOSITORY / "crates" / "node" / "tier" / "tests" / "data" / "plugin"
PACKED = {
    "rsm.config.compression.enabled": "true",
    "rsm.config.encryption.enabled": "true",
    "rsm.config.encryption.key.pair.id": "k1",
    "rsm.config.encryption.key.pairs": "k1",
    "rsm.config.encryption.key.pairs.k1.public.key.file": str(KEYS / "public.pem"),
    "rsm.config.encryption.key.pairs.k1.private.key.file": str(KEYS / "private.pem"),
}


def run(kind: type[stores.Store], folder: pathlib.Path, tally: Tally, is_short: bool) -> bool:
    """Runs the checks on one server; false at the first that fails."""
    with contextlib.ExitStack() as ends, processes.scope():
        store = kind(folder / "store")
        proxy = Proxy(store.port)
        ends.callback(proxy.end)
        prefix = () if is_short else _strace(folder / "connections")
        broker = Broker(folder / "node", stores.settings(proxy.port, "ours/") | {"ottla.tier.memory.bytes": str(16 * MIB)}, prefix=prefix)
        story = Story(store, proxy, broker)
        checks = story.short_checks() if is_short else story.checks()
        return all(tally.check(f"{store.name}: {name}", check) for name, check in checks)


def _strace(file: pathlib.Path) -> tuple[str, ...]:
    """Returns the words before a command that record its connections. With -D, signals still reach the command."""
    root = cache.debian_packages("strace", "libunwind8")
    libraries = root / "usr" / "lib" / sysconfig.get_config_var("MULTIARCH")
    return ("env", f"LD_LIBRARY_PATH={libraries}", str(root / "usr" / "bin" / "strace"), "-D", "-f", "--seccomp-bpf", "-A", "-o", str(file),
            "-e", "trace=connect")


class Story:
    """A topic whose first segment needs a multipart upload, and whose later segments are small."""

    def __init__(self, store: stores.Store, proxy: Proxy, broker: Broker) -> None:
        self.store, self.proxy, self.broker = store, proxy, broker
        self.topic = Topic(broker.address, "orders", f"--config=segment.bytes={10 * MIB}")

    def short_checks(self) -> list[Check]:
        """Returns the checks that wait for no timeout."""
        return [
            ("segments become three objects each, and leave the disk", self._tier),
            ("every record is read back, and found by its time", self._read),
            ("a damaged object gives an error behind the intact records", self._damage),
            ("a wrong secret key gives one line with the remedy", lambda: self._refused("aws.secret.access.key", "hunter3")),
            ("a missing bucket does", lambda: self._refused("s3.bucket.name", "absent")),
            ("a deleted topic leaves no object, and those of others stay", self._delete),
        ]

    def checks(self) -> list[Check]:
        """Returns all checks."""
        *first, deletion = self.short_checks()
        return [
            *first,
            ("an unknown access key does", lambda: self._refused("aws.access.key.id", "nobody")),
            ("a share group takes every record", self.topic.share),
            ("the store is away: producers go on, readers wait, copies resume", lambda: self._outage(Faults(dropped=1))),
            ("the store only responds with 503: the same", lambda: self._outage(Faults(busy=1))),
            ("half of the requests get 503", lambda: self._survive(Faults(busy=0.5))),
            ("a third of the responses are lost", lambda: self._survive(Faults(lost=0.33))),
            ("the store is slower than a fetch waits", lambda: self._survive(Faults(delay_s=0.7))),
            ("compressed and encrypted segments follow plain ones", self._pack),
            ("100 cold readers stay within the bound on memory", self._many_readers),
            deletion,
            ("the broker has contacted only the store and itself, and shows no secret", self._addresses),
        ]

    def _grow(self, megabytes: float) -> None:
        self.topic.write(megabytes)
        self.topic.until_remote(self.topic.count - 1500)

    def _tier(self) -> None:
        self.store.put("theirs/orders.log", b"of another cluster")
        self.topic.write(11)
        self.topic.tool("configs", "--alter", "--topic", "orders", "--add-config", f"segment.bytes={MIB}")
        self.topic.tier(1)
        self._grow(3)
        assert not self.broker.problems(), self.broker.problems()
        names = [re.fullmatch(r"ours/orders-[\w-]{22}/0/\d{20}-[\w-]{22}\.(.*)", key) for key in self.store.keys("ours/")]
        assert [name and name[1] for name in names[:6]] == ["indexes", "log", "rsm-manifest"] * 2, names

    def _read(self) -> None:
        self.topic.read()
        self.topic.seek(10)

    def _damage(self) -> None:
        key = next(key for key in self.store.keys("ours/") if key.endswith(".log"))
        intact = self.store.get(key)
        batches = raw.split(intact[:MIB])
        at = sum(map(len, batches[:3])) + 100
        self.store.put(key, intact[:at] + bytes([intact[at] ^ 1]) + intact[at + 1:])
        with self._restarted() as problems:
            assert self.topic.fetch(0) == batches[:3], "the intact batches are returned, and no others"
            for _ in range(3):
                until("the damage is reported", lambda: self._fetch(raw.next_offset(batches[2])).error == KAFKA_STORAGE_ERROR)
            assert len(problems()) == 1 and "is damaged" in problems()[0], problems()
        self.store.put(key, intact)

    def _fetch(self, offset: int) -> raw.Fetched:
        fetched = raw.fetch(self.broker.address, "orders", offset)
        assert not fetched.batches, f"offset {offset} has returned records"
        return fetched

    @contextlib.contextmanager
    def _restarted(self, changes: dict[str, str] | None = None) -> Iterator[Callable[[], list[str]]]:
        """Restarts the broker, and yields a function that returns the problems which it has logged since."""
        known = len(self.broker.problems())
        self.broker.restart(changes)
        until("the metadata is loaded", lambda: self.topic.mark(raw.LATEST_TIERED) >= 0)
        yield lambda: self.broker.problems()[known:]

    def _refused(self, name: str, value: str) -> None:
        setting = f"rsm.config.storage.{name}"
        with self._restarted({setting: value}) as problems:
            until("the start logs the refusal", problems)
            self.topic.write(1.5)
            assert self._fetch(0).error == 0, "a consumer waits without an error"
            assert len(problems()) == 1 and setting in problems()[0], problems()
        self.broker.restart()
        self._grow(0)

    def _outage(self, faults: Faults) -> None:
        with self._restarted() as problems:
            with self.proxy.having(faults):
                written = self.topic.count
                self.topic.write(4)
                # Many parallel requests can fail once or twice before the first one has used up its attempts.
                until("copies and reads have failed often, and the outage is logged",
                      lambda: self._fetch(0).error == 0 and self.proxy.hits > 30 and problems())
                assert self.topic.mark(raw.EARLIEST_LOCAL) <= written, "segments that are not copied stay on the disk"
                self.topic.read(written)
            self._grow(0)
            self.topic.read()
            assert len(problems()) == 1 and "cannot reach its store" in problems()[0], problems()

    def _survive(self, faults: Faults) -> None:
        with self._restarted(), self.proxy.having(faults):
            written = self.topic.count
            self.topic.tool("configs", "--alter", "--topic", "orders", "--add-config", f"segment.bytes={10 * MIB}")
            self.topic.write(12)
            self.topic.tool("configs", "--alter", "--topic", "orders", "--add-config", f"segment.bytes={MIB}")
            self._grow(2)
            self.topic.read(written - 2000)
            assert self.topic.mark(FIRST_TIME + 50) == 5
            assert self.proxy.hits > 0
        starts = [int(key.split("/")[-1][:20]) for key in self.store.keys("ours/") if key.endswith(".log")]
        assert all(starts.count(start) == 1 for start in starts if start > written), "a repeated copy uses the same keys"

    def _pack(self) -> None:
        self.broker.settings |= PACKED
        with self._restarted():
            self._grow(3)
            self._read()
        *_, manifest = self.store.keys("ours/")
        assert re.search(b'"compression":true,"encryption":{"dataKey":"k1:', self.store.get(manifest))

    def _many_readers(self) -> None:
        del self.broker.settings["rsm.config.encryption.enabled"], self.broker.settings["rsm.config.compression.enabled"]
        self.broker.restart()
        large = Topic(self.broker.address, "large", f"--config=segment.bytes={32 * MIB}")
        large.write(240)
        large.tier(1)
        large.until_remote(200_000)
        with self._restarted():
            grown = memory_of_cold_readers(self.broker, large, 100)
        # The pool, a response of 400 KB for each reader, and buffers. Without a bound, the blocks alone would take 200 MiB.
        assert grown < 16 * MIB + 100 * 400_000 + 32 * MIB, f"it has grown by {grown // MIB} MiB"
        print(f"     with a pool of 16 MiB, the broker has grown by {grown // MIB} MiB")
        large.tool("topics", "--delete", "--topic", "large")

    def _delete(self) -> None:
        # The restarts may have interrupted copies.
        with self._restarted({"ottla.tier.leftover.delay.ms": "1000"}):
            self.topic.tool("topics", "--delete", "--topic", "orders")
            until("the objects are gone", lambda: not self.store.keys("ours/"), lambda: self.store.keys("ours/"), within_s=60)
        assert self.store.keys("") == ["theirs/orders.log"]

    def _addresses(self) -> None:
        described = self.topic.tool("configs", "--describe", "--all", "--broker", "1")
        self.broker.stop()
        calls = re.findall(r"connect\(\d+, \{(.*?)\}", (self.broker.directory.parent / "connections").read_text())
        ports = (self.proxy.port, self.broker.port, self.broker.controller_port)
        allowed = {f'sa_family=AF_INET, sin_port=htons({port}), sin_addr=inet_addr("127.0.0.1")' for port in ports}
        assert calls and set(calls) <= allowed, set(calls) - allowed
        assert "hunter" not in self.broker.log.read_text() + described
