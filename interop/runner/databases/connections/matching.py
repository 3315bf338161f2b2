"""The reader of the binlog gives each column its own sign and collation, and stops at a change that has no rows."""
from ...servers import Node
from ...waiting import until
from ..debezium import ChangesWorker
from ..mysql.steps import finish, plain_config, wait_for_trace, wait_until_streaming
from ..servers import MySql

FILMS = """create table films (id int primary key, made year, views int unsigned, place point, title char(9) charset latin1, seen year,
           balance int, kind enum('a', 'ä') charset latin1, tags set('x', 'ü'), note text, flags bit(9), likes tinyint unsigned)"""
FILM = {"id": 1, "made": 2000, "views": 4_000_000_000, "title": "ö", "seen": 2001, "balance": -1, "kind": "ä", "tags": "x,ü", "note": "ß",
        "likes": 200}


def check(release: type[MySql], node: Node) -> None:
    with release(node.directory) as db, ChangesWorker(node, f"matching{db.port}") as worker:
        worker.start()
        name = f"matched{db.port}"
        db.sql(f"{FILMS}; create database other; create table other.sums (n int)")
        worker.configure(name, plain_config(node, db, name))
        wait_until_streaming(worker, name)
        db.sql(f"insert into films ({', '.join(FILM)}) values ({', '.join(['%s'] * len(FILM))})", *FILM.values())
        db.sql("set binlog_format = statement; insert into other.sums values (1); set binlog_format = row")
        assert finish(node, worker, db, name)["films"][0].value["after"] == FILM | {"place": None, "flags": None}
        until("the log names the other table", lambda: "the change of other.sums" in worker.log.read_text())
        db.sql("set binlog_format = statement; update films set balance = 2; set binlog_format = row")
        wait_for_trace(worker, name, "without binlog_format=ROW")
