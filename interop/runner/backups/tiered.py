"""A cluster that is restored from its tier has its schemas."""
import pathlib
import shutil
from collections.abc import Callable

from ..expect import equal
from ..waiting import until
from .platform import Platform


def story(folder: pathlib.Path, _rounds: int) -> dict[str, Callable[[], None]]:
    store = folder / "store"
    store.mkdir()
    site = Platform(folder, 1, {"remote.log.storage.system.enable": "true", "rsm.config.storage.root": str(store),
                                "rlmm.config.remote.log.metadata.topic.num.partitions": "1"})
    node = site.nodes[0]

    def is_saved() -> bool:
        lines = site.attempt("backup", "--list", "--from", str(store / "ottla-platform")).stdout.splitlines()
        return ["_schemas", "1", *map(str, site.ends("_schemas"))] in [line.split() for line in lines]

    def restore() -> None:
        site.start()
        equal(site.register("payments"), 1)
        site.create("payments", 1, "remote.storage.enable=true")
        until("the schemas are saved", is_saved, pause_s=0.5)
        until("the topics are saved", lambda: list(store.glob("ottla/*/metadata")))
        node.stop()
        shutil.rmtree(node.data)
        node.format("ottla", ["--standalone", "--from-tier"])
        node.start("ottla")
        equal(site.register("users"), 2)
        equal(site.schema_name(1), "payments")

    return {"an id keeps its schema after --from-tier": restore}
