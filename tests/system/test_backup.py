#!/usr/bin/python3
"""A backup of a running broker or cluster, and what a new one that begins with it has."""

import glob
import os
import resource
import shutil
import signal
import subprocess
import tempfile
import unittest

from lib import mqtt_wire as wire
from lib.broker import Broker
from lib.case import quorate_only
from lib.load import ROOM
from lib.nodes import CTL, Nodes, without_progress
from lib.users import ctl, hashed
from lib.wait import wait_until
from lib.workload.driver import Workload
from lib.workload.site import Site
from lib.workload.specs import UNPACED, Source

OK, FAILURE, USAGE, CONFLICT = 0, 1, 2, 6
DIRECTORY_UNUSABLE = 3
OPTIONS = {"cluster.shards": 4, "node.loops": 2, "node.workers": 2}


def restore(broker, backup, file_bytes_max=resource.RLIM_INFINITY):
    """`quorate --restore`: (exit code, complaint). A longer file ends the process."""
    def limit():
        resource.setrlimit(resource.RLIMIT_FSIZE, (file_bytes_max, resource.RLIM_INFINITY))
    done = subprocess.run([*broker.command(), "--restore", backup], cwd=broker.home, text=True,
                          capture_output=True, timeout=120, check=False, preexec_fn=limit)
    return done.returncode, done.stderr


@quorate_only
class BackupCase(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="quorate-backup-")
        self.addCleanup(shutil.rmtree, self.folder)

    def backup(self, broker):
        code, _, complaint = ctl(broker, "backup", "create", "--to", self.folder)
        self.assertEqual((code, without_progress(complaint)), (OK, ""))
        [path] = glob.glob(self.folder + "/*")
        self.assertEqual(ctl(broker, "backup", "verify", path)[0], OK)
        return path

    def durable(self, broker, client_id, **options):
        client = broker.client()
        self.addCleanup(client.close)
        client.connect(client_id, clean=False, props={"session_expiry": 3600}, **options)
        self.assertEqual(client.connack.code, 0, client.connack)
        return client


class Alone(BackupCase):
    def broker(self, **options):
        broker = Broker({**OPTIONS, **options})
        self.addCleanup(broker.stop)
        return broker

    def test_sessions_messages_retained_messages_and_users_come_back(self):
        users = {"auth.cluster_users": True, "limits.auth_failure_rate": "off"}
        alice = {"username": "alice", "password": b"secret"}
        first = self.broker(**users).start()
        self.assertEqual(ctl(first, "user", "put", given=hashed("alice", "secret"))[0], OK)
        wait_until(lambda: first.client().connect("probe", **alice).code == 0, "alice is known")

        away = self.durable(first, "away", **alice)
        away.subscribe("q/#", qos=2)
        away.disconnect()
        busy = self.durable(first, "busy", **alice)
        busy.subscribe("q/exact", qos=2)
        publisher = self.durable(first, "publisher", **alice)
        publisher.publish("q/exact", b"once", qos=2)
        publisher.publish("q/other", b"at least once", qos=1)
        publisher.publish("kept", b"value", qos=1, retain=True)
        self.assertEqual(busy.next_publish().payload, b"once")  # and is not acknowledged
        path = self.backup(first)
        publisher.publish("q/exact", b"too late", qos=1)
        first.kill()

        second = self.broker(**users)
        self.assertEqual(restore(second, path), (OK, ""))
        code, complaint = restore(second, path)
        self.assertEqual(code, DIRECTORY_UNUSABLE)
        self.assertIn("already contains data", complaint)
        second.start()
        away = self.durable(second, "away", **alice)
        self.assertTrue(away.connack.session_present)
        self.assertEqual([each.payload for each in away.messages(2)], [b"once", b"at least once"])
        away.silence()
        busy = self.durable(second, "busy", **alice)
        self.assertEqual(busy.message().payload, b"once")
        reader = self.durable(second, "reader", **alice)
        reader.subscribe("kept", qos=1)
        self.assertEqual(reader.message().payload, b"value")
        reader.publish("q/exact", b"new", qos=2)
        self.assertEqual([away.message().payload, busy.message().payload], [b"new", b"new"])
        second.restart_after_kill()
        self.assertTrue(self.durable(second, "away", **alice).connack.session_present)

    def test_a_packet_id_that_was_released_after_the_backup_carries_a_new_message(self):
        first = self.broker().start()
        publisher = self.durable(first, "publisher")
        publisher.send(wire.publish("old", b"old", qos=2, packet_id=1))
        publisher.expect_for(wire.PUBREC, 1)
        path = self.backup(first)
        publisher.release(1)
        second = self.broker()
        self.assertEqual(restore(second, path), (OK, ""))
        reader = self.durable(second.start(), "reader")
        reader.subscribe("new", qos=2)
        self.durable(second, "publisher").send(wire.publish("new", b"new", qos=2, packet_id=1))
        self.assertEqual(reader.message().payload, b"new")

    def test_a_backup_that_cannot_be_used_changes_nothing(self):
        first = self.broker().start()
        path = self.backup(first)
        with open(path, "rb") as whole:
            content = whole.read()
        for name, damaged in (("bit", content[:900] + bytes([content[900] ^ 1]) + content[901:]),
                              ("cut", content[:-1]), ("other", b"x" * 100), ("empty", b"")):
            with self.subTest(damage=name):
                bad = os.path.join(self.folder, name)
                with open(bad, "wb") as out:
                    out.write(damaged)
                self.assertEqual(ctl(first, "backup", "verify", bad)[0], FAILURE)
                second = self.broker()
                self.assertEqual(restore(second, bad)[0], FAILURE)
                self.assertFalse(os.path.exists(second.data_dir))
        second = self.broker(**{"cluster.shards": 5})
        code, complaint = restore(second, path)
        self.assertEqual(code, USAGE)
        self.assertIn("cluster.shards 4", complaint)
        self.assertFalse(os.path.exists(second.data_dir))

    def test_after_an_interrupted_restore_nothing_starts_but_another_one(self):
        first = self.broker().start()
        publisher = self.durable(first, "publisher")
        for number in range(20):
            publisher.publish(f"kept/{number}", os.urandom(100_000), qos=1, retain=True)
        path = self.backup(first)
        second = self.broker()
        self.assertEqual(restore(second, path, file_bytes_max=1_000_000)[0], -signal.SIGXFSZ)
        started = subprocess.run(second.command(), cwd=second.home, text=True, timeout=60,
                                 capture_output=True, check=False)
        self.assertEqual(started.returncode, DIRECTORY_UNUSABLE)
        self.assertIn("quorate --restore FILE", started.stderr)
        self.assertEqual(restore(second, path), (OK, ""))
        second.start()
        reader = self.durable(second, "reader")
        reader.subscribe("kept/#", qos=1)
        self.assertEqual(len(reader.messages(20)), 20)

    def test_quoratectl_restores_with_exit_codes_of_its_own(self):
        first, second = self.broker().start(), self.broker()
        self.durable(first, "kept").disconnect()
        self.assertEqual(ctl(first, "client", "ban", "mallory")[0], OK)
        path = self.backup(first)

        def code(*more):
            return ctl(second, "backup", "restore", *second.command()[1:], *more)[0]

        self.assertEqual(code(path, "--dry-run"), OK)
        for flags in ["--dry-run"], []:
            self.assertEqual(code(path, "--set", "cluster.shards=5", *flags), USAGE)
            self.assertEqual(code(path, "--set", "cluster.feature_level=17", *flags), USAGE)
            self.assertEqual(code(__file__, *flags), FAILURE)
        self.assertFalse(os.path.exists(second.data_dir))
        self.assertEqual(code(path), OK)
        self.assertEqual([code(path, "--dry-run"), code(path)], [CONFLICT] * 2)
        self.assertTrue(self.durable(second.start(), "kept").connack.session_present)
        self.assertEqual(code(path, "--dry-run"), CONFLICT)
        self.assertEqual(ctl(second, "-o", "name", "client", "bans")[1], "mallory\n")

    def test_a_backup_goes_through_a_pipe(self):
        first = self.broker().start()
        done = subprocess.run(
            f'"$CTL" --server 127.0.0.1:{first.admin_port} backup create --to - '
            '| "$CTL" backup verify -', shell=True, capture_output=True, text=True, timeout=60,
            check=False, env={**os.environ, "CTL": CTL})
        self.assertEqual((done.returncode, without_progress(done.stderr)), (OK, ""))
        self.assertIn("4 shards", done.stdout)
        self.assertEqual(ctl(first, "backup", "create", "--to", "/no/such/folder")[0], USAGE)


class Several(BackupCase):
    """Of three nodes under load, restored to one, which two others join."""

    options = {**ROOM, "mqtt.max_outbox_messages": 100000}

    def test_what_was_acknowledged_before_a_backup_began_is_in_it_once_and_in_order(self):
        old = Nodes(3, self.options)
        self.addCleanup(old.stop)
        old.start()
        keeper = self.durable(old[0], "keeper")
        keeper.subscribe("load/#", qos=2)
        keeper.disconnect()
        with Workload(Site(old)) as load:
            publishers = load.publish(*(
                Source(f"p{n}", "load", qos=2 - n % 2, window=10, node=n + 1,
                       first_topic=n, rate=UNPACED) for n in range(3)))
            load.await_progress(101)
            before = {each.client_id: {message.number for message in each.acknowledged}
                      for each in publishers}
            path = self.backup(old[1])
            load.settle()
        old.stop()

        new = Nodes(3, self.options)
        self.addCleanup(new.stop)
        self.assertEqual(restore(new[0], path), (OK, ""))
        new.start()
        self.assertEqual(new[0].ctl("cluster", "wait", "--for", "settled", "--timeout", "60")[0],
                         OK)
        new[0].kill()  # the others have all of it by now
        new.await_ready(new.others(new[0]))
        keeper = self.durable(new[1], "keeper")
        self.assertTrue(keeper.connack.session_present)
        keeper.publish("load/end", b"end", qos=2)
        found = {}
        for packet in keeper.until(b"end"):
            name, number = packet.payload.decode().split(":")
            found.setdefault(name, []).append(int(number))
        for publisher in publishers:
            numbers = found[publisher.client_id]
            with self.subTest(publisher=publisher.client_id, qos=publisher.spec.qos):
                self.assertEqual(numbers, sorted(set(numbers)), "repeated, or out of order")
                self.assertEqual(before[publisher.client_id] - set(numbers), set(), "lost")

    def test_settled_after_a_restore_means_that_every_node_has_every_replica(self):
        # More shards than move at once, so that there are pauses between the moves.
        options = {"cluster.shards": 32}
        old = Broker(options)
        self.addCleanup(old.stop)
        path = self.backup(old.start())
        old.kill()
        new = Nodes(3, options)
        self.addCleanup(new.stop)
        self.assertEqual(restore(new[0], path), (OK, ""))
        new[0].start()
        for node in new.others(new[0]):
            node.launch()
        for goal in ("members=3", "settled"):
            code, out, err = new[0].ctl("cluster", "wait", "--for", goal, "--timeout", "100")
            self.assertEqual(code, OK, err)
        self.assertNotIn("under-replicated", out)
        self.assertEqual([each["replicas"] for each in new[0].listed().values()], [34] * 3)
        self.assertEqual(new[0].ctl("check", "replicas")[0], OK)

    def test_a_backup_whose_node_has_died_does_not_refuse_the_next(self):
        nodes = Nodes(3)
        self.addCleanup(nodes.stop)
        nodes.start()
        publisher = self.durable(nodes[0], "publisher")
        for number in range(24):  # more than the buffers on the way to a pipe hold
            publisher.publish(f"kept/{number}", os.urandom(1_000_000), qos=1, retain=True)
        with subprocess.Popen([*nodes[2].ctl_command(), "backup", "create", "--to", "-"],
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as stalled:
            self.assertTrue(stalled.stdout.read(1))
            nodes[2].kill()
            stalled.kill()
        nodes[0].await_down("n3")
        self.backup(nodes[0])


if __name__ == "__main__":
    unittest.main()
