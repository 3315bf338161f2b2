"""Assertions that show what was found."""
import itertools


def equal(found: object, wanted: object) -> None:
    assert found == wanted, f"found {found!r:.1500} instead of {wanted!r:.1500}"


def equal_lines(found: str, wanted: str) -> None:
    for pair in itertools.zip_longest(found.splitlines(), wanted.splitlines()):
        equal(*pair)


def contains(text: str, wanted: str) -> None:
    assert wanted in text, f"{wanted!r} is not in {text[-1500:]!r}"
