"""What an operator sees of queues that fill up, and before an upgrade: for one node and three."""

import json

from lib.connectors import ConnectorCase
from lib.feature_level import FLOOR_LEVEL
from lib.tenants import told
from lib.upgrade_check import ACTION_NEEDED, check_findings, rule, upgrade_check
from lib.users import CTL, ctl
from lib.wait import wait_until

OVER_QUOTA = 0x97


class OperatorCase(ConnectorCase):
    def told(self, *arguments):
        return told(self.nodes[0], *arguments)

    def read(self, *arguments):
        return json.loads(self.told("-o", "json", *arguments))

    def problems(self):
        return {each["code"]: each for each in self.read("cluster", "overview")["problems"]}

    def await_problem(self, code, severity, words=""):
        found = wait_until(lambda: (each := self.problems().get(code)) and words in each["text"]
                           and each, lambda: f"{code} with {words!r}: {self.problems()}")
        self.assertEqual(found["severity"], severity)
        return found

    def await_none(self, *codes):
        wait_until(lambda: not set(codes) & set(self.problems()), self.problems)

    def total(self, metric, **labels):
        return sum(node.metric(metric, **labels) for node in self.nodes)

    def queue(self, name):
        return next(each for each in self.read("queue", "declared")["queues"]
                    if each["name"] == name)

    def apply(self, queue, *flags):
        """The exit code of applying a file with this queue."""
        path = self.file("queues.yaml", json.dumps({"queues": [queue]}))
        return ctl(self.nodes[0], "apply", "-f", path, *flags)[0]


class WarningCases:
    def test_a_growing_queue_tells_how_long_its_room_lasts_and_is_critical_when_full(self):
        self.told("queue", "create", "jobs", "jobs", "--max-messages", "1000")
        writer = self.client()
        for _ in range(251):
            writer.publish("jobs", b"x", qos=1)

        def warned():
            self.assertEqual(writer.publish("jobs", b"x", qos=1).code, 0)
            return self.problems().get("queue_filling")
        problem = wait_until(warned, "a warning below 80%", 60)
        self.assertRegex(problem["text"], r"^Queue jobs is [2-7]\d% full; .* the room lasts \w+")
        self.assertEqual(problem["severity"], "warning")
        labels = {"kind": "queue"}
        self.assertIn('_limit_messages{kind="queue",name="jobs",tenant="",partition=""} 1000\n',
                      "".join(node.http("/metrics")[1] for node in self.nodes))
        self.assertGreater(self.total("quorate_backlog_full_in_seconds", **labels), 0)
        self.assertGreater(self.total("quorate_queue_budget_full_in_seconds", budget="disk"), 0)

        self.told("queue", "set", "jobs", "--max-messages", "200")
        self.assertEqual(writer.publish("jobs", b"x", qos=1).code, OVER_QUOTA)
        self.await_problem("queue_full", "critical", "Queue jobs is full")
        self.assertEqual(self.total("quorate_backlog_refusing", **labels), 1)
        self.await_problem("publishes_refused", "critical", "refused 1 message ")
        self.assertNotIn("messages_lost", self.problems())
        self.told("queue", "set", "jobs", "--max-messages", "100000")
        self.await_none("queue_full", "queue_filling")

    def test_the_queue_and_the_dead_letters_of_a_connector_are_watched(self):
        self.put({"copy": {**rule("in", full="reject"), "dead_letter_queue": {"messages": 10}}})
        self.told("connector", "pause", "copy")
        writer = self.client()
        for _ in range(9):
            writer.publish("in", b"x", qos=1)
        problem = self.await_problem("connector_queue_filling", "warning", "90% full")
        self.assertEqual(problem["connector"], "copy")
        writer.publish("in", b"x", qos=1)
        self.await_problem("connector_queue_full", "critical")
        self.told("connector", "skip", "copy", "--count", "9")
        self.await_problem("connector_dead_letters_filling", "warning", "90% full")
        self.assertEqual(self.total("quorate_backlog_fill_ratio", kind="connector_dead_letters"),
                         0.9)
        self.told("connector", "dead-letters", "purge", "copy", "--yes")
        self.await_none("connector_queue_full", "connector_dead_letters_filling")

    def test_the_dead_letters_of_a_declared_queue_are_watched(self):
        self.told("queue", "create", "bad", "bad", "--max-messages", "3", "--max-deliveries", "1")
        writer = self.client()
        for _ in range(3):
            worker = self.client()
            worker.subscribe("$share/bad/bad", qos=1)
            self.assertEqual(writer.publish("bad", b"x", qos=1).code, 0)
            worker.next_publish()
            worker.disconnect()
        problem = self.await_problem("queue_dead_letters_full", "critical", "of queue bad is full")
        self.assertIn("`quoratectl queue redrive bad`", problem["advice"])
        self.told("queue", "purge-dead", "bad", "--yes")
        self.await_none("queue_dead_letters_full")

    def test_a_size_lifts_the_default_count_but_none_that_was_given(self):
        for name, flags, count in (("a", ["--max-bytes", "20GiB"], 12_000_000),
                                   ("b", [], 1_000_000), ("c", ["--max-messages", "7"], 7)):
            self.told("queue", "create", name, name, *flags)
            self.assertEqual(self.queue(name)["settings"]["max_messages"], count)
            self.told("queue", "set", name, "--max-bytes", "30GiB")
            self.assertEqual(self.queue(name)["settings"]["max_messages"],
                             7 if name == "c" else 12_000_000)

    def test_a_named_policy_and_a_size_make_no_apply_differ_or_conflict(self):
        queue = {"name": "filed", "filter": "filed", "max_bytes": "20GiB"}
        self.assertEqual(self.apply(queue), 0)
        self.assertEqual(self.queue("filed")["settings"]["max_messages"], 12_000_000)
        self.told("queue", "set", "filed", "--full", "pace")
        for each in queue, {**queue, "full": "pace"}:
            self.assertEqual(self.apply(each, "--dry-run", "--exit-code"), 0)
        changed = {**queue, "full": "pace", "max_deliveries": 3}
        self.assertEqual(self.apply(changed), 0)
        self.assertEqual(self.apply(changed, "--dry-run", "--exit-code"), 0)


class UpgradeCases:
    own = True
    options = {"cluster.feature_level": FLOOR_LEVEL}

    def test_the_check_finds_what_the_new_defaults_affect(self):
        node = self.nodes[0]
        done = upgrade_check(CTL, node)
        self.assertEqual((done.returncode, done.stdout, done.stderr),
                         (0, "0 findings to act on before the upgrade, and 0 notices.\n", ""))
        check_findings(CTL, node, [], set())
        done = upgrade_check(CTL, node)
        self.assertEqual(done.returncode, ACTION_NEEDED)
        self.assertRegex(done.stdout, r"\naction +keeps_old_policy +queue behind\n")
        self.assertIn("`quoratectl queue set behind --full reject`", done.stdout)
        self.after_the_check()
