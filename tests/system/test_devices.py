"""What ordinary devices do, on one node with default options; see lib/device_cases.py."""

import unittest

from lib import mqtt_wire as wire
from lib.device_cases import Devices, OneNode
from lib.fleet import connect_fleet
from lib.users import hashed
from lib.wait import wait_until


class ControlCharacters(OneNode, Devices.ControlCharacters):
    pass


class LargePackets(OneNode, Devices.LargePackets):
    def test_the_retained_limit_follows_a_packet_limit_that_is_raised_alone(self):
        self.start({"mqtt.max_packet_size": "8MiB"})
        client, payload = self.client("c"), bytes(5 << 20)
        self.assertLess(client.publish("big", payload, qos=1, retain=True).code, 0x80)
        client.subscribe("big")
        self.assertTrue(client.message().payload == payload)


class KeepAlive(OneNode, Devices.KeepAlive):
    pass


class ManySubscriptions(OneNode, Devices.ManySubscriptions):
    pass


class Fleets(OneNode, Devices.Fleets):
    def test_devices_with_passwords_of_their_own_wait_longer_than_the_connect_timeout(self):
        stored = hashed("x", "right").partition(":")[2]
        # Each gives a wrong password, which is never answered from memory.
        count = 150
        users = self.password_file("".join(f"u{n}:{stored}" for n in range(count)))
        self.start({**users, "auth.password_workers": 1, "limits.connect_timeout": "2s",
                    "limits.auth_failure_rate": "off"})
        packets = [wire.connect(f"d{n}", username=f"u{n}", password=b"wrong") for n in range(count)]
        packets.append(wire.connect("last", username="u0", password=b"right"))
        self.assertEqual(connect_fleet(self.nodes[0].ports["tcp"], packets), {0x86: count, 0: 1})

    def test_silent_sockets_of_one_address_leave_room_for_another(self):
        self.start({"limits.max_unauthenticated": 100, "limits.connect_timeout": "10m"})
        broker = self.nodes[0]
        for _ in range(200):
            self.addCleanup(broker.stream().close)
        wait_until(lambda: "option=limits.max_unauthenticated" in broker.output(), "some wait")
        outcome = connect_fleet(broker.ports["tcp"], [wire.connect("other")], source="127.0.0.2")
        self.assertEqual(outcome, {0: 1})
        self.assertEqual(broker.metric("quorate_throttled_total", limit="max_unauthenticated"), 0)


if __name__ == "__main__":
    unittest.main()
