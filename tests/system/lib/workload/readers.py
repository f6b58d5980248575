"""A subscriber over MQTT. It records what a correct client hands to its application."""

import collections
import time

from lib import mqtt_wire as wire
from lib.client import Closed
from lib.wait import let_pass
from lib.workload.actor import TICK, MqttActor, Pace, acknowledgement
from lib.workload.history import NEVER, Delivery
from lib.workload.specs import scope_of


class MqttReader(MqttActor):
    def __init__(self, spec, subscription, site):
        super().__init__(spec, site)
        self.subscription, self.pace = subscription, Pace(spec.job_seconds)
        share = f"$share/{self.own(subscription.name)}/" if subscription.shared else ""
        self.filters = [share + self.own(each) for each in subscription.filters]
        self.options, self.props = spec.qos, None  # of its SUBSCRIBE
        self.request, self.has_subscribed, self.events_seen = None, False, 0
        self.jobs = collections.deque()  # (packet, delivery) of unanswered messages
        self.unreleased = {}  # deliveries of QoS 2 by packet identifier

    def habit(self):
        return self.stage.habit(self.spec)

    def stays_away(self):
        return self.has_subscribed and self.habit() == "away"

    def settled(self):
        stay = self.stay
        return not stay if self.stays_away() else bool(stay) and stay.subscribed != NEVER

    def turn(self):
        events = self.stage.events
        returns = self.spec.habit == "returning" and self.events_seen != events
        self.events_seen = events
        if self.client and returns:
            self.hang_up()
        elif self.client and self.stays_away():
            self.stay.ended = time.monotonic()
            self.disconnect()
        elif self.stays_away():
            let_pass(TICK)
        elif not self.client:
            self.arrive()
        else:
            self.serve()

    def serve(self):
        busy = self.jobs and self.habit() == "slow"
        self.send(self.answers(self.pace.wait() if busy else TICK) + self.work())

    def arrive(self):
        self.connect(receive_maximum=self.spec.window)
        self.history.stays[self.name].append(self.stay)
        if self.spec.durable and self.has_subscribed:
            self.stay.subscribed = self.stay.opened
        else:
            self.subscribe()

    def subscribe(self):
        self.request = self.history.ask("subscribe", self.filters, self.stay)
        self.send([wire.subscribe(1, [(each, self.options) for each in self.filters],
                                  props=self.props, version=self.spec.version)])

    def hang_up(self, cause="", reset=True):
        if self.stay and self.stay.subscribed < self.stay.ended == NEVER:
            self.stay.cut = cause
        super().hang_up(cause, reset)
        self.jobs.clear()
        if not self.spec.durable:
            self.unreleased.clear()

    def take(self, packet):
        if packet.kind == wire.PUBLISH:
            return self.take_publish(packet)
        if packet.kind == wire.PUBREL:
            self.unreleased.pop(packet.packet_id, None)
            return acknowledgement(wire.PUBCOMP, packet.packet_id)
        if packet.kind != wire.SUBACK:
            return super().take(packet)
        if packet.codes != [self.spec.qos] * len(self.filters):
            raise (Closed if self.site.may_refuse_subscriptions else AssertionError)(packet)
        self.has_subscribed = True
        self.stay.subscribed = self.request.answered = time.monotonic()
        return None

    def take_publish(self, packet):
        first = delivery = self.delivery_of(packet)
        if packet.qos == 2:
            first = self.unreleased.setdefault(packet.packet_id, delivery)
            if first.at < self.history.restored and first.message is not delivery.message:
                # The backup does not know that the identifier is in use. A client that goes by
                # the identifier alone, as MQTT says, loses this message.
                first = self.unreleased[packet.packet_id] = delivery
                self.history.collisions.append(delivery.message)
        if first is delivery:
            self.record(packet, delivery)
        if packet.qos:
            self.jobs.append((packet, first))

    def delivery_of(self, packet):
        return Delivery(self.history.identify(self.scope + packet.topic, packet.payload),
                        time.monotonic(), packet.qos, packet.retain)

    def record(self, _packet, delivery):
        self.stay.deliveries.append(delivery)

    def work(self):
        """The acknowledgements that its habit allows now."""
        habit, answers = self.habit(), []
        first = 1 if habit == "skipping" else 0
        while len(self.jobs) > first and (habit in ("fast", "skipping")
                                          or (habit == "slow" and self.pace.due())):
            packet, delivery = self.jobs[first]
            del self.jobs[first]
            self.complete(packet, delivery)
            answers.append(acknowledgement(wire.PUBACK if packet.qos == 1 else wire.PUBREC,
                                           packet.packet_id))
        return answers

    def complete(self, _packet, delivery):
        delivery.answered = True


class BackEndReader(MqttReader):
    """Outside tenants, it subscribes to a flow of all of them. Its grant is for the flow's own."""

    def __init__(self, spec, subscription, site):
        super().__init__(spec, subscription, site)
        self.granted = scope_of(subscription.flow)
        self.filters = ["tenants/+/" + each.removeprefix(self.granted)
                        for each in subscription.filters]

    def delivery_of(self, packet):
        _, tenant, topic = packet.topic.split("/", 2)
        if f"{tenant}~" != self.granted:
            raise AssertionError(f"it has no grant for {packet}")
        return Delivery(self.history.identify(self.granted + topic, packet.payload),
                        time.monotonic(), packet.qos, packet.retain)


class CopyReader(MqttReader):
    """With mqtt.copy_per_identifier, it records the second of two copies of each message."""

    OTHER_REQUEST = 2

    def subscribe(self):
        self.send([wire.subscribe(self.OTHER_REQUEST, [(f"{self.subscription.flow}/+", 1)],
                                  props={"subscription_identifier": 1})])
        self.props = {"subscription_identifier": 2}
        super().subscribe()

    def take(self, packet):
        if packet.kind == wire.SUBACK and packet.packet_id == self.OTHER_REQUEST:
            return None
        if packet.kind == wire.PUBLISH and packet.props["subscription_identifier"] == [1]:
            return acknowledgement(wire.PUBACK, packet.packet_id) if packet.qos else None
        return super().take(packet)

    def record(self, packet, delivery):
        if packet.props["subscription_identifier"] != [2]:
            raise AssertionError(f"two subscriptions share {packet}")
        super().record(packet, delivery)
