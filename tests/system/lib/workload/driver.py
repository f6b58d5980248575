"""Starts the clients of a workload, waits for them, and ends and judges the run."""

import contextlib
import time

from lib.wait import NotInTime, wait_until, wait_until_still
from lib.workload.checker import Checker
from lib.workload.history import ANY_NODE, Outage
from lib.workload.publishers import Publisher
from lib.workload.readers import MqttReader


class Workload:
    """`patience`: the seconds that each wait may take. As a context, it stops its clients."""

    def __init__(self, site, patience=60):
        self.site, self.history, self.stage = site, site.history, site.stage
        self.patience, self.checker = patience, Checker(site.history)
        self.actors, self.readers, self.publishers = [], [], []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()

    def add(self, *actors):
        self.actors += actors
        for each in actors:
            each.start()
        return list(actors)

    def start_readers(self, subscription, kind):
        self.history.subscriptions.append(subscription)
        readers = self.add(*(kind(each, subscription, self.site) for each in subscription.readers))
        self.readers += readers
        return readers

    def subscribe(self, *subscriptions, kind=MqttReader):
        """Their readers, once each has its SUBACK."""
        readers = [reader for each in subscriptions for reader in self.start_readers(each, kind)]
        self.await_all(readers, lambda each: each.settled(), "subscribe")
        return readers

    def publish(self, *sources, trickling=True):
        publishers = [Publisher(each, self.site) for each in sources]
        for each in publishers:
            each.trickling = trickling
        self.publishers += publishers
        return self.add(*publishers)

    def expect_faults(self):
        """From now on any node may drop its clients, until the outage is given an end."""
        self.history.outages.append(outage := Outage(ANY_NODE, time.monotonic()))
        return outage

    def acknowledged(self):
        return sum(len(each.acknowledged) for each in self.publishers)

    def refused(self):
        return sum(each.refused for each in self.publishers)

    def wait(self, condition, what):
        """Fails as soon as a client does."""
        def reached():
            if self.history.faults:
                raise AssertionError("\n".join(self.history.faults))
            return condition()
        return wait_until(reached, what, self.patience)

    def await_all(self, actors, done, verb):
        self.wait(lambda: all(map(done, actors)),
                  lambda: f"{[each.name for each in actors if not done(each)]} {verb}")

    def await_progress(self, count=1):
        """Until each publisher has so many messages acknowledged that it sent after this call."""
        now = time.monotonic()
        self.await_all(self.publishers, lambda each: len(each.acknowledged) >= count
                       and each.acknowledged[-count].sent > now, "go on")

    def settle(self):
        """Ends the load. Every message has to get its answer, and every reader to connect."""
        self.stage.ending = self.stage.released = True
        self.await_all(self.actors, lambda each: each.settled(), "settle")

    def drain(self, seconds, still=2):
        """Waits so long for what is owed, and then for a silence in which a repeat would come."""
        def complete():
            # Judging is too costly to do while messages flow.
            wait_until_still(self.history.deliveries, "a lull", 0.2, seconds)
            return self.checker.all_is_accounted_for(time.monotonic())
        self.settle()
        with contextlib.suppress(NotInTime):
            wait_until(complete, "all arrives", seconds)
        wait_until_still(self.history.deliveries, "nothing more arrives", still, self.patience)
        self.settle()

    def findings(self):
        return self.checker.findings(time.monotonic())

    def stop(self):
        self.history.closed = True
        for each in self.actors:
            each.stop()
        for each in self.actors:
            each.join()
