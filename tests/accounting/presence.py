"""Checks the client events of a run against what its clients saw (G12)."""

import collections
import contextlib

from lib.presence import Monitor, open_connections
from lib.wait import NotInTime


def truth_problems(events, accepted, connected):
    """`accepted` counts the CONNACKs by client ID. `connected`: whether each is now."""
    announced = collections.Counter(each["client_id"] for each in events
                                    if each["event"] == "connected")
    online = open_connections(events)
    return [f"{name} was accepted {count} times and announced {announced[name]} times"
            for name, count in accepted.items() if announced[name] < count] + [
        f"{name} is {'' if now else 'not '}connected, and its events say otherwise"
        for name, now in connected.items() if now != (name in online)]


class PresenceCheck:
    def __init__(self, site, actors):
        self.history, self.actors = site.history, actors
        self.monitor = Monitor(lambda: list(site.nodes))

    def connections(self):
        """A client that no actor has is a bystander, and those have all left."""
        connected = dict.fromkeys(list(self.history.accepted), False)
        for each in self.actors:
            connected.update(each.connections())
        return connected

    def problems(self):
        accepted, connected = collections.Counter(self.history.accepted), self.connections()
        return self.monitor.problems() + truth_problems(list(self.monitor.events), accepted,
                                                        connected)

    def findings(self, patience):
        found = []

        def none_left():
            found[:] = self.problems()
            return not found
        with contextlib.suppress(NotInTime):
            self.monitor.wait(none_left, "", patience)
        return [f"presence: {each}" for each in found[:20]]
