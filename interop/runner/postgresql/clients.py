"""psql and the drivers of Java, JavaScript and Go print the same for both servers."""
from collections.abc import Callable

from .. import cache, processes
from ..expect import contains, equal, equal_lines
from .twins import Twins

PROGRAMS = cache.INTEROP / "lanes" / "postgresql"

# These have the shape of the queries with which Grafana's editor lists tables and columns.
SEARCHED_SCHEMAS = """SELECT CASE WHEN trim(s[i]) = '"$user"' THEN user ELSE trim(s[i]) END
    FROM generate_series(array_lower(string_to_array(current_setting('search_path'), ','), 1),
                         array_upper(string_to_array(current_setting('search_path'), ','), 1)) AS i,
    string_to_array(current_setting('search_path'), ',') s"""
EDITOR = [
    "SELECT current_setting('server_version_num')::int / 100 > 900 AS version",
    "SELECT extversion FROM pg_extension WHERE extname = 'timescaledb'",
    f"""SELECT quote_ident(table_name) AS "table" FROM information_schema.tables WHERE table_type = 'BASE TABLE'
        AND quote_ident(table_schema) NOT IN ('information_schema', 'pg_catalog') AND quote_ident(table_schema) IN ({SEARCHED_SCHEMAS}) ORDER BY 1""",
    """SELECT quote_ident(column_name) AS "column", data_type AS "type" FROM information_schema.columns
        WHERE quote_ident(table_name) = 'items' ORDER BY ordinal_position""",
]


def checks(twins: Twins) -> dict[str, Callable[[], None]]:
    def psql() -> None:
        for command in r"\d orders", r"\d totals", "SELECT * FROM items ORDER BY id", "SELECT * FROM orders ORDER BY id", "BEGIN; SHOW TimeZone; ROLLBACK":
            equal_lines(twins.psql(twins.ours, command), twins.psql(twins.theirs, command))
        listed = twins.psql(twins.ours, r"\dt", r"\dm")
        equal([line.split("|")[1:3] for line in listed.splitlines() if line.startswith("public") and "connect" not in line],
              [["items", "table"], ["orders", "table"], ["numbered", "materialized view"], ["totals", "materialized view"]])
        contains(twins.try_psql(twins.ours, "SELECT 'ä'; SELECT nothing FROM items").stderr, f"nothing FROM items\n{' ' * 27}^")

    def editor() -> None:
        for query in EDITOR:
            ours = [line for line in twins.psql(twins.ours, query).splitlines()[:-1] if "connect" not in line]
            equal(ours, twins.psql(twins.theirs, query).splitlines()[:-1])

    def extension_types() -> None:
        """SQLAlchemy asks for this type when it connects."""
        with twins.connect(twins.ours) as connection:
            equal(twins.psycopg.types.TypeInfo.fetch(connection, "hstore"), None)
            equal(twins.psycopg.types.TypeInfo.fetch(connection, "int4").array_oid, 1007)

    def same_output(command: list[str]) -> None:
        ours, theirs = (processes.output([*command, url]) for url in (twins.ours, twins.theirs))
        contains(theirs, "Ada")
        equal_lines(ours, theirs)

    return {"clients: psql shows the same rows, tables and columns": psql,
            "clients: queries like those of Grafana's editor": editor,
            "drivers: psycopg looks types up": extension_types,
            "drivers: pgjdbc": lambda: same_output(["java", *cache.QUICK_START, "-cp", cache.project_classes(PROGRAMS / "java"), "Reader"]),
            "drivers: node-postgres": lambda: same_output(cache.node_program(PROGRAMS / "node-postgres", "reader.js")),
            "drivers: pgx": lambda: same_output(cache.go_program(PROGRAMS / "pgx"))}
