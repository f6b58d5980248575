"""One very large message beside small ones, on three nodes.

QUORATE_LARGE sets its size in MiB (default 20; 256 is the protocol's limit). The test prints each
node's peak memory and the longest wait of a bystander.
"""

import contextlib
import os
import sys
import threading
import time
import unittest
from pathlib import Path

from lib import mqtt_wire as wire
from lib.broker import SANITIZED
from lib.wait import wait_until_still
from test_cluster_large_messages import MIB, LargeCase, payload_of

SIZE = min(int(os.environ.get("QUORATE_LARGE", "20")) * MIB, 268_435_455 - 64)
COPIES_MAX = 16
# A node whose thread waits this long for a processor can miss an election timeout.
OVERLOAD_SECONDS = 0.5


class Largest(LargeCase):
    own = True

    def leader_changes(self):
        return [node.metric("quorate_raft_leader_changes_total") for node in self.nodes]

    def processor_waits(self):
        """For each thread of the nodes, the seconds that it has waited for a processor."""
        waits = {}
        for node in self.nodes:
            for path in Path(f"/proc/{node.process.pid}/task").glob("*/schedstat"):
                with contextlib.suppress(OSError):  # The thread may have ended.
                    waits[path] = int(path.read_text().split()[1]) / 1e9
        return waits

    def test_others_are_served_and_no_leader_changes(self):
        reader, writer = self.durable(self.nodes[2]), self.client(self.nodes[0])
        reader.subscribe("large", qos=1)
        listener, talker = self.durable(self.nodes[1]), self.client(self.nodes[0])
        listener.subscribe("small", qos=1)
        payload = payload_of(SIZE)
        packet = wire.publish("large", payload, qos=1, packet_id=7)
        wait_until_still(self.leader_changes, "leaders stay", 1.2, 60)
        changes, waited = self.leader_changes(), self.processor_waits()
        base = [node.peak_bytes() for node in self.nodes]
        received = []

        def transfer():
            writer.send(packet)
            received.extend((writer.expect(wire.PUBACK).code, reader.message().payload))

        thread = threading.Thread(target=transfer, daemon=True)
        began, waits = time.monotonic(), []
        thread.start()
        while thread.is_alive():
            sent = time.monotonic()
            self.assertEqual(talker.publish("small", b"x", qos=1).code, 0)
            listener.message()
            waits.append(time.monotonic() - sent)
        grown = [node.peak_bytes() - before for node, before in zip(self.nodes, base)]
        overload = max((seconds - waited.get(thread, 0)
                        for thread, seconds in self.processor_waits().items()), default=0)
        print(f"{SIZE / MIB:.0f} MiB in {time.monotonic() - began:.1f} s; peak memory grew by "
              f"{[each // MIB for each in grown]} MiB; longest of {len(waits)} bystander waits: "
              f"{max(waits):.2f} s; a thread waited {overload:.2f} s for a processor",
              file=sys.stderr)
        self.assertTrue(received == [0, payload], "the message was refused or differs")
        # With a sanitizer or under overload, the message can outlast an election timeout.
        if not SANITIZED and overload < OVERLOAD_SECONDS:
            self.assertEqual(self.leader_changes(), changes)
        self.assertLess(max(grown), COPIES_MAX * SIZE + 64 * MIB)


if __name__ == "__main__":
    unittest.main()
