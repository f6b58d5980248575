"""A publisher: a burst, then a trickle, and a surge that races with each event."""

import threading
import time

from actor import MqttActor, Pace
from history import Message
from lib import mqtt_wire as wire
from plan import LARGE_COUNT, LARGE_EVERY

PUBLISH_TIMEOUT = 10  # mqtt.publish_timeout
# From this size on, an answer may take so many times as long (docs/large-messages.md#broadcasts).
BROADCAST_BYTES, BROADCAST_TIMEOUTS = 1_000_000, 4
TRICKLE_SECONDS = 0.2
LAST_TRIES = 3


class Publisher(MqttActor):
    """A durable one resends in order. A clean one leaves its open messages unacknowledged."""

    def __init__(self, spec, site):
        super().__init__(spec, site)
        self.goal = self.trickled = self.made = self.attempts = 0
        self.trickling = self.finishing = False
        self.pace = Pace(TRICKLE_SECONDS)
        self.open = {}  # messages by packet identifier, in the order sent
        self.will, self.window = None, spec.window
        self.last_tries = 0
        self.small_volumes = bool(site.plan.volume)  # which refuse at once
        self.crest, self.surging = 0, threading.Event()

    def completed(self):
        return self.made - len(self.open)

    def idle(self):
        return self.completed() >= self.goal + self.trickled

    def answer_seconds_max(self):
        return PUBLISH_TIMEOUT * (BROADCAST_TIMEOUTS if self.spec.large >= BROADCAST_BYTES else 1)

    def surge(self):
        """Sets `surging` when a part has been sent."""
        self.crest = self.made + self.spec.surge // 2
        self.surging.clear()
        self.goal += self.spec.surge

    def turn(self):
        if not self.client:
            self.resume()
        if self.finishing and self.idle():
            self.finish()
            return
        if self.trickling and self.pace.due():
            self.trickled += 1
        count = min(self.goal + self.trickled - self.made, self.window - len(self.open))
        self.send([self.make() for _ in range(count)])
        if self.made >= self.crest:
            self.surging.set()
        if self.open or self.idle():
            self.send([answer for packet in self.packets() if (answer := self.take(packet))])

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
            will = self.history.add(Message(
                f"{self.name}-will", self.attempts, f"{self.spec.flow}/will", self.spec.qos or 1,
                time.monotonic(), ordered=False))
        self.connect(will and {"topic": will.topic, "payload": will.payload(), "qos": will.qos})
        self.will = will
        self.window = min(self.spec.window, self.client.connack.props.get("receive_maximum", 65535))
        self.send([wire.acknowledge(wire.PUBREL, packet_id) if message.acknowledged
                   else self.encode(message, packet_id, dup=True)
                   for packet_id, message in self.open.items()])

    def hang_up(self, cause=""):
        super().hang_up()
        if self.will:
            self.will.acknowledged, self.will = True, None
        # A refusal may have been lost with the connection, and G5 gives that message no place.
        unanswered = [each for each in self.open.values() if not each.acknowledged]
        overdue = unanswered and time.monotonic() - unanswered[0].sent >= PUBLISH_TIMEOUT
        for message in unanswered:
            # If the first copy expires, the repeat looks like a late first delivery.
            if overdue or self.small_volumes or (message.expiry and message.qos == 1):
                message.ordered = False
        if not self.spec.durable:
            self.open.clear()

    def make(self):
        spec, number = self.spec, self.made
        lap, topic = divmod(number, spec.topics)
        large = number % LARGE_EVERY == 1 and number < LARGE_EVERY * LARGE_COUNT
        message = self.history.add(Message(
            self.name, number, f"{spec.flow}/{topic}", spec.qos, time.monotonic(),
            retain=spec.retained and lap % 2 == 0, expiry=spec.expiry * (number % 5 == 4),
            padding=spec.large * large or spec.size))
        packet_id = None
        if spec.qos:
            packet_id = number % 65535 + 1
            while packet_id in self.open:
                packet_id = packet_id % 65535 + 1
            self.open[packet_id] = message
        self.made += 1
        return self.encode(message, packet_id)

    def encode(self, message, packet_id, dup=False):
        return wire.publish(message.topic, message.payload(), qos=message.qos, dup=dup,
                            retain=message.retain, packet_id=packet_id, version=self.spec.version,
                            props={"message_expiry": message.expiry} if message.expiry else None)

    def take(self, packet):
        """The answer to an acknowledgement, if it needs one."""
        if packet.kind != wire.PUBCOMP and packet.code < 0x80:
            self.open[packet.packet_id].acknowledged = True
            if packet.kind == wire.PUBREC:
                return wire.acknowledge(wire.PUBREL, packet.packet_id)
        del self.open[packet.packet_id]
        return None
