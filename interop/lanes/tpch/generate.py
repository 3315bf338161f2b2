"""Writes the tables and the queries of TPC-H into a database of DuckDB: `generate.py FILE`."""
import pathlib
import sys

import duckdb
import duckdb_extension_tpch

extension = next(pathlib.Path(duckdb_extension_tpch.__path__[0]).rglob("*.duckdb_extension"))
with duckdb.connect(sys.argv[1], config={"autoinstall_known_extensions": False, "threads": 1}) as database:
    database.execute(f"LOAD '{extension}'; CALL dbgen(sf=0.005); CREATE SCHEMA texts; CREATE TABLE texts.queries AS FROM tpch_queries()")
