#!/usr/bin/python3
"""A broadcast to slow readers stays within the memory of the chart's default pod, and reaches all.

Each node runs in a memory cgroup of 1 GiB, which needs root. QUORATE_READERS sets the number of
readers (default 500). bench/broadcast.py runs all combinations with 5,000 and judges latency too.
"""

import os
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from lib import broadcast
from lib.broker import Broker
from lib.case import quorate_only
from lib.cgroup import CgroupUnavailable
from lib.wait import let_pass

READERS = int(os.environ.get("QUORATE_READERS", "500"))
# Above this share of limits.memory_high_water a node pauses its publishers.
RESIDENT_BYTES_MAX = broadcast.POD_BYTES * 0.75 * 0.7


@quorate_only
class Broadcast(unittest.TestCase):
    def reaches_all(self, rate: int = 2_000_000, readers: int = READERS, **load: Any) -> None:
        try:
            outcome = broadcast.run(broadcast.Load(readers=readers, rate=rate, **load))
        except CgroupUnavailable as error:
            self.skipTest(str(error))
        self.assertEqual(outcome.findings, [], outcome)
        self.assertLess(outcome.resident_bytes, RESIDENT_BYTES_MAX, outcome)


class OneNode(Broadcast):
    def test_durable_sessions_get_a_large_message(self) -> None:
        self.reaches_all(nodes=1, durable=True)

    def test_clean_sessions_get_it_over_tls_and_websocket(self) -> None:
        self.reaches_all(nodes=1, durable=False, transport="wss")

    def test_clean_sessions_get_it_in_parts_at_qos_2(self) -> None:
        self.reaches_all(nodes=1, durable=False, parts=48, qos=2)

    def test_clean_sessions_get_parts_that_are_too_small_to_share(self) -> None:
        self.reaches_all(nodes=1, durable=False, size=1_500_000, parts=200)

    def test_durable_sessions_get_parts_that_are_too_small_to_share(self) -> None:
        self.reaches_all(nodes=1, durable=True, size=1_500_000, parts=200)

    def test_sessions_that_return_together_get_it(self) -> None:
        self.reaches_all(nodes=1, durable=True, story="offline")

    def test_new_subscribers_get_it_as_a_retained_message(self) -> None:
        self.reaches_all(nodes=1, durable=False, story="retained", rate=400_000)


class ThreeNodes(Broadcast):
    def test_a_large_message_for_every_shard_is_acknowledged(self) -> None:
        self.reaches_all(nodes=3, durable=True)

    def test_durable_sessions_get_it_in_parts(self) -> None:
        self.reaches_all(nodes=3, durable=True, parts=48)

    def test_durable_sessions_get_it_in_parts_at_qos_0(self) -> None:
        self.reaches_all(nodes=3, durable=True, parts=48, qos=0)

    def test_new_durable_sessions_get_it_as_a_retained_message(self) -> None:
        self.reaches_all(nodes=3, durable=True, story="retained", readers=60)

    def test_new_leaders_send_what_a_dead_one_had_not(self) -> None:
        self.reaches_all(nodes=3, durable=True, parts=3, story="failover")


@quorate_only
class SlowReader(unittest.TestCase):
    def test_it_stays_connected_while_it_empties_the_socket_buffer(self) -> None:
        broker = Broker({"limits.slow_reader_timeout": "2s"}).start()
        self.addCleanup(broker.stop)
        with broker.client(receive_buffer=65_536) as reader, broker.client() as writer:
            reader.connect("reader")
            reader.subscribe("firmware", qos=1)
            writer.connect("writer")

            def sip() -> None:
                reader.buffer += reader.stream.sock.recv(10_000)
                let_pass(0.05)

            # The timeout runs from the first message on, however long the others take.
            with ThreadPoolExecutor(1) as pool:
                sent = [pool.submit(writer.publish, "firmware", bytes(3_000_000), qos=1)
                        for _ in range(4)]
                while not sent[-1].done():
                    sip()
            self.assertEqual([each.result().code for each in sent], [0] * 4)
            # Too slow to make the socket writable within the timeout.
            for _ in range(80):
                sip()
            for _ in range(4):
                self.assertEqual(len(reader.next_publish().payload), 3_000_000)


if __name__ == "__main__":
    unittest.main()
