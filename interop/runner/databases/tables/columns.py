"""Types of columns with random values, among them the ends of each range and keys that differ only slightly."""
import dataclasses
import random
from collections.abc import Callable

from ...connect.worker import Settings

Literal = Callable[[random.Random], str]


@dataclasses.dataclass(frozen=True)
class ColumnType:
    sql: str
    literal: Literal
    can_be_key: bool = False
    # The values are so large that the log omits them if they are unchanged.
    is_large: bool = False
    # A table that the sink creates gives these values back.
    is_creatable: bool = True
    # The expression that is compared. `#` is the column.
    shown: str = "#"


def one_of(*choices: str | Literal) -> Literal:
    def literal(dice: random.Random) -> str:
        choice = dice.choice(choices)
        return choice if isinstance(choice, str) else choice(dice)

    return literal


def quoted(*choices: str | Literal) -> Literal:
    """MySQL's sessions must have NO_BACKSLASH_ESCAPES."""
    return lambda dice: "'" + one_of(*choices)(dice).replace("'", "''") + "'"


def _integer(low: int, high: int) -> Literal:
    return one_of("0", "1", str(low), str(high), str(high - 1), lambda dice: str(dice.randint(low, high)))


def _decimal(whole: int, fraction: int) -> Literal:
    """The last digit is never 0, because the source drops it from a number without a scale."""
    return one_of("0", f"{'9' * whole}.{'9' * fraction}", f"{'9' * whole}.{'9' * (fraction - 1)}8", f"-0.{'1':0>{fraction}}",
                  lambda dice: f"{dice.randint(1 - 10 ** whole, 10 ** whole - 1)}.{dice.randrange(10 ** (fraction - 1))}7")


def _bits(length: int) -> Literal:
    return one_of("b'" + "0" * length + "'", "b'" + "1" * length + "'", lambda dice: f"b'{dice.getrandbits(length):0{length}b}'")


def _word(dice: random.Random) -> str:
    return "".join(dice.choices("aAä😀 '\"\\,;{}%\n`", k=dice.randrange(6)))


def _date(dice: random.Random) -> str:
    return f"{dice.randint(1000, 9999)}-{dice.randint(1, 12):02}-{dice.randint(1, 28):02}"


def _clock(dice: random.Random) -> str:
    return f"{dice.randrange(24):02}:{dice.randrange(60):02}:{dice.randrange(60):02}.{dice.randrange(10 ** 6):06}"


def _timestamp(dice: random.Random) -> str:
    return f"{_date(dice)} {_clock(dice)}"


def _double(dice: random.Random) -> str:
    return repr(dice.uniform(-1, 1) * 10.0 ** dice.randint(-30, 30))


def _points(form: str) -> Literal:
    return quoted(lambda dice: form.format(*(_double(dice) for _ in range(8))))


def _long(form: str) -> Literal:
    return lambda dice: form.replace("#", str(dice.randint(1000, 9999)))


TEXT = quoted("", "a", "A", "a ", "ä", "0", "00", "NULL", _word)
HEX = one_of("", "00", "0000", "20", "5c27", lambda dice: dice.randbytes(4).hex())
JSON = quoted("null", "[]", '{"a": [1, "\\\\"]}', '"ä"', "1.5")
FLOAT = one_of("0", "0.1", "-16777216", "3.4028234e38", "1e-37")
DOUBLE = one_of("0", "0.1", "1.7976931348623157e308", "5e-324", _double)


def portable(is_postgres: bool) -> list[ColumnType]:
    """Returns the types whose values all servers have, and that both drivers return in the same form."""
    return [
        ColumnType("smallint", _integer(-2 ** 15, 2 ** 15 - 1), can_be_key=True),
        ColumnType("bigint", _integer(-2 ** 63, 2 ** 63 - 1), can_be_key=True),
        ColumnType("int default 7", _integer(-2 ** 31, 2 ** 31 - 1)),
        ColumnType("decimal(38,12)", _decimal(26, 12), can_be_key=True),
        ColumnType("double precision", DOUBLE, can_be_key=True),
        ColumnType("varchar(9)", TEXT, can_be_key=True),
        ColumnType("date", quoted("9999-12-31", "1969-12-31", _date), can_be_key=True),
        ColumnType("timestamp" if is_postgres else "datetime(6)", quoted("1970-01-01", _timestamp), can_be_key=True),
        ColumnType("bytea", lambda dice: f"'\\x{HEX(dice)}'", can_be_key=True) if is_postgres
        else ColumnType("varbinary(9)", lambda dice: f"x'{HEX(dice)}'", can_be_key=True),
        ColumnType("text", _long("repeat('#ä', 900)"), is_large=True),
    ]


def _array(item: ColumnType) -> ColumnType:
    def literal(dice: random.Random) -> str:
        # The schemas of these arrays have no null.
        items = [item.literal] * 3 + ([] if item.sql in ("mood", "pair", "pg_lsn", "tsvector") else [one_of("null")])
        return f"array[{', '.join(f'({dice.choice(items)(dice)})::{item.sql}' for _ in range(dice.randrange(4)))}]::{item.sql}[]"

    return ColumnType(f"{item.sql}[]", literal, is_creatable=item.is_creatable)


POSTGRES_TYPES = """create extension hstore; create type mood as enum ('', 'sad', 'a "b"'); create type pair as (a int, b text);
    create domain day as date; create domain birthday as day"""


def of_postgres(modes: Settings) -> list[ColumnType]:
    """Leaves out the values that the modes of the source cannot express."""
    special = ("NaN", "Infinity", "-Infinity")
    ends = ("infinity", "-infinity", "0001-01-01", "0001-02-29 BC", "4713-01-01 BC", "10000-01-01", "294000-12-31")
    date = quoted("5874897-12-31", _date, *ends)
    timestamp = quoted("0044-03-15 12:00:00.5 BC", _timestamp, *ends)
    items = [
        ColumnType("boolean", one_of("true", "false"), can_be_key=True),
        ColumnType("real", one_of(FLOAT, quoted(*special)), can_be_key=True),
        ColumnType("float8", one_of(DOUBLE, quoted("-0", *special))),
        ColumnType("numeric", quoted(_decimal(40, 40), *(special if modes["decimal.handling.mode"] == "string" else ())), can_be_key=True),
        ColumnType("numeric(5,-2)", _integer(-9999900, 9999900), can_be_key=True),
        ColumnType("oid", _integer(0, 2 ** 32 - 1), can_be_key=True),
        ColumnType("text", TEXT, can_be_key=True),
        ColumnType("char(6)", TEXT, can_be_key=True),
        ColumnType("bytea", lambda dice: f"'\\x{HEX(dice)}'"),
        ColumnType("date", date, can_be_key=True),
        ColumnType("timestamp", timestamp, can_be_key=True),
        ColumnType("timestamp(3)", timestamp, can_be_key=True),
        ColumnType("timestamptz", timestamp, can_be_key=True),
        ColumnType("time", quoted(_clock, "00:00" if modes["time.precision.mode"] == "isostring" else "24:00"), can_be_key=True),
        ColumnType("timetz", quoted(_clock, "24:00")),
        ColumnType("uuid", quoted(lambda dice: dice.randbytes(16).hex()), can_be_key=True),
        ColumnType("json", JSON),
        ColumnType("jsonb", JSON, can_be_key=True),
        ColumnType("inet", quoted("::1", "10.0.0.1/8"), can_be_key=True),
        ColumnType("tstzrange", quoted("empty", "(,)", "[0044-03-15 BC,infinity)")),
        ColumnType("tsvector", quoted("", "'a b':1 c")),
        ColumnType("mood", quoted("", "sad", 'a "b"'), can_be_key=True),
        ColumnType("hstore", quoted("", 'a=>NULL, "b \\"c"=>"\\\\"'), is_creatable=False),
        ColumnType("pair", quoted('(1,"a b")', "(,)"), is_creatable=False),
        ColumnType("pg_lsn", quoted("0/0", "1/F", "2/0"), can_be_key=True, is_creatable=False),
        ColumnType("circle", _points("<({},{}),1.5>")),
        ColumnType("line", _points("{{1,{},{}}}")),
        ColumnType("box", _points("({},{}),({},{})"), is_creatable=False),
        ColumnType("lseg", _points("[({},{}),({},{})]"), is_creatable=False),
        ColumnType("path", one_of(_points("[({},{}),({},{})]"), _points("(({},{}),({},{}),({},{}))")), is_creatable=False),
        ColumnType("polygon", one_of(_points("(({},{}))"), _points("(({},{}),({},{}),({},{}))")), is_creatable=False),
    ]
    return [
        *items, *map(_array, items),
        ColumnType("money", quoted("-92233720368547758.08", "0.05", "1234567.89"), can_be_key=True),
        ColumnType("interval", quoted("0", "-1 year 2 months -3 days 04:05:06.000007", "2562047788 hours", "-0.5 seconds")),
        ColumnType("bit(1)", _bits(1), is_creatable=False),
        ColumnType("bit(10)", _bits(10), can_be_key=True),
        ColumnType("bit(70)", _bits(70)),
        ColumnType("varbit(20)", one_of("b'1'", "b'100000000'"), is_creatable=False),
        ColumnType("xml", quoted("<a b='c'/>", "text")),
        ColumnType("point", one_of(_points("({},{})"), "'(NaN,-Infinity)'")),
        ColumnType("birthday", date, can_be_key=True),
        ColumnType("jsonb", _long("to_jsonb(repeat('#', 900))"), is_large=True),
        ColumnType("bytea", _long("repeat('#', 900)::bytea"), is_large=True),
        ColumnType("numeric", _long("repeat('#7', 1200)::numeric"), is_large=True),
        ColumnType("int[]", _long("array_fill(#, array[900])"), is_large=True),
        ColumnType("float8[]", _long("array_fill(#.5, array[900])"), is_large=True),
        ColumnType("uuid[]", _long("array_fill(md5('#')::uuid, array[200])"), is_large=True),
        ColumnType("hstore", _long("hstore('a', repeat('#', 900))"), is_large=True, is_creatable=False),
        ColumnType("path", _long("('[' || repeat('(#,1),', 200) || '(0,0)]')::path"), is_large=True, is_creatable=False),
    ]


def of_mysql(is_mariadb: bool) -> list[ColumnType]:
    def shape(name: str, text: str) -> ColumnType:
        return ColumnType(name, lambda dice: f"st_geomfromtext({_points(text)(dice)})", shown="hex(#)")

    own = [ColumnType("uuid", quoted(lambda dice: f"123e4567-e89b-12d3-a456-{dice.randbytes(6).hex()}"), can_be_key=True),
           ColumnType("inet6", quoted("::", "::ffff:1.2.3.4", "2001:db8::1"), can_be_key=True)]
    return [
        *(own if is_mariadb else []),
        ColumnType("tinyint", _integer(-128, 127), can_be_key=True),
        ColumnType("mediumint unsigned", _integer(0, 2 ** 24 - 1), can_be_key=True),
        ColumnType("bigint unsigned", _integer(0, 2 ** 64 - 1), can_be_key=True, is_creatable=False),
        ColumnType("float", FLOAT, can_be_key=True, shown="# + 0e0"),
        ColumnType("decimal(65,30)", _decimal(35, 30), can_be_key=True),
        ColumnType("bit(1)", _bits(1), can_be_key=True, shown="# + 0"),
        ColumnType("bit(64)", _bits(64), can_be_key=True),
        ColumnType("year", one_of("0", "1901", "2000", "2155"), can_be_key=True),
        ColumnType("date", quoted("0001-01-01", "0000-01-01", _date), can_be_key=True, shown="concat(#)"),
        ColumnType("datetime", quoted("9999-12-31 23:59:59", "0069-01-01 00:00:00"), can_be_key=True),
        ColumnType("timestamp(3)", quoted("1970-01-01 00:00:01", "2038-01-19 03:14:07.999", "2024-03-31 02:30:00.5"), can_be_key=True),
        ColumnType("time(6)", quoted("-838:59:59", "838:59:59", "-00:00:00.000001", _clock), can_be_key=True),
        ColumnType("enum('2', '1', '', 'a''b')", quoted("1", "2", "", "a'b"), can_be_key=True),
        ColumnType("set('2', '1', 'ä')", quoted("", "1", "2,ä"), can_be_key=True),
        ColumnType("char(6) collate utf8mb4_bin", TEXT, can_be_key=True),
        ColumnType("varchar(6) character set latin1", quoted("ä", "€", "\\", "a"), can_be_key=True),
        ColumnType("binary(4)", lambda dice: f"x'{HEX(dice)}'", can_be_key=True),
        ColumnType("json", JSON, is_large=True),
        ColumnType("blob", _long("repeat('#', 900)"), is_large=True),
        shape("point", "POINT({} {})"),
        shape("geometry", "LINESTRING({} {}, {} {})"),
        shape("polygon", "POLYGON((0 0, {} {}, {} {}, 0 0))"),
    ]
