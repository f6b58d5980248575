"""Clients that try G3: they publish at every node as soon as a SUBACK or UNSUBACK is read."""

import contextlib
import threading
import time

from lib import mqtt_wire as wire
from lib.workload.actor import BROKEN
from lib.workload.history import NEVER, Stay
from lib.workload.publishers import Publisher
from lib.workload.readers import MqttReader
from lib.workload.specs import single

ARRIVAL_SECONDS = 20
PAUSE_SECONDS = 0.4


class BarrierProbe(Publisher):
    """Publishes in the thread of its caller, because waking its own would miss the moment."""

    def __init__(self, spec, site):
        super().__init__(spec, site)
        self.lock, self.connected = threading.Lock(), False

    def resume(self):
        super().resume()
        self.connected = True

    def close(self, reset=True):
        with self.lock:
            self.connected = False
        super().close(reset)

    def publish(self, topic):
        with self.lock, contextlib.suppress(*BROKEN):
            if self.connected:
                self.send([self.make(topic)])


class Resubscriber(MqttReader):
    """In each round it subscribes to a new topic, awaits the probes' messages and unsubscribes.
    A round is a subscription with one stay in the history."""

    def __init__(self, subscription, site, probes):
        super().__init__(subscription.readers[0], subscription, site)
        self.probes, self.rounds = probes, {}  # stays by topic
        self.topic, self.done = None, False

    def settled(self):
        return self.done

    def turn(self):
        if not self.client:
            self.connect()
        if self.topic:
            self.end_round()
        elif self.stage.ending:
            self.done = True
            self.serve()
        else:
            self.begin_round()

    def begin_round(self):
        number, flow = len(self.rounds), self.subscription.flow
        topic = f"{flow}/{number}"
        subscription = single(topic, flow, [f"{number}/#" if number % 2 else number],
                              self.spec.durable)
        stay = self.rounds[topic] = Stay(self.stay.node, time.monotonic())
        self.history.stays[topic].append(stay)
        self.history.subscriptions.append(subscription)
        self.filters = subscription.filters
        self.subscribe()
        stay.subscribed, self.topic = self.probe_when_answered(topic), topic

    def end_round(self):
        topic, stay = self.topic, self.rounds[self.topic]

        def arrived():
            # A message is open until it has its answer or its connection ends.
            got = {each.message for each in stay.deliveries if each.answered}
            return all(min(each.answered, each.stay.ended) != NEVER
                       and (each in got or not each.acknowledged)
                       for each in self.history.topics[topic])
        complete, self.topic = self.serve_for(ARRIVAL_SECONDS, arrived), None
        if complete:  # otherwise it stays subscribed, and the ledger judges
            self.request = self.history.ask("unsubscribe", self.filters, self.stay)
            stay.unsubscribing = self.request.sent
            self.send([wire.unsubscribe(2, self.filters)])
            stay.unsubscribed = self.probe_when_answered(topic)
        self.serve_for(PAUSE_SECONDS)

    def probe_when_answered(self, topic):
        """The time of the success."""
        request = self.request
        self.serve_for(NEVER, lambda: min(request.answered, request.abandoned) != NEVER)
        for each in self.probes:
            each.publish(topic)
        return request.answered

    def take(self, packet):
        if packet.kind != wire.UNSUBACK:
            return super().take(packet)
        if any(packet.codes):
            self.request.abandoned = time.monotonic()
        else:
            self.request.answered = time.monotonic()
        return None

    def record(self, packet, delivery):
        self.rounds[packet.topic].deliveries.append(delivery)

    def hang_up(self, cause="", reset=True):
        super().hang_up(cause, reset)
        if not self.spec.durable:
            self.topic = None
            for each in self.rounds.values():
                each.ended = min(each.ended, time.monotonic())
