"""The readers of a subscription. Each kind records stays and deliveries in the history, and has
settled(), which tells whether it is where its habit wants it."""

import collections
import contextlib
import dataclasses
import json
import os
import time

from actor import TICK, Actor, MqttActor, Pace
from history import NEVER, Delivery, Stay
from lib import mqtt_wire as wire
from lib.client import Closed
from lib.datagrams import UdpLink
from lib.mqttsn import ACCEPTED, SnClient, sn
from lib.transport import Timeout
from lib.wait import let_pass
from lib.webhook import Webhook
from plan import FIRMWARE_BYTES, FLEET

NAP_SECONDS = 1.0
UNREAD_SECONDS = 10  # a third of limits.slow_reader_timeout
RECEIVE_BUFFER_MAX = 8 << 20


class Stage:
    """How far the run is, which decides what a habit means."""

    def __init__(self):
        self.events = 0  # that have begun
        self.hurried = self.released = False

    def habit(self, reader):
        habit = reader.habit
        if habit == "leaving":
            habit = "away" if self.events else "slow"
        elif habit == "returning":
            habit = "slow"
        return "fast" if self.released or (self.hurried and habit == "slow") else habit


class MqttReader(MqttActor):
    def __init__(self, spec, subscription, site, stage):
        super().__init__(spec, site)
        self.stage, self.pace = stage, Pace(spec.job_seconds)
        share = f"$share/{subscription.name}/" if subscription.shared else ""
        self.filter = f"{share}{subscription.flow}/#"
        self.stay, self.has_subscribed, self.events_seen = None, False, 0
        self.jobs = collections.deque()  # (packet, delivery) of unanswered messages
        self.unreleased = {}  # deliveries of QoS 2 by packet identifier

    def away(self):
        return self.has_subscribed and self.stage.habit(self.spec) == "away"

    def settled(self):
        stay = self.stay
        return not stay if self.away() else bool(stay) and stay.subscribed != NEVER

    def turn(self):
        events = self.stage.events
        returns = self.spec.habit == "returning" and self.events_seen != events
        self.events_seen = events
        if self.client and (returns or self.away()):
            self.leave(politely=not returns)
        elif self.away():
            let_pass(TICK)
        elif not self.client:
            self.arrive()
        else:
            busy = self.jobs and self.stage.habit(self.spec) == "slow"
            packets = self.packets(min(TICK, self.spec.job_seconds) if busy else TICK)
            answers = [answer for packet in packets if (answer := self.take(packet))]
            self.send(answers + self.work())

    def arrive(self):
        opened = time.monotonic()
        self.connect(receive_maximum=self.spec.window)
        self.stay = Stay(self.node.number, opened)
        self.history.stays[self.name].append(self.stay)
        if self.spec.durable and self.has_subscribed:
            self.stay.subscribed = opened
        else:
            self.send([wire.subscribe(1, [(self.filter, self.spec.qos)],
                                      version=self.spec.version)])

    def leave(self, politely):
        self.stay.ended = time.monotonic()
        if politely:
            self.client.disconnect()
        self.hang_up()
        self.node = self.site.after(self.node)

    def hang_up(self, cause=""):
        if self.stay and self.stay.ended == NEVER:
            self.stay.ended = time.monotonic()
            self.stay.cut = cause if self.stay.subscribed != NEVER else ""
        super().hang_up()
        self.stay = None
        self.jobs.clear()
        if not self.spec.durable:
            self.unreleased.clear()

    def take(self, packet):
        """The answer to a packet, if it is given at once."""
        if packet.kind == wire.PUBREL:
            self.unreleased.pop(packet.packet_id, None)
            return wire.acknowledge(wire.PUBCOMP, packet.packet_id)
        if packet.kind == wire.SUBACK:
            if packet.codes != [self.spec.qos]:
                raise Closed(packet)
            self.has_subscribed, self.stay.subscribed = True, time.monotonic()
            return None
        delivery = self.delivery_of(packet)
        if packet.qos < 2 or self.unreleased.setdefault(packet.packet_id, delivery) is delivery:
            self.stay.deliveries.append(delivery)
        if packet.qos:
            self.jobs.append((packet, delivery))
        return None

    def delivery_of(self, packet):
        return Delivery(self.history.identify(packet.topic, packet.payload), time.monotonic(),
                        packet.qos, packet.retain)

    def work(self):
        """The acknowledgements that its habit allows now."""
        habit, answers = self.stage.habit(self.spec), []
        first = 1 if habit == "skipping" else 0
        while len(self.jobs) > first and (habit in ("fast", "skipping")
                                          or (habit == "slow" and self.pace.due())):
            packet, delivery = self.jobs[first]
            del self.jobs[first]
            delivery.answered = True
            answers.append(wire.acknowledge(wire.PUBACK if packet.qos == 1 else wire.PUBREC,
                                            packet.packet_id))
        return answers


def put_connector(reader, name, definition):
    path = os.path.join(reader.node.home, f"{name}.yaml")
    with open(path, "w", encoding="utf-8") as out:
        json.dump({"connectors": {name: definition}}, out)
    reader.site.ctl(reader.node, "connector", "put", path)


class ConnectorReader(MqttReader):
    """Reads what a connector makes of the flow. A delivery counts at the QoS of its publisher,
    which decides whether it may come twice."""

    prefix = ""  # before the original topic

    def __init__(self, spec, subscription, site, stage):
        super().__init__(spec, subscription, site, stage)
        self.subscription, self.defined = subscription, False

    def turn(self):
        if not self.defined:
            put_connector(self, self.subscription.name,
                          {"from": [f"{self.subscription.flow}/#"], **self.definition()})
            self.defined = True
        super().turn()

    def definition(self):
        raise NotImplementedError

    def delivery_of(self, packet):
        message = self.history.identify(packet.topic.removeprefix(self.prefix), packet.payload)
        # The first copy of a QoS 2 packet is the delivery, whenever its PUBREC follows.
        return Delivery(message, time.monotonic(), message.qos, packet.retain,
                        answered=packet.qos == 2)


class RuleReader(ConnectorReader):
    prefix = "ruled/"

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.filter = self.prefix + self.filter

    def definition(self):
        sql = "SELECT payload FROM message WHERE level(1) REGEXP '^f[0-9]$'"
        return {"queue": {"bytes": "256MiB"}, "partitions": 2,
                "republish": {"topic": self.prefix + "${topic}", "qos": 2},
                **({"sql": sql} if self.subscription.sql else {})}


class HistoryReader(ConnectorReader):
    """A clean session that misses nothing, because it resumes behind its last position."""

    def __init__(self, spec, *arguments):
        super().__init__(dataclasses.replace(spec, durable=False), *arguments)
        self.resume_at("earliest")

    def resume_at(self, start):
        self.filter = f"$history/{self.subscription.name}/{start}/{self.subscription.flow}/#"

    def definition(self):
        return {"history": {"age": "1h", "bytes": "1GiB", "readers": "anyone"}}

    def delivery_of(self, packet):
        self.resume_at(dict(packet.props["user_property"])["quorate-position"])
        return dataclasses.replace(super().delivery_of(packet), answered=True)


class StandingReader(Actor):
    """A durable reader whose connections the history does not follow."""

    def __init__(self, spec, subscription, site, stage):
        super().__init__(spec, site)
        self.stage, self.filter = stage, f"{subscription.flow}/#"
        self.stay = Stay(spec.node, time.monotonic())
        self.history.stays[self.name].append(self.stay)

    def settled(self):
        return self.stay.subscribed != NEVER

    def record(self, topic, payload, qos, replayed=False):
        self.stay.deliveries.append(Delivery(self.history.identify(topic, payload),
                                             time.monotonic(), qos, replayed, answered=True))


class Connector(StandingReader):
    """An HTTP sink and its far side. The window is the size of a batch."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.webhook = Webhook(self.answer).start()

    def step(self):
        if not self.settled():
            put_connector(self, self.name, {
                "from": [self.filter], "queue": {"bytes": "256MiB"}, "retry": {"max": "1s"},
                "batch": {"messages": self.spec.window}, "http": {"url": self.webhook.url}})
            self.stay.subscribed = time.monotonic()
        let_pass(TICK)

    def answer(self, request):
        habit = self.stage.habit(self.spec)
        if habit == "hung":
            return 503
        records = json.loads(request.body)
        for each in records:
            self.record(each["topic"], each["payload"].encode(), 1)
        if habit == "slow":
            let_pass(min(NAP_SECONDS, self.spec.job_seconds * len(records)))
        return 200

    def close(self):
        self.webhook.stop()


class Sleeper(StandingReader):
    """An MQTT-SN client that sleeps, and wakes at one node after the other."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.client, self.pace = SnClient(self.link()), Pace(NAP_SECONDS)

    def link(self):
        return UdpLink(self.node.ports["sn"])

    def step(self):
        habit = self.stage.habit(self.spec)
        if not self.settled():
            codes = [self.client.connect(self.name, clean=False),
                     self.client.subscribe(self.filter, self.spec.qos).return_code]
            if codes != [ACCEPTED, ACCEPTED]:
                raise AssertionError(f"CONNECT and SUBSCRIBE were answered with {codes}")
            self.client.go_to_sleep(3600)
            self.stay.subscribed = time.monotonic()
        elif habit == "fast" or (habit == "slow" and self.pace.due()):
            self.wake()
        let_pass(4 * TICK)

    def wake(self):
        """Unlike SnClient.wake(), it soon gives up on a silent node."""
        self.node = self.site.after(self.node)
        self.client.move(self.link())
        try:
            self.client.send(sn.MQTTSNPingReq(client_id=self.name))
            while (packet := self.client.receive(2)).type not in (sn.PINGRESP, sn.DISCONNECT):
                self.client.serve(packet)
        except (Timeout, ConnectionRefusedError):
            pass
        while self.client.inbox:
            self.record(*self.client.inbox.pop(0)[:4])

    def close(self):
        self.client.close()


class Device(MqttActor):
    """One of a fleet, whose thread steps it."""

    def __init__(self, fleet, number):
        super().__init__(dataclasses.replace(fleet.spec, name=f"{fleet.name}-{number}"), fleet.site)
        self.fleet, self.stay, self.subscribed = fleet, None, False
        self.node = fleet.site.nodes[number % len(fleet.site.nodes)]

    def turn(self):
        if not self.client:
            opened = time.monotonic()
            self.connect()
            self.stay = Stay(self.node.number, opened)
            if not self.subscribed:
                self.client.subscribe(self.fleet.filter, qos=self.spec.qos)
                self.subscribed = True
                self.history.devices_subscribed += 1
        answers = []
        for packet in self.packets(TICK if self.client.buffer else 0):
            self.fleet.count(self, packet)
            answers.append(wire.acknowledge(wire.PUBACK, packet.packet_id))
        self.send(answers)

    def empty_socket(self):
        """Waits for nothing. The next turn finds the bytes, or the end of the stream."""
        if self.client:
            with contextlib.suppress(OSError):
                self.client.stream.sock.setblocking(False)
                self.client.buffer += self.client.stream.sock.recv(RECEIVE_BUFFER_MAX)

    def hang_up(self, cause=""):
        if self.stay:
            self.stay.ended, self.stay.cut = time.monotonic(), cause
            self.history.stays[self.fleet.name].append(self.stay)
        self.stay = None
        super().hang_up()


class Fleet(StandingReader):
    """Devices that read one after the other. A message is delivered when all of them have it."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.devices = [Device(self, number) for number in range(FLEET)]
        self.reached = collections.defaultdict(set)  # devices by message
        self.pace = Pace(UNREAD_SECONDS)

    def step(self):
        for device in self.devices:
            if self.stopping:
                return
            # A round can take longer than the broker lets a client read nothing.
            if self.pace.due():
                for each in self.devices:
                    each.empty_socket()
            device.step()
        if not self.settled() and self.history.devices_subscribed == FLEET:
            self.stay.subscribed = time.monotonic()
        let_pass(TICK)

    def count(self, device, packet):
        reached = self.reached[self.history.identify(packet.topic, packet.payload)]
        self.history.partial_deliveries += 1
        if device not in reached:
            reached.add(device)
            if len(reached) == FLEET:
                self.record(packet.topic, packet.payload, packet.qos)
        if len(packet.payload) >= FIRMWARE_BYTES and self.stage.habit(self.spec) == "slow":
            let_pass(self.spec.job_seconds)

    def close(self):
        for device in self.devices:
            device.close()

    def connections(self):
        return {name: now for each in self.devices for name, now in each.connections().items()}


KINDS = {"connector": Connector, "sleeper": Sleeper, "fleet": Fleet, "rule": RuleReader,
         "history": HistoryReader}


def readers_of(subscription, site, stage):
    kind = KINDS.get(subscription.kind, MqttReader)
    return [kind(spec, subscription, site, stage) for spec in subscription.readers]
