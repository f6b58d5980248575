"""A backup from the disk of a stopped node, and what a cluster that begins with it has."""

import collections
import concurrent.futures
import datetime
import os
import pathlib
import shutil
import subprocess
import tempfile
import time
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.load import ROOM
from lib.nodes import CTL, MOVE_DEADLINE, Nodes
from lib.recovery import (assert_queued, durable, fingerprint, kill_when_marked, newest_wal,
                          offline_ctl, queue_messages)
from lib.users import ctl, hashed
from lib.wait import wait_until
from lib.workload.driver import Workload
from lib.workload.site import Site
from lib.workload.specs import UNPACED, Source

OK, USAGE, NOT_FOUND, CONFLICT, PARTIAL = 0, 2, 3, 6, 7
NOT_AUTHORIZED = 0x87
PAGE = "docs/disaster-recovery.md"
RULES = "rules: [{deny: publish, topic: forbidden}, {allow: all}]\n"


@quorate_only
class SalvageCase(unittest.TestCase):
    def nodes(self, count, options):
        nodes = Nodes(count, options)
        self.addCleanup(nodes.stop)
        return nodes

    def broker(self, options):
        broker = Broker(options)
        self.addCleanup(broker.stop)
        return broker

    def salvage(self, broker, status, *more):
        """The report, and the complaints."""
        folder = tempfile.mkdtemp(dir=broker.home)
        before = fingerprint(broker.data_dir)
        code, report, said = offline_ctl(broker, "backup", "salvage", "--to", folder, *more)
        self.assertEqual(code, status, said)
        self.assertEqual(len(os.listdir(folder)), status in (OK, PARTIAL))
        if status != CONFLICT:
            self.assertEqual(fingerprint(broker.data_dir), before)
        return report, said

    def restore(self, broker, report):
        code, _, said = offline_ctl(broker, "backup", "restore", report["file"])
        self.assertEqual(code, OK, said)
        return broker


class ThreeNodes(SalvageCase):
    options = {**ROOM, "mqtt.max_outbox_messages": 100000, "auth.cluster_users": True,
               "auth.allow_anonymous": True, "limits.auth_failure_rate": "off"}

    def fill(self, node):
        self.assertEqual(ctl(node, "user", "put", given=hashed("alice", "secret"))[0], OK)
        self.assertEqual(ctl(node, "acl", "put", "plant", given=RULES)[0], OK)
        for client_id, topic_filter in (("keeper", "load/#"), ("worker", "$share/g/jobs/#")):
            client = durable(self, node, client_id)
            client.subscribe(topic_filter, qos=2)
            client.disconnect()
        writer = durable(self, node, "writer")
        for number in range(20):
            writer.publish(f"kept/{number}", b"value", qos=1, retain=True)
            writer.publish("jobs/1", f"job {number}".encode(), qos=1)
        writer.disconnect()

    def assert_filled(self, node):
        alice = durable(self, node, "alice", username="alice", password=b"secret")
        self.assertEqual(alice.publish("forbidden", b"x", qos=1).code, NOT_AUTHORIZED)
        with node.client() as other:
            self.assertNotEqual(other.connect("x", username="alice", password=b"wrong").code, 0)
        alice.subscribe("kept/#", qos=1)
        self.assertEqual({each.topic for each in alice.messages(20)},
                         {f"kept/{number}" for number in range(20)})
        alice.publish("jobs/1", b"job 20", qos=2)
        assert_queued(self, node, "worker", [f"job {number}".encode() for number in range(21)])

    def load(self, nodes):
        load = self.enterContext(Workload(Site(nodes)))
        load.publish(*(Source(f"p{n}", "load", qos=2 - n % 2, window=10, node=n, first_topic=n,
                              rate=UNPACED) for n in range(1, len(nodes) + 1)))
        return load

    def assert_errors_point_to_the_page(self, node):
        wait_until(lambda: PAGE in node.ctl("cluster", "health")[1], "health points to the page")
        commands = [("backup", "create", "--to", node.home), ("retained", "get", "kept/1"),
                    ("queue", "peek", "keeper"), ("node", "remove", "n2", "--force", "--yes"),
                    ("node", "forget", "n2", "--yes")]
        with concurrent.futures.ThreadPoolExecutor(len(commands)) as pool:
            for command, answer in zip(commands, pool.map(lambda each: node.ctl(*each), commands)):
                with self.subTest(command):
                    self.assertIn(PAGE, answer[2])

    def test_two_disks_are_destroyed_under_load_and_the_third_brings_everything_back(self):
        old = self.nodes(3, self.options).start()
        survivor, second, third = old
        self.fill(second)
        load = self.load([survivor, second])
        load.await_progress(101)
        # From here on every commit needs the survivor, so it has all that was acknowledged.
        third.kill()
        load.await_progress(201)
        second.kill()
        for node in second, third:
            shutil.rmtree(node.data_dir)
        self.assert_errors_point_to_the_page(survivor)
        self.assertIn("stop the node", self.salvage(survivor, CONFLICT)[1])
        survivor.kill()
        report, said = self.salvage(survivor, OK)
        self.assertEqual((report["missing"], report["incomplete"]), ([], []))
        self.assertEqual([report[key] for key in ("users", "acl_lists", "retained_messages")],
                         [1, 1, 20])
        self.assertRegex(said, "(?s)may be lost.*may be repeated")

        new = self.nodes(3, self.options)
        self.restore(new[0], report)
        new.start()
        for command in (("cluster", "wait", "--for", "settled"), ("check", "replicas", "--wait")):
            self.assertEqual(new[0].ctl(*command, "--timeout", "60")[0], OK)
        new[0].kill()  # the others have all of it by now
        new.await_ready(new.others(new[0]))
        self.assert_filled(new[1])
        answered = {message.number for message in list(load.publishers[1].acknowledged)}
        load.site.nodes = [new[2]]  # they resume their sessions, and go on
        load.await_progress(21)
        load.settle()
        keeper = durable(self, new[1], "keeper")
        found = {publisher.client_id: [] for publisher in load.publishers}
        owed = {message for each in load.publishers for message in each.acknowledged}
        while owed:
            packet = keeper.message()
            owed.discard(message := load.history.identify(packet.topic, packet.payload))
            found[message.source].append(message.number)
        # A restore frees packet IDs, so the window that had no PUBREC may come twice (G2).
        times = collections.Counter(found["p2"])
        self.assertEqual(list(times), sorted(times), "QoS 2 out of order")
        self.assertEqual({times[number] for number in answered}, {1})
        self.assertLessEqual(times.total() - len(times), 10)

    def test_a_disk_that_fell_behind_gives_what_it_had_and_another_disk_the_rest(self):
        old = self.nodes(3, {"cluster.shards": 4}).start()
        behind, ahead, _ = old
        early = queue_messages(self, ahead, "early", 10)
        old.await_replicated()
        behind.freeze()
        late = queue_messages(self, ahead, "late", 10)
        for node in old:
            node.kill()
        report, _ = self.salvage(behind, OK)
        one = self.restore(self.broker({"cluster.shards": 4}), report).start()
        self.assertFalse(durable(self, one, "late").connack.session_present)
        assert_queued(self, one, "early", early)
        report, _ = self.salvage(behind, OK, "--also", ahead.data_dir)
        both = self.restore(self.broker({"cluster.shards": 4}), report).start()
        assert_queued(self, both, "late", late)
        one.kill()
        self.assertIn("belongs to cluster", self.salvage(behind, USAGE, "--also", one.data_dir)[1])

    def test_a_start_without_a_majority_keeps_the_shards_that_its_log_has_lost(self):
        nodes = self.nodes(3, {"cluster.shards": 8}).start()
        first, second, third = nodes
        queued = {name: queue_messages(self, first, name, 2) for name in "abcdefghijkl"}

        def settle():
            nodes.await_ready()
            for command in (("cluster", "wait", "--for", "settled"),
                            ("check", "replicas", "--wait")):
                self.assertEqual(first.ctl(*command, "--timeout", "60")[0], OK)
        fourth = nodes.add()
        settle()
        # The shards that it gets after this restart are named only in its newest log file.
        self.assertEqual(fourth.terminate(), 0)
        fourth.launch()
        settle()
        self.assertEqual(first.ctl("node", "remove", "n3", "--wait", "--yes")[0], OK)
        nodes.drop(third)
        # A stop would flush the log too.
        self.assertEqual(fourth.ctl("raft", "snapshot")[0], OK)
        kill_when_marked(fourth)
        first.kill()
        second.kill()
        newest_wal(fourth).write_bytes(b"")
        fourth.launch()
        wait_until(lambda: "a leader of the meta group" in fourth.readiness()[1], "it waits")
        self.assertEqual(fourth.terminate(), 0)
        report, _ = self.salvage(fourth, PARTIAL)
        self.assertEqual((report["missing"], report["queued_messages"]), ([], 2 * len(queued)))

        nodes.start()
        settle()
        first.kill()  # so that the rebuilt replicas are needed
        nodes.await_ready([second, fourth])
        for name, payloads in queued.items():
            assert_queued(self, fourth, name, payloads)


class FiveNodes(SalvageCase):
    options = {"cluster.shards": 16, "node.loops": 1, "node.workers": 1}
    names = [f"device{number}" for number in range(24)]

    def publish_to_all(self, node, text):
        """At QoS 2 from durable sessions of many shards, so that outboxes and filters count."""
        for name in self.names:
            writer = durable(self, node, f"writer-{name}")
            for topic in f"to/{name}", f"all/{name}/x", "jobs/1":
                self.assertLess(writer.publish(topic, f"{text} {topic}".encode(), qos=2).code, 0x80)
            writer.disconnect()

    def test_missing_shards_are_named_and_the_others_work_as_before(self):
        old = self.nodes(5, self.options).start()
        for name in self.names:
            client = durable(self, old[0], name)
            client.subscribe(f"to/{name}", f"all/{name}/#", qos=2)
            client.disconnect()
            member = durable(self, old[0], f"member-{name}")
            member.subscribe("$share/g/jobs/#", qos=2)
            member.disconnect()
        self.publish_to_all(old[1], "old")
        wait_until(lambda: sum(node.metric("quorate_queued_messages") for node in old) >=
                   2 * len(self.names), "the outboxes have delivered everything")
        old.await_replicated()
        for node in old:
            node.kill()
        report, said = self.salvage(old[0], PARTIAL)
        missing = {each["group"] for each in report["missing"]}
        self.assertTrue(0 < len(missing) < 16, missing)
        for shard in missing:
            self.assertIn(shard, said)
        also = [word for node in old.nodes[1:3] for word in ("--also", node.data_dir)]
        self.assertEqual(self.salvage(old[0], OK, *also)[0]["sessions"], 3 * len(self.names))

        new = self.restore(self.broker(self.options), report).start()
        self.publish_to_all(new, "new")
        present = 0
        for name in self.names:
            client = durable(self, new, name)
            if client.connack.session_present:
                present += 1
                self.assertCountEqual(
                    [each.payload.decode() for each in client.messages(4)],
                    [f"{text} {topic}" for text in ("old", "new")
                     for topic in (f"to/{name}", f"all/{name}/x")])
        self.assertTrue(0 < present < len(self.names), present)
        # Members that were in missing shards take no job, and the others need not subscribe again.
        members = [durable(self, new, f"member-{name}") for name in self.names]
        jobs = []

        def take_jobs():
            for member in members:
                member.ping()
                while member.inbox:
                    jobs.append(member.message().payload)
            return jobs.count(b"new jobs/1") == len(self.names)
        wait_until(take_jobs, lambda: f"all new jobs arrive: {jobs}", MOVE_DEADLINE)


class Standalone(SalvageCase):
    options = {"cluster.shards": 2, "node.loops": 1, "node.workers": 1}

    def test_a_killed_node_gives_the_tail_of_its_log_also_through_a_pipe(self):
        old = self.broker(self.options)
        self.salvage(old, NOT_FOUND)
        flushed = queue_messages(self, old.start(), "flushed", 10)
        self.assertEqual(old.terminate(), 0)
        began = time.time()
        logged = queue_messages(self, old.start(), "logged", 10)
        old.kill()
        for file in pathlib.Path(old.data_dir).rglob("*"):
            os.utime(file, (0, 0))  # as unreliable as after a copy
        changed = datetime.datetime.fromisoformat(self.salvage(old, OK)[0]["last_change"])
        self.assertTrue(began - 1 <= changed.timestamp() <= time.time(), changed)
        path = os.path.join(old.home, "piped")
        with open(path, "wb") as out:
            done = subprocess.run([CTL, "backup", "salvage", "--to", "-", *old.command()[1:]],
                                  stdout=out, stderr=subprocess.PIPE, timeout=60, check=False)
        self.assertEqual(done.returncode, OK, done.stderr)
        self.assertIn(b"20 queued messages", done.stderr)
        new = self.restore(self.broker(self.options), {"file": path}).start()
        assert_queued(self, new, "flushed", flushed)
        assert_queued(self, new, "logged", logged)

    def test_a_directory_that_no_start_accepts_gives_what_is_readable(self):
        def flip(path, at):
            content = bytearray(path.read_bytes())
            content[at] ^= 0x40
            path.write_bytes(content)

        old = self.broker(self.options)
        payloads = queue_messages(self, old.start(), "keeper", 10)
        self.assertEqual(old.terminate(), 0)
        queue_messages(self, old.start(), "in-the-wal", 1)
        old.kill()
        data = pathlib.Path(old.data_dir)
        shutil.copytree(data, f"{data}.whole")
        for name, damage, status in (
                ("no log", lambda: shutil.rmtree(data / "log"), PARTIAL),
                ("bad log", lambda: flip(newest_wal(old), 20), PARTIAL),
                ("no WAL", lambda: newest_wal(old).unlink(), PARTIAL),
                ("empty CURRENT", lambda: (data / "log/CURRENT").write_bytes(b""), OK),
                ("no table", lambda: max(data.glob("state/*.sst")).unlink(), OK),
                ("no table of the log", lambda: max(data.glob("log/*.sst")).unlink(), PARTIAL),
                ("bad marks", lambda: flip(data / "DURABLE", 8), OK),
                ("no state", lambda: shutil.rmtree(data / "state"), OK),
                ("bad table", lambda: flip(max(data.glob("state/*.sst")), 100), OK)):
            with self.subTest(name):
                shutil.rmtree(data)
                shutil.copytree(f"{data}.whole", data)
                damage()
                report, _ = self.salvage(old, status)
                self.assertEqual(report["missing"], [])
                new = self.restore(self.broker(self.options), report).start()
                assert_queued(self, new, "keeper", payloads)
                new.kill()

    def test_a_restore_leaves_a_directory_with_data_as_it_is(self):
        old = self.broker(self.options).start()
        self.assertEqual(old.terminate(), 0)
        report, _ = self.salvage(old, OK)
        for lost in None, "log":
            if lost:
                shutil.rmtree(os.path.join(old.data_dir, lost))
            before = fingerprint(old.data_dir)
            self.assertEqual(offline_ctl(old, "backup", "restore", report["file"])[0], CONFLICT)
            self.assertEqual(fingerprint(old.data_dir), before)


if __name__ == "__main__":
    unittest.main()
