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
    contains(user.refused("ottla produce doubtful", b'[\n{"a": 1}\n]'), "jq -c")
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


CHECKS = [spreadsheets_give_the_records_of_a_clean_file, wrong_file_sends_nothing, broken_pipe_is_continued_without_a_gap_or_a_double,
          refusal_of_the_broker_names_its_line, column_of_mixed_kinds_is_named, doubtful_input_is_named,
          file_without_names_keeps_its_first_row, one_record_needs_no_file]
