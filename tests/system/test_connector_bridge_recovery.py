"""The MQTT bridge recovers from a wrong ACL, a bad message and an outage, on one node."""

import threading

from lib import mqtt_wire as wire
from lib.bridge_cases import needs_mosquitto
from lib.bridge_connector import Case, Recovery, bridge, url_of
from lib.client import Closed
from lib.scripted_broker import ScriptedBroker
from lib.wait import DEADLINE


@needs_mosquitto
class OneNode(Recovery, Case):
    def test_more_retained_qos_0_than_the_bridge_holds_reaches_a_slow_remote(self):
        other, here = self.mosquitto(), self.reader()
        topics = {f"many/{n}" for n in range(200)}
        for topic in topics:
            here.publish(topic, bytes(256 << 10), retain=True)
        here.publish("stored", b"", qos=1, retain=True)
        here.subscribe("stored")  # it waits for the connection's retained messages
        there = self.client_of(other, "many/#")
        self.put({"many": bridge(url_of(other), "many/#", limits={"publish_rate": 100})})
        while topics:
            topics.discard(there.message().topic)
        self.assertEqual(self.metric("dropped_total", "many"), 0)


class WithScript(Case):
    def serve(self, remote, answer, accepted):
        """Accepts everything but the payload `bad`, until the payload `end`."""
        while b"end" not in accepted:
            peer = remote.accept()
            try:
                peer.connack(present=True)
                while b"end" not in accepted:
                    packet = peer.expect(wire.PUBLISH)
                    if packet.payload == b"bad":
                        answer(peer, packet)
                    else:
                        peer.send(wire.acknowledge(wire.PUBACK, packet.packet_id, 0))
                        accepted.add(packet.payload)
            except (Closed, OSError):
                peer.close()

    def test_a_remote_that_closes_or_is_silent_for_one_message(self):
        answers = {"closes": lambda peer, _packet: peer.close(),
                   "silent": lambda _peer, _packet: None,
                   "odd": lambda peer, _packet: peer.send(wire.frame(wire.DISCONNECT, b"\xfe"))}
        for name, answer in answers.items():
            remote, accepted = ScriptedBroker(), set()
            self.addCleanup(remote.stop)
            here = self.reader(f"$dead-letter/{name}")
            self.put({name: bridge(remote.url, f"{name}/#", timeout="1s")})
            payloads = [b"bad", *(b"%d" % n for n in range(20))]
            for payload in payloads:
                here.publish(f"{name}/a", payload, qos=1)
            server = threading.Thread(target=self.serve, args=(remote, answer, accepted),
                                      daemon=True)
            server.start()
            self.assertEqual(here.message().payload, b"bad", name)
            here.publish(f"{name}/a", b"end", qos=1)
            server.join(DEADLINE)
            self.assertFalse(server.is_alive(), f"{name}: the last message did not arrive")
            self.assertEqual(accepted, {*payloads[1:], b"end"}, name)
