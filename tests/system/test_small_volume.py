"""One node with default options on a real volume that it, or another program, fills."""

import json
import os
import subprocess
import threading
import unittest

from lib import mqtt_wire as wire
from lib.broker import Broker, command_line
from lib.case import quorate_only
from lib.nodes import CTL
from lib.volume import FULL, MIB, STOPPED
from lib.volume_cases import (DISK_IS_FULL, PAYLOAD_BYTES, QUOTA_EXCEEDED, SIZE, VolumeCase,
                              number_of, payload)
from lib.wait import wait_until

SERVER_UNAVAILABLE = 0x88


class NodeCase(VolumeCase):
    def start(self, volume, options=None):
        self.disk = volume
        self.broker = Broker({"node.data_dir": volume.data_dir, **(options or {})})
        self.addCleanup(self.broker.stop)
        return self.broker.start()

    def ctl(self, *arguments):
        return subprocess.run([CTL, "--server", f"127.0.0.1:{self.broker.admin_port}", *arguments],
                              capture_output=True, text=True, timeout=60, check=False)

    def purge(self):
        done = self.ctl("queue", "purge", "archive", "--yes")
        self.assertEqual(done.returncode, 0, done.stderr)

    def await_state(self, state):
        wait_until(lambda: self.broker.metric("quorate_disk_state") == state,
                   lambda: f"disk state {state}:\n{self.broker.output()[-3000:]}")

    def await_used_below(self, limit):
        wait_until(lambda: self.disk.used() < limit, lambda: f"{self.disk.used()} < {limit}")


@quorate_only
class OwnData(NodeCase):
    def test_an_offline_session_is_trimmed_survives_a_kill_and_gives_its_space_back(self):
        broker = self.start(self.volume())
        empty = self.disk.used()
        self.offline_session(broker)
        accepted = self.accept(self.client(broker, "writer"), 2 * SIZE // PAYLOAD_BYTES)
        self.assert_sound(broker)
        broker.restart_after_kill()
        reader = self.client(broker, "archive", durable=True)
        kept = [number_of(each) for each in reader.until(payload(accepted[-1]))]
        self.assertEqual(kept[-200:], accepted[-201:-1])
        self.assertGreater(len(kept) * PAYLOAD_BYTES, self.disk.size() // 3)
        self.await_used_below(empty + SIZE // 16)
        self.assertNotIn("event=disk_stopped", broker.output())

    def test_retained_messages_are_refused_in_time_and_none_that_was_accepted_is_lost(self):
        broker = self.start(self.volume())
        empty = self.disk.used()
        writer = self.client(broker, "writer")
        accepted = self.accept(writer, self.disk.size() * 6 // 10 // PAYLOAD_BYTES, retain=True)
        accepted += self.flood(writer, range(10**6, 10**6 + SIZE // PAYLOAD_BYTES), retain=True)
        self.await_event(broker, "disk_full")
        self.await_event(broker, "retained_not_stored")
        self.assert_sound(broker)
        broker.restart_after_kill()
        reader = self.client(broker, "reader")
        reader.subscribe("data/#", qos=1)
        self.assertEqual(sorted(number_of(each) for each in reader.messages(len(accepted))),
                         accepted)
        reader.disconnect()
        writer = self.client(broker, "writer")
        for number in accepted:
            self.assertLess(writer.publish(f"data/{number}", b"", qos=1, retain=True).code, 0x80)
        self.await_used_below(empty + SIZE // 16)
        self.await_state(0)
        self.assertNotIn("event=disk_stopped", broker.output())

    def test_a_burst_to_sessions_on_all_shards_cannot_outrun_the_check(self):
        # With the default budget, trimming can keep ahead of a slow burst, and nothing fills up.
        broker = self.start(self.volume(), {"limits.queue_disk_bytes": 16 * SIZE})
        for number in range(200):
            self.offline_session(broker, f"device-{number}")
        self.flood(self.client(broker, "writer"), range(8), size=3_000_000)
        self.await_event(broker, "disk_full")
        self.assert_sound(broker)
        self.client(broker.restart_after_kill(), "late")
        self.assertNotIn("event=disk_stopped", broker.output())

    def test_accepted_qos_2_that_does_not_fit_leaves_room_to_free_space(self):
        broker = self.start(self.volume())
        names = [f"device-{number}" for number in range(200)]
        for name in names:
            self.offline_session(broker, name)
        writer = self.client(broker, "writer", durable=True)
        for number in range(4):
            writer.send(wire.publish("data/x", payload(number, 2_000_000), qos=2,
                                     packet_id=number + 1))
        self.await_event(broker, "disk_full")
        broker.restart_after_kill()

        def session_ends(name):
            with broker.client() as client:
                return client.connect(name).code == 0  # its wait for a busy disk may time out
        for name in names:
            wait_until(lambda: session_ends(name), broker.output, 90)
        self.await_state(0)
        self.assert_sound(broker)
        self.assertNotIn("event=disk_stopped", broker.output())

    def test_purged_space_comes_back_on_a_volume_that_is_not_full(self):
        broker = self.start(self.volume(16 << 30))
        empty = self.disk.used()
        self.offline_session(broker)
        self.accept(self.client(broker, "writer"), 500)
        self.assertGreater(self.disk.used(), empty + 90 * MIB)
        self.purge()
        self.await_used_below(empty + 8 * MIB)


@quorate_only
class ForeignFile(NodeCase):
    def test_clean_clients_and_a_purge_work_also_after_a_kill(self):
        self.fill_and_purge(self.volume())

    def test_the_same_on_ext4(self):
        self.fill_and_purge(self.volume(kind="ext4"))

    def fill_and_purge(self, volume):
        broker = self.start(volume)
        self.assertNotIn("the disk volume has only", broker.output())
        self.offline_session(broker)
        self.accept(self.client(broker, "writer"), SIZE // 3 // PAYLOAD_BYTES)
        for _ in range(2):
            volume.fill_until(broker, FULL, STOPPED)
            self.await_state(1)
            self.await_event(broker, "disk_full")
            clean = self.client(broker, "clean")
            clean.subscribe("live", qos=1)
            self.assertEqual(clean.publish("live", b"x", qos=1).code, 0)
            self.assertEqual(clean.message().payload, b"x")
            broker.kill()
            volume.fill()
            broker.start()
        self.purge()
        self.await_event(broker, "disk_recovered")
        self.accept(self.client(broker, "writer"), 1)
        self.assert_sound(broker)

    def test_each_refusal_names_the_disk(self):
        broker = self.start(self.volume())
        self.offline_session(broker)
        durable, writer = self.client(broker, "durable", True), self.client(broker, "writer")
        old = self.client(broker, "old", version=4)
        self.disk.fill_until(broker, FULL)
        for client, topic, qos, retain in ((writer, "data/1", 1, False), (writer, "kept", 1, True),
                                           (writer, "data/1", 2, False), (durable, "t", 2, False)):
            answer = client.publish(topic, b"x", qos=qos, retain=retain)
            self.assertEqual((answer.code, answer.props.get("reason_string")),
                             (QUOTA_EXCEEDED, DISK_IS_FULL))
        with broker.client() as new:
            answer = new.connect("new", clean=False, props={"session_expiry": 60})
            self.assertEqual((answer.code, answer.props.get("reason_string")),
                             (QUOTA_EXCEEDED, DISK_IS_FULL))
        durable.send(wire.subscribe(50, [("more", 1)]))
        self.assertEqual(durable.expect(wire.SUBACK).codes, [QUOTA_EXCEEDED])
        old.offer(wire.publish("data/1", b"x", qos=1, packet_id=1, version=4))
        self.await_event(broker, "client_publish_refused")
        self.await_event(broker, "subscription_storage_full")
        for line in broker.lines:
            if "refused" in line:
                self.assertIn("disk", line)

    def test_a_retained_message_at_qos_0_is_delivered_counted_and_logged(self):
        broker = self.start(self.volume())
        reader, writer = self.client(broker, "reader"), self.client(broker, "writer")
        writer.publish("state", b"old", qos=1, retain=True)
        reader.subscribe("state")
        self.assertEqual(reader.message().payload, b"old")
        self.disk.fill_until(broker, FULL)
        for value, stored in ((b"new", [b"new"]), (b"larger" * 100, [])):
            writer.publish("state", value, retain=True)
            self.assertEqual(reader.message().payload, value)
            with self.client(broker, "late") as late:
                late.subscribe("state")
                late.publish("state", b"end")
                self.assertEqual([each.payload for each in late.until("end")], stored)
            reader.until("end")
        self.await_event(broker, "retained_not_stored")
        wait_until(lambda: broker.metric("quorate_publish_dropped_total", reason="disk_full") == 1,
                   "it is counted")
        self.assertEqual(broker.metric("quorate_throttled_total", limit="retained_max"), 0)

    def test_a_stopped_node_tells_clients_and_operators_why(self):
        broker = self.start(self.volume(), {"storage.disk_stop": 97})
        self.offline_session(broker)
        self.disk.fill_until(broker, STOPPED)
        with broker.client() as client:
            answer = client.connect("clean")
            self.assertEqual((answer.code, answer.props.get("reason_string")),
                             (SERVER_UNAVAILABLE, DISK_IS_FULL))
        self.assertIn("disk", self.ctl("queue", "purge", "archive", "--yes").stderr)
        problems = json.loads(self.ctl("-o", "json", "cluster", "overview").stdout)["problems"]
        self.assertEqual([each["code"] for each in problems], ["disk_full"])
        self.disk.unfill()
        for event in ("disk_full", "disk_stopped", "disk_writable", "disk_recovered"):
            self.await_event(broker, event)

    def test_without_a_reserve_connect_is_refused_at_once_and_the_node_still_starts(self):
        broker = self.start(self.volume())
        self.offline_session(broker)
        self.accept(self.client(broker, "writer"), 10)
        # It takes whatever the node gives back, while the wills of clean clients use the reserve.
        done = threading.Event()

        def take_all():
            while not done.wait(0.005):
                self.disk.fill()
        greedy = threading.Thread(target=take_all)
        greedy.start()
        self.addCleanup(greedy.join)
        self.addCleanup(done.set)

        will = {"topic": "will", "payload": payload(1, 60_000)}

        def refusal():
            for _ in range(50):
                client = broker.client()
                self.addCleanup(client.close)
                if client.connect("", will=will, keep_alive=0).code:
                    return client.connack
            return None
        answer = wait_until(refusal, "a refusal", 120)
        self.assertEqual(answer.code, SERVER_UNAVAILABLE)
        self.await_event(broker, "disk_stopped")
        done.set()
        greedy.join()
        self.assert_sound(broker)
        broker.restart_after_kill()
        self.disk.unfill()
        self.await_event(broker, "disk_recovered")
        self.assertEqual(len(self.client(broker, "archive", durable=True).messages(10)), 10)
        wait_until(lambda: broker.metric("quorate_disk_reserve_bytes") >= self.disk.size() // 9,
                   "the reserve is refilled")


@quorate_only
class Thresholds(NodeCase):
    def test_a_volume_below_256_mib_gets_a_warning(self):
        for size, warns in ((255 * MIB, True), (256 * MIB, False)):
            volume = self.volume(size, "tmpfs")
            checked = command_line("--check-config", "--set", f"node.data_dir={volume.data_dir}")
            self.assertEqual(checked.returncode, 0, checked.stdout)
            self.assertEqual("at least 256 MiB" in checked.stdout, warns, checked.stdout)
            self.assertEqual(os.listdir(volume.path), [])
            self.assertEqual("at least 256 MiB" in self.start(volume).output(), warns)

    def test_the_reserve_does_not_take_a_volume_over_a_threshold_that_is_set(self):
        volume = self.volume()
        volume.fill(leave=volume.size() // 4)
        broker = self.start(volume, {"storage.disk_high_water": 80, "storage.disk_stop": 85})
        self.assertEqual(broker.metric("quorate_disk_state"), 0)
        volume.fill_until(broker, FULL, leave=volume.size() // 6)

    def test_free_bytes_count_on_a_large_volume_unless_a_threshold_is_set(self):
        volume = self.volume(400 << 30, "ext4")
        volume.fill(leave=30 << 30)
        for options, state in (({}, 0), ({"storage.disk_high_water": 90}, 1),
                               ({"storage.disk_stop": 91}, 2)):
            broker = self.start(volume, options)
            self.assertEqual(broker.metric("quorate_disk_state"), state)
            self.assertEqual(self.ctl("check", "disk").returncode, 2 if state else 0)
            broker.kill()


if __name__ == "__main__":
    unittest.main()
