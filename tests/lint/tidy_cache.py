"""Keeps the findings of clang-tidy in ~/.cache/quorate/clang-tidy, for every checkout.

An entry holds the hash of each file that the run read, and is valid while all are unchanged.
"""

import functools
import hashlib
import json
import os
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path

Finding = tuple[str, str, str]  # path, line and column, text
UNUSED_SECONDS_MAX = 30 * 86400


@functools.cache
def digest(path: str) -> str:
    try:
        return hashlib.sha256(Path(path).read_bytes()).hexdigest()
    except OSError:
        return ""


class Cache:
    def __init__(self, root: str, tools: Iterable[str]) -> None:
        """Every result depends on the files `tools`."""
        self._root = root
        self._tools = [digest(path) for path in tools]
        self._folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache",
                            "quorate", "clang-tidy")
        self._folder.mkdir(parents=True, exist_ok=True)
        for entry in self._folder.glob("*.json"):
            if time.time() - entry.stat().st_mtime > UNUSED_SECONDS_MAX:
                entry.unlink(missing_ok=True)

    def key(self, arguments: Iterable[str]) -> str:
        words = [*self._tools, *(word.replace(self._root, ".") for word in arguments)]
        return hashlib.sha256(json.dumps(words).encode()).hexdigest()

    def find(self, key: str) -> list[Finding] | None:
        path = self._folder / f"{key}.json"
        try:
            entry = json.loads(path.read_text(encoding="utf-8"))
        except (OSError, ValueError):
            return None
        if any(digest(os.path.join(self._root, name)) != known
               for name, known in entry["inputs"].items()):
            return None
        path.touch()
        return [(os.path.join(self._root, name), place, text)
                for name, place, text in entry["findings"]]

    def store(self, key: str, inputs: Iterable[str], findings: Iterable[Finding]) -> None:
        entry = {"inputs": {self._portable(path): digest(path) for path in inputs},
                 "findings": [(self._portable(path), place, text)
                              for path, place, text in findings]}
        with tempfile.NamedTemporaryFile("w", dir=self._folder, delete=False) as partial:
            json.dump(entry, partial)
        os.replace(partial.name, self._folder / f"{key}.json")

    def _portable(self, path: str) -> str:
        return path.removeprefix(self._root + os.sep)
