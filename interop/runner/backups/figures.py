"""The costs of a backup and a restore beside those of a mirror, for the same backlog. All brokers are Ottla."""
import pathlib
import statistics
import time

from .. import processes
from ..background import repeated
from ..mirrors import sites
from ..mirrors.sites import MirrorSite, Running
from ..processes import cpu_s, memory_mib
from ..servers import write_properties
from ..tier import stores
from ..tier.proxy import Proxy
from ..waiting import until
from .apache import bucket_settings

ROUNDS = 3
PARTITIONS = 10_000
# Enough for one merge of small packs.
POINTS = 34


def measure(folder: pathlib.Path, megabytes: int) -> None:
    """Prints medians of the costs, and the requests of a point."""
    with processes.scope():
        source = sites.ottla(folder / "source")
        source.create("load", 8)
        source.tool("producer-perf-test", "--topic", "load", "--num-records", str(megabytes * 1000), "--throughput", "-1", "--record-size", "1000",
                    "--command-property", "batch.size=131072")
        rounds = [_round(folder / str(number), source, megabytes) for number in range(ROUNDS)]
    for name in rounds[0]:
        print(f"{name}: {statistics.median(each[name] for each in rounds):.2f}", flush=True)
    print(f"requests for a point of {PARTITIONS:,} partitions: {_requests(folder / 'wide'):.1f}")


@processes.scope()
def _round(folder: pathlib.Path, source: MirrorSite, megabytes: int) -> dict[str, float]:
    target = sites.ottla(folder / "target")
    broker = target.nodes[0].process.pid
    target.mirror("old", source)
    ends = source.ends("load")
    cpu_before = cpu_s(broker)
    began = time.monotonic()
    target.mirrors("old", "--start", "--topics", "load")
    until("the load is mirrored", lambda: target.ends("load") == ends, pause_s=0.05)
    found = {"mirror, MB/s": megabytes / (time.monotonic() - began), "mirror, CPU s for a GB": (cpu_s(broker) - cpu_before) * 1000 / megabytes}
    with Running(source, "backup", "--to", str(folder / "backups")) as writer:
        writer.until_said("is current")
        found |= {"backup, CPU s for a GB": cpu_s(writer.pid) * 1000 / megabytes, "backup, MiB at most": memory_mib(writer.pid)}
    began = time.monotonic()
    target.tool("restore", "--from", str(folder / "backups"), "--topic", "load", "--as", "restored")
    return found | {"restore, MB/s": megabytes / (time.monotonic() - began)}


@processes.scope()
def _requests(folder: pathlib.Path) -> float:
    site = sites.ottla(folder / "source")
    # One request may make at most 10,000 records of metadata.
    site.create("wide", PARTITIONS // 2)
    site.tool("topics", "--alter", "--topic", "wide", "--partitions", str(PARTITIONS))
    store = stores.Minio(folder / "store")
    proxy = Proxy(store.port)
    write_properties(folder / "backup.properties", bucket_settings(proxy.server_port))
    with Running(site, "backup", "--config", str(folder / "backup.properties")) as writer:
        writer.until_said("is current")
        before = proxy.requests
        states_before = _states(store)
        with repeated(lambda: site.produce("wide", ({"value": "x", "partition": number} for number in range(0, PARTITIONS, 10))), pause_s=8):
            time.sleep(10 * POINTS)
        print(f"backup of {PARTITIONS:,} partitions: {memory_mib(writer.pid):.0f} MiB at most, {cpu_s(writer.pid) / POINTS:.2f} CPU s for a point")
    proxy.end()
    return (proxy.requests - before) / (_states(store) - states_before)


def _states(store: stores.Store) -> int:
    return sum("/states/" in key for key in store.all_keys("backups/"))
