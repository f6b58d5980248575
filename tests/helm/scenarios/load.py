"""Durable load through a release's Service, and the judge of what came of it."""

import os
import time

from lib import workload
from lib.client import Closed
from lib.wait import let_pass, wait_until

PATIENCE = 120
SECONDS_BETWEEN_MESSAGES = 0.1
SECONDS_BETWEEN_CONNECTS = 0.2
# A pod that is killed may close no connection.
SECONDS_OF_SILENCE = 5


class User:
    """A worker that logs in. Its `broker` is a Release."""

    def connect(self, client):
        client.deadline = SECONDS_OF_SILENCE
        answer = client.connect(self.client_id, clean=False, props=workload.EXPIRY,
                                **self.broker.credentials)
        if answer.code:
            raise Closed
        if self.had_session and not answer.session_present:
            raise AssertionError(f"{self.client_id}: the session was lost")
        self.had_session = True


class Publisher(User, workload.Publisher):
    def __init__(self, release, name, topic, qos):
        super().__init__(release, name, topic, qos, window=1)
        self.answered_at, self.longest_wait = 0.0, 0.0

    def send(self, client, packet_id, sequence, dup):
        let_pass(SECONDS_BETWEEN_MESSAGES)
        super().send(client, packet_id, sequence, dup)

    def take(self, client, packet):
        before = len(self.acknowledged)
        super().take(client, packet)
        if len(self.acknowledged) > before:
            now = time.monotonic()
            self.longest_wait = max(self.longest_wait, now - (self.answered_at or now))
            self.answered_at = now


class Subscriber(User, workload.Subscriber):
    def work(self, client):
        if not self.subscribed.is_set():
            codes = client.subscribe(*self.filters, qos=2).codes
            if max(codes) > 2:
                raise Closed
            self.subscribed.set()
        while not self.stopping:
            self.take(client, client.receive())


class Service:
    """What the workers connect to."""

    def __init__(self, release):
        self.release, self.credentials = release, release.credentials

    def stream(self, _):
        let_pass(SECONDS_BETWEEN_CONNECTS)
        return self.release.stream()


class Load:
    """Four publishers at QoS 1 and 2, and one subscriber; all with durable sessions."""

    def __init__(self, release):
        name, service = "load-" + os.urandom(4).hex(), Service(release)
        self.subscriber = Subscriber(service, name, [f"{name}/#"])
        self.publishers = [Publisher(service, f"{name}-{n}", f"{name}/{n}", 1 + n % 2)
                           for n in range(4)]
        self.workers = [self.subscriber, *self.publishers]

    def start(self):
        self.subscriber.start()
        wait_until(self.subscriber.subscribed.is_set, "the load's SUBACK", PATIENCE)
        for each in self.publishers:
            each.start()
        self.await_progress()

    def await_progress(self):
        """Until every publisher has had a message acknowledged that was sent after this call."""
        marks = [each.sequence for each in self.publishers]

        def progressed():
            for each in self.workers:
                assert each.failure is None, f"{each.client_id}: {each.failure!r}"
            return all(max(each.acknowledged.copy(), default=0) > mark
                       for each, mark in zip(self.publishers, marks))
        wait_until(progressed, "acknowledgements for every publisher", PATIENCE)

    def longest_wait(self):
        return max(each.longest_wait for each in self.publishers)

    def finish(self):
        """Stops the load. Fails if anything acknowledged is lost, repeated at QoS 2 or out of
        order; returns a summary."""
        self.await_progress()
        for each in self.publishers:
            each.stop()
        for each in self.publishers:
            each.join(PATIENCE)
            assert not each.is_alive(), f"{each.client_id} still waits for an answer"
        workload.wait_until_received(self.publishers, [[self.subscriber]], 0.5, PATIENCE)
        self.subscriber.stop()
        problems = [f"{each.client_id}: {each.failure!r}" for each in self.workers if each.failure]
        problems += workload.judge(self.publishers, [self.subscriber])
        assert not problems, "\n".join(problems)
        return (f"{sum(len(each.acknowledged) for each in self.publishers)} acknowledged, 0 lost, "
                f"longest wait {self.longest_wait():.1f} s")

    def abandon(self):
        for each in self.workers:
            each.finished = lambda: True
            each.stop()
