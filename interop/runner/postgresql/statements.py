"""psycopg gets the same values, types and column names from both servers, as texts and as bytes."""
import datetime
import decimal
from collections.abc import Callable
from typing import Any

from .. import cache
from ..expect import equal
from ..sql.tpc import SUITES, SuiteJudge, SuiteStreams
from .twins import TOTALS, Twins

BOUND: list[tuple[str, list[Any]]] = [
    ("SELECT * FROM totals WHERE customer = %s", ["o'brien; --"]),
    ("SELECT * FROM totals WHERE customer = ANY (%s) ORDER BY 1", [["Ada", "x\"y", None]]),
    ("SELECT * FROM numbered WHERE id = %s OR id = ANY (%s) ORDER BY 1 LIMIT %s OFFSET %s", [1, [2, 3], 5, 1]),
    ("SELECT id FROM items WHERE price > %s AND ratio < %s AND flag = %s AND name LIKE %s", [decimal.Decimal("-0.001"), 2.0, True, "a%"]),
    ("SELECT id FROM items WHERE seen > %s AND day <= %s AND clock < %s",
     [datetime.datetime(2026, 3, 1, 11, 1, tzinfo=datetime.timezone(datetime.timedelta(hours=1))), datetime.date(2026, 1, 1), datetime.time(1)]),
    ("SELECT seen - %s, %s, %s::text FROM items WHERE id = %s OR big = %s", [datetime.timedelta(days=1, seconds=1.5), b"\0\xff", None, "1", None]),
]


def result(connection: Any, text: str, parameters: list[Any] | None = None, **options: bool) -> Any:
    """Returns the names, the types and the rows, or the SQLSTATE with its message."""
    try:
        cursor = connection.execute(text, parameters, **options)
    except connection.Error as error:
        return f"{error.sqlstate} {error}"
    return [(column.name, column.type_code) for column in cursor.description], cursor.fetchall()


def differences(twins: Twins, cases: list[tuple[str, list[Any] | None]]) -> list[str]:
    found = []
    with twins.connect(twins.ours) as ours, twins.connect(twins.theirs) as theirs:
        for text, parameters in cases:
            if text[0].isdigit():
                if not str(own := result(ours, text[6:])).startswith(text[:5]):
                    found.append(f"{text}\n  gives {own}")
                continue
            for options in {"binary": False}, {"binary": True, "prepare": True}:
                own, wanted = (result(it, text, parameters, **options) for it in (ours, theirs))
                if own != wanted or isinstance(wanted, str):
                    found.append(f"{text} {options}\n  gives {own}\n  and not {wanted}")
                    break
    return found


def checks(twins: Twins) -> dict[str, Callable[[], None]]:
    def compare(cases: list[Any]) -> None:
        found = differences(twins, cases)
        assert not found, "\n".join(found)

    def listed() -> None:
        lines = (cache.INTEROP / "lanes" / "postgresql" / "statements.sql").read_text().splitlines()
        compare([(line, None) for line in lines if line and not line.startswith("--")])

    def tpch() -> None:
        """The suite has its own table `orders`."""
        for url in twins.ours, twins.theirs:
            twins.psql(url, "DROP MATERIALIZED VIEW totals", "DROP MATERIALIZED VIEW numbered")
        twins.database.sql("DROP TABLE orders")
        streams = SuiteStreams(SUITES["TPC-H"], twins.site, 1)
        SuiteJudge(streams, twins.database)
        for table, columns in streams.tables.items():
            for name in (column.split()[0] for column in columns if column.endswith("VARCHAR")):
                twins.database.sql(f"ALTER TABLE {table} ALTER {name} TYPE text")
        compare([(query.replace("%", "%%"), []) for query in streams.queries.values()])

    def kept_dialect() -> None:
        twins.site.sql("REFRESH MATERIALIZED VIEW totals")
        twins.psql(twins.ours, TOTALS)
        compare([("SELECT * FROM totals ORDER BY 1", None)])
        equal(twins.site.rows("SET 'sql.dialect' = 'postgresql'; SELECT CAST(2.7 AS INT)"), [(3,)])

    def with_schema() -> None:
        for format_name in "AVRO", "PROTOBUF", "JSON":
            query = "SELECT id, id / 2 AS half, sum(id) AS total, count(*) AS n FROM orders GROUP BY id"
            twins.psql(twins.ours, f"CREATE MATERIALIZED VIEW halves WITH (FORMAT='{format_name}') AS {query}", "REFRESH MATERIALIZED VIEW halves")
            twins.psql(twins.theirs, f"CREATE MATERIALIZED VIEW halves AS {query}")
            compare([("SELECT * FROM halves ORDER BY id", None), ("SELECT * FROM halves WHERE id = 3", None)])
            for url in twins.ours, twins.theirs:
                twins.psql(url, "DROP MATERIALIZED VIEW halves")

    return {"statements: each has PostgreSQL's result, or is refused": listed,
            "statements: a parameter is a value of its type": lambda: compare(BOUND),
            "statements: a view keeps its dialect in the other entrances": kept_dialect,
            "statements: a view has the types of its query in each format": with_schema,
            "tpch: each query has PostgreSQL's result": tpch}
