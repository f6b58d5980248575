"""Devices that have nothing to do with any backlog: each connects, publishes once and dies."""

import time

from lib import mqtt_wire as wire
from lib.client import Closed
from lib.wait import DEADLINE
from lib.workload.actor import BROKEN
from lib.workload.history import Message, Stay


def device(history, node, name, number):
    """Yields before each wait, so that all devices share the round trips."""
    def expect(kind):
        packet = client.read_packet(max(0, deadline - time.monotonic()))
        if packet.kind != kind or packet.code >= 0x80:
            raise Closed(packet)

    now, topic = time.monotonic(), f"bystanders/{name}/{number}"
    deadline = now + DEADLINE
    will = Message(f"{name}-will", number, topic, 1 + number % 2, now)
    stay = history.open(f"{name}-{number}", Stay(node.number, now, will=will))
    message = history.add(Message(name, number, topic, 2 if number % 3 else 1, now))
    try:
        with node.client() as client:
            client.send(wire.connect(
                stay.client_id, props={"session_expiry": 3600 if number % 5 else 0},
                will={"topic": topic, "payload": will.payload(), "qos": will.qos}))
            yield
            expect(wire.CONNACK)
            stay.accepted = time.monotonic()
            client.send(wire.publish(topic, message.payload(), qos=message.qos, packet_id=1))
            yield
            expect(wire.PUBACK if message.qos == 1 else wire.PUBREC)
            message.acknowledged = True
            if message.qos == 2:
                client.send(wire.acknowledge(wire.PUBREL, 1))
                yield
                expect(wire.PUBCOMP)
    except BROKEN as error:
        history.refusals.append((time.monotonic(), f"{message} at n{node.number}: {error!r}"))
    stay.ended = time.monotonic()


def visit(site, name, count):
    devices = [device(site.history, site.nodes[number % len(site.nodes)], name, number)
               for number in range(count)]
    while devices:
        devices = [each for each in devices if next(each, "done") != "done"]
