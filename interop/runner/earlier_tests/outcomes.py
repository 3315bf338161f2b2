"""Compares the outcomes of an earlier release's tests with the list of those that may fail."""
import re
import tomllib
from collections.abc import Sequence
from typing import NamedTuple

# A wrong result was corrected, or the test depends on the wording of a message or on something internal.
CAUSES = ("corrected", "wording", "internal")


class CheckOutcome(NamedTuple):
    has_passed: bool
    # The name of the check, and behind it the reason of a failure.
    text: str


class AllowedFailure(NamedTuple):
    part: str
    check: str
    # A piece of the failure's text, so that the same check cannot fail for another reason.
    message: str
    cause: str
    reason: str

    def covers(self, failure: str) -> bool:
        return failure.startswith(self.check) and self.message in failure[len(self.check):]


def allowed_failures(listing: str, commit: str) -> list[AllowedFailure]:
    """Returns the entries for a commit, which is given by its whole hash."""
    failures = [AllowedFailure(**entry) for release, entries in tomllib.loads(listing).items() if commit.startswith(release) for entry in entries]
    for failure in failures:
        assert failure.cause in CAUSES and all(failure), f"{failure} needs a text in each field, and one of the causes {', '.join(CAUSES)}"
    return failures


def printed_outcomes(printed: str, last_line: str) -> list[CheckOutcome]:
    """Reads what a lane has printed. A lane that checks nothing, or that ends before the pattern of its last line, has failed too."""
    _, *pieces = re.split(r"^(ok|FAIL|n/a) +", printed, flags=re.M)
    outcomes = [CheckOutcome(mark == "ok", text.strip()) for mark, text in zip(pieces[::2], pieces[1::2], strict=True) if mark != "n/a"]
    if not outcomes or not re.search(last_line, printed, re.M):
        outcomes.append(CheckOutcome(False, f"the run has ended after {len(outcomes)} checks: {printed[-2000:]}"))
    return outcomes


def unexpected(outcomes: Sequence[CheckOutcome], allowed: Sequence[AllowedFailure]) -> list[str]:
    """Returns each failure that is not listed, and each listed failure that has not occurred. An entry allows one failure."""
    failures = [outcome.text for outcome in outcomes if not outcome.has_passed]
    absent = []
    for entry in allowed:
        if failure := next(filter(entry.covers, failures), None):
            failures.remove(failure)
        else:
            absent.append(f"listed, but it has not failed in that way: {entry.check}")
    return [f"not listed: {failure}" for failure in failures] + absent
