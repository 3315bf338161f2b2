"""psql and the drivers of Java, JavaScript and Go print the same for both servers."""
from collections.abc import Callable

from .. import cache, processes
from ..expect import contains, equal, equal_lines
from .twins import Twins

PROGRAMS = cache.INTEROP / "lanes" / "postgresql"


def checks(twins: Twins) -> dict[str, Callable[[], None]]:
    def psql() -> None:
        for command in r"\d orders", r"\d totals", "SELECT * FROM items ORDER BY id", "SELECT * FROM orders ORDER BY id", "BEGIN; SHOW TimeZone; ROLLBACK":
            equal_lines(twins.psql(twins.ours, command), twins.psql(twins.theirs, command))
        listed = twins.psql(twins.ours, r"\dt", r"\dm")
        equal([line.split("|")[1:3] for line in listed.splitlines() if line.startswith("public") and "connect" not in line],
              [["items", "table"], ["orders", "table"], ["numbered", "materialized view"], ["totals", "materialized view"]])
        contains(twins.try_psql(twins.ours, "SELECT 'ä'; SELECT nothing FROM items").stderr, f"nothing FROM items\n{' ' * 27}^")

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
            "drivers: psycopg looks types up": extension_types,
            "drivers: pgjdbc": lambda: same_output(["java", *cache.QUICK_START, "-cp", cache.project_classes(PROGRAMS / "java"), "Reader"]),
            "drivers: node-postgres": lambda: same_output(cache.node_program(PROGRAMS / "node-postgres", "reader.js")),
            "drivers: pgx": lambda: same_output(cache.go_program(PROGRAMS / "pgx"))}
