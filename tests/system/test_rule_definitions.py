#!/usr/bin/python3
"""Definitions of rules and histories: refusals, loops, files and metrics."""

import json
import unittest

from lib.broker import command_line
from lib.connectors import ConnectorCase, Standalone
from lib.ports import free_port
from lib.wait import wait_until

WRONG, CONFLICT = 2, 6
QUEUE = {"queue": {"bytes": "1MiB"}}


def rule(source, topic, **keys):
    return {"from": source, **QUEUE, "republish": {"topic": topic}, **keys}


def history(source, size="1MiB", **keys):
    return {"from": source, "history": {"age": "1h", "bytes": size}, **keys}


def hook(source, **keys):
    """Its far side is down."""
    return {"from": source, **QUEUE, "http": {"url": f"http://127.0.0.1:{free_port()}/", **keys}}


def gateway(topic):
    return {"to": topic, "modbus": {"address": f"127.0.0.1:{free_port()}", "points": [
        {"name": "p", "holding": 0, "write": {"max_age": "5s"}}]}}


class Definitions(ConnectorCase):
    options = {"limits.queue_disk_bytes": "256MiB"}

    def names(self):
        listed = json.loads(self.nodes[0].ctl("-o", "json", "connector", "list")[1])
        return [each["name"] for each in listed["connectors"]]

    def assert_refused(self, definitions, cause, *flags):
        before = self.names()
        path = self.file("refused.yaml", json.dumps({"connectors": definitions}))
        code, _, err = self.ctl("put", path, *flags)
        self.assertEqual((code, cause in err), (WRONG, True), err)
        self.assertEqual(self.names(), before)

    def test_a_statement_is_shown_with_its_lines_and_reads_back_unchanged(self):
        sql = "SELECT '#: ' AS a\n\n  FROM message\n"
        path = self.file("lines.yaml", json.dumps({"connectors": {"a": rule("x", "y", sql=sql)}}))
        self.assertEqual(self.ctl("put", path)[0], 0)
        self.addCleanup(self.ctl, "remove", "a", "--yes")
        shown = self.nodes[0].ctl("-o", "json", "connector", "show", "a")[1]
        text = json.loads(shown)["definition"]
        self.assertIn("    sql: |\n      SELECT '#: ' AS a\n\n        FROM message\n", text)
        self.assertIn("unchanged", self.ctl("put", self.file("shown.yaml", text))[1])

    def test_a_rule_cannot_feed_itself(self):
        self.assert_refused({"a": rule("x/#", "x/${topic[2]}/y")}, "loop: a -> a, through x/+/y")
        self.assert_refused({"a": rule("x", "${json:/to}")}, "loop: a -> a", "--dry-run")
        self.assert_refused({"a": rule("x/#", "y/${topic}/z")}, "must come last")
        self.assert_refused({"a": rule("$sparkplug/certificates/#", "${topic[3..]}")}, "loop: a")

    def test_a_loop_is_refused_whatever_closes_it(self):
        self.put({"a": rule(["x/+/result", "$dead-letter/s", "reply/+"], "x/p/set")})
        self.assertEqual(self.ctl("pause", "a")[0], 0)
        for name, closing in (("b", rule("x/p/set", "reply/1")), ("s", hook("x/#")),
                              ("h", hook("x/#", response={"topic": "reply/${json:/id}"})),
                              ("g", gateway("x"))):
            with self.subTest(name):
                self.assert_refused({name: closing}, f"loop: {name} -> a -> {name}")
        self.assert_refused({"s": hook("x/#")}, "loop: s -> a -> s", "--dry-run")
        self.put({"other": hook("x/#"), "all": history(["#", "$dead-letter/#"])})

    def test_a_chain_of_four_rules_runs_and_a_fifth_is_refused(self):
        self.put({f"r{n}": rule(f"t{n}/#", f"t{n + 1}/${{topic[2..]}}") for n in range(1, 5)})
        self.assert_refused({"r0": rule("t0", "t1")}, "r0 -> r1 -> r2 -> r3 -> r4")
        client = self.client()
        client.subscribe("t5/#", qos=1)
        for topic in ("t1", "t1/a//b"):
            client.publish(topic, b"x", 1)
            self.assertEqual(client.message().topic, topic.replace("t1", "t5"))
        wait_until(lambda: self.metric("outputs_total", "r4") == 2, "the outputs are counted")

    def test_a_file_that_reverses_a_flow_is_judged_by_its_result(self):
        self.put({"old": rule("x", "y")})
        self.put({"new": rule("y", "x"), "old": rule("x", "z")})
        self.assertEqual([self.metric("retries_total", name) for name in ("old", "new")], [0, 0])

    def test_cycles_without_a_rule_are_accepted_beside_a_rule(self):
        self.put({"a": hook("$dead-letter/b"), "b": hook("$dead-letter/a"),
                  "r": rule("$dead-letter/#", "seen", dead_letter="$own/r")})

    def test_a_history_keeps_its_kind_and_cannot_be_paused(self):
        self.put({"h": history("x"), "r": rule("y", "z", partitions=2)})
        self.assert_refused({"h": rule("x", "w")}, "of kind history; remove it first")
        self.assert_refused({"r": history("y")}, "of kind republish; remove it first")
        self.assert_refused({"h": history("x", where="${qos} > 0")}, "does not take where")
        self.assert_refused({"g": {**gateway("g"), "sql": "SELECT 1 AS a"}}, "for rules and sinks")
        for flags in ((), ("--dry-run",)):
            code, _, err = self.ctl("pause", "h", *flags)
            self.assertEqual((code, "cannot be paused" in err), (WRONG, True), err)

    def test_put_warns_of_a_history_of_everything_and_of_one_above_the_budget(self):
        path = self.file("large.yaml", json.dumps({"connectors": {"h": history("#", "1GiB")}}))
        code, _, err = self.ctl("put", path, "--dry-run")
        self.assertEqual(code, 0, err)
        self.assertIn("# records every topic", err)
        self.assertIn("histories lose their oldest messages", err)

    def test_a_full_history_counts_its_drops_and_has_no_lag(self):
        self.put({"h": history("full"), "live": history("full", qos0="live")})
        node, client = self.nodes[0], self.client()
        client.publish("full", b"at most once")
        for _ in range(40):
            client.publish("full", bytes(50_000), 1)

        def recorded(name):
            return (node.metric("quorate_history_messages", connector=name)
                    + node.metric("quorate_history_dropped_total", connector=name, reason="bytes"))
        wait_until(lambda: (recorded("h"), recorded("live")) == (41, 40), "all are counted")
        self.assertTrue(0 < node.metric("quorate_history_bytes", connector="h") <= 1 << 20)
        self.await_state("h")
        self.assertEqual(self.metric("dropped_total", "live"), 0)
        self.assertNotIn('queued_bytes{connector="h"', node.http("/metrics")[1])
        self.assertNotIn("connector_", node.ctl("-o", "json", "cluster", "overview")[1])


class Files(ConnectorCase):
    @classmethod
    def make_nodes(cls, clean_up):
        return [], None

    def write(self, definitions):
        return self.file("quorate.yaml", json.dumps({"connectors": definitions}))

    def start(self, definitions):
        node = Standalone(1, {})
        node.arguments += ["--config", self.write(definitions)]
        self.addCleanup(node.stop)
        self.nodes = [node.start()]
        return node

    def test_a_loop_fails_the_check(self):
        path = self.write({"a": rule("x", "y"), "b": rule("y", "x")})
        done = command_line("--config", path, "--check-config", cwd=self.folder)
        self.assertEqual(done.returncode, WRONG)
        self.assertIn(f"{path}:1: connector a: loop: a -> b -> a", done.stdout)

    def test_a_reload_may_replace_a_rule_by_its_reverse_but_not_close_a_loop(self):
        node = self.start({"a": rule("x", "y")})
        self.write({"b": rule("y", "x")})
        self.assertEqual(node.ctl("config", "reload")[0], 0)
        self.await_state("a", "paused")
        self.await_state("b")
        self.assertEqual(self.try_put({"c": rule("x", "z")})[0], 0)
        self.write({"b": rule(["y", "z"], "x")})
        node.ctl("config", "reload")
        wait_until(lambda: "loop: b -> c -> b" in node.output(), "the log names the loop")
        self.assertNotIn("z", self.ctl("show", "b", "--definition")[1])


if __name__ == "__main__":
    unittest.main()
