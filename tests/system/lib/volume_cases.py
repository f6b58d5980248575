"""What the tests of small and full volumes share."""

import os
import unittest

from lib import mqtt_wire as wire
from lib.volume import MIB, NoVolume, Volume
from lib.wait import wait_until

QUOTA_EXCEEDED = 0x97
DISK_IS_FULL = "the server's disk is full"
# The volume of the tests that fill one. Try QUORATE_VOLUME_MIB=1024 and QUORATE_VOLUME_KIND=ext4.
SIZE = int(os.environ.get("QUORATE_VOLUME_MIB", "256")) * MIB
KIND = os.environ.get("QUORATE_VOLUME_KIND", "tmpfs")
NOISE = os.urandom(4 * MIB)
PAYLOAD_BYTES = 200_000


def payload(number, size=PAYLOAD_BYTES):
    """Incompressible, and different for each number."""
    start = number * 100_003 % (len(NOISE) - size)
    return number.to_bytes(8, "big") + NOISE[start:start + size - 8]


def number_of(packet):
    return int.from_bytes(packet.payload[:8], "big")


class VolumeCase(unittest.TestCase):
    def volume(self, size=SIZE, kind=KIND):
        try:
            volume = Volume(size, kind)
        except NoVolume as error:
            self.skipTest(f"cannot make a volume here: {error}")
        self.addCleanup(volume.remove)
        return volume

    def client(self, broker, name, durable=False, version=5):
        client = broker.client(version)
        self.addCleanup(client.close)
        props = {"session_expiry": 3600} if durable and version == 5 else None
        client.connect(name, clean=not durable, props=props, keep_alive=0)
        self.assertEqual(client.connack.code, 0, f"{client.connack}\n{broker.output()[-3000:]}")
        return client

    def offline_session(self, broker, name="archive", topic="data/#"):
        client = self.client(broker, name, durable=True)
        client.subscribe(topic, qos=1)
        client.disconnect()

    def flood(self, writer, numbers, retain=False, size=PAYLOAD_BYTES, window=32):
        """Publishes them, a window at a time. Returns those that were accepted."""
        accepted = []
        for start in range(0, len(numbers), window):
            sent = {writer.take_id(): number for number in numbers[start:start + window]}
            for packet_id, number in sent.items():
                writer.send(wire.publish(f"data/{number}", payload(number, size), qos=1,
                                         retain=retain, packet_id=packet_id))
            for packet_id, number in sent.items():
                code = writer.expect_for(wire.PUBACK, packet_id).code
                if code < 0x80:
                    accepted.append(number)
                else:
                    self.assertEqual(code, QUOTA_EXCEEDED)
        return accepted

    def accept(self, writer, count, first=0, retain=False):
        """Publishes until so many are accepted, and returns their numbers."""
        accepted, next_number = [], first

        def enough():
            nonlocal next_number
            numbers = range(next_number, next_number + min(256, count - len(accepted)))
            next_number = numbers.stop
            accepted.extend(self.flood(writer, numbers, retain))
            return len(accepted) >= count
        wait_until(enough, lambda: f"{count} accepted, not {len(accepted)}", 180)
        return accepted

    def await_event(self, broker, event):
        wait_until(lambda: any(f"event={event}" in line.split()
                               for line in broker.lines[broker.mark:]),
                   lambda: f"{event} is logged:\n{broker.output()[-3000:]}")

    def assert_sound(self, broker):
        self.assertTrue(broker.is_running(), broker.output()[-3000:])
        self.assertNotIn("event=storage_failed", broker.output())
