"""What `ottla produce` makes of files and pipes."""
from ..expect import contains, equal
from .user import User

CLEAN = 'id,name,total,paid\n1,"Zoë, ""Z""\nB",1234.5,true\n2,Bo,7,false\n'
GERMAN = 'id;name;total;paid\r\n1;"Zoë, ""Z""\nB";1.234,5;WAHR\r\n2;Bo;7;FALSCH\r\n;;;\r\n'
SAVED = [CLEAN.encode(), CLEAN.encode("utf-8-sig"), CLEAN.replace("\n", "\r").encode(), GERMAN.encode("cp1252"),
         GERMAN.replace(";", "\t").encode("utf-16"), f"sep=;\n{GERMAN}".encode(), f"Orders of May\n\n{CLEAN}".encode(),
         GERMAN.replace(";", "; ").encode()]


def spreadsheets_give_the_records_of_a_clean_file(user: User) -> None:
    user.create("saved")
    for saved in SAVED:
        user.run("ottla produce saved --format csv --key id", saved)
    wanted = [("1", {"id": 1, "name": 'Zoë, "Z"\nB', "total": 1234.5, "paid": True}), ("2", {"id": 2, "name": "Bo", "total": 7, "paid": False})]
    equal([(record["key"], record["value"]) for record in user.records("saved")], wanted * len(SAVED))


def column_of_mixed_kinds_is_named(user: User) -> None:
    user.create("mixed")
    said = user.run("ottla produce mixed --format csv --skip-columns b 2>&1", b"a,b\n1,x\nn/a,y\n")
    contains(said.decode(), 'a is text: line 3 has "n/a"')
    equal(user.values("mixed"), [{"a": "1"}, {"a": "n/a"}])


def wrong_file_sends_nothing(user: User) -> None:
    user.create("wrong", options="--config max.message.bytes=1000 --config cleanup.policy=compact")
    for row, error in [(b"3", "The row ends before the column b"), (b"3,4,5", "Cell 3 has no name"), (b",4", "a is missing"),
                       (b'3,"4\n5,6', "The quote of cell 2 is not closed"), (b"3," + b"x" * 1000, "The record takes"),
                       ("3,Москва".encode("cp1251"), "It is not UTF-8"), (b"a,b", "It repeats the names")]:
        contains(user.refused("cat >a.csv; ottla produce wrong --file a.csv --key a", b"a,b\n1,2\n" + row), f"a.csv, line 3: {error}")
    contains(user.refused("ottla produce wrong", b"a\n"), "compacted")
    equal(user.values("wrong"), [])


def broken_pipe_is_continued_without_a_gap_or_a_double(user: User) -> None:
    user.create("piped")
    contains(user.refused("ottla produce piped --format json", b"1\n2\n{\n4\n"), "--from-line 3")
    user.run("ottla produce piped --format json --from-line 3", b"1\n2\n3\n4\n")
    equal(user.run("ottla consume piped --format raw"), b"1\n2\n3\n4\n")


def doubtful_input_is_named(user: User) -> None:
    user.create("doubtful", options="--config retention.ms=60000")
    contains(user.refused("ottla produce doubtful --dry-run", b'[\n{"a": 1},\n{"a": 2}'), "ends inside of its list")
    contains(user.refused("ottla produce doubtful --format csv", b"a\tb\nx\t25.000\ny\t12\n"), "--decimal")
    contains(user.refused("ottla produce doubtful", b'{"key": 1, "value": 2}'), "--format records")
    contains(user.refused("ottla produce doubtful --format csv", b"partition,offset,timestamp,key,value\n0,0,,a,"), "empty or null")
    contains(user.run("ottla produce doubtful --format records 2>&1", b'{"timestamp": 1, "value": 1}').decode(), "retention.ms")


def refusal_of_the_broker_names_its_line(user: User) -> None:
    user.create("strict", options="--config message.timestamp.before.max.ms=1000")
    contains(user.refused("ottla produce strict --format records", b'{"timestamp": 1, "value": 1}'), "Line 1 was not acknowledged")


def file_without_names_keeps_its_first_row(user: User) -> None:
    user.create("nameless")
    for rows in b"6.2,red\n5.8,blue\n", b"Ada,1985\nBo,1990\n":
        contains(user.refused("ottla produce nameless --format csv", rows), "--columns")
    user.run("ottla produce nameless --columns size,colour", b"6.2,red\n")
    user.run("ottla produce nameless --format csv", b"land,2020,2021\nDE,1,2\n")
    equal(user.values("nameless"), [{"size": 6.2, "colour": "red"}, {"land": "DE", "2020": 1, "2021": 2}])


def one_record_needs_no_file(user: User) -> None:
    user.create("single")
    user.run("ottla produce single --literal-key a --literal-value one --header h=1; ottla produce single --literal-key a --tombstone")
    user.run("ottla produce single --literal-key b", b'{\n  "x": "} \\"",\n  "y": [\n    1\n  ]\n}\n\n{"x": 2}\n')
    contains(user.refused("ottla produce single", b'{\n  "x": 1 2\n}'), "line 1: The value that begins here is not JSON")
    equal([(it["key"], it["value"], len(it["headers"])) for it in user.records("single")],
          [("a", "one", 1), ("a", None, 0), ("b", {"x": '} "', "y": [1]}, 0), ("b", {"x": 2}, 0)])


def list_gives_a_record_for_each_item(user: User) -> None:
    user.create("listed")
    for saved in b'[{"a": "],"}, {"a": [1, 2]}]', b'[\r\n  {\r\n    "a": "],"\r\n  },\r\n  {"a": [1,\r\n 2]}\r\n]\r\n', b"[ ]":
        user.run("cat >list.json; ottla produce listed --file list.json", saved)
    for saved, error in (b'[{"a": 1}, {"b": 1}]', "item 2: a is missing"), (b'[{"a": 1},]', "Item 2"), (b'[{"a": 1}]\n[]', "--format json"):
        contains(user.refused("cat >list.json; ottla produce listed --file list.json --key a", saved), error)
    equal(user.run("ottla consume listed --format raw"), b'{"a":"],"}\n{"a":[1,2]}\n' * 2)


def text_may_begin_with_a_brace(user: User) -> None:
    user.create("braces")
    typed = [("", b"{\n  return 1;\n}\n"), ("--value-format text", b"{a,\nb\n"), ("", b"{a,\nb\n")]
    for options, lines in typed:
        user.run(f"ottla produce braces {options}", lines)
    equal(user.run("ottla consume braces --format raw"), b"".join(lines for _, lines in typed))


def assumptions_about_columns_are_said(user: User) -> None:
    for number, (options, saved, note, value) in enumerate([
        ("", b"land,1990,2000\nDE,79.4,82.2\n", "years in line 1", {"land": "DE", "1990": 79.4, "2000": 82.2}),
        ("", b"land,2020,2021\nDE,1999,2010\n", "years in line 1", {"land": "DE", "2020": 1999, "2021": 2010}),
        ("", b"fuel\tprice\nE5\t1.659\n", "point in price", {"fuel": "E5", "price": 1.659}),
        ("", b",name\n0,Ada\n", "is called index", {"index": 0, "name": "Ada"}),
        ("", b'"","n.a","s"\n"Fiat",NA,"NA"\n"Opel",1,NA\n', "is called index", {"index": "Fiat", "n.a": None, "s": "NA"}),
        ("", b'"s","t"\n"NA",NA\n"DE","x"\n', "NA without quotes", {"s": "NA", "t": None}),
        ("", b'"s","t"\nNA,1\nDE,2\n', "Wrote", {"s": "NA", "t": 1}),
        ("", b'"a","b"\n1,2\nNA,NA\n3,4\n', "Wrote 3", {"a": 1, "b": 2}),
        ("", b"a,b\n1,2\n,\n3,4\n,\n", "all empty are left out: 2", {"a": 1, "b": 2}),
        ("", b'a\n1\n""\n3\n', "Wrote 3", {"a": 1}),
        ("", b"pm2.5,Sepal.Length\n1,2\n", "dots in Sepal.Length make", {"pm2.5": 1, "Sepal": {"Length": 2}}),
        ("--flat-names", b"Sepal.Length\n2\n", "Wrote", {"Sepal.Length": 2}),
    ]):
        user.create(f"assumed{number}")
        contains(user.run(f"ottla produce assumed{number} --format csv {options} 2>&1", saved).decode(), note)
        equal(user.values(f"assumed{number}")[0], value)
    contains(user.refused("ottla produce assumed0 --format csv", b"Ada,1985,1990\nBo,1990,1995\n"), "--columns")
    contains(user.run("ottla topics list").decode(), "assumed0")


def topic_that_takes_no_dead_letters_is_named(user: User) -> None:
    user.create("dlq.jobs", options="--config errors.deadletterqueue.group.enable=true")
    user.create("dlq.plain")
    for topic, warning in ("dlq.jbos", "does not exist"), ("jobs", "lacks the prefix"), ("dlq.plain", "takes no dead letters"), ("dlq.jobs", ""):
        said = user.run(f"ottla configs --alter --group workers --add-config errors.deadletterqueue.topic.name={topic} 2>&1").decode()
        contains(said, warning)
        equal("WARN" in said, bool(warning))


CHECKS = [topic_that_takes_no_dead_letters_is_named,
          list_gives_a_record_for_each_item, text_may_begin_with_a_brace, assumptions_about_columns_are_said,
          spreadsheets_give_the_records_of_a_clean_file, wrong_file_sends_nothing, broken_pipe_is_continued_without_a_gap_or_a_double,
          refusal_of_the_broker_names_its_line, column_of_mixed_kinds_is_named, doubtful_input_is_named,
          file_without_names_keeps_its_first_row, one_record_needs_no_file]
