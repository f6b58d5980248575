"""Readers that are more than one MQTT connection: an HTTP sink, a sleeper and a fleet."""

import collections
import contextlib
import dataclasses
import json
import time

from lib import mqtt_wire as wire
from lib.datagrams import UdpLink
from lib.mqttsn import ACCEPTED, SnClient, sn
from lib.transport import Timeout
from lib.wait import let_pass
from lib.webhook import Webhook
from lib.workload.actor import TICK, Actor, MqttActor, Pace
from lib.workload.connectors import DeadLetterReader, HistoryReader, RuleReader, put_connectors
from lib.workload.history import NEVER, Delivery, Stay
from lib.workload.readers import BackEndReader, CopyReader
from lib.workload.specs import FIRMWARE_BYTES, FLEET

NAP_SECONDS = 1.0
UNREAD_SECONDS = 10  # a third of limits.slow_reader_timeout
RECEIVE_BUFFER_MAX = 8 << 20


class StandingReader(Actor):
    """A durable reader whose connections the history does not follow."""

    def __init__(self, spec, subscription, site):
        super().__init__(spec, site)
        self.filter, = subscription.filters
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
            put_connectors(self.site, self.node, {self.name: {
                "from": [self.filter], "queue": {"bytes": "256MiB"}, "retry": {"max": "1s"},
                "batch": {"messages": self.spec.window}, "http": {"url": self.webhook.url}}})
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
        self.fleet, self.subscribed = fleet, False
        self.node = fleet.site.nodes[number % len(fleet.site.nodes)]

    def turn(self):
        if not self.client:
            self.connect()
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

    def hang_up(self, cause="", reset=True):
        if self.stay and self.stay.accepted != NEVER:
            self.stay.ended, self.stay.cut = time.monotonic(), cause
            self.history.stays[self.fleet.name].append(self.stay)
        super().hang_up(cause, reset)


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


KINDS = {"connector": Connector, "sleeper": Sleeper, "fleet": Fleet, "rule": RuleReader,
         "history": HistoryReader, "dead-letters": DeadLetterReader, "copies": CopyReader,
         "back-end": BackEndReader}
