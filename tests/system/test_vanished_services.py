#!/usr/bin/python3
"""An auth hook and a trace receiver that vanish without closing their connections."""

import itertools
import unittest

from lib import mqtt_wire as wire
from lib.auth_service import MISSING, AuthService, installed
from lib.broker import Broker
from lib.case import quorate_only
from lib.otlp import SpanReceiver
from lib.relay import LoopbackRelay
from lib.wait import wait_until


class Site:
    """A broker with a relay in front of each of its two services."""

    def __init__(self, case: unittest.TestCase, hook_port: int, receiver: SpanReceiver) -> None:
        self.receiver = receiver
        self.relays = [LoopbackRelay(hook_port), LoopbackRelay(receiver.port)]
        for relay in self.relays:
            case.addCleanup(relay.stop)
        hook, tracing = (relay.addresses[0] for relay in self.relays)
        # The first login has to connect while other brokers start, which may take more than the
        # default of 2 s. A login on a silent connection still fails before that is replaced.
        self.broker = Broker({"cluster.shards": 4, "auth.hook.target": hook,
                              "auth.hook.timeout": "7s",
                              "tracing.target": tracing, "tracing.begin_one_in": 1})
        case.addCleanup(self.broker.stop)
        self.broker.launch()

    def log_in(self, name: str) -> int:
        """As a user that is not cached."""
        with self.broker.client() as client:
            return int(client.connect(name, username=name, password=b"right").code)

    def publish(self, topic: str) -> str:
        with self.broker.client() as client:
            client.connect("writer", username="first", password=b"right")
            client.publish(topic, b"", 1)
        return topic

    def await_span(self, topic: str) -> None:
        self.receiver.await_span(**{"messaging.destination.name": topic})

    def connections(self) -> list[int]:
        return [relay.accepted for relay in self.relays]


@quorate_only
@unittest.skipUnless(installed(), MISSING)
class Vanished(unittest.TestCase):
    def test_a_silent_connection_is_replaced_and_a_sound_one_is_kept(self) -> None:
        service, receiver = AuthService(), SpanReceiver().start()
        self.addCleanup(service.stop)
        self.addCleanup(receiver.stop)
        port = int(service.target.rpartition(":")[2])
        # The cases share their time of waiting.
        sound = Site(self, port, receiver)
        cases = {f"{loss}-{use}": Site(self, port, receiver)
                 for loss, use in itertools.product(("lost", "unanswered"), ("idle", "busy"))}
        for name, site in {"sound": sound, **cases}.items():
            site.broker.await_ready()
            self.assertEqual(site.log_in("first"), 0)
            site.await_span(site.publish(f"before/{name}"))
        for name, site in cases.items():
            for relay in site.relays:
                relay.fall_silent(lose_packets=name.startswith("lost"))
        busy = {name: site for name, site in cases.items() if name.endswith("busy")}
        for name, site in busy.items():
            site.publish(f"meanwhile/{name}")
            waiting = site.broker.client()
            self.addCleanup(waiting.close)
            waiting.send(wire.connect("waiting", username="waiting", password=b"right"))
        wait_until(lambda: all(site.connections() == [2, 2] for site in cases.values()),
                   lambda: str({name: site.connections() for name, site in cases.items()}))
        for name, site in {"sound": sound, **cases}.items():
            self.assertEqual(site.log_in("second"), 0, name)
            site.await_span(site.publish(f"after/{name}"))
            self.assertEqual(site.broker.output().count("service_connection_lost"),
                             0 if site is sound else 2, name)
        for name, site in busy.items():
            site.await_span(f"meanwhile/{name}")
        self.assertEqual(sound.connections(), [1, 1])


if __name__ == "__main__":
    unittest.main()
