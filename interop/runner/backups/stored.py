"""A backup in format 1 is whole, and can be restored.

`interop/stored/backup.tar.xz` has two points. In the second, `orders` has the records a, b and c, and the group `readers` is at 2.
Only the first has the topic `gone`, with the record x.
"""
import pathlib
import tarfile
from collections.abc import Callable

from .. import cache
from ..expect import contains, equal
from ..mirrors import records, sites


def story(folder: pathlib.Path, _rounds: int) -> dict[str, Callable[[], None]]:
    def restore() -> None:
        with tarfile.open(cache.INTEROP / "stored" / "backup.tar.xz") as archive:
            archive.extractall(folder, filter="data")
        location = ("--from", str(folder / "backups"))
        site = sites.ottla(folder / "target", 1, sites.AUTHORIZER)
        contains(site.tool("backup", *location, "--verify"), "All points are whole")
        site.tool("restore", *location)
        site.tool("restore", *location, "--topic", "gone")
        equal([records.values(site, topic, 1) for topic in ("orders", "gone")], [[["a", "b", "c"]], [["x"]]])
        equal(site.committed("readers", "orders", 1), [2])
        equal(site.overrides("orders")["max.message.bytes"], "5000")
        contains(site.tool("acls", "--list"), "User:alice")
        contains(site.tool("configs", "--describe", "--user", "alice"), "producer_byte_rate=1000")

    return {"a stored backup comes back with its group, its ACL and its quota": restore}
