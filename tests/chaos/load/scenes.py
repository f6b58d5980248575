"""Clients with a story: wills, a client id that two fight for, subscriptions that come and go."""

from lib import mqtt_wire as wire
from load.actors import OK_BELOW, Publisher, Subscriber
from load.client import Client

LATE_SECONDS = 20.0


class Mortal(Client):
    """Lives for a moment with a will of its own, then is lost without a word, or leaves as one
    should. `delay` 0: its session ends with it. Else the will waits; and with `returns` the client
    is back before it is due, so that it must not come."""

    def __init__(self, world, name, delay=0, returns=False, **options):
        super().__init__(world, name, durable=False, **options)
        self.base, self.delay, self.returns, self.turn = name, delay, returns, 0
        self.expiry = 60 if delay else 0
        self.back = False

    def open(self, node=None):
        if self.sock or self.ended:
            return
        if self.world.draining and not self.back:
            self.loop.after(0.5, self.open)
            return
        if not self.back:
            self.turn += 1
        self.name = self.client_id = f"{self.base}x{self.turn}"
        # One who returns keeps the session: Clean Start would end it, and send the will.
        self.durable = self.returns
        self.had_session = False
        self.will = {"topic": f"w/{self.base}", "qos": 2,
                     "payload": f"{self.name} will {self.serial + 1}"}
        if self.version == 5:
            self.will["props"] = {"will_delay": self.delay} if self.delay else {}
        super().open(node)

    def on_up(self):
        serial = self.serial
        leaves = self.back or (not self.returns and self.loop.rng.random() < 0.3)
        self.loop.after(self.loop.rng.uniform(0.3, 1.5), lambda: self.leave(serial, leaves))

    def leave(self, serial, politely):
        if self.serial != serial or not self.up:
            return
        if politely:
            self.back = False
            self.history.note(self.name, "disconnect", connection=self.serial)
            self.send(wire.disconnect(version=self.version))
            self.loop.after(5.0, lambda: self.serial == serial and self.close())
        else:
            self.close(reset=self.loop.rng.random() < 0.5)

    def on_down(self):
        self.back = self.returns and not self.back


class Sleeper(Client):
    """Its session lives for `expiry` seconds without it; it is back in time, or much too late."""

    def __init__(self, world, name, expiry=5):
        super().__init__(world, name)
        self.expiry, self.wake_at = expiry, 0.0

    def open(self, node=None):
        left = self.wake_at - self.loop.now()
        if left > 0 and not self.ended:
            self.loop.after(left, self.open)
            return
        self.had_session = False  # whether it is there is for the judge to say
        super().open(node)

    def on_up(self):
        serial = self.serial
        self.loop.after(0.3, lambda: self.serial == serial and self.close())

    def on_down(self):
        self.wake_at = self.loop.now() + self.loop.rng.choice((2.0, self.expiry + 12.0))


class Napper(Subscriber):
    """Is away for a while again and again, from a topic whose messages expire."""

    def open(self, node=None):
        if self.sock or self.ended:
            return
        if self.subscribed and not self.world.draining and self.loop.now() < self.wake_at:
            self.loop.after(0.2, self.open)
            return
        super().open(node)

    wake_at = 0.0

    def on_down(self):
        super().on_down()
        self.wake_at = self.loop.now() + self.loop.rng.choice((1.0, 10.0))

    def on_up(self):
        super().on_up()
        serial = self.serial
        self.loop.after(1.0, lambda: self.serial == serial and not self.world.draining and
                        self.close())


class Contender:
    """One client id that several fight for. Whoever comes later has it; the earlier goes on until
    it is told, and what it sends meanwhile must count for nothing."""

    def __init__(self, world, client_id, rate=30, durable=False):
        self.world, self.client_id, self.rate, self.durable = world, client_id, rate, durable
        self.turn, self.rivals = 0, []

    def start(self):
        if self.world.draining:
            return
        self.turn += 1
        rival = Rival(self.world, f"{self.client_id}#{self.turn}", [f"k/{self.client_id}"], 1,
                      self.rate, window=4, durable=self.durable, client_id=self.client_id)
        self.rivals = [each for each in self.rivals if not each.ended] + [rival]
        rival.start()
        self.world.loop.after(self.world.loop.rng.uniform(1.5, 3.0), self.start)

    def end(self):
        for rival in self.rivals:
            rival.end()


class Rival(Publisher):
    """Never comes back."""

    def on_down(self):
        self.ended = True
        for number, _, _, released in self.pending.values():
            if not released:
                self.history.answer(number, "info", self.name, "publish")
        self.pending.clear()


class Doorkeeper(Subscriber):
    """SUBACK is a barrier: as soon as it is read, a publish at any node is matched; after UNSUBACK
    none is. Subscribes, has one message sent at each node, waits for all, and leaves the filter."""

    def __init__(self, world, name, probes, **options):
        super().__init__(world, name, [], **options)
        self.probes, self.turn, self.state, self.waiting = probes, 0, "idle", {}
        self.got = set()

    def on_up(self):
        if self.state == "subscribed" and self.durable:
            return
        if self.asking:  # durable, and the answer was lost
            self.history.answer(self.asking, "info", self.name, "subscribe")
            self.asking = 0
        self.begin()

    def begin(self):
        if not self.up or self.world.draining or self.state in ("subscribing", "leaving"):
            return
        self.turn += 1
        self.state, self.waiting, self.got = "subscribing", {}, set()
        self.topic = f"b/{self.name}/{self.turn}"
        self.filter = self.topic if self.turn % 2 else f"b/{self.name}/{self.turn}/#"
        self.asking = self.history.invoke(self.name, "subscribe", filters=[self.filter], qos=2,
                                          connection=self.serial, durable=self.durable)
        self.send(wire.subscribe(1, [(self.filter, 2)], version=self.version))

    def on_suback(self, packet):
        number, self.asking = self.asking, 0
        failed = packet.codes[0] >= OK_BELOW
        self.history.answer(number, "fail" if failed else "ok", self.name, "subscribe",
                            granted=packet.codes)
        if failed:
            self.state = "idle"
            self.loop.after(0.5, self.begin)
            return
        self.state = "subscribed"
        self.send_probes(True)
        turn = self.turn
        self.loop.after(0.05, lambda: self.look(turn, self.loop.now() + LATE_SECONDS))

    def send_probes(self, wanted):
        for probe in self.probes:
            if probe.up:
                number = probe.publish(self.topic)
                if wanted:
                    self.waiting[number] = (probe, f"{probe.name} {probe.sequence}")

    def look(self, turn, until):
        """Whether all that was acknowledged has come; what has not by then is the judge's."""
        if self.turn != turn or self.state != "subscribed":
            return
        open_numbers = {number for probe in self.probes for number, *_ in probe.pending.values()}
        settled = not open_numbers & self.waiting.keys()
        missing = [payload for number, (probe, payload) in self.waiting.items()
                   if number in probe.done and payload not in self.got]
        if settled and not missing and self.up:
            self.state = "leaving"
            self.asking = self.history.invoke(self.name, "unsubscribe", filters=[self.filter],
                                              connection=self.serial)
            self.send(wire.unsubscribe(2, [self.filter], version=self.version))
        elif self.loop.now() > until and self.up:
            self.loop.after(0.5, self.begin)  # stays subscribed: it counts as any other
        else:
            self.loop.after(0.05, lambda: self.look(turn, until))

    def on_publish(self, packet):
        self.got.add(packet.payload.decode())
        super().on_publish(packet)

    def on_packet(self, packet):
        if packet.kind != wire.UNSUBACK:
            super().on_packet(packet)
            return
        number, self.asking = self.asking, 0
        self.history.answer(number, "fail" if any(packet.codes) else "ok", self.name,
                            "unsubscribe", codes=packet.codes)
        self.send_probes(False)
        self.state = "idle"
        self.loop.after(self.loop.rng.uniform(0.2, 0.6), self.begin)

    def on_down(self):
        if self.asking:
            operation = "unsubscribe" if self.state == "leaving" else "subscribe"
            self.history.answer(self.asking, "info", self.name, operation)
            self.asking = 0
        if not self.durable:
            self.state = "idle"
            self.unfinished.clear()
        elif self.state != "subscribed":
            self.state = "idle"


class DoorProbe(Publisher):
    """Publishes when it is told to, at one node."""

    def __init__(self, world, name, node):
        super().__init__(world, name, [], 1, 0, durable=False, nodes=[node])
        self.done = set()

    def answered(self, number, success):
        if success:
            self.done.add(number)
