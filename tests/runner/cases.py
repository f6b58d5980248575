"""Divides the cases of the Catch2 programs into jobs, one for each folder of tests."""

import dataclasses
import re
from collections.abc import Iterable
from pathlib import Path

from jobs import ROOT

CASE = re.compile(r"^(\w+_CASE\w*|SCENARIO)\(", re.MULTILINE)
USES_MUTANTS = re.compile(r"\b(MUTANT_CASE|kWithMutants|RuleMutant)\b")


@dataclasses.dataclass(frozen=True)
class Cases:
    """The files with test cases that one program has from one folder."""

    name: str  # such as unit/raft
    program: str
    files: tuple[Path, ...]

    def arguments(self, without: str = "") -> tuple[str, ...]:
        """Catch2 knows a file by its base name, so a namesake in the program runs as well."""
        return ("--filenames-as-tags",
                ",".join(f"[#{file.stem}]~[.]{without}" for file in self.files))


def by_folder(sources: Iterable[tuple[str, Path]], only_mutants: bool = False) -> list[Cases]:
    """From each program's sources. A file directly in tests/sim counts as a folder."""
    found: dict[str, Cases] = {}
    for program, file in sorted(sources):
        text = file.read_text(encoding="utf-8")
        if not CASE.search(text) or (only_mutants and not USES_MUTANTS.search(text)):
            continue
        name = "/".join(file.relative_to(ROOT / "tests").parts[:2]).removesuffix("_test.cpp")
        known = found.get(name, Cases(name, program, ()))
        if known.program != program:
            raise ValueError(f"tests/{name} has cases in {known.program} and in {program}; "
                             "expected one program for a folder")
        found[name] = Cases(name, program, (*known.files, file))
    return list(found.values())
