#!/usr/bin/python3
"""What quoratectl shows and removes of sessions, queues, subscriptions and retained messages."""

import base64
import json
import unittest

from lib import mqtt_wire as wire
from lib.broker import Broker
from lib.case import quorate_only
from lib.ctl_case import NOT_FOUND, OK, PARTIAL, UNAVAILABLE, USAGE, CtlCase
from lib.users import ctl
from lib.wait import wait_until

TAKEN_OVER = 0x8E


class ShardCase(CtlCase):
    def away(self, topic, name=None):
        name = name or self.new_id()
        client = self.durable(self.nodes[1], name)
        client.subscribe(topic, qos=2)
        self.leave(client, name)
        return name

    def leave(self, client, name):
        client.disconnect()
        wait_until(lambda: self.asked("session", "show", name)["node"] == 0, f"{name} is away")


class Running(ShardCase):
    def listed(self, field, *arguments):
        """A list, which is the same when each of its pages is asked of another node."""
        whole, paged, after = self.asked(*arguments)[field], [], ()
        for turn in range(len(whole) + 1):
            page = self.asked(*arguments, "--limit", "2", *after, node=turn % 3)
            self.assertLessEqual(len(page[field]), 2)
            paged += page[field]
            if not page["next"]:
                break
            after = ("--after", page["next"])
        self.assertEqual(*([{**each, "seconds_left": 0} for each in one] for one in (paged, whole)))
        table = self.nodes[0].ctl(*arguments)[1]
        self.assertEqual(len(table.splitlines()), len(whole) + 1, table)
        return whole

    def test_sessions_are_listed_once_whether_connected_or_not(self):
        base = self.new_id()
        away = [self.away(self.topic(str(at)), f"{base}-{at}") for at in range(6)]
        self.client(self.nodes[2], f"{base}-live").publish(self.topic("3"), "m", 1)
        only = ("--client", f"{base}-*")
        self.assertCountEqual(
            [(each["client_id"], each["node"], each["durable"])
             for each in self.listed("sessions", "session", "list", *only)],
            [(name, 0, True) for name in away] + [(f"{base}-live", 3, False)])
        self.assertEqual(len(self.asked("session", "list", "--away", *only)["sessions"]), 6)
        self.assertEqual(self.asked("session", "list", "--user", "alice")["sessions"], [])
        self.assertEqual([(each["client_id"], each["queued"]) for each in
                          self.listed("sessions", "queue", "list", *only)], [(away[3], 1)])
        self.assertIn(self.asked("session", "show", away[0])["seconds_left"], range(3000, 3601))
        self.assertEqual(self.asked("queue", "show", f"{base}-live")["messages"], [])

    def test_a_deleted_session_loses_its_connection_and_its_will_is_published(self):
        name, watcher = self.new_id(), self.client(self.nodes[2])
        watcher.subscribe(self.topic("will"), qos=1)
        client = self.durable(self.nodes[1], name,
                              will={"topic": self.topic("will"), "payload": b"gone", "qos": 1})
        self.assertEqual(self.code("session", "delete", name), USAGE)
        self.assertTrue(self.asked("session", "delete", name, "--dry-run")["dry_run"])
        self.assertTrue(self.asked("session", "show", name)["will"])
        self.asked("session", "delete", name, "--yes")
        self.assertEqual(self.code("session", "show", name, node=2), NOT_FOUND)
        self.assertEqual(client.wait_closed().code, TAKEN_OVER)
        self.assertEqual(watcher.message().payload, b"gone")
        self.assertFalse(self.durable(self.nodes[2], name).connack.session_present)
        self.audited("session delete (dry run)", name)
        self.audited("session delete", name)

    def test_a_purge_never_takes_qos_2_that_may_have_been_sent(self):
        name, topic, writer = self.new_id(), self.topic(), self.client(self.nodes[2])
        reader = self.durable(self.nodes[1], name, props={"receive_maximum": 2})
        reader.subscribe(topic, qos=2)
        for number, qos in enumerate((1, 2, 1, 2, 2)):
            writer.publish(topic, str(number), qos)
            wait_until(lambda n=number: self.asked("session", "show", name)["queued"] == n + 1,
                       "it is queued")
        begun = [reader.next_publish(), reader.next_publish()][1]
        self.assertEqual([each["state"] for each in self.listed("messages", "queue", "show", name)],
                         ["sent"] * 2 + ["waiting"] * 3)
        for how in ("--dry-run", "--yes"):
            self.assertEqual(self.asked("queue", "purge", name, how),
                             {"removed": 3, "kept": 2, "dry_run": how == "--dry-run"})
        line = self.audited("queue purge", name)
        self.assertEqual((line["before"], line["after"]), ("5 messages", "2 messages"))
        self.leave(reader, name)
        self.assertEqual(self.asked("queue", "purge", name, "--yes", node=2),
                         {"removed": 1, "kept": 1, "dry_run": False})
        writer.publish(topic, "later", 1)
        again = self.durable(self.nodes[0], name).messages(2)
        self.assertEqual(self.payloads(again), ["1", "later"])
        self.assertEqual((again[0].packet_id, again[0].dup), (begun.packet_id, True))

    def test_a_connected_client_goes_on_behind_what_was_purged(self):
        name, topic, writer = self.new_id(), self.topic(), self.client(self.nodes[2])
        reader = self.durable(self.nodes[1], name, props={"receive_maximum": 1})
        reader.subscribe(topic, qos=1)
        for number in range(5):
            writer.publish(topic, str(number), 1)
        self.assertEqual(self.asked("queue", "purge", name, "--yes")["removed"], 4)
        writer.publish(topic, "later", 1)
        self.assertEqual(self.payloads(reader.messages(2)), ["0", "later"])

    def test_subscriptions_are_those_of_shards_and_of_loops(self):
        base, topic = self.new_id(), self.topic()
        matching = [topic, self.topic("+"), f"$share/g/{self.topic('#')}"]
        filters = matching + [self.topic("other"), self.topic("t/deeper")]
        self.durable(self.nodes[0], f"{base}-1").subscribe(*filters, qos=1)
        for node in self.nodes[1:]:
            self.client(node, f"{base}-{node.number}").subscribe(*filters, qos=1)
        for verb, wanted in ((("list", "--client", f"{base}-*"), filters),
                             (("match", topic), matching)):
            self.assertCountEqual(
                self.listed("subscriptions", "subscription", *verb),
                [{"client_id": f"{base}-{node}", "filter": each, "qos": 1, "node": node,
                  "durable": node == 1} for node in (1, 2, 3) for each in wanted])

    def test_retained_messages_are_listed_read_and_deleted(self):
        writer, topics = self.client(self.nodes[1]), [self.topic(f"r/{at}") for at in range(7)]
        for topic in topics:
            writer.publish(topic, b"\x00\xff" + topic.encode(), 1, retain=True)
        writer.publish(self.topic(), "two\nlines", 1, retain=True)
        listed = self.listed("retained", "retained", "list", "--topic", self.topic("r/+"))
        self.assertCountEqual([each["topic"] for each in listed], topics)
        self.assertEqual(self.nodes[2].ctl("retained", "get", self.topic(), "--raw"),
                         (OK, "two\nlines", ""))
        self.asked("retained", "delete", topics[0], "--dry-run")
        self.assertEqual(base64.b64decode(self.asked("retained", "get", topics[0])["payload"]),
                         b"\x00\xff" + topics[0].encode())
        self.asked("retained", "delete", topics[0], "--yes")
        self.assertEqual(self.code("retained", "get", topics[0], node=1), NOT_FOUND)
        writer.subscribe(self.topic("r/+"), qos=1)
        self.assertCountEqual([each.topic for each in writer.messages(6)], topics[1:])
        writer.silence()
        self.audited("retained get", topics[0])
        self.audited("retained delete", topics[0])

    def test_what_is_not_there_or_makes_no_sense_has_its_exit_code(self):
        for verb in ("session delete", "queue purge", "retained delete"):
            self.assertEqual(self.code(*verb.split(), "absent", "--yes"), NOT_FOUND, verb)
        for words in ("retained delete a# --yes", "retained list --topic a/#/b",
                      "subscription match +", "session list --after shard-9:",
                      "session list --after shard-0:7", "session list --after shard-0:78"):
            self.assertEqual(self.code(*words.split()), USAGE, words)


class Failing(ShardCase):
    own = True

    def test_what_a_leader_has_counted_stays_with_its_node_when_it_hands_over(self):
        def of_nodes(metric, **labels):
            return [node.metric(metric, **labels) for node in self.nodes]

        name = self.away(self.topic())
        writer = self.client(self.nodes[0])
        writer.publish(self.topic(), "m", 1)
        self.asked("queue", "purge", name, "--yes")
        for _ in range(2):
            writer.publish(self.topic(), "shows who leads", 1)
        wait_until(lambda: 2 in of_nodes("quorate_queued_messages"), "the leader reports")
        counted = of_nodes("quorate_publish_dropped_total", reason="purged")
        self.assertEqual(sorted(counted), [0, 0, 1])
        to = (counted.index(1) + 1) % 3
        shard = f"shard-{self.asked('session', 'show', name)['shard']}"
        self.asked("raft", "transfer-leader", shard, f"n{to + 1}")
        wait_until(lambda: of_nodes("quorate_queued_messages")[to] == 2, "the next one reports")
        self.assertEqual(of_nodes("quorate_publish_dropped_total", reason="purged"), counted)

    def test_what_was_removed_stays_so_without_its_leader_and_nothing_is_said_without_quorum(self):
        name = self.away(self.topic())
        self.client(self.nodes[0]).publish(self.topic(), "m", 1)
        self.assertEqual(self.asked("queue", "purge", name, "--yes")["removed"], 1)
        shard = f"shard-{self.asked('session', 'show', name)['shard']}"
        leader = wait_until(lambda: next(each["leader"] for each in self.asked("raft", "groups")
                                         ["groups"] if each["name"] == shard), "it is led")
        self.nodes[leader - 1].kill()
        last = leader % 3
        wait_until(lambda: self.code("session", "show", name, node=last) == OK, "it is led", 60)
        self.assertEqual(self.asked("session", "show", name, node=last)["queued"], 0)
        self.nodes[(last + 1) % 3].kill()
        code, out, err = self.nodes[last].ctl("--timeout", "60", "-o", "name", "session", "list")
        self.assertEqual((code, out, len(err.splitlines())), (PARTIAL, "", 1), err)
        self.assertRegex(err, r"the result is incomplete: no answer from .*shard-\d")
        code, out, err = self.nodes[last].ctl("--timeout", "60", "-o", "json", "session", "list")
        self.assertEqual(code, PARTIAL, err)
        self.assertLessEqual({f"shard-{number}" for number in range(4)},
                             {each["part"] for each in json.loads(out)["missing"]})
        self.assertEqual(self.code("--timeout", "1", "session", "delete", name, "--yes", node=last),
                         UNAVAILABLE)


@quorate_only
class Many(unittest.TestCase):
    def test_more_than_a_page_is_listed_and_more_than_a_step_is_purged_and_counted(self):
        broker = Broker({"cluster.shards": 1}).start()
        self.addCleanup(broker.stop)

        def names(*verb):
            return ctl(broker, "--timeout", "60", "-o", "name", *verb)[1].split()

        clients = [broker.client() for _ in range(600)]
        for at, client in enumerate(clients):
            self.addCleanup(client.close)
            client.send(wire.connect(f"c{at}", props={"session_expiry": 600 * (at % 2)}))
        for at, client in enumerate(clients):
            client.expect(wire.CONNACK)
            client.subscribe("t/#" if at == 1 else "other", qos=1)
        for noun in ("session", "subscription"):
            self.assertCountEqual(names(noun, "list"), [f"c{at}" for at in range(600)])
        clients[1].disconnect()
        wait_until(lambda: names("session", "list", "--away") == ["c1"], "it is away")
        for first in range(0, 5000, 100):
            for at in range(first, first + 100):
                clients[0].send(wire.publish(f"t/{at}", b"m", qos=1, packet_id=at + 1,
                                             retain=True))
            for _ in range(100):
                self.assertEqual(clients[0].expect(wire.PUBACK).code, 0)
        self.assertCountEqual(names("retained", "list"), [f"t/{at}" for at in range(5000)])
        self.assertEqual(names("queue", "show", "c1"), [str(at + 1) for at in range(5000)])
        purged = json.loads(ctl(broker, "-o", "json", "queue", "purge", "c1", "--yes")[1])
        self.assertEqual((purged["removed"], purged["kept"]), (5000, 0))
        wait_until(lambda: broker.metric("quorate_publish_dropped_total", reason="purged") == 5000,
                   "they are counted")
        self.assertEqual(ctl(broker, "retained", "delete", "t/7", "--yes")[0], OK)
        self.assertEqual(ctl(broker, "session", "delete", "c3", "--yes")[0], OK)
        broker.restart_after_kill()
        self.assertEqual(names("queue", "list"), [])
        self.assertEqual(ctl(broker, "retained", "get", "t/7")[0], NOT_FOUND)
        self.assertEqual(ctl(broker, "session", "show", "c3")[0], NOT_FOUND)


if __name__ == "__main__":
    unittest.main()
