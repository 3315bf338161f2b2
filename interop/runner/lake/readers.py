"""Other programs that read a table: DuckDB and PyIceberg."""
import functools
import os
import pathlib
import sys
from typing import Any

from .. import cache
from ..tier import stores

# An extension loads only in its own release, so this is the latest release whose extensions are on PyPI.
DUCKDB = "2.0.0"
EXTENSIONS = ("avro", "httpfs", "iceberg")
Row = dict[str, Any]


def duckdb_extension(name: str) -> pathlib.Path:
    module = cache.python_module(f"duckdb_extension_{name}", f"duckdb-extension-{name}=={DUCKDB}")
    return next(pathlib.Path(module.__path__[0]).rglob("*.duckdb_extension"))


def duckdb_program(folder: pathlib.Path) -> pathlib.Path:
    """Returns a folder with the command `duckdb`, which has its extensions and fetches none."""
    program = pathlib.Path(cache.python_module("duckdb_cli", f"duckdb-cli=={DUCKDB}").__path__[0]) / "duckdb"
    loads = " ".join(f"LOAD '{duckdb_extension(name)}';" for name in EXTENSIONS)
    folder.mkdir(parents=True)
    (folder / "duckdb").write_text(f'#!/bin/sh\nexec {program} -cmd "SET autoinstall_known_extensions=false; {loads}" "$@"\n')
    (folder / "duckdb").chmod(0o755)
    return folder


@functools.cache
def _pyiceberg() -> Any:
    # No client may look for the keys of a machine in the cloud.
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    cache.python_module("pyiceberg", "pyiceberg[pyarrow]==0.12.0")
    __import__("pyiceberg.catalog")
    return sys.modules["pyiceberg"]


class Readers:
    """Reads tables in directories, in a store on this machine, or through a REST catalog."""

    def __init__(self, store: stores.Store | None = None) -> None:
        self.iceberg = _pyiceberg()
        self.duckdb = cache.python_module("duckdb", f"duckdb=={DUCKDB}").connect(config={"autoinstall_known_extensions": False, "threads": 1})
        for name in EXTENSIONS:
            self.duckdb.sql(f"LOAD '{duckdb_extension(name)}'")
        self.duckdb.sql("SET enable_external_file_cache=false; SET TimeZone='UTC'")
        self.properties: dict[str, str] = {}
        if store:
            self.properties = {"s3.endpoint": store.url, "s3.region": stores.REGION,
                               "s3.access-key-id": stores.ACCESS_KEY, "s3.secret-access-key": stores.SECRET_KEY}
            self.duckdb.sql(f"CREATE SECRET (TYPE s3, KEY_ID '{stores.ACCESS_KEY}', SECRET '{stores.SECRET_KEY}', REGION '{stores.REGION}', "
                            f"ENDPOINT '{store.host}:{store.port}', URL_STYLE 'path', USE_SSL false)")

    def sql(self, query: str) -> list[Row]:
        """Returns the result of a query of DuckDB."""
        return list(self.duckdb.sql(query).to_arrow_table().to_pylist())

    def table(self, folder: str) -> Any:
        """Returns PyIceberg's table."""
        return self.iceberg.table.StaticTable.from_metadata(folder, self.properties)

    def catalog(self, url: str, **properties: str) -> Any:
        """Returns PyIceberg's client of a REST catalog."""
        return self.iceberg.catalog.load_catalog("lane", type="rest", uri=url, **self.properties, **properties)

    def rows(self, folder: str) -> list[Row]:
        """Returns the rows of a table by partition and offset, on which both readers must agree."""
        first = ordered(self.sql(f"SELECT * FROM iceberg_scan('{folder}')"))
        second = ordered(self.table(folder).scan().to_arrow().to_pylist())
        assert len(first) == len(second), f"DuckDB has {len(first)} rows of {folder}, and PyIceberg {len(second)}"
        for one, other in zip(first, second, strict=True):
            # DuckDB returns a UUID as text.
            different = {name: (one[name], value) for name, value in other.items() if one[name] != value and one[name] != str(value)}
            assert not different, f"DuckDB and PyIceberg differ in {folder}: {different}"
        return second


def ordered(rows: list[Row]) -> list[Row]:
    """Sorts rows by partition and offset."""
    return sorted(rows, key=lambda row: (row["_kafka_partition"], row["_kafka_offset"]))


def values(row: Row) -> Row:
    """Returns the columns of a row that come from the value and are not null."""
    return {name: value for name, value in row.items() if value is not None and (not name.startswith("_kafka_") or name == "_kafka_rest")}
