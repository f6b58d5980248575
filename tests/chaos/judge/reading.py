"""A history as a run: operations with what became of them, deliveries, connections, faults.

Reads what `load/history.py` describes. A line that is not understood is an error: a history is
judged whole or not at all.
"""

import json
from collections import defaultdict


class Operation:
    """`end` is None when no answer was read; `outcome` is ok, fail, info or open."""

    def __init__(self, number, client, kind, details, start):
        self.number, self.client, self.kind, self.details = number, client, kind, details
        self.start, self.end, self.outcome, self.answer = start, None, "open", {}

    @property
    def acknowledged(self):
        return self.outcome == "ok"

    def __repr__(self):
        return f"{self.client} {self.kind} {self.details} at {self.start:.3f}: {self.outcome}"


class Seen:
    """A message that was handed to an application."""

    def __init__(self, client, details, when):
        self.client, self.when = client, when
        self.topic, self.payload, self.qos = details["topic"], details["payload"], details["qos"]
        self.connection, self.retain = details["connection"], details.get("retain", False)


class Fault:
    def __init__(self, details, start):
        self.name, self.nodes, self.start, self.end = details["name"], details["nodes"], start, None
        self.minority, self.recovered = details.get("minority", []), None
        self.hit, self.details = details.get("hit", []), dict(details)


class Run:
    def __init__(self, lines):
        self.operations, self.seen, self.notes, self.faults = {}, [], [], []
        self.start = self.end = None
        self.by_kind = defaultdict(list)
        for at, line in enumerate(lines, 1):
            if line.strip():
                self.take(at, json.loads(line))
        self.publishes = {each.details["payload"]: each for each in self.of("publish")}
        if len(self.publishes) != len(self.of("publish")):
            raise ValueError("two publishes with one payload")

    def take(self, at, record):
        number, event, when, client, operation, details = record
        self.start = when if self.start is None else min(self.start, when)
        self.end = when if self.end is None else max(self.end, when)
        if event == "invoke":
            if number in self.operations:
                raise ValueError(f"line {at}: operation {number} begins twice")
            self.operations[number] = Operation(number, client, operation, details, when)
            self.by_kind[operation].append(self.operations[number])
        elif event in ("ok", "fail", "info"):
            one = self.operations.get(number)
            if one is None or one.outcome != "open":
                raise ValueError(f"line {at}: an answer to nothing: {record}")
            one.outcome, one.answer = event, details
            one.end = when if event != "info" else None
        elif event == "seen":
            self.seen.append(Seen(client, details, when))
        elif event == "note":
            self.take_note(when, client, operation, details)
        else:
            raise ValueError(f"line {at}: {event}")

    def take_note(self, when, client, what, details):
        self.notes.append((when, client, what, details))
        if client != "fault":
            return
        if what == "begin":
            self.faults.append(Fault(details, when))
        elif what == "again":
            self.faults[-1].hit += details["hit"]
        for fault in self.faults:
            if what == "end" and details.get("name", fault.name) == fault.name:
                fault.end = when
                fault.details.update(details)
            elif what == "recovered" and fault.recovered is None:
                fault.recovered = when
                fault.details.update(details)

    def of(self, kind):
        return self.by_kind[kind]

    def moment(self, what, otherwise):
        """When the load noted that."""
        return next((when for when, _, _ in self.noted(what, "load")), otherwise)

    def noted(self, what, who=None):
        return [(when, client, details) for when, client, kind, details in self.notes
                if kind == what and who in (None, client)]

    def elections(self):
        """Whether any group may have had another leader since the load began."""
        return any(each.details.get("elections", True) for each in self.faults)

    def under_fault(self, start, end, margin=0.0):
        """Whether a fault held, or was being recovered from, at some time in between."""
        return any(start < (each.recovered or self.end) + margin and end > each.start - margin
                   for each in self.faults)


def read(path):
    with open(path, encoding="utf-8") as source:
        return Run(source)
