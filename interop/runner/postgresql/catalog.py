"""Grafana's editor and SQLAlchemy find the same tables and columns in both servers.

No registry has Grafana, so psql sends the queries of its PostgreSQL data source.
"""
import contextlib
from collections.abc import Callable, Iterator
from typing import Any

from .. import cache
from ..expect import contains, equal
from .twins import Twins

SAMPLED_TOPICS_MAX = 100
PATH = "string_to_array(current_setting('search_path'), ',')"
IS_SEARCHED = f"""quote_ident(table_schema) IN (SELECT CASE WHEN trim(s[i]) = '"$user"' THEN user ELSE trim(s[i]) END
    FROM generate_series(array_lower({PATH}, 1), array_upper({PATH}, 1)) AS i, {PATH} s)"""
TABLES = f"""SELECT CASE WHEN {IS_SEARCHED} THEN quote_ident(table_name) ELSE quote_ident(table_schema) || '.' || quote_ident(table_name) END AS "table"
    FROM information_schema.tables WHERE quote_ident(table_schema) NOT IN ('information_schema', 'pg_catalog', 'timescaledb_information')
    ORDER BY CASE WHEN {IS_SEARCHED} THEN 0 ELSE 1 END, 1"""


def columns_query(table: str) -> str:
    parts = f"parse_ident('{table}')"
    return f"""SELECT quote_ident(column_name) AS "column", data_type AS "type" FROM information_schema.columns
        WHERE CASE WHEN array_length({parts}, 1) = 2 THEN quote_ident(table_schema) = ({parts})[1] AND quote_ident(table_name) = ({parts})[2]
        ELSE quote_ident(table_name) = '{table}' AND {IS_SEARCHED} END"""


class CatalogReaders:
    def __init__(self, twins: Twins) -> None:
        self.twins = twins

    def grafana(self) -> None:
        twins = self.twins
        equal(twins.psql(twins.ours, "SELECT current_setting('server_version_num')::int/100 as version").split()[:2], ["version", "904"])
        # PostgreSQL leaves materialized views out of `information_schema`.
        equal([name for name in twins.psql(twins.ours, TABLES).splitlines()[1:-1] if "connect" not in name], ["items", "numbered", "orders", "totals"])
        with self._many_topics():
            for query in "SELECT extversion FROM pg_extension WHERE extname = 'timescaledb'", *map(columns_query, ["items", "public.orders", '"a.b"']):
                equal(*(sorted(twins.psql(url, query).splitlines()) for url in (twins.ours, twins.theirs)))

    def sqlalchemy(self) -> None:
        sqlalchemy = cache.python_module("sqlalchemy", "sqlalchemy==2.1.*")
        pandas = cache.python_module("pandas", "pandas==3.*")

        def reflected(url: str, table: str) -> Any:
            engine = sqlalchemy.create_engine(url.replace("postgresql:", "postgresql+psycopg:"), poolclass=sqlalchemy.NullPool)
            columns = [column | {"type": type(column["type"])} for column in sqlalchemy.inspect(engine).get_columns(table)]
            frame = pandas.read_sql_table(table, engine)
            return columns, frame.dtypes.to_dict(), sorted(frame.to_csv(index=False).splitlines())

        with self._many_topics():
            for table in "items", "orders", "totals":
                equal(reflected(self.twins.ours, table), reflected(self.twins.theirs, table))

    @contextlib.contextmanager
    def _many_topics(self) -> Iterator[None]:
        """With so many topics, a query fails unless it samples only the one that it names."""
        twins = self.twins
        for number in range(SAMPLED_TOPICS_MAX):
            twins.site.create_topic(f"spare-{number}")
        try:
            contains(twins.try_psql(twins.ours, "SELECT * FROM information_schema.columns").stderr, "would have to be sampled")
            yield
        finally:
            twins.site.tool("topics", "--delete", "--topic", "spare-.*")


def checks(twins: Twins) -> dict[str, Callable[[], None]]:
    readers = CatalogReaders(twins)
    return {"catalog: the queries of Grafana's editor": readers.grafana,
            "catalog: SQLAlchemy reflects tables and views, and pandas reads them": readers.sqlalchemy}
