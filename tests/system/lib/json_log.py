"""Reads a broker's JSON log strictly."""

import json
import re


def parse_line(line):
    """The fields of a line. Log collectors drop or misread one that has a key twice."""
    pairs = json.loads(line, object_pairs_hook=list)
    entry = dict(pairs)
    if len(entry) != len(pairs):
        raise AssertionError(f"duplicate key in {line}")
    if not re.fullmatch(r"[a-z][a-z0-9_]*", entry.get("event", "")):
        raise AssertionError(f"no event name in {line}")
    return entry


def log_entries(broker):
    """Every line so far, except the ready line, which is plain text."""
    return [parse_line(line) for line in broker.lines if not line.startswith("quorate ready")]
