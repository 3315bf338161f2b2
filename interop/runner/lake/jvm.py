"""Iceberg's own library and Spark read our tables, and Spark maintains one in the library's REST catalog while Ottla writes it."""
import contextlib
import json
import os
import pathlib
import sys
from collections.abc import Iterator
from subprocess import PIPE
from typing import Any
from unittest import mock

from .. import cache, processes
from ..background import repeated
from ..processes import Process
from ..programs import REPOSITORY
from ..servers import free_ports
from .readers import ordered
from .site import LakeSite, running

SOURCES = REPOSITORY / "interop" / "lanes" / "lake"
# Iceberg has no runtime for a Spark after 4.1, whose Hadoop calls `Subject.getSubject`. Java 25 refuses that call.
SPARK_JDK = "openjdk=21"


def spark_jar() -> str:
    """Returns Iceberg's runtime for Spark."""
    folder = cache.prepared("iceberg-spark-1.12.0", lambda partial: processes.output(
        ["mvn", "-q", "-B", "-f", SOURCES / "spark" / "pom.xml", "dependency:copy-dependencies", f"-DoutputDirectory={partial}"], within_s=900))
    return str(next(pathlib.Path(folder).glob("iceberg-spark-runtime*.jar")))


class Judges:
    """One JVM with the library and its catalog, and one with Spark."""

    def __init__(self, folder: pathlib.Path, catalog: str) -> None:
        self.folder = folder
        (folder / "warehouse").mkdir(parents=True)
        (port,) = free_ports(1)
        self.url = f"http://127.0.0.1:{port}"
        command = ["java", *cache.QUICK_START, "-cp", cache.project_classes(SOURCES / "library"), "Judge", str(port), str(folder / "warehouse")]
        self.spark = self._spark({"ottla": catalog, "other": self.url})
        self.library = Process(command, folder / "library.log", stdin=PIPE, stdout=PIPE)
        assert self.library.read_line() == "ready"

    def _spark(self, catalogs: dict[str, str]) -> Any:
        os.environ["SPARK_LOCAL_IP"] = "127.0.0.1"
        cache.python_module("pyspark", "pyspark==4.1.*")
        __import__("pyspark.sql")
        settings = {"spark.driver.extraClassPath": spark_jar(), "spark.ui.enabled": "false", "spark.ui.showConsoleProgress": "false",
                    "spark.sql.shuffle.partitions": "1", "spark.log.level": "ERROR", "spark.driver.extraJavaOptions": " ".join(cache.QUICK_START),
                    "spark.sql.warehouse.dir": str(self.folder / "spark"), "spark.sql.session.timeZone": "UTC",
                    "spark.sql.extensions": "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions"}
        for name, url in catalogs.items():
            own = {"": "org.apache.iceberg.spark.SparkCatalog", ".type": "rest", ".uri": url, ".cache-enabled": "false"}
            settings |= {f"spark.sql.catalog.{name}{suffix}": value for suffix, value in own.items()}
        with mock.patch.dict(os.environ, {"JAVA_HOME": str(cache.conda_package(SPARK_JDK) / "lib" / "jvm")}):
            return sys.modules["pyspark.sql"].SparkSession.builder.master("local[1]").config(map=settings).getOrCreate()

    def agree(self, site: LakeSite) -> None:
        """The library has the rows that DuckDB and PyIceberg have, and Spark also has their values."""
        folders = sorted(pathlib.Path(site.location).glob("*/*/metadata"))
        assert folders
        for folder in (metadata.parent for metadata in folders if ".tables" not in str(metadata)):
            wanted = site.readers.rows(str(folder))
            places = sorted(tuple(map(int, place.split(":"))) for place in self.library.ask(str(folder)).split())
            assert places == [(row["_kafka_partition"], row["_kafka_offset"]) for row in wanted], f"the library differs in {folder}"
            found = ordered(self.spark.table(f"ottla.{folder.parent.name}.{folder.name}").toArrow().to_pylist())
            assert len(found) == len(wanted), f"Spark has {len(found)} of {len(wanted)} rows of {folder}"
            for one, other in zip(found, wanted, strict=True):
                assert all(one[name] in (value, str(value)) for name, value in other.items()), f"Spark has {one}, not {other}"
        print(f"     {len(folders)} tables", flush=True)

    def maintain(self, folder: pathlib.Path) -> None:
        """Ottla upserts through the library's catalog, while Spark rewrites files and manifests and expires snapshots."""
        settings = {"ottla.lake.catalog.uri": self.url, "ottla.lake.listeners": "", "ottla.lake.location": "", "ottla.lake.catalog.credential": "id:secret"}
        with running(folder, settings=settings) as site:
            site.create("shared", "cleanup.policy=compact", ".partition.by=bucket(2, id)", ".commit.interval.ms=2500", ".snapshot.retention.ms=30000")
            newest: dict[int, int] = {}
            is_retyped = False

            def write() -> None:
                step = max(newest.values(), default=0) + 1
                keys = [(step * 7 + number) % 100 for number in range(10)]
                price = 4.5 if is_retyped else 4
                site.send("shared", [(str(key), json.dumps({"id": key, "step": step, "more": {f"f{step // 10}": [1]}, "price": price})) for key in keys])
                newest.update(dict.fromkeys(keys, step))

            write()
            site.wait("shared")
            calls = ["rewrite_data_files(table => 'kafka.shared', options => map('rewrite-all', 'true'))", "rewrite_manifests('kafka.shared')",
                     "expire_snapshots(table => 'kafka.shared', older_than => TIMESTAMP '2999-01-01', retain_last => 2)"]
            with repeated(write, pause_s=0.5):
                for call in calls:
                    # Spark gives a rewrite up if Ottla has deleted one of its rows or merged one of its files meanwhile.
                    with contextlib.suppress(Exception):
                        self.spark.sql(f"CALL other.system.{call}").collect()
            site.alter("shared", "maintenance=false")
            write()
            site.wait("shared")
            for call in calls:
                self.spark.sql(f"CALL other.system.{call}").collect()
            head = self.spark.sql("SELECT snapshot_id FROM other.kafka.shared.refs").first()[0]
            is_retyped = True
            for when in "after a rewrite", "after a rollback":
                write()
                site.wait("shared")
                table = site.readers.catalog(self.url).load_table("kafka.shared")
                assert sorted((row["id"], row["step"]) for row in table.scan().to_arrow().to_pylist()) == sorted(newest.items()), when
                assert sorted(tuple(row) for row in self.spark.sql("SELECT id, step FROM other.kafka.shared").collect()) == sorted(newest.items()), when
                assert {row.price for row in self.spark.table("other.kafka.shared").collect()} == {4, 4.5}, when
                # Ottla writes the records since then again.
                self.spark.sql(f"CALL other.system.rollback_to_snapshot('kafka.shared', {head})").collect()


@contextlib.contextmanager
def judges(folder: pathlib.Path, catalog: str) -> Iterator[Judges]:
    """Runs both JVMs during the block. Spark knows Ottla's catalog as `ottla`."""
    started = Judges(folder, catalog)
    try:
        yield started
    finally:
        started.library.kill()
        started.spark.stop()
