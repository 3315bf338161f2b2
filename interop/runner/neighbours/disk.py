"""A file system that reads as slowly as a small cloud disk. It needs root, /dev/fuse and a loop device."""
import contextlib
import os
import pathlib
import sys
from collections.abc import Iterable, Iterator

from .. import cache, processes
from ..processes import Process

PROGRAMS = cache.INTEROP / "lanes" / "neighbours"
READ_BYTES_PER_S = 40_000_000
LATENCY_S = 0.002
READ_AHEAD_SECTORS = 256
# The file behind the disk is sparse.
SIZE = "16G"


@contextlib.contextmanager
def slow_disk(folder: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yields the mount point. The content ends with the block."""
    store, device, mount = (folder / name for name in ("store", "device", "disk"))
    mount.mkdir(parents=True)
    device.touch()
    with contextlib.ExitStack() as ending:
        processes.output(["mkfs.ext4", "-q", "-F", "-E", "lazy_journal_init=1,lazy_itable_init=1", store, SIZE])
        ending.callback(store.unlink)
        # A disk does not wait for a processor. In its own session, it outlives Ctrl-C until it is unmounted.
        command = ["nice", "-n", "-10", sys.executable, PROGRAMS / "device.py", store, device, str(READ_BYTES_PER_S), str(LATENCY_S)]
        server = ending.enter_context(Process(command, folder / "device.log", start_new_session=True))
        ending.callback(processes.run, ["umount", "--lazy", device])
        server.until("the device is mounted", lambda: device.stat().st_size)
        processes.output(["mount", "-t", "ext4", "-o", "loop,noatime,noinit_itable", device, mount])
        # This also unmounts the copies in mount namespaces that were made meanwhile.
        ending.callback(mount.rmdir)
        ending.callback(processes.run, ["umount", "--lazy", mount])
        loop = f"/dev/{_block_device(mount).name}"
        processes.output(["losetup", "--direct-io=on", loop])
        processes.output(["blockdev", "--setra", str(READ_AHEAD_SECTORS), loop])
        yield mount


def read_bytes(path: pathlib.Path) -> int:
    """Returns how much the disk of a path has read."""
    return int((_block_device(path) / "stat").read_text().split()[2]) * 512


def evict(files: Iterable[pathlib.Path]) -> None:
    """Drops the written pages of files from the page cache, as time does with old records."""
    for path in files:
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def _block_device(path: pathlib.Path) -> pathlib.Path:
    number = path.stat().st_dev
    return pathlib.Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
