"""The table sink takes the topic of a materialized view as it is."""
import json
from decimal import Decimal

from ...sql.site import SqlSite
from .bench import JSON, Bench
from .sink import UPSERT

PLAIN = {"key.converter": JSON, "value.converter": JSON, "key.converter.schemas.enable": "false", "value.converter.schemas.enable": "false"}


def view_with_null_groups_becomes_a_table(bench: Bench) -> None:
    """One view is plain JSON, and the other has schemas. A NULL group, a fraction and a first note come after the table is created."""
    def sell(*sales: tuple[str | None, int | None, float, str | None]) -> None:
        lines = (json.dumps(dict(zip(("region", "shop", "amount", "note"), sale, strict=True))) + "\n" for sale in sales)
        bench.node.tool("console-producer", "--topic", topic, input_text="".join(lines))

    def expect(*rows: tuple[str | None, int | None, Decimal, str | None]) -> None:
        for view in views:
            bench.wait_for_rows(f"select region, shop, total, note from {view} order by total", list(rows))

    topic = f"{bench.prefix}sales"
    views = {"plain": ("JSON", PLAIN), "typed": ("CONNECT_JSON", {})}
    site = SqlSite(bench.node.address, [bench.worker])
    sell(("north", 1, 10, None), ("west", 1, 100.5, "hidden"))
    for view, (kind, converters) in views.items():
        site.sql(f"CREATE MATERIALIZED VIEW {bench.prefix}{view} WITH (FORMAT='{kind}', KAFKA_TOPIC='{bench.prefix}{view}') AS "
                 f"SELECT region, shop, SUM(amount) AS total, MAX(note) AS note FROM {topic} GROUP BY 1, 2 HAVING SUM(amount) < 100")
        bench.sink(view, UPSERT | converters | {"auto.create": "true", "auto.evolve": "true", "quote.sql.identifiers": "never"})
        bench.wait_for_rows(f"select region from {view}", [("north",)])
    sell((None, 1, 2, None), (None, None, 3, None), ("north", 1, 0.5, "first"))
    expect((None, 1, Decimal(2), None), (None, None, Decimal(3), None), ("north", 1, Decimal("10.5"), "first"))
    sell((None, 1, 100, None), (None, None, 4, "again"))
    expect((None, None, Decimal(7), "again"), ("north", 1, Decimal("10.5"), "first"))


def null_key_leaves_the_primary_key_of_a_users_table(bench: Bench) -> None:
    bench.sql("create table owned (region varchar(9) primary key, n int)")
    bench.node.tool("console-producer", "--topic", f"{bench.prefix}owned", "--reader-property", "parse.key=true",
                    input_text='{"region":null}\t{"n":1}\n{"region":null}\t{"n":2}\n')
    bench.sink("owned", UPSERT | PLAIN | {"auto.create": "true", "auto.evolve": "true"})
    bench.fails_with("owned", "unique index on nullable columns")
    bench.sql("alter table owned drop constraint owned_pkey, alter region drop not null, add unique (region)" if bench.is_postgres
              else "alter table owned drop primary key, modify region varchar(9) null, add unique (region)")
    bench.wait_for_rows("select * from owned", [(None, 2)])


STORIES = [null_key_leaves_the_primary_key_of_a_users_table, view_with_null_groups_becomes_a_table]
