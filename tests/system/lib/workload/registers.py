"""G4: the retained message of a topic is a linearizable register. Its reader, and its rule."""

import collections
import time

from lib import mqtt_wire as wire
from lib.client import Closed
from lib.linear import Operation, Unknown, linearizable
from lib.workload.actor import MqttActor
from lib.workload.history import NEVER

READ_SECONDS = 15  # after which a read has found nothing
PAUSE_SECONDS = 0.05
LAST_READS = 2


class RegisterReader(MqttActor):
    """Reads the topics in turn, each time as a new client, and also after the last write."""

    def __init__(self, spec, site, topics):
        super().__init__(spec, site)
        self.topics, self.reads, self.last_reads, self.found = topics, 0, 0, None

    def turn(self):
        self.reads += 1
        self.client_id, self.found = f"{self.name}x{self.reads}", None
        topic = self.topics[self.reads % len(self.topics)]
        self.connect()
        request = self.history.ask("read", [topic], self.stay)
        self.send([wire.subscribe(1, [(topic, 1)])])
        if not self.serve_for(READ_SECONDS, lambda: self.found):
            request.abandoned = time.monotonic()
        elif self.found.retain:  # a value that was rewritten meanwhile comes live
            request.value = self.history.identify(topic, self.found.payload)
            request.answered = time.monotonic()
            self.last_reads += self.stage.ending
        self.stopping |= self.last_reads >= LAST_READS
        self.disconnect()
        self.rest(PAUSE_SECONDS)

    def take(self, packet):
        if packet.kind == wire.PUBLISH:
            self.found = self.found or packet
            return packet.qos and wire.acknowledge(wire.PUBACK, packet.packet_id)
        if packet.codes != [1]:
            raise Closed(packet)
        return None


def first_misfit(steps):
    """The first step without which those before it would be sound, roughly."""
    steps = sorted(steps, key=lambda step: step.end or NEVER)
    for count, last in enumerate(steps, 1):
        pending = [Operation(step.kind, step.value, step.start, None)
                   for step in steps[count:] if step.kind == "write"]
        if not linearizable(steps[:count] + pending, None):
            return f"{last} after {steps[max(0, count - 4):count - 1]}"
    return "all of it"


def retained(history):
    """A write that was refused or not answered may take effect at any later time, and a restore
    may have taken one back."""
    def held(write):
        return write.acknowledged and not history.undone(write)

    reads = collections.defaultdict(list)
    for each in history.requests:
        if each.value:
            reads[each.filters[0]].append(Operation("read", each.value, each.sent, each.answered))
        elif each.abandoned != NEVER and not history.disturbed(each.sent, each.abandoned):
            yield f"n{each.node} had nothing at {each.filters[0]}"
    for topic, steps in reads.items():
        seen = {step.value for step in steps}
        steps += [Operation("write", each, each.sent, each.answered if held(each) else None)
                  for each in history.topics[topic] if each.retain and (held(each) or each in seen)]
        try:
            if not linearizable(steps, None):
                yield f"{topic} is no register: {first_misfit(steps)}"
        except Unknown:
            yield f"the search for an order of {topic} took too long"
