"""Operators at different nodes who raise one queue's setting with conditional writes."""

import collections
import contextlib
import dataclasses
import json

from lib.wait import NotInTime, wait_until
from lib.workload.actor import Actor

QUEUE = "edited"
EDIT_SECONDS = 0.5
CONFLICT = 6  # quoratectl's exit code


def edit_problems(accepted, last):
    """`accepted`: (the revision that was read, the age that was written) of each write that
    succeeded. `last`: the age in the end."""
    counts = collections.Counter(revision for revision, _ in accepted)
    found = [f"{count} writes succeeded on revision {revision}"
             for revision, count in counts.items() if count > 1]
    return found + [f"the write of {age} is lost" for _, age in accepted if age > last]


def read_queue(node):
    """(revision, age), or None if the node does not answer."""
    code, out, _ = node.ctl("--timeout", "5s", "-o", "json", "queue", "declared")
    return next(((int(each["revision"]), int(each["settings"]["max_age_seconds"]))
                 for each in ([] if code else json.loads(out)["queues"])
                 if each["name"] == QUEUE), None)


class Editor(Actor):
    def __init__(self, spec, site, increase, accepted):
        super().__init__(spec, site)
        self.increase, self.accepted = increase, accepted

    def step(self):
        self.rest(EDIT_SECONDS)
        code = None
        if read := read_queue(self.node):
            revision, age = read[0], read[1] + self.increase
            code, _, _ = self.node.ctl("--timeout", "5s", "queue", "set", QUEUE, "--max-age",
                                       f"{age}s", "--if-revision", str(revision))
        if code == 0:
            self.accepted.append((revision, age))
        elif code != CONFLICT:
            self.node = self.site.after(self.node)
        if self.stage.ending and self.accepted:
            self.stop()

    def close(self):
        """It keeps no connection."""


class Editors:
    def __init__(self, spec, site):
        self.site, self.accepted = site, []
        self.editors = [Editor(dataclasses.replace(spec, name=f"editor{at}",
                                                   node=1 + at % len(site.serving())),
                               site, at, self.accepted) for at in (1, 2)]

    def begin(self, workload):
        self.site.ctl(self.editors[0].node, "queue", "create", QUEUE, "edited/#", "--max-age", "1s")
        workload.add(*self.editors)

    def findings(self, patience):
        def problems():
            if any(each.is_alive() for each in self.editors):
                return ["no write succeeded, or one does not end"]
            read = read_queue(self.site.serving()[0])
            return edit_problems(self.accepted, read[1]) if read else ["the queue cannot be read"]
        with contextlib.suppress(NotInTime):
            wait_until(lambda: not problems(), "the last write is stored", patience)
        return [f"revisions: {each}" for each in problems()[:20]]
