#!/usr/bin/python3
"""quorate --import-mosquitto on one node."""

import json
import os
import resource
import signal
import subprocess
import time
import unittest

from lib import mosquitto_db as db
from lib.broker import Broker
from lib.feature_level import FLOOR_LEVEL, level_of_cluster
from lib.import_cases import ImportCase, connect, run_import
from lib.nodes import CTL
from lib.users import ctl

BAD_FILE, BAD_CONFIGURATION, BAD_DIRECTORY = 1, 2, 3


def crafted(*records):
    return db.join([db.settings(), *records])


def all_retained(count, payload=b"x"):
    numbers = range(1, count + 1)
    return crafted(*(db.message(n, f"kept/{n}", payload, retain=True) for n in numbers),
                   *map(db.retained, numbers))


class AloneCase(ImportCase):
    def broker(self, options=None):
        broker = Broker({"cluster.shards": 4, "node.loops": 1, "node.workers": 1,
                         **(options or {})})
        self.addCleanup(broker.stop)
        return broker

    def assert_nothing_written(self, broker, data, code, *texts):
        done = run_import(broker, data)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        for text in texts:
            self.assertIn(text, done.stderr)
        self.assertFalse(os.path.exists(broker.data_dir))


class RealFile(AloneCase):
    def test_without_authentication_user_names_do_not_matter(self):
        broker = self.broker()
        self.assertEqual(self.imported(broker, self.data), {
            "retained messages": 3, "sessions": 5, "sessions without an owner": 5,
            "subscriptions": 4, "queued messages": 7, "queued messages in flight": 3,
            "QoS 2 messages waiting for PUBREL": 1, "skipped: bridge sessions": 1,
            "skipped: messages of skipped sessions": 1})
        self.assertIn("importing: 100%", self.output)
        self.assertIn('session "local.b": skipped', self.output)
        broker.start().restart_after_kill()
        self.check_everything([broker])

    def test_only_the_owner_resumes_a_session(self):
        broker = self.broker(self.with_users)
        self.imported(broker, self.data)
        broker.start()
        self.assert_refused(broker, "pump", "bob")
        self.assert_refused(broker, "pump", None)
        self.check_everything([broker])

    def test_sessions_of_format_5_go_to_who_resumes_them_first(self):
        broker = self.broker(self.with_users)
        counts = self.imported(broker, db.as_format_5(self.data))
        self.assertEqual(counts["sessions without an owner"], 5)
        self.check_everything([broker.start()])
        self.assert_refused(broker, "pump", "bob")
        self.assert_refused(broker, "guest1", "bob")

    def test_a_lower_feature_level_is_kept(self):
        broker = self.broker({"cluster.feature_level": FLOOR_LEVEL, "cluster.shards": 1})
        self.imported(broker, self.data)
        self.check_everything([broker.start()])
        self.assertEqual(level_of_cluster(CTL, broker), FLOOR_LEVEL)


class CraftedFile(AloneCase):
    def test_what_is_skipped_is_counted(self):
        broker, now = self.broker(), int(time.time())
        counts = self.imported(broker, crafted(
            db.message(1, "old", retain=True, expires_at=now - 5),
            db.message(2, "$SYS/broker/version", retain=True), db.message(3, "for nobody"),
            db.message(4, "big-endian", retain=True, expires_at=now + 900, order=">"),
            db.message(5, "t"), db.client("gone", interval=60, expires_at=now - 5),
            db.entry("gone", 5), db.client("i386", interval=5000, expires_at=now + 900, padding=0),
            db.entry("i386", 1), db.entry("i386", 5, qos=0, packet_id=0),
            db.client("for ever", expires_at=now + db.NEVER),
            db.subscription("local.clean", "#"),
            db.retained(1), db.retained(2), db.retained(4, ">")))
        self.assertEqual({name[9:]: count for name, count in counts.items() if "skipped:" in name},
                         {"expired retained messages": 1, "expired sessions": 1,
                          "expired queued messages": 1, "retained $SYS messages": 1,
                          "bridge sessions": 1, "messages of skipped sessions": 1,
                          "queued QoS 0 messages": 1,
                          "messages of sessions that were not saved": 1})
        self.assertIn('session "i386": 1 queued QoS 0', self.output)
        reader = self.fresh(broker.start(), "reader")
        reader.subscribe("#", qos=1)
        self.assertTrue(0 < reader.message().props["message_expiry"] <= 900)
        sessions = json.loads(ctl(broker, "-o", "json", "session", "list")[1])["sessions"]
        left = {each["client_id"]: each["seconds_left"] for each in sessions}
        self.assertTrue(0 < left["i386"] <= 900, left)
        self.assertEqual(left["for ever"], 0)

    def test_identifiers_wrap_and_an_expired_qos_2_exchange_ends(self):
        broker = self.broker()
        sent = [(65534, 1), (2, 1), (65535, 2), (5000, 1)]
        self.imported(broker, crafted(
            db.message(1, "t"), db.message(2, "t", qos=2, expires_at=int(time.time()) - 5),
            db.client("slow"), db.client("other"), db.entry("other", 1),
            *(db.entry("slow", qos, packet_id=number, qos=qos,
                       state=db.AWAITS_PUBACK if qos == 1 else db.AWAITS_PUBREC)
              for number, qos in sent), db.entry("slow", 1, packet_id=9)))
        slow = self.resume(broker.start(), "slow")
        packets = [slow.next_publish() for _ in range(5)]
        self.assertEqual([(each.packet_id, each.dup) for each in packets],
                         [(65534, True), (65535, True), (2, True), (5000, True), (5001, False)])
        for packet in packets:
            slow.acknowledge(packet)
        slow.disconnect()
        self.resume(broker, "slow").silence()

    def test_shared_subscriptions_work_before_their_members_return(self):
        broker = self.broker()
        self.imported(broker, crafted(
            db.message(1, "jobs/1", b"held", qos=2), db.client("worker"), db.client("source"),
            db.entry("source", 1, qos=2, state=db.AWAITS_PUBREL, outgoing=False),
            db.subscription("worker", "$share/g/jobs/+")))
        self.fresh(broker.start(), "publisher").publish("jobs/2", "new", qos=1)
        self.assertEqual({each.payload for each in self.resume(broker, "worker").messages(2)},
                         {b"held", b"new"})

    def test_each_identifier_gets_its_copy_before_the_client_returns(self):
        broker = self.broker({"mqtt.copy_per_identifier": True})
        self.imported(broker, crafted(db.client("flows"), db.subscription("flows", "a/#", 1, 1),
                                      db.subscription("flows", "a/b", 1, 2)))
        self.fresh(broker.start(), "publisher").publish("a/b", "new", qos=1)
        self.assertEqual([each.props["subscription_identifier"]
                          for each in self.resume(broker, "flows").messages(2)], [[1], [2]])

    def test_a_listener_without_authentication_has_no_owners(self):
        broker = self.broker()
        broker.transports = ("tcp", "ws")
        broker.listener_extra = {
            "ws": {"auth": {"password_file": self.with_users["auth.password_file"]}},
            "tcp": {"auth": {"allow_anonymous": True}}}
        self.imported(broker, crafted(
            db.message(1, "t", client_id="sensor", user="alice", port=broker.ports["tcp"]),
            db.client("pump", user="alice", port=broker.ports["tcp"]),
            db.client("meter", user="bob", port=broker.ports["ws"]),
            db.client("sensor", user="alice"), db.client("silent", user="bob"), db.retained(1)))
        self.assertIn("1 sessions belong to a user, and their listener is unknown", self.output)
        self.resume(broker.start(), "pump")
        self.resume(broker, "sensor")
        self.assert_refused(broker, "meter", "bob")

    def test_a_large_file(self):
        broker, count = self.broker(), 12_000
        data = db.split(all_retained(count)) + [db.client("all")]
        data += [db.entry("all", number + 1) for number in range(count)]
        counts = self.imported(broker, db.join(data))
        self.assertEqual((counts["retained messages"], counts["queued messages"]), (count, count))
        with connect(broker.start(), "all") as client:
            self.assertEqual([each.topic for each in client.messages(count)],
                             [f"kept/{number + 1}" for number in range(count)])
            client.subscribe("kept/#")
            self.assertEqual(len({each.topic for each in client.messages(count)}), count)


class Refusals(AloneCase):
    def test_a_damaged_file(self):
        broker, records = self.broker(), db.split(self.data)

        def without(kind):
            return db.join([each for each in records if each[0] != kind])

        def changed(kind, change):
            return db.join([(k, change(body) if k == kind else body) for k, body in records])

        for data, text in (
                (b"", "is empty"), (self.data[:20], "truncated"), (self.data[:-3], "truncated"),
                (self.data[:-12], "truncated"), (without(db.RETAINED), "seems truncated"),
                (b"listener 1883\n", "not a mosquitto.db"), (b"SQLite format 3\0", "SQLite"),
                (db.join(records, 4), "format 4"), (db.join(records, 7), "format 7"),
                (without(db.MESSAGE), "refers to message"),
                (without(db.CLIENT), "refers to a client"),
                (db.join(records + [(9, b"")]), "unknown record type 9"),
                (db.join(records + records[1:2]), "occurs twice"),
                (changed(db.MESSAGE, lambda body: body[:16] + b"\xff" + body[17:]), "lengths"),
                (changed(db.CLIENT, lambda body: body + b"x"), "lengths"),
                (changed(db.SUBSCRIPTION, lambda body: body[:-1]), "lengths"),
                (changed(db.ENTRY, lambda body: body[:12] + b"\x03" + body[13:]), "QoS 3")):
            with self.subTest(text):
                self.assert_nothing_written(broker, data, BAD_FILE, ".db: ", "offset", text)

    def test_every_exceeded_limit_is_named(self):
        limits = {"mqtt.max_packet_size": "128KiB", "mqtt.retained_max": 1,
                  "mqtt.max_queued_messages": 1, "mqtt.max_topic_levels": 8,
                  "mqtt.max_subscriptions": 1, "mqtt.wildcard": False, "limits.max_sessions": 1}
        data = crafted(db.message(1, "a/" * 9, retain=True),
                       db.message(2, "b\x1b[2J", bytes(200_000), retain=True),
                       db.client("c"), db.client("d"), db.entry("c", 1), db.entry("c", 2),
                       db.subscription("c", "a"), db.subscription("c", "#"),
                       db.retained(1), db.retained(2))
        self.assert_nothing_written(
            self.broker(limits), data, BAD_CONFIGURATION, *(f"{name} is " for name in limits),
            'mqtt.allow_control_characters is false, but the message on "b\\x1b[2J" needs it',
            'the queue of session "c" needs 2')
        self.imported(self.broker({"mqtt.allow_control_characters": True}), data)

    def test_a_directory_in_use_or_used_before(self):
        broker = self.broker().start()
        done = run_import(broker, self.data)
        self.assertEqual(done.returncode, BAD_DIRECTORY)
        self.assertIn("stop Quorate", done.stderr)
        broker.terminate()
        done = run_import(broker, self.data)
        self.assertEqual(done.returncode, BAD_DIRECTORY)
        self.assertIn("move them away", done.stderr)
        os.rename(broker.data_dir, broker.data_dir + ".old")
        self.imported(broker, self.data)

    def test_after_an_interrupted_import_only_another_one_starts(self):
        def limit():
            resource.setrlimit(resource.RLIMIT_FSIZE, (1_000_000, resource.RLIM_INFINITY))

        broker = self.broker()
        done = run_import(broker, all_retained(3, os.urandom(700_000)), preexec_fn=limit)
        self.assertEqual(done.returncode, -signal.SIGXFSZ)
        started = subprocess.run(broker.command(), cwd=broker.home, text=True, timeout=60,
                                 capture_output=True, check=False)
        self.assertEqual(started.returncode, BAD_DIRECTORY)
        self.assertIn("--import-mosquitto FILE", started.stderr)
        self.imported(broker, self.data)
        self.check_everything([broker.start()])


if __name__ == "__main__":
    unittest.main()
