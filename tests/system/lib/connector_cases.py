"""What all connectors share, shown with the HTTP sink: for one node and for three."""

import itertools
import json
import os
import subprocess

from lib.connectors import Standalone, manual_example
from lib.nodes import MOVE_DEADLINE
from lib.wait import wait_until
from lib.webhook import Webhook, reply

OK, FAILURE, USAGE, NOT_FOUND, DENIED, UNAVAILABLE, CONFLICT, PARTIAL = range(8)
QUOTA_EXCEEDED = 0x97
NAMES = (f"c{number}" for number in itertools.count())


class Mechanism:
    """Mix it into a ConnectorCase. Each test has a connector `self.name`, which forwards the topics
    below that name to `self.hook`."""

    options = {"mqtt.max_topic_levels": 8}

    @classmethod
    def prepare(cls, node):
        cls.configure(node, {})
        node.arguments += ["--config", os.path.join(node.home, "quorate.yaml")]

    @staticmethod
    def configure(node, connectors):
        with open(os.path.join(node.home, "quorate.yaml"), "w", encoding="utf-8") as out:
            json.dump({"connectors": connectors}, out, indent=1)

    def setUp(self):
        super().setUp()
        self.name = next(NAMES)
        self.hook = Webhook().start()
        self.addCleanup(self.hook.stop)

    def sink(self, **keys):
        return {"from": [f"{self.name}/#"], "queue": {"bytes": "1MiB"},
                "retry": {"min": "10ms", "max": "50ms"},
                "http": {"url": self.hook.url, "format": "json"}, **keys}

    def define(self, **keys):
        self.put({self.name: self.sink(**keys)})

    def run_ctl(self, *arguments, code=OK):
        """The output of any command, or its errors if it is to fail."""
        ended, out, err = self.healthy()[0].ctl(*arguments)
        self.assertEqual(ended, code, out + err)
        return err if code else out

    def asked(self, *arguments):
        return json.loads(self.run_ctl("-o", "json", "connector", *arguments))

    def change(self, *arguments):
        return [each["change"] for each in self.asked(*arguments)["connectors"]]

    def status(self):
        return json.loads(self.ctl("show", self.name, "-o", "json")[1])["connector"]

    def await_status(self, **wanted):
        wait_until(lambda: wanted.items() <= self.status().items(),
                   lambda: f"{wanted}: {self.show(self.name)}", MOVE_DEADLINE)

    def publish(self, numbers, qos=1, topic="t"):
        """The reason codes."""
        client = self.client(node=self.healthy()[-1])
        answers = [client.publish(f"{self.name}/{topic}", str(n).encode(), qos) for n in numbers]
        client.disconnect()
        return [answer.code for answer in answers if answer]

    def arrived(self):
        """The payloads, without repeats."""
        return list({each["id"] or at: each["payload"]
                     for at, each in enumerate(self.hook.records())}.values())

    def await_arrived(self, numbers):
        wait_until(lambda: self.arrived() == list(numbers),
                   lambda: f"{self.arrived()}: {self.show(self.name)}", MOVE_DEADLINE)

    def test_the_example_of_the_manual_from_put_to_remove(self):
        self.name = "alarms"
        text = manual_example("connectors.md").replace("http://127.0.0.1:8080", self.hook.url)
        path = self.file("alarms.yaml", text)
        self.assertIn("yes", self.run_ctl("connector", "test", "-f", path))
        self.assertEqual(self.change("put", path, "--dry-run"), ["created"])
        self.assertEqual(self.asked("list")["connectors"], [])
        self.addCleanup(self.remove_all)
        done = subprocess.run([*self.nodes[0].ctl_command(), "connector", "put"], input=text,
                              capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, OK, done.stderr)
        self.assertEqual(done.stdout.split()[3:],
                         ["alarms", "created", str(self.status()["revision"])])
        client = self.client(node=self.nodes[-1])
        for degrees in 20, 90, 80, 81:
            client.publish("plant/7/state", json.dumps({"t": degrees}).encode(), 1)
        self.await_arrived([{"t": 90}, {"t": 81}])
        self.await_status(state="running", sent=2, filtered=2, lag=0, lag_known=True, source="")

        titles, row = self.run_ctl("connector", "list").splitlines()
        self.assertEqual(titles.split(), "NAME KIND TARGET STATE NODES LAG AGE LAST ERROR".split())
        self.assertRegex(row, rf"^alarms +http +{self.hook.url}\S* +running +n\d +0 +- +-$")
        definition = self.run_ctl("connector", "show", "alarms", "--definition")
        self.assertIn(definition, self.show("alarms"))
        self.assertEqual(self.change("put", self.file("again.yaml", definition)), ["unchanged"])

        self.assertIn("--yes", self.run_ctl("connector", "remove", "alarms", code=USAGE))
        self.assertEqual(self.change("remove", "alarms", "--dry-run"), ["removed"])
        self.assertEqual(self.change("remove", "alarms", "--yes"), ["removed"])
        self.run_ctl("session", "show", "$connector/alarms/0", code=NOT_FOUND)
        for verb in ["show"], ["test"], ["pause"], ["resume"], ["remove", "--yes"]:
            self.run_ctl("connector", *verb, "alarms", code=NOT_FOUND)
        wait_until(lambda: all(act in self.run_ctl("audit", "tail") for act in
                               ("connector test", "connector put", "connector remove")), "audit")

    def test_a_wrong_definition_is_refused_with_its_line_and_changes_nothing(self):
        self.define()
        before = self.run_ctl("connector", "show", self.name, "--definition")
        good = f"connectors:\n  {self.name}: {json.dumps(self.sink(qos0='persist'))}\n  other:\n"
        sink = f"    from: a\n    queue: {{bytes: 1MiB}}\n    http: {{url: '{self.hook.url}'}}\n"
        for text, cause in ((sink + "    partitons: 2\n", r":7: connector other: .*partitons"),
                            (sink + "    qos0: keep\n", r":7: connector other: .*live"),
                            (sink.replace("a\n", "a/#/b\n"), r":4: connector other: .*filter"),
                            (sink.replace("bytes", "messages"), r":5: .*queue.bytes is required"),
                            ("    from: [\n", r":\d+")):
            with self.subTest(cause=cause):
                code, _, err = self.try_put(good + text)
                self.assertEqual(code, USAGE, err)
                self.assertRegex(err, r"connectors\.yaml" + cause)
        code, _, err = self.try_put({"other": self.sink(), self.name: self.sink(partitions=2)})
        self.assertEqual((code, "partitions cannot change" in err), (USAGE, True), err)
        self.assertEqual(self.run_ctl("-o", "name", "connector", "list"), self.name + "\n")
        self.assertEqual(self.run_ctl("connector", "show", self.name, "--definition"), before)

    def test_put_queues_while_the_far_side_is_down_and_its_errors_stay_text(self):
        self.hook.stop()
        self.define()
        self.assertEqual(self.publish(range(5)), [0] * 5)
        self.await_status(state="retrying", lag=5)
        self.assertEqual(self.ctl("test", self.name)[0], FAILURE)
        self.hook.answer = lambda _: reply(503, b"busy\x1b[2J\n\xff")
        self.hook.start()
        wait_until(lambda: "503: busy" in self.status()["last_error"], self.status)
        for text in self.run_ctl("connector", "list"), self.show(self.name):
            self.assertIn(f"ago: HTTP status 503: busy?[2J ? ({self.hook.url})\n", text)
        self.hook.answer = lambda _: 200
        self.await_arrived(range(5))
        self.await_status(state="running", lag=0, sent=5)

    def test_put_says_when_a_stored_connector_is_not_in_force(self):
        self.addCleanup(self.remove_all)
        code, _, err = self.try_put({self.name: self.sink(nodes=["absent"])})
        self.assertEqual((code, "is stored, but no node may run it" in err), (CONFLICT, True), err)
        self.assertEqual(self.status()["state"], "stopped")
        self.assertEqual(self.metric("partitions", self.name), len(self.nodes))
        self.assertIn("no node may run it", self.ctl("test", self.name)[1])
        too_deep = {"connectors": {self.name: {**self.sink(), "from": ["a/" * 9 + "#"]}}}
        path = self.file("deep.yaml", json.dumps(too_deep))
        wait_until(lambda: "is stored, but not in force yet" in self.run_ctl(
            "--timeout=1s", "connector", "put", path, code=UNAVAILABLE), "the server's reason")
        self.define(nodes=[f"n{len(self.nodes)}"])
        self.assertIs(self.await_state(self.name), self.nodes[-1])

    def test_nothing_is_left_unsaid_about_connectors_with_a_misspelt_node(self):
        self.addCleanup(self.remove_all)
        code, _, err = self.try_put({self.name: self.sink(nodes=["absent"]),
                                     "other": self.sink(nodes=["absent"])})
        self.assertEqual(code, CONFLICT, err)
        for part in f"{self.name} is stored", "other is stored", "the cluster has no node absent":
            self.assertIn(part, err)
        self.assertIn(",stopped,-,?,?,", self.run_ctl("-o", "csv", "connector", "list"))
        self.assertIn("has not reported", self.ctl("remove", self.name, "--dry-run")[2])
        text = json.dumps({"connectors": {self.name: self.sink(nodes=["n1", "absent"])}})
        code, out, err = self.ctl("test", "--all-nodes", "-f", self.file("nodes.yaml", text))
        self.assertEqual((code, "has no node absent" in out), (FAILURE, True), out + err)

    def test_a_put_that_expands_to_megabytes_is_audited(self):
        large = self.sink(where=f"${{payload}} == '{'a' * 120_000}'")
        text = f"connectors:\n  large0: &large {json.dumps(large)}\n" + "".join(
            f"  large{number}: *large\n" for number in range(1, 40))
        self.run_ctl("connector", "put", "--dry-run", self.file("large.yaml", text))
        wait_until(lambda: "large38,large39" in self.run_ctl("audit", "tail"), "audit")

    def test_a_paused_connector_queues_and_a_new_definition_keeps_both_pause_and_queue(self):
        self.define()
        first = self.status()["revision"]
        self.assertEqual(self.change("pause", self.name, "--dry-run"), ["paused"])
        self.assertEqual(self.change("pause", self.name), ["paused"])
        self.assertEqual(self.change("pause", self.name), ["unchanged"])
        self.publish(range(3))
        self.define(**{"from": [f"{self.name}/new"]})
        self.publish([99])
        self.publish([3], topic="new")
        self.await_status(state="paused", lag=4, revision=first + 2)
        self.assertEqual(self.hook.requests, [])
        self.assertEqual(self.change("resume", self.name), ["resumed"])
        self.await_arrived(range(4))

    def test_a_backlog_survives_a_crash_of_all_nodes(self):
        self.hook.stop()
        self.define()
        self.publish(range(20))
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            node.launch()
        wait_until(lambda: all(node.readiness()[0] for node in self.nodes), "ready", 60)
        self.await_status(state="retrying", lag=20)
        self.hook.start()
        self.await_arrived(range(20))

    def test_a_full_queue_follows_its_policy(self):
        self.hook.stop()
        policies = {"drop_oldest": range(5, 8), "drop_newest": range(5), "reject": range(5)}
        self.put({f"{self.name}-{full}": self.sink(
            **{"from": [f"{self.name}/{full}"]},
            queue={"bytes": "1MiB", "messages": 5, "full": full}) for full in policies})
        for full in policies:
            self.change("pause", f"{self.name}-{full}")
            self.assertEqual([code >= 0x80 for code in self.publish(range(8), topic=full)],
                             [False] * 5 + [full == "reject"] * 3, full)
        self.assertEqual([(each["lag"], each["queue_dropped"])
                          for each in self.asked("list")["connectors"]], [(5, 3), (5, 3), (5, 0)])
        self.hook.start()
        for full, kept in policies.items():
            self.hook.accepted.clear()
            self.change("resume", f"{self.name}-{full}")
            # A message in flight may outlast older ones.
            self.assertEqual([each["payload"] for each in self.hook.await_records(5)][-len(kept):],
                             list(kept), full)

    def test_the_limit_of_bytes_holds_and_a_removal_deletes_the_queue(self):
        self.hook.stop()
        self.define(queue={"bytes": "4KiB", "full": "reject"})
        codes = self.publish(["1" * 1000] * 6)
        status = self.status()
        self.assertEqual((codes[0], codes[-1], status["lag"]), (0, QUOTA_EXCEEDED, codes.count(0)))
        self.assertLessEqual(status["lag_bytes"], 4096)
        removed = self.asked("remove", self.name, "--yes")["connectors"]
        self.assertEqual(removed[0]["discarded"], status["lag"])
        self.hook.start()
        self.define()
        self.publish([7])
        self.await_arrived([7])

    def test_partitions_share_the_topics_and_keep_the_order_of_each(self):
        self.define(partitions=4)
        client = self.client(node=self.nodes[-1])
        for number in range(3 * 32):
            client.publish(f"{self.name}/{number % 32}", str(number).encode(), 1)
        self.await_status(sent=3 * 32, lag=0)
        arrived = self.arrived()
        self.assertEqual(sorted(arrived, key=lambda number: number % 32),
                         sorted(range(3 * 32), key=lambda number: number % 32))
        partitions = self.asked("show", self.name)["partitions"]
        self.assertEqual([(each["sent"] > 0, each["queue_bytes_max"]) for each in partitions],
                         [(True, 256 << 10)] * 4)

    def test_qos_0_is_passed_on_live_and_queued_only_with_persist(self):
        self.define()
        self.await_state(self.name)
        self.publish([0], qos=0)
        self.await_arrived([0])
        self.change("pause", self.name)
        self.publish([99], qos=0)
        self.await_status(dropped=1, lag=0)
        self.define(qos0="persist")
        self.publish([1, 2], qos=0)
        self.await_status(lag=2)
        self.change("resume", self.name)
        self.await_arrived(range(3))

    def test_it_bypasses_the_acl_also_with_its_dead_letters(self):
        rules = [{"allow": "publish", "topic": f"{self.name}/#", "client_id": "writer"},
                 {"allow": "subscribe", "topic": "$dead-letter/#", "client_id": "reader"}]
        self.run_ctl("acl", "put", "few", "-f", self.file("acl", json.dumps({"rules": rules})))
        self.addCleanup(self.run_ctl, "acl", "remove", "few", "--open", "--yes")
        self.hook.answer = lambda request: 400 if b"bad" in request.body else 200
        self.define()
        reader, writer = self.client("reader"), self.client("writer", self.nodes[-1])
        self.assertEqual(reader.subscribe(f"{self.name}/#", "$dead-letter/#", qos=1).codes,
                         [0x87, 1])
        for payload in b"0", b"bad", b"1":
            writer.publish(f"{self.name}/t", payload, 1)
        letter = reader.message()
        self.assertEqual((letter.topic, letter.payload), (f"$dead-letter/{self.name}", b"bad"))
        self.await_arrived(range(2))
        self.await_status(dead_letters=1, lag=0)

    def test_nobody_takes_or_deletes_its_session_but_its_queue_can_be_purged(self):
        self.hook.stop()
        self.define()
        self.publish(range(3))
        session = f"$connector/{self.name}/0"
        with self.nodes[-1].client() as client:
            self.assertGreaterEqual(client.connect(session).code, 0x80)
        self.assertIn(f"connector remove {self.name}",
                      self.run_ctl("session", "delete", session, "--yes", code=CONFLICT))
        self.assertEqual(self.try_put({self.name: self.sink(nodes=["absent"])})[0], CONFLICT)
        wait_until(lambda: "skipped" in self.run_ctl("session", "delete", "--away-for=1s",
                                                     "--client", session, "--yes"), "it is away")
        self.await_status(state="stopped", lag=3)
        self.run_ctl("queue", "purge", session, "--yes")
        self.assertEqual(self.status()["lag"], 0)

    def reload(self, connectors, code=OK):
        for node in self.nodes:
            self.configure(node, connectors)
        ended, out, err = self.nodes[0].ctl("config", "reload")
        self.assertEqual(ended, code, out + err)
        return out + err

    def await_subscribed(self, revision):
        def subscribed():
            code, out, _ = self.ctl("show", self.name, "-o", "json")
            return code == OK and all(each["subscribed"] and each["revision"] >= revision
                                      for each in json.loads(out)["partitions"])
        wait_until(subscribed, lambda: self.show(self.name), MOVE_DEADLINE)

    def test_definitions_and_secrets_of_the_configuration_file(self):
        self.addCleanup(self.remove_all)
        self.addCleanup(self.reload, {})
        self.hook.answer = lambda request: (
            200 if request.headers["Authorization"] == "Bearer right" else 401)
        sink = self.sink(http={"url": self.hook.url, "token_file": "hook.token"})
        self.reload({self.name: sink})
        self.await_subscribed(1)
        first = self.status()["revision"]
        self.publish([0])
        for token, error in ("wrong", "hook.token"), ("right", "401"):
            wait_until(lambda error=error: error in self.status()["last_error"], self.status)
            for node in self.nodes:
                node.write_file("hook.token", token + "\n")
        self.await_arrived([0])
        self.assertRegex(self.show(self.name), r"source +configuration file of node n\d")
        code, _, err = self.try_put({self.name: self.sink()})
        self.assertEqual((code, "configuration file" in err), (USAGE, True), err)
        self.assertRegex(self.reload({self.name: {**sink, "qos0": "keep"}}, FAILURE),
                         r"quorate\.yaml:\d+: .*qos0")
        self.await_status(state="running", revision=first)

        self.reload({})
        self.await_subscribed(first + 1)
        self.publish([1])
        self.await_status(state="withdrawn", lag=1)
        self.run_ctl("connector", "resume", self.name, code=CONFLICT)
        self.reload({self.name: sink})
        self.await_arrived(range(2))
        self.assertIn("creates it again", self.ctl("remove", self.name, "--yes")[2])
        self.reload({self.name: sink})
        self.await_subscribed(first + 3)

    def test_a_backup_holds_the_definition_and_the_queue(self):
        self.define()
        self.publish([0])
        self.await_status(sent=1, lag=0)
        self.change("pause", self.name)
        self.publish([1, 2])
        backup = os.path.join(self.folder, "backup")
        self.run_ctl("backup", "create", backup)
        restored = Standalone(1, {})
        self.addCleanup(restored.stop)
        subprocess.run([*restored.command(), "--restore", backup], cwd=restored.home, timeout=120,
                       capture_output=True, check=True)
        self.assertEqual(restored.start().ctl("connector", "resume", self.name)[0], OK)
        with restored.client() as client:
            client.connect()
            client.publish(f"{self.name}/t", b"3", 1)
        self.await_arrived(range(4))
        clusters = [each["id"].split("-")[0] for each in self.hook.records()]
        self.assertNotEqual(clusters[0], clusters[-1])
