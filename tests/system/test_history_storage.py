"""A history on the disk of one node: power cuts, the disk budget, a small volume and a backup."""

import base64
import glob
import json
import os
import random
import subprocess
import unittest

from lib import mqtt_wire as wire
from lib.case import quorate_only
from lib.connectors import Standalone
from lib.fixture_connector import put_definitions
from lib.history import history, list_histories, number_of, read_history
from lib.nodes import CTL
from lib.volatile import BINARY
from lib.volume import FULL, MIB
from lib.volume_cases import VolumeCase, payload
from lib.wait import wait_until

CONFLICT = 6


class VolatileNode(Standalone):
    """SIGKILL is a power loss."""

    def command(self):
        return [BINARY, *super().command()[1:]]


@quorate_only
class HistoryStorage(VolumeCase):
    def node(self, options=None, kind=Standalone):
        node = kind(1, options or {})
        self.addCleanup(node.stop)
        return node

    def dropped(self, node, reason, name="plant"):
        return node.metric("quorate_history_dropped_total", connector=name, reason=reason)

    def test_a_power_cut_leaves_no_hole_while_segments_close_and_are_deleted(self):
        node = self.node(kind=VolatileNode).start()
        put_definitions(CTL, node, {"plant": history("data/#", size="1MiB")})
        chance = random.Random(int(os.environ.get("QUORATE_SEED", "1")))
        recorded = 0
        for _ in range(3):
            # A segment holds seven of these, so each window closes and deletes several.
            writer = self.client(node, "writer")
            for number in range(recorded + 1, recorded + 401):
                writer.send(wire.publish(f"data/{number % 3}", f"{number:4000}".encode(), qos=1,
                                         packet_id=writer.take_id()))
            acknowledged = chance.randrange(280, 400)
            for _ in range(acknowledged):
                self.assertEqual(writer.expect(wire.PUBACK).code, 0)
            node.restart_after_kill()
            messages = read_history(node, "plant")
            numbers = [number_of(each["position"]) for each in messages]
            self.assertEqual([int(base64.b64decode(each["payload"])) for each in messages], numbers)
            self.assertEqual(numbers, list(range(numbers[0], numbers[-1] + 1)))
            self.assertGreaterEqual(numbers[-1], recorded + acknowledged)
            self.assertGreater(len(numbers), 200)
            self.assertEqual(int(list_histories(node)["plant"]["dropped_early"]), numbers[0] - 1)
            self.assertEqual(read_history(node, "plant", "--topic", "data/1"),
                             [each for each in messages if each["topic"] == "data/1"])
            recorded = numbers[-1]

    def test_over_the_budget_only_the_largest_history_shrinks(self):
        node = self.node({"limits.queue_disk_bytes": "16MiB"}).start()
        put_definitions(CTL, node, {"plant": history("data/#", size="32MiB"),
                                    "small": history("kept/#", size="1MiB")})
        self.offline_session(node, topic="kept/#")
        writer = self.client(node, "writer")
        for number in range(10):
            writer.publish("kept/a", payload(number, 50_000), qos=1)
        self.assertEqual(len(self.flood(writer, range(120))), 120)
        wait_until(lambda: int(list_histories(node)["plant"]["bytes"]) < 16 * MIB, "it is trimmed")
        self.await_event(node, "history_trimmed")
        listed = list_histories(node)
        self.assertGreater(int(listed["plant"]["bytes"]), 12 * MIB)
        self.assertEqual(int(listed["small"]["messages"]), 10)
        wait_until(lambda: self.dropped(node, "budget")
                   + int(list_histories(node)["plant"]["messages"]) == 120,
                   "the deleted messages are counted")
        self.assertEqual(len(self.client(node, "archive", durable=True).messages(10)), 10)

    def test_a_history_gives_way_before_a_small_volume_is_full(self):
        volume = self.volume()
        node = self.node({"node.data_dir": volume.data_dir,
                          "limits.queue_disk_bytes": "1GiB"}).start()
        put_definitions(CTL, node, {"plant": history("data/#", size="1GiB")})
        self.offline_session(node, topic="kept/#")
        writer = self.client(node, "writer")
        writer.publish("kept/a", b"queued", qos=1)
        volume.fill(leave=110 * MIB)
        # More than is free. A burst may be refused until the space is back.
        accepted = self.accept(writer, 120 * MIB // len(payload(0)))
        wait_until(lambda: node.metric("quorate_disk_state") == 0, "the disk has room")
        [last] = read_history(node, "plant", "--last", "1", "--no-payloads")
        self.assertEqual((last["topic"], number_of(last["position"])),
                         (f"data/{accepted[-1]}", len(accepted)))
        wait_until(lambda: self.dropped(node, "budget") > 0, "the deleted messages are counted")
        self.assertEqual(self.client(node, "archive", durable=True).message().payload, b"queued")
        self.assert_sound(node)

    def test_a_rule_drains_the_backlog_that_fills_the_disk(self):
        volume = self.volume()
        node = self.node({"node.data_dir": volume.data_dir}).start()
        put_definitions(CTL, node, {"moved": {"from": ["data/#"], "queue": {"bytes": "64MiB"},
                                              "republish": {"topic": "out/${topic[2..]}"}}})
        self.assertEqual(node.ctl("connector", "pause", "moved")[0], 0)
        accepted = self.accept(self.client(node, "writer"), 30)
        reader = self.client(node, "reader")
        reader.subscribe("out/#", qos=1)
        volume.fill_until(node, FULL, leave=12 * MIB)
        self.assertEqual(node.ctl("connector", "resume", "moved")[0], 0)
        self.assertCountEqual([each.topic for each in reader.messages(30)],
                              [f"out/{number}" for number in accepted])

    def test_a_restore_has_the_same_messages_and_times_under_new_positions(self):
        first = self.node().start()
        put_definitions(CTL, first, {"plant": history("data/#")})
        writer = self.client(first, "writer")
        for number in range(100):
            writer.publish(f"data/{number % 7}", str(number), qos=1 + number % 2)
        cut = read_history(first, "plant")[50]["time"]
        self.assertEqual(first.ctl("history", "purge", "plant", "--before", cut, "--yes")[0], 0)
        before = read_history(first, "plant")
        self.assertLess(len(before), 100)
        folder = os.path.join(first.home, "backups")
        os.mkdir(folder)
        self.assertEqual(first.ctl("backup", "create", "--to", folder)[0], 0)
        second = self.node()
        subprocess.run([*second.command(), "--restore", *glob.glob(folder + "/*")],
                       cwd=second.home, capture_output=True, timeout=120, check=True)
        second.start()

        def portable(messages):
            return [json.dumps({**each, "position": number_of(each["position"])})
                    for each in messages]
        self.assertEqual(portable(read_history(second, "plant")), portable(before))
        self.assertEqual(
            second.ctl("history", "read", "plant", "--after", before[0]["position"])[0], CONFLICT)
        self.client(second, "writer").publish("data/0", b"next", qos=1)
        [last] = read_history(second, "plant", "--topic", "data/0", "--last", "1")
        self.assertEqual((base64.b64decode(last["payload"]), number_of(last["position"])),
                         (b"next", 101))


if __name__ == "__main__":
    unittest.main()
