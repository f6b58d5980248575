"""Reads from a job's exit code and output what passed, failed and was skipped."""

import dataclasses
import json
import re

CLOSING_LINE = re.compile(r"^(\d+) passed, (\d+) failed, (\d+) skipped$", re.MULTILINE)
SKIPPED = re.compile(r"^SKIPPED (.*)$", re.MULTILINE)
CATCH_ALL = re.compile(r"^All tests passed \(\d+ assertions? in (\d+) test cases?\)", re.MULTILINE)
CATCH_SOME = re.compile(r"^test cases:.*$", re.MULTILINE)
# Catch2 2 cannot skip, so a test says WARN("skipped: reason") and returns.
CATCH_SKIPPED = re.compile(r"^ +skipped: (.*)$", re.MULTILINE)
CANNOT_RUN_HERE = 77


@dataclasses.dataclass(frozen=True)
class Tally:
    passed: int = 0
    failed: int = 0
    skips: tuple[str, ...] = ()  # each as "test: reason"

    def __add__(self, other: "Tally") -> "Tally":
        return Tally(self.passed + other.passed, self.failed + other.failed,
                     self.skips + other.skips)

    def __str__(self) -> str:
        return f"{self.passed} passed, {self.failed} failed, {len(self.skips)} skipped"


def checked(code: int, passed: int, failed: int, skips: list[str]) -> Tally:
    """A program that exits with an error, or that ran nothing, has failed whatever it counts."""
    if code != 0 or passed + len(skips) == 0:
        failed = max(1, failed)
    return Tally(passed, failed, tuple(skips))


def skips_in(text: str, count: int) -> list[str]:
    named = SKIPPED.findall(text)
    return named + ["unnamed: see the log"] * (count - len(named))


def from_closing_line(code: int, text: str) -> Tally:
    found = CLOSING_LINE.findall(text)
    if not found:
        return Tally(failed=1)
    passed, failed, skipped = map(int, found[-1])
    return checked(code, passed, failed, skips_in(text, skipped))


def from_unittest(code: int, text: str) -> Tally:
    """Of `tests/system/run.py --one`."""
    found = re.findall(r"^RESULT (.*)$", text, re.MULTILINE)
    if not found:
        return Tally(failed=1)
    counts = json.loads(found[-1])
    return checked(code, counts["passed"], counts["failed"], skips_in(text, counts["skipped"]))


def from_catch(code: int, text: str) -> Tally:
    """Of Catch2 2 or 3."""
    skips = [f"case: {reason}" for reason in CATCH_SKIPPED.findall(text)]
    if found := CATCH_ALL.findall(text):
        return checked(code, int(found[-1]), 0, skips)
    counts = {word: int(number) for number, word in re.findall(
        r"(\d+) (passed|failed|skipped)", "".join(CATCH_SOME.findall(text)[-1:]))}
    skips += ["unnamed: see the log"] * counts.get("skipped", 0)
    return checked(code, counts.get("passed", 0), counts.get("failed", 0), skips)


def from_exit_code(code: int, _text: str) -> Tally:
    return Tally(failed=1) if code else Tally(passed=1)


def from_exit_code_or_skip(code: int, text: str) -> Tally:
    if code == CANNOT_RUN_HERE:
        return Tally(skips=("all: " + "".join(text.strip().splitlines()[-1:]),))
    return from_exit_code(code, text)


def from_build(code: int, _text: str) -> Tally:
    """A build is no test, but it can fail."""
    return Tally(failed=1) if code else Tally()
