"""Histories as MQTT clients read them, on one node."""

import shutil
import subprocess
import unittest

from lib import mqtt_wire as wire
from lib.go_auth import READ, SUBSCRIBE, UserStore
from lib.history import HistoryCase, history, number_of, position_of
from lib.users import ctl, hashed
from lib.wait import wait_until

ALL = "$history/h/earliest/plant/#"
DURABLE = {"clean": False, "props": {"session_expiry": 60}}
ONE_AT_A_TIME = {"props": {"receive_maximum": 1}}
FAILED, NOT_AUTHORIZED, INVALID, QUOTA = 0x83, 0x87, 0x8F, 0x97


def payloads(packets):
    return [packet.payload.decode() for packet in packets]


class Reading(HistoryCase):
    options = {"auth.allow_anonymous": True, "auth.cluster_users": True,
               "limits.history_readers": 6, "mqtt.max_queued_messages": 10}

    def setUp(self):
        super().setUp()
        self.addCleanup(self.await_subscriptions, 0)
        self.put_history("h", "plant/#")
        self.writer = self.client()

    def await_subscriptions(self, count):
        wait_until(lambda: self.nodes[0].metric("quorate_history_subscriptions") == count,
                   f"{count} subscriptions")

    def record(self, *texts, topic="plant/a", **options):
        for text in texts:
            self.assertLess(self.writer.publish(topic, text.encode(), 1, **options).code, 0x80)

    def flood(self, count, size):
        """Payloads begin with their number, from 0."""
        for number in range(count):
            self.writer.send(wire.publish("plant/a", str(number).encode().ljust(size), qos=1,
                                          packet_id=self.writer.take_id(), version=5))
            if number % 100 == 99:
                self.assertEqual({self.writer.expect(wire.PUBACK).code for _ in range(100)}, {0})

    def codes(self, *filters, **connect):
        return self.client(**connect).subscribe(*filters, qos=1).codes

    def test_recorded_messages_come_first_and_keep_their_topic(self):
        forged = [("quorate-position", "x"), ("unit", "C"), ("quorate-time", "y")]
        self.record("old", retain=True, props={"user_property": forged, "message_expiry": 600})
        self.addCleanup(self.writer.publish, "plant/a", b"", 1, True)
        reader = self.client()
        granted = reader.subscribe(ALL, qos=2, props={"subscription_identifier": 9})
        self.assertEqual(granted.codes, [1])
        self.writer.publish(ALL.replace("#", "a"), b"forged", 1)
        self.record("new", topic="plant/b")
        old, new = reader.messages(2)
        self.assertEqual([(each.topic, each.payload, each.qos, each.retain) for each in (old, new)],
                         [("plant/a", b"old", 1, False), ("plant/b", b"new", 1, False)])
        [stored, _] = self.read("h")
        self.assertEqual(old.props["user_property"],
                         [("unit", "C"), ("quorate-position", stored["position"]),
                          ("quorate-time", stored["time"])])
        self.assertEqual(old.props["subscription_identifier"], [9])
        self.assertIn(old.props["message_expiry"], range(500, 601))

    def test_each_start(self):
        self.record("1")
        wait_until(lambda: not self.read("h", "--since", "20ms"), "the first message is older")
        self.record("2")
        first, second = self.read("h")
        starts = {"-1h": "123", "latest": "3", first["position"]: "23", second["time"]: "23",
                  second["position"]: "3"}
        readers = {start: self.reader(f"$history/h/{start}/plant/+", version=4) for start in starts}
        self.record("3", "end")
        for start, expected in starts.items():
            self.assertEqual("".join(payloads(readers[start].until("end"))), expected, start)

    def test_qos_0_qos_2_and_wills_are_recorded(self):
        reader = self.reader(ALL, qos=0)
        device = self.client("device", will={"topic": "plant/w", "payload": b"will", "qos": 1},
                             **DURABLE)
        for qos in (0, 2):
            device.publish("plant/a", str(qos).encode(), qos)
            self.assertEqual(payloads([reader.message()]), [str(qos)])
        device.abort()
        will = reader.message()
        self.assertEqual((will.payload, will.qos), (b"will", 0))

    def test_a_topic_that_was_busy_before_its_history_has_its_sender(self):
        device = self.client("pump")
        device.publish("other/a", b"before", 1)
        self.put_history("later", "other/#")
        device.publish("other/a", b"after", 0)
        [stored] = wait_until(lambda: self.read("later"), "it is recorded")
        self.assertEqual(stored["client_id"], "pump")

    @unittest.skipUnless(shutil.which("mosquitto_sub"), "needs mosquitto_sub")
    def test_mosquitto_sub_reads_it(self):
        self.record("1", "2")
        for version in ("mqttv311", "mqttv5"):
            done = subprocess.run(
                ["mosquitto_sub", "-h", "127.0.0.1", "-p", str(self.nodes[0].ports["tcp"]), "-V",
                 version, "-q", "1", "-v", "-C", "2", "-t", "$history/h/-12h/plant/#"],
                capture_output=True, text=True, timeout=60, check=True)
            self.assertEqual(done.stdout, "plant/a 1\nplant/a 2\n")

    def test_each_filter_of_a_packet_has_its_own_code(self):
        self.record("1")
        cluster, shard, session, _ = self.read("h")[0]["position"].split("-")
        expected = {
            "live": 1, "$history/h/latest/#": 1, "$history/h/#": INVALID,
            "$history/h/12h/#": INVALID, f"$share/g/{ALL}": INVALID,
            f"$history/h/{cluster}-{shard}-{session}-2/#": FAILED,
            f"$history/h/{cluster}-{shard}-{int(session) + 1}-1/#": FAILED,
            f"$history/h/{'0' * 16}-{shard}-{session}-1/#": FAILED}
        self.assertEqual(self.codes(*expected), list(expected.values()))
        self.assertEqual(self.codes(ALL, "live", client_id="durable", **DURABLE), [FAILED, 1])
        self.assertEqual(self.codes("$history/h/#", version=4), [0x80])

    def test_subscriptions_are_limited_per_connection_and_per_node(self):
        filters = [f"$history/h/latest/plant/{number}" for number in range(5)]
        first = self.client("first")
        self.assertEqual(first.subscribe(*filters).codes, [0, 0, 0, 0, QUOTA])
        self.assertEqual(self.codes(*filters[:3]), [1, 1, QUOTA])
        self.await_subscriptions(6)
        self.assertEqual(
            self.nodes[0].metric("quorate_throttled_total", limit="history_readers"), 2)
        self.assertIn(filters[3], self.nodes[0].ctl("client", "show", "first")[1])
        self.assertEqual(first.unsubscribe(*filters[3:]).codes, [0, 0x11])
        self.assertEqual(self.codes(*filters[:2]), [1, QUOTA])
        self.client("first")
        self.await_subscriptions(3)

    def test_subscribing_again_keeps_the_place_unless_it_was_unsubscribed(self):
        self.record("1")
        reader = self.reader(ALL)
        self.assertEqual(payloads([reader.message()]), ["1"])
        self.assertEqual(reader.subscribe(ALL, qos=0).codes, [0])
        self.record("2")
        second = reader.message()
        self.assertEqual((second.payload, second.qos), (b"2", 0))
        reader.unsubscribe(ALL)
        reader.subscribe(ALL)
        self.assertEqual(payloads(reader.messages(2)), ["1", "2"])

    def test_what_a_client_cannot_take_or_excludes_is_skipped(self):
        self.record("x" * 500, "small")
        small = self.reader(ALL, props={"maximum_packet_size": 300})
        self.assertEqual(payloads([small.message()]), ["small"])
        self.writer.subscribe((ALL, 0x04))  # No Local
        self.client().publish("plant/b", b"other", 1)
        self.assertEqual(payloads([self.writer.message()]), ["other"])

    def test_filters_that_name_no_history_are_ordinary(self):
        early, durable = self.client(), self.client("keeps", **DURABLE)
        for client in (early, durable):
            self.assertEqual(client.subscribe("$history/later/latest/a", qos=2).codes, [2])
        broad = self.reader("$history/#")
        self.writer.publish("$history/later/latest/a", b"1", 1)
        self.assertEqual(payloads(each.message() for each in (early, durable, broad)), ["1"] * 3)
        self.put_history("later", "a")
        self.assertEqual(early.wait_closed().code, FAILED)
        self.writer.publish("$history/later/latest/a", b"2", 1)
        self.assertEqual(payloads(each.message() for each in (durable, broad)), ["2"] * 2)

    def test_readers_that_stall_lose_nothing_and_slow_no_publisher(self):
        readers = [self.reader(ALL, qos=0), self.reader(ALL, props={"receive_maximum": 20})]
        self.flood(1500, 10_000)
        for reader in readers:
            self.assertEqual([int(each.payload) for each in reader.messages(1500)],
                             list(range(1500)))

    def test_deletion_overtakes_a_stalled_reader(self):
        self.put_history("h", "plant/#", size="1MiB")
        self.record("first")
        reader = self.reader(ALL, **ONE_AT_A_TIME)
        first = reader.next_publish()
        self.flood(300, 10_000)
        reader.acknowledge(first)
        self.assertEqual(reader.wait_closed().code, QUOTA)
        self.assertEqual(self.codes(f"$history/h/{position_of(first)}/#"), [FAILED])
        self.assertGreater(number_of(position_of(self.reader(ALL).message())), 100)

    def test_a_purge_ends_only_the_readers_that_are_behind(self):
        self.record("1")
        behind, current = self.reader(ALL, **ONE_AT_A_TIME), self.reader(ALL)
        held = behind.next_publish()
        self.record("2")
        self.assertEqual(payloads(current.messages(2)), ["1", "2"])
        self.assertEqual(self.history_ctl("purge", "h", "--yes")[0], 0)
        behind.acknowledge(held)
        self.assertEqual(behind.wait_closed().code, QUOTA)
        self.record("3")
        self.assertEqual(payloads([current.message()]), ["3"])

    def test_removal_ends_its_readers_and_its_positions(self):
        self.record("1")
        reader = self.reader(ALL)
        position = position_of(reader.message())
        self.remove_all()
        self.assertEqual(reader.wait_closed().code, QUOTA)
        self.put_history("h", "plant/#")
        self.record("1", "2")
        self.assertEqual(self.codes(f"$history/h/{position}/#"), [FAILED])

    def test_only_readers_read_and_a_change_ends_the_others(self):
        node = self.nodes[0]
        for user, groups in (("ann", ""), ("bob", ":support"), ("eve", ":guests")):
            line = hashed(user, "secret").strip() + groups
            self.assertEqual(ctl(node, "user", "put", given=line)[0], 0)
        ann, bob, eve = ({"username": user, "password": b"secret"}
                         for user in ("ann", "bob", "eve"))
        self.put({"h": history("plant/#", readers={"users": ["ann"], "groups": ["support"]})})
        self.assertEqual(self.codes(ALL) + self.codes(ALL, **eve), [NOT_AUTHORIZED] * 2)
        stays, leaves = self.reader(ALL, **ann), self.reader(ALL, **bob)
        self.put({"h": history("plant/#", readers={"users": ["ann"]})})
        self.record("1")
        self.assertEqual((leaves.wait_closed().code, leaves.inbox), (NOT_AUTHORIZED, []))
        self.assertEqual(payloads([stays.message()]), ["1"])
        self.put({"h": history("plant/#", readers=None)})
        self.assertEqual(stays.wait_closed().code, NOT_AUTHORIZED)
        self.assertEqual(self.codes(ALL, **ann), [NOT_AUTHORIZED])

    def test_the_acl_judges_the_inner_filter_also_during_a_read(self):
        self.record("1")
        self.record("secret", topic="plant/secret")
        broad = self.reader(ALL, **ONE_AT_A_TIME)
        narrow = self.reader("$history/h/latest/plant/a")
        broad.next_publish()
        rules = "rules: [{deny: subscribe, topic: plant/secret}, {allow: all, topic: 'plant/#'}]"
        self.assertEqual(ctl(self.nodes[0], "acl", "put", "plant", given=rules)[0], 0)
        self.addCleanup(ctl, self.nodes[0], "acl", "remove", "plant", "--open", "--yes")
        self.assertEqual((broad.wait_closed().code, broad.inbox), (NOT_AUTHORIZED, []))
        self.assertEqual(self.codes(ALL, "$history/h/latest/plant/b"), [NOT_AUTHORIZED, 1])
        self.record("2")
        self.assertEqual(payloads([narrow.message()]), ["2"])

    def test_a_reader_resumes_after_a_crash(self):
        self.record("1", "2", "3")
        position = position_of(self.reader(ALL).message())
        self.nodes[0].restart_after_kill()
        resumed = self.reader(f"$history/h/{position}/plant/#")
        self.client().publish("plant/a", b"4", 1)
        self.assertEqual(payloads(resumed.messages(3)), ["2", "3", "4"])


class WithAuthHook(HistoryCase):
    @classmethod
    def setUpClass(cls):
        cls.store = UserStore().start()
        cls.addClassCleanup(cls.store.stop)
        cls.options = cls.store.options()
        super().setUpClass()

    def test_the_hook_judges_the_inner_filter_and_each_message(self):
        login = {"username": "bob", "password": b"right"}
        self.put_history("h", "plant/#")
        writer = self.client("writer", **login)
        for level in ("a", "no-1", "slow", "b", "end"):
            writer.publish(f"plant/{level}", level.encode(), 1)
        self.store.broken.add((READ, "plant/slow"))
        readers = [self.reader(ALL, qos, client_id=f"r{qos}", **login) for qos in (0, 1)]
        readers.append(self.reader("$history/h/prefixed/earliest/plant/#", client_id="p", **login))
        self.store.await_check(READ, "plant/slow")
        self.store.broken.clear()
        for reader in readers:
            self.assertEqual(payloads(reader.until("end")), ["a", "slow", "b"])
        self.assertEqual(self.store.checks("plant/#"), [SUBSCRIBE] * 3)
        self.assertEqual(writer.subscribe("$history/h/latest/plant/no-4").codes, [NOT_AUTHORIZED])
