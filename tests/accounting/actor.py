"""The thread of a client, which goes on at another node when its own one fails."""

import threading
import time
import traceback

from lib import mqtt_wire as wire
from lib.client import Closed
from lib.transport import Timeout
from lib.wait import let_pass

TICK = 0.05  # how soon an idle client notices an order
BROKEN = (Closed, Timeout, OSError)


class Actor(threading.Thread):
    """Repeats step() until it is stopped. `spec` is its part of the plan."""

    def __init__(self, spec, site):
        super().__init__(name=spec.name, daemon=True)
        self.spec, self.site, self.history = spec, site, site.history
        self.node = site.node(spec.node)
        self.stopping = False

    def run(self):
        try:
            while not self.stopping:
                self.step()
        except Exception:
            self.history.faults.append(f"client: {self.name}: {traceback.format_exc()}")
        finally:
            self.close()

    def step(self):
        raise NotImplementedError

    def close(self):
        raise NotImplementedError

    def connections(self):
        """Whether each of its MQTT clients is connected, by client ID."""
        return {}


class MqttActor(Actor):
    def __init__(self, spec, site):
        super().__init__(spec, site)
        self.client, self.has_session = None, False

    def step(self):
        try:
            self.turn()
        except BROKEN as error:
            self.hang_up(repr(error))
            self.node = self.site.after(self.node)
            let_pass(TICK)

    def turn(self):
        raise NotImplementedError

    def hang_up(self, cause=""):
        self.close()

    def close(self):
        if self.client:
            self.client.abort()
        self.client = None

    def connections(self):
        return {self.name: self.client is not None}

    def connect(self, will=None, **props):
        durable = self.spec.durable
        self.client = self.node.client(self.spec.version)
        connack = self.client.connect(self.name, clean=not durable, keep_alive=0, will=will,
                                      props={"session_expiry": 3600 * durable, **props})
        if connack.code:
            raise Closed(connack)
        self.history.accepted.append(self.name)
        if self.has_session and not connack.session_present:
            raise AssertionError(f"n{self.node.number} does not know its session")
        self.has_session = durable

    def packets(self, timeout=TICK):
        """Those that one read brings, so that their answers can share a write."""
        try:
            packet = self.client.read_packet(timeout)
        except Timeout:
            return
        while packet.kind != wire.DISCONNECT:
            yield packet
            whole, self.client.buffer = wire.split(self.client.buffer)
            if not whole:
                return
            packet = wire.parse(whole, self.spec.version)
        raise Closed(packet)

    def send(self, packets):
        if packets:
            self.client.send(b"".join(packets))


class Pace:
    """Lets one thing pass in each interval."""

    def __init__(self, seconds):
        self.seconds, self.next = seconds, 0

    def due(self):
        if (now := time.monotonic()) < self.next:
            return False
        self.next = now + self.seconds
        return True
