"""The suite `earlier-tests` allows exactly the listed failures."""
import pathlib
import sys
import tomllib
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "interop"))

from runner.earlier_tests import ALLOWED  # noqa: E402
from runner.earlier_tests.outcomes import AllowedFailure, allowed_failures, printed_outcomes, unexpected  # noqa: E402

LISTED = [AllowedFailure("sql-short", "errors: a wrong name", "no such column", "wording", "The message names the source.")]
NOT_FAILED = "listed, but it has not failed in that way"


def problems(printed: str, ending: str = "the end\n") -> list[str]:
    return [problem.partition(":")[0] for problem in unexpected(printed_outcomes(printed + ending, "^the end$"), LISTED)]


class EarlierTests(unittest.TestCase):
    def test_listed_failure_is_allowed(self) -> None:
        self.assertEqual(problems("sql-short against ottla\nok   first\nFAIL errors: a wrong name: expected\n  no such column\nok   last\n"), [])

    def test_listed_check_may_not_fail_for_another_reason(self) -> None:
        self.assertEqual(problems("FAIL errors: a wrong name: exit code 101\nok   no such column\n"), ["not listed", NOT_FAILED])

    def test_listed_check_may_not_pass(self) -> None:
        self.assertEqual(problems("ok   errors: a wrong name\n"), [NOT_FAILED])

    def test_lane_fails_if_it_crashes_or_checks_nothing(self) -> None:
        self.assertEqual(problems("FAIL errors: a wrong name: no such column\n", "Killed\n"), ["not listed"])
        self.assertEqual(problems(""), ["not listed", NOT_FAILED])

    def test_entry_allows_one_failure(self) -> None:
        self.assertEqual(problems("FAIL errors: a wrong name: no such column\nFAIL errors: a wrong name in a join: no such column\n"), ["not listed"])

    def test_each_entry_has_a_cause_and_a_reason(self) -> None:
        listing = ALLOWED.read_text()
        for release, entries in tomllib.loads(listing).items():
            self.assertEqual(len(allowed_failures(listing, release)), len(entries))
        with self.assertRaises(AssertionError):
            allowed_failures('[[abc]]\npart = "a"\ncheck = "b"\nmessage = "c"\ncause = "flaky"\nreason = "d"', "abcdef")
