"""Who publishes and who reads. Everything they do and are told goes into the history."""

from lib import mqtt_wire as wire
from load.client import Client, acknowledgement

OK_BELOW = 0x80
# A fast publisher sends what has become due in one write, about so often; and makes up for so long
# a delay at most.
BURST_SECONDS, CATCH_UP_SECONDS = 0.03, 0.25


class Publisher(Client):
    """Sends numbered messages to its topics in turn, `rate` a second, `window` of them open. What
    a durable one has not had acknowledged is sent again; what a memory session had is lost."""

    def __init__(self, world, name, topics, qos, rate, window=64, retain=False,
                 message_expiry=None, **options):
        super().__init__(world, name, **options)
        self.message_expiry = message_expiry
        self.topics, self.qos, self.window, self.retain = topics, qos, window, retain
        self.pause = 1.0 / rate if rate else None
        self.sequence, self.last_id, self.paced = 0, 0, 0
        self.due = 0.0  # of the next message
        self.pending = {}  # packet id -> [number in the history, topic, payload, released]

    def on_up(self):
        for packet_id, (_, topic, payload, released) in list(self.pending.items()):
            if released:
                self.send(acknowledgement(wire.PUBREL, packet_id))
            else:
                self.write(topic, payload, packet_id, True)
        self.paced, self.due = self.paced + 1, self.loop.now()
        self.loop.after(0, lambda paced=self.paced: self.tick(paced))

    def tick(self, paced):
        if paced != self.paced or not self.up or self.pause is None or self.world.draining:
            return
        now = self.loop.now()
        self.due = max(self.due, now - CATCH_UP_SECONDS)
        count = min(int((now - self.due) / self.pause + 1), self.window - len(self.pending))
        self.due += count * self.pause
        self.together(lambda _: self.publish(), range(count))
        burst = now + BURST_SECONDS * self.loop.rng.uniform(0.5, 1.5)
        self.loop.at(max(self.due, burst), lambda: self.tick(paced))

    def publish(self, topic=None):
        """The next message; its number in the history."""
        self.sequence += 1
        topic = topic or self.topics[self.sequence % len(self.topics)]
        payload = f"{self.name} {self.sequence}"
        number = self.history.invoke(self.name, "publish", topic=topic, qos=self.qos,
                                     payload=payload, connection=self.serial,
                                     **self.extra())
        if self.qos == 0:
            self.write(topic, payload, None, False)
            return number
        while True:
            self.last_id = self.last_id % 65535 + 1
            if self.last_id not in self.pending:
                break
        self.pending[self.last_id] = [number, topic, payload, False]
        self.write(topic, payload, self.last_id, False)
        return number

    def extra(self):
        out = {"retain": True} if self.retain else {}
        return {**out, "expiry": self.message_expiry} if self.message_expiry else out

    def write(self, topic, payload, packet_id, dup):
        props = {"message_expiry": self.message_expiry} if self.message_expiry else None
        self.send(wire.publish(topic, payload, qos=self.qos, packet_id=packet_id, dup=dup,
                               retain=self.retain, version=self.version, props=props))

    def on_packet(self, packet):
        entry = self.pending.get(packet.packet_id)
        if entry is None or packet.kind not in (wire.PUBACK, wire.PUBREC, wire.PUBCOMP):
            self.history.note(self.name, "unexpected", packet=str(packet))
            return
        number, _, _, released = entry
        if packet.code >= OK_BELOW and packet.kind != wire.PUBCOMP:
            del self.pending[packet.packet_id]
            self.history.answer(number, "fail", self.name, "publish", code=packet.code)
            self.answered(number, False)
            return
        if not released and packet.kind != wire.PUBCOMP:
            self.history.answer(number, "ok", self.name, "publish", code=packet.code,
                                connection=self.serial)
        if packet.kind == wire.PUBREC:
            entry[3] = True
            self.send(acknowledgement(wire.PUBREL, packet.packet_id))
            return
        del self.pending[packet.packet_id]
        self.answered(number, True)

    def answered(self, number, success):
        """One of `publish` is settled."""

    def on_down(self):
        if not self.durable:
            for number, _, _, released in self.pending.values():
                if not released:
                    self.history.answer(number, "info", self.name, "publish")
            self.pending.clear()


class Probe(Publisher):
    """One message at a time, the next soon after the answer: what the gaps are measured by."""

    PAUSE = 0.02
    BACK_OFF = (0.01, 0.03)  # a gap is to be the cluster's

    def on_up(self):
        self.following()

    def following(self):
        if self.up and not self.pending and not self.world.draining:
            self.publish()

    def answered(self, number, success):
        self.loop.after(self.PAUSE, self.following)


class Subscriber(Client):
    """Hands to its application what a correct receiver would: QoS 2 once per identifier."""

    def __init__(self, world, name, filters, qos=2, **options):
        super().__init__(world, name, **options)
        self.filters, self.qos, self.subscribed = filters, qos, False
        self.unfinished, self.asking = set(), 0

    def on_up(self):
        if not self.subscribed:
            self.asking = self.history.invoke(self.name, "subscribe", filters=self.filters,
                                              qos=self.qos, connection=self.serial,
                                              durable=self.durable)
            self.send(wire.subscribe(1, [(each, self.qos) for each in self.filters],
                                     version=self.version))

    def on_packet(self, packet):
        if packet.kind == wire.PUBLISH:
            self.on_publish(packet)
        elif packet.kind == wire.PUBREL:
            self.unfinished.discard(packet.packet_id)
            self.send(acknowledgement(wire.PUBCOMP, packet.packet_id))
        elif packet.kind == wire.SUBACK:
            self.on_suback(packet)
        else:
            self.history.note(self.name, "unexpected", packet=str(packet))

    def on_suback(self, packet):
        number, self.asking = self.asking, 0
        if max(packet.codes) >= OK_BELOW:
            self.history.answer(number, "fail", self.name, "subscribe", code=max(packet.codes))
            self.loop.after(0.2, lambda: self.up and not self.subscribed and self.on_up())
            return
        self.subscribed = True
        self.history.answer(number, "ok", self.name, "subscribe", granted=packet.codes)

    def on_publish(self, packet):
        if packet.qos != 2 or packet.packet_id not in self.unfinished:
            self.history.seen(self.name, packet, self.serial)
            self.world.count_seen(self.loop.now())
        if packet.qos == 2:
            self.unfinished.add(packet.packet_id)
        if packet.qos:
            kind = wire.PUBACK if packet.qos == 1 else wire.PUBREC
            self.send(acknowledgement(kind, packet.packet_id))

    def on_down(self):
        if self.asking:
            self.history.answer(self.asking, "info", self.name, "subscribe")
            self.asking = 0
        if not self.durable:
            self.subscribed = False
            self.unfinished.clear()


class Stranded(Subscriber):
    """A session in memory that begins on the node that will be hit."""

    def __init__(self, world, name, topic, node):
        super().__init__(world, name, [topic], qos=1, durable=False, nodes=[node])

    def on_down(self):
        super().on_down()
        self.nodes = self.world.plan["stable"]


class Reader(Client):
    """Reads a retained message again and again: each time a fresh client and subscription, at
    another node."""

    PAUSE = 0.25
    PATIENCE = 15.0  # after which a read that brought nothing is given up

    def __init__(self, world, name, topics, **options):
        super().__init__(world, name, durable=False, **options)
        self.topics, self.base, self.turn, self.reading = topics, name, 0, 0
        self.read_at_drain = 0

    def open(self, node=None):
        if self.sock or self.ended:
            return
        self.turn += 1
        self.name = self.client_id = f"{self.base}x{self.turn}"
        super().open(node)

    def on_up(self):
        self.topic = self.topics[self.turn % len(self.topics)]
        self.reading = self.history.invoke(self.base, "read", topic=self.topic, node=self.node,
                                           connection=self.serial)
        self.send(wire.subscribe(1, [(self.topic, 1)], version=self.version))
        number = self.reading
        self.loop.after(self.PATIENCE, lambda: self.give_up_reading(number))

    def give_up_reading(self, number):
        if self.reading == number:
            self.history.note(self.base, "nothing retained", topic=self.topic, node=self.node)
            self.close()

    def on_packet(self, packet):
        if packet.kind == wire.SUBACK and max(packet.codes) >= OK_BELOW:
            self.finish("fail", code=max(packet.codes))
        elif packet.kind == wire.PUBLISH and packet.qos:
            self.send(acknowledgement(wire.PUBACK, packet.packet_id))
        if packet.kind != wire.PUBLISH or not self.reading:
            return
        if packet.retain:
            self.read_at_drain += self.world.draining
            self.finish("ok", value=packet.payload.decode())
        else:
            # The value was rewritten meanwhile and comes live, which is no read of the register.
            self.finish("info")

    def finish(self, event, **details):
        self.history.answer(self.reading, event, self.base, "read", **details)
        self.reading = 0
        self.history.note(self.name, "disconnect", connection=self.serial)
        self.send(wire.disconnect(version=self.version))
        serial = self.serial
        self.loop.after(self.PAUSE, lambda: self.serial == serial and self.close())

    def on_down(self):
        if self.reading:
            self.history.answer(self.reading, "info", self.base, "read")
            self.reading = 0
