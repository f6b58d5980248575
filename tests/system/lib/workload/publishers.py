"""A publisher: a trickle at its own rate, and bursts and surges on demand."""

import itertools
import threading
import time

from lib import mqtt_wire as wire
from lib.workload.actor import TICK, MqttActor, Pace, acknowledgement
from lib.workload.history import Message
from lib.workload.specs import UNPACED

PUBLISH_TIMEOUT = 10  # mqtt.publish_timeout
# From this size on, an answer may take so many times as long (docs/large-messages.md#broadcasts).
BROADCAST_BYTES, BROADCAST_TIMEOUTS = 1_000_000, 4
LARGE_EVERY, LARGE_COUNT = 40, 3
# A fast trickle is sent in batches, and makes up for a short delay.
BATCH_SECONDS, CATCH_UP_SECONDS = 0.03, 0.25
LAST_TRIES = 3


class Publisher(MqttActor):
    """A durable one resends in order. A clean one leaves its open messages unacknowledged."""

    def __init__(self, spec, site):
        super().__init__(spec, site)
        self.goal = self.trickled = self.made = self.attempts = 0
        self.trickling = self.finishing = False
        self.pace = Pace(max(1 / spec.rate, BATCH_SECONDS if spec.window > 1 else 0))
        self.trickled_until = time.monotonic()
        self.quiet = False  # its thread has seen that the trickle is over
        self.acknowledged, self.refused = [], 0
        self.open = {}  # messages by packet identifier, in the order sent
        self.window = spec.window
        self.last_tries = 0
        self.crest, self.surging = 0, threading.Event()

    def completed(self):
        return self.made - len(self.open)

    def idle(self):
        return self.completed() >= self.goal + self.trickled

    def settled(self):
        return self.quiet and self.idle() and not self.open

    def longest_wait(self):
        """Between two acknowledgements."""
        return max(b.answered - a.answered for a, b in itertools.pairwise(self.acknowledged))

    def answer_seconds_max(self):
        return PUBLISH_TIMEOUT * (BROADCAST_TIMEOUTS if self.spec.large >= BROADCAST_BYTES else 1)

    def surge(self):
        """Sets `surging` when a part has been sent."""
        self.crest = self.made + self.spec.surge // 2
        self.surging.clear()
        self.goal += self.spec.surge

    def turn(self):
        self.quiet = not self.trickling or self.stage.ending
        if not self.client:
            self.resume()
        if self.finishing and self.idle():
            self.finish()
            return
        if self.room() > 0:
            self.trickled += min(self.room(), self.trickle())
        count = min(self.goal + self.trickled - self.made, self.window - len(self.open))
        self.send([self.make() for _ in range(count)])
        if self.made >= self.crest and not self.surging.is_set():
            self.surging.set()
        if self.open or self.idle():
            self.send(self.answers(self.pace.wait() if self.room() > 0 else TICK))

    def room(self):
        """For the trickle, which never queues behind the window."""
        return 0 if self.quiet else self.window + self.completed() - self.goal - self.trickled

    def trickle(self):
        """How many messages have become due."""
        if self.spec.rate == UNPACED:
            return self.window
        if not self.pace.due():
            return 0
        now = time.monotonic()
        since = max(self.trickled_until, now - CATCH_UP_SECONDS)
        count = max(1, int((now - since) * self.spec.rate))
        self.trickled_until = since + count / self.spec.rate
        return count

    def finish(self):
        """Ends with a message on each topic, which a healthy cluster has to acknowledge. A topic
        may still be busy with an outbox, so there are several tries."""
        last = [self.history.messages[f"{self.name}:{each}"]
                for each in range(self.made - self.spec.topics, self.made)]
        refused = [each for each in last if each.qos and not each.acknowledged]
        if self.last_tries < (LAST_TRIES if refused else 1):
            self.last_tries += 1
            self.goal += self.spec.topics
            return
        self.history.refusals += [(each.sent, f"{each} on {each.topic}") for each in refused]
        self.hang_up()
        self.stopping = True

    def resume(self):
        self.attempts += 1
        will = None
        if self.spec.will:
            will = Message(f"{self.name}-will", self.attempts, f"{self.spec.flow}/will",
                           self.spec.qos or 1, time.monotonic())
        self.connect(will)
        self.window = min(self.spec.window, self.client.connack.props.get("receive_maximum", 65535))
        self.send([wire.acknowledge(wire.PUBREL, packet_id) if message.acknowledged
                   else self.encode(message, packet_id, dup=True)
                   for packet_id, message in self.open.items()])

    def hang_up(self, cause="", reset=True):
        super().hang_up(cause, reset)
        # A refusal may have been lost with the connection, and G5 gives that message no place.
        unanswered = [each for each in self.open.values() if not each.acknowledged]
        overdue = unanswered and time.monotonic() - unanswered[0].sent >= PUBLISH_TIMEOUT
        for message in unanswered:
            message.sent_again = self.spec.durable
        for message in unanswered if self.history.overloaded else ():
            # If the first copy expires, the repeat looks like a late first delivery.
            if overdue or self.site.small_volumes or (message.expiry and message.qos == 1):
                message.ordered = False
        if not self.spec.durable:
            self.open.clear()

    def make(self, topic=None):
        spec, number = self.spec, self.made
        lap, offset = divmod(number, spec.topics)
        large = number % LARGE_EVERY == 1 and number < LARGE_EVERY * LARGE_COUNT
        message = self.history.add(Message(
            self.name, number, topic or f"{spec.flow}/{spec.first_topic + offset}", spec.qos,
            time.monotonic(), retain=spec.retained > 0 and lap % spec.retained == 0,
            expiry=spec.expiry * ((number + 1) % spec.expiring == 0),
            padding=spec.large * large or spec.size, stay=self.stay))
        packet_id = None
        if spec.qos:
            packet_id = number % spec.packet_ids + 1
            while packet_id in self.open:
                packet_id = packet_id % spec.packet_ids + 1
            self.open[packet_id] = message
        self.made += 1
        return self.encode(message, packet_id)

    def encode(self, message, packet_id, dup=False):
        props = {"message_expiry": message.expiry} if message.expiry else self.spec.props
        return wire.publish(self.own(message.topic), message.payload(), qos=message.qos, dup=dup,
                            retain=message.retain, packet_id=packet_id, version=self.spec.version,
                            props=props)

    def take(self, packet):
        message = self.open.get(packet.packet_id)
        if not message or packet.kind != (wire.PUBACK if message.qos == 1 else
                                          wire.PUBCOMP if message.acknowledged else wire.PUBREC):
            return super().take(packet)
        if packet.kind != wire.PUBCOMP:
            message.acknowledged, message.code = packet.code < 0x80, packet.code
            message.node, message.answered = self.stay.node, time.monotonic()
            if not message.acknowledged:
                self.refused += 1
            else:
                self.acknowledged.append(message)
                if packet.kind == wire.PUBREC:
                    return acknowledgement(wire.PUBREL, packet.packet_id)
        del self.open[packet.packet_id]
        return None
