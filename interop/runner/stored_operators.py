"""A part of the lane `stored`: a view with each operator, and a stored query that has its offsets only in its progress topic.

SQLite gets the same rows and queries, and gives the right results.
"""
import sqlite3
from collections.abc import Sequence
from typing import Any

from .view_archive import ARCHIVED, ViewArchive, inserts

SOURCES = """
    CREATE STREAM orders (id INT, account INT, cents INT, tags ARRAY<STRING>, placed TIMESTAMP) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON');
    CREATE TABLE accounts (id INT PRIMARY KEY, country STRING, score INT, balance DOUBLE) WITH (KAFKA_TOPIC='accounts', FORMAT='JSON');
    CREATE TABLE countries (code STRING PRIMARY KEY, tax INT) WITH (KAFKA_TOPIC='countries', KEY_FORMAT='KAFKA', VALUE_FORMAT='AVRO');
    CREATE STREAM payments (method STRING KEY, cents BIGINT) WITH (VALUE_FORMAT='JSON', PARTITIONS=2);
"""
TABLES = """
    CREATE TABLE orders (id, account, cents, tags, placed);
    CREATE TABLE accounts (id PRIMARY KEY ON CONFLICT REPLACE, country, score, balance);
    CREATE TABLE countries (code PRIMARY KEY ON CONFLICT REPLACE, tax);
    CREATE TABLE payments (method, cents);
"""
# Each stage retracts a winner, gives a row its first match or takes its last one, and corrects or causes a division by zero.
STAGES = [
    {"accounts": ["1, 'DE', 10, 0.5", "2, 'DE', 20, 1.25", "3, 'FR', 20, 2", "4, 'FR', 0, 4", "5, NULL, 50, 8", "6, 'IT', 40, 16"],
     "countries": ["'DE', 19", "'FR', 20", "'ES', 21"],
     "orders": ["1, 1, 100, ARRAY['a', 'b'], '2020-01-01T10:00:00.001'", "2, 1, 100, ARRAY['a'], '2020-01-02T10:00:00.002'",
                "3, 3, 400, ARRAY['c'], '2100-01-01T10:00:00.003'", "4, 7, 800, ARRAY['b'], '2100-01-02T10:00:00.004'"],
     "payments": ["'card', 1", "'cash', 2", "'card', 4"]},
    {"accounts": ["5, 'ES', 5, 8", "4, 'DE', 25, 0.25", "7, 'FR', 30, 32"], "countries": ["'IT', 22", "'DE', 7"],
     "orders": ["5, 2, 1600, ARRAY['c', 'a'], '2100-01-01T09:00:00.005'", "6, 1, 50, ARRAY['b'], '2019-01-01T10:00:00.006'"], "payments": ["'card', 8"]},
    {"accounts": ["6, 'FR', 0, 0.5", "1, 'GB', 21, 64", "2, 'FR', 19, 1"], "countries": ["'FR', 5"],
     "orders": ["7, 6, 3200, ARRAY['d'], '2100-01-03T10:00:00.007'", "8, 1, 100, ARRAY['a'], '2020-01-01T10:00:00.008'"], "payments": ["'cash', 16"]},
]
VIEWS = {
    "keyless": "SELECT account, cents FROM orders WHERE cents < 1000 UNION ALL SELECT id, score FROM accounts",
    "exploded": "SELECT tag, COUNT(*) AS n FROM (SELECT EXPLODE(tags) AS tag FROM orders) t GROUP BY tag",
    "quotients": "SELECT id, 100 / score AS share FROM accounts",
    "totals": "SELECT country, COUNT(*) AS n, COUNT(DISTINCT score) AS scores, SUM(balance) AS balance, MIN(score) AS low, MAX(score) AS high "
              "FROM accounts GROUP BY country",
    "extremes": "SELECT account, MIN(placed) AS earliest, MAX(cents) AS highest, AVG(cents / 50) AS mean FROM orders GROUP BY account",
    "listed": "SELECT account, STRING_AGG(CAST(id AS STRING), ',' ORDER BY id) AS ids FROM orders GROUP BY account",
    "rolled": "SELECT account, SUM(cents) AS cents FROM orders GROUP BY ROLLUP (account)",
    "taxed": "SELECT c.code, SUM(o.cents * c.tax) AS tax FROM countries c JOIN accounts a AS OF NOW ON a.country = c.code "
             "JOIN orders o ON o.account = a.id GROUP BY 1",
    "paired": "SELECT a.id, c.code FROM accounts a FULL JOIN countries c ON a.country = c.code",
    "above": "SELECT a.id, c.code FROM accounts a LEFT JOIN countries c ON a.score < c.tax",
    "buyers": "SELECT id FROM accounts WHERE id IN (SELECT account FROM orders)",
    "unused": "SELECT code FROM countries c WHERE NOT EXISTS (SELECT 1 FROM accounts a WHERE a.country = c.code)",
    "unlisted": "SELECT code FROM countries WHERE code NOT IN (SELECT country FROM accounts WHERE score > 9)",
    "better": "SELECT id FROM accounts WHERE score > (SELECT MAX(tax) FROM countries)",
    "scores": "SELECT DISTINCT score FROM accounts",
    "united": "SELECT score FROM accounts UNION SELECT tax FROM countries",
    "common": "SELECT country FROM accounts INTERSECT SELECT code FROM countries",
    "surplus": "SELECT id FROM accounts EXCEPT SELECT account FROM orders",
    "runners_up": "SELECT id FROM accounts ORDER BY score DESC, id LIMIT 2 OFFSET 1",
    "largest": "SELECT id FROM orders ORDER BY cents DESC, id LIMIT 2",
    "latest": "SELECT DISTINCT ON (account) account, id FROM orders ORDER BY account, placed DESC",
    "leaders": "SELECT id FROM (SELECT id, ROW_NUMBER() OVER (PARTITION BY country ORDER BY score DESC, id) AS n FROM accounts) t WHERE n <= 2",
    "running": "SELECT id, SUM(score) OVER (PARTITION BY country ORDER BY id) AS total, RANK() OVER (ORDER BY score) AS position FROM accounts",
    "past": "SELECT COUNT(*) AS n, SUM(cents) AS cents FROM orders WHERE placed < NOW() - INTERVAL '1 day'",
}
# Its source keeps its records, so the query counts them twice if it loses its progress.
STORED_QUERY = {"paid": "SELECT method, SUM(cents) AS cents FROM payments GROUP BY method"}
# The queries that SQLite spells otherwise.
OF_SQLITE = {
    "exploded": "SELECT value, COUNT(*) FROM orders, json_each(tags) GROUP BY 1",
    "quotients": "SELECT id, 100 / score FROM accounts WHERE score <> 0",
    "listed": "SELECT account, group_concat(id) FROM (SELECT * FROM orders ORDER BY id) GROUP BY account",
    "rolled": "SELECT account, SUM(cents) FROM orders GROUP BY 1 UNION ALL SELECT NULL, SUM(cents) FROM orders",
    "latest": "SELECT account, id FROM orders o WHERE placed = (SELECT MAX(placed) FROM orders WHERE account = o.account)",
    "past": "SELECT COUNT(*), SUM(cents) FROM orders WHERE placed < datetime('now', '-1 day')",
}


def _inserts(stage: int) -> str:
    return "".join(inserts(source, *rows) for source, rows in STAGES[stage].items())


def _statements(stage: int) -> str:
    if stage != ARCHIVED:
        return _inserts(stage)
    creations = [f"CREATE MATERIALIZED VIEW {name} AS {select};" for name, select in VIEWS.items()]
    creations += [f"CREATE TABLE {name} AS {select};" for name, select in STORED_QUERY.items()]
    return SOURCES + _inserts(stage) + "".join(creations)


def _rows(stage: int) -> dict[str, Sequence[tuple[Any, ...]]]:
    judge = sqlite3.connect(":memory:")
    judge.executescript(TABLES + "".join(map(_inserts, range(stage + 1))).replace("ARRAY[", "json_array(").replace("]", ")"))
    return {f"SELECT * FROM {name}": judge.execute(OF_SQLITE.get(name, select.replace(" AS OF NOW", ""))).fetchall()
            for name, select in (VIEWS | STORED_QUERY).items()}


ALL_OPERATORS = ViewArchive("operators", "5809b86", {"orders": "delete", "accounts": "compact,delete", "countries": "compact,delete"}, _statements, _rows)
