"""Dead letters and `connector skip` on one node."""

import os
import subprocess
import unittest

from lib.connectors import Standalone
from lib.dead_letter_cases import UNAVAILABLE, LetterCase, QueueCases, SkipCases
from lib.wait import wait_until


class OneNode(QueueCases, SkipCases, LetterCase):
    def test_a_redrive_into_a_paused_full_queue_says_what_is_left(self):
        self.define(self.strict())
        self.publish("in/a", b"1", b"2", b"3")
        self.await_status(dead_letters_kept=3, lag=0)
        self.ask("pause", self.name)
        self.define(self.lenient(), queue={"bytes": "1MiB", "messages": 4})
        code, out, err = self.ctl("dead-letters", "redrive", self.name)
        self.assertEqual((code, out.strip()), (UNAVAILABLE, "redrove 2 dead letters"))
        self.assertIn("1 dead letter left", err)
        self.assertEqual(self.payloads_of_letters(), [b"3"])


class OwnNode(LetterCase):
    own = True

    def node(self, options):
        node = Standalone(1, options)
        self.addCleanup(node.stop)
        return node

    def test_they_outlive_a_kill_and_are_in_a_backup(self):
        self.define(self.strict())
        self.publish("in/a", b"one", b"two")
        self.await_status(dead_letters_kept=2, lag=0)
        letters = self.letters()
        self.nodes[0].restart_after_kill()
        self.assertEqual(self.letters(), letters)
        backup = os.path.join(self.folder, "backup")
        self.assertEqual(self.nodes[0].ctl("backup", "create", backup)[0], 0)
        restored = self.node({})
        subprocess.run([*restored.command(), "--restore", backup, "--resume-connectors"],
                       cwd=restored.home, timeout=120, check=True, capture_output=True)
        self.nodes = [restored.start()]
        self.assertEqual(self.letters(), letters)
        self.define(self.lenient())
        self.ask("dead-letters", "redrive", self.name)
        self.assertEqual(self.arrived(2), ["one", "two"])

    def test_with_drop_oldest_they_give_way_when_the_disk_budget_is_exceeded(self):
        self.nodes = [self.node({"limits.queue_disk_bytes": "4MiB"}).start()]
        self.publisher = self.client("sensor")
        self.define(self.strict(), queue={"bytes": "16MiB", "full": "drop_oldest"})
        for count in range(1, 13):
            self.publish("in/a", bytes(512 << 10))
            self.await_status(dead_letters=count, lag=0)
        wait_until(lambda: self.status()["dead_letters_kept_bytes"] <= 4 << 20, "they fit")
        status = self.status()
        self.assertEqual(status["dead_letters_kept"] + status["dead_letters_dropped"], 12)
        self.assertEqual(self.letters()[-1]["id"], "0-12")

    def test_on_a_full_disk_skip_and_redrive_let_the_queue_drain(self):
        self.hook.stop()
        self.define(self.lenient())
        self.client("keeper", clean=False, props={"session_expiry": 600}).subscribe("dead", qos=1)
        self.publish("in/a", b"first", b"second")
        self.assertEqual(self.nodes[0].ctl("config", "set", "storage.disk_high_water=1")[0], 0)
        wait_until(lambda: self.publisher.publish("dead", b"", qos=1).code == 0x97, "it is full")
        self.ask("skip", self.name, "--timeout", "30s")
        self.hook.start()
        self.ask("dead-letters", "redrive", self.name)
        self.assertEqual(self.arrived(2), ["second", "first"])

    def test_a_bridge_skips_qos_2_and_publishes_redriven_input_here(self):
        rules = self.file("content.yaml", "rules: [{topic: down/#, max_size: 4}]\n")
        here, remote = self.node({"mqtt.content_rules": rules}), self.node({}).start()
        self.nodes = [here.start()]
        reader, far = self.subscriber("down/#"), self.client(node=remote)
        far.subscribe("up/#", qos=2)
        self.put({self.name: {"mqtt": {"url": f"tcp://127.0.0.1:{remote.ports['tcp']}"},
                              "queue": {"bytes": "1MiB"}, "in": [{"topic": "down/#", "qos": 1}],
                              "out": [{"topic": "up/#", "qos": 2}]}})
        wait_until(lambda: far.publish("down/a", b"too long", 1).code == 0, "it subscribes")
        self.await_status(dead_letters_kept=1)
        self.ask("dead-letters", "redrive", self.name)
        wait_until(lambda: [(each["id"], each["kind"]) for each in self.letters()] ==
                   [("0-2", "in")], "it is refused again")
        self.await_status(lag=0)
        self.ask("pause", self.name)
        writer = self.client()
        for payload in (b"skipped", b"next"):
            writer.publish("up/a", payload, 2)
        self.ask("skip", self.name)
        self.ask("resume", self.name)
        self.assertEqual(far.message().payload, b"next")
        self.file("content.yaml", "rules: [{topic: down/#, max_size: 100}]\n")
        self.assertEqual(here.ctl("config", "reload")[0], 0)
        self.ask("dead-letters", "redrive", self.name)
        again = far.message()
        self.assertEqual((again.topic, again.payload, again.qos), ("up/a", b"skipped", 2))
        self.assertEqual(reader.message().payload, b"too long")
        self.await_status(dead_letters_kept=0, lag=0)


if __name__ == "__main__":
    unittest.main()
