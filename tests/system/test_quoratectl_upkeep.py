#!/usr/bin/python3
"""What quoratectl does in place of a login to a node: logs, options, tokens, restarts, health."""

import json
import os
import re
import socket
import unittest

from lib.case import quorate_only
from lib.ctl_case import CONFLICT, DENIED, NOT_FOUND, OK, PARTIAL, UNAVAILABLE, USAGE, CtlCase
from lib.feature_level import CURRENT_LEVEL
from lib.file_broker import FileBroker
from lib.ports import free_port
from lib.users import hashed
from lib.wait import wait_until
from test_admin import ctl
from test_quoratectl_live import Tail


def ask(broker, *words, given=""):
    return ctl(f"127.0.0.1:{broker.admin_port}", *words, given=given)


def holding(token, broker, *words):
    return ctl(f"127.0.0.1:{broker.admin_port}", *words, env={"QUORATECTL_TOKEN": token})


def picked(broker, path, *words, given=""):
    code, out, complaint = ask(broker, "-o", f"jsonpath={path}", *words, given=given)
    assert code == OK, complaint
    return out.splitlines()


def health(port):
    return [ctl(f"127.0.0.1:{port}", "-o", "jsonpath=.status", "api", "call", "Health.Check",
                "--data", json.dumps({"service": each}))[1].strip()
            for each in ("startup", "liveness", "readiness")]


class Watched(CtlCase):
    def tail(self, *words):
        tail = Tail(self.nodes[0], *words[2:], verb=words[:2])
        self.addCleanup(tail.stop)
        return tail


class Running(Watched):
    options = {"cluster.shards": 12}

    def test_a_list_takes_one_question_to_each_node_however_many_shards_there_are(self):
        client, topics = self.client(self.nodes[1]), [self.topic(str(at)) for at in range(30)]
        for topic in topics:
            client.publish(topic, "m", 1, retain=True)

        def questions():
            before = self.nodes[0].metric("quorate_link_calls_total")
            self.assertCountEqual(picked(self.nodes[0], ".retained[*].topic", "retained", "list",
                                         "--topic", self.topic("#")), topics)
            return self.nodes[0].metric("quorate_link_calls_total") - before
        wait_until(lambda: questions() == 2, "two questions are enough")

    def test_an_option_is_set_on_all_nodes_and_clients_meet_it(self):
        self.addCleanup(self.asked, "config", "unset", "mqtt.receive_maximum")

        def met():
            return [self.client(node).connack.props["receive_maximum"] for node in self.nodes]
        self.assertEqual(
            self.asked("limits", "set", "mqtt.receive_maximum=7", "--dry-run", "--node", "n2"),
            {"changes": [{"option": "mqtt.receive_maximum", "node": 2, "before": "1024",
                          "after": "7"}], "missing": []})
        for wrong in ("log.level=loud", "nothing=1", "cluster.shards=3", "log.file=/dev/null",
                      "auth.allow_anonymous=true"):
            self.assertEqual(self.code("config", "set", "mqtt.receive_maximum=7", wrong), USAGE)
        self.assertEqual(met(), [1024] * 3)
        self.asked("config", "set", "mqtt.receive_maximum=7")
        self.assertIn("node 3 mqtt.receive_maximum=7", self.audited("config set", "")["after"])
        self.asked("config", "unset", "mqtt.receive_maximum", "--node", "n2")
        self.assertEqual(met(), [7, 1024, 7])
        self.assertEqual(self.code("config", "export"), CONFLICT)

    def test_logs_of_another_node_are_read_and_followed_though_it_has_no_file(self):
        log, audit = self.tail("node", "logs", "n3", "--follow"), self.tail(
            "audit", "tail", "--follow")
        audit.await_event(node=3)
        log.await_event(node=3)
        name = self.new_id()
        self.code("client", "kick", name, node=2)
        for tail in log, audit:
            wait_until(lambda tail=tail: any(name in each["text"] for each in tail.events), name)
            lines = [(each["node"], each["number"]) for each in tail.events]
            self.assertCountEqual(lines, set(lines))
        self.assertEqual(picked(self.nodes[0], ".node", "audit", "tail", "--lines", "1"),
                         ["1", "2", "3"])
        self.assertRegex(self.nodes[0].ctl("debug", "bundle", "--to", "-")[1],
                         f"(?s)node-3/log.txt.*{name}")

    def test_an_issued_token_counts_on_all_nodes_until_it_is_revoked_or_over(self):
        self.assertEqual(self.asked("token", "issue", "ci", "--dry-run")["token"], "")
        token = self.nodes[0].ctl("token", "issue", "ci", "--role", "operate")[1].strip()
        self.assertEqual(json.loads(holding(token, self.nodes[2], "-o", "json", "role", "show")[1]),
                         {"role": "operate", "who": "token ci", "answered_by": 3})
        self.assertEqual(holding(token, self.nodes[2], "token", "issue", "more")[0], DENIED)
        self.assertEqual(self.code("token", "issue", "ci"), CONFLICT)
        self.assertEqual(self.code("token", "issue", "other", "--role", "root"), USAGE)
        self.assertEqual(self.asked("token", "list", node=1)["tokens"],
                         [{"name": "ci", "role": "operate", "until": "", "token": ""}])
        self.assertEqual(self.asked("user", "list")["users"], [])
        self.asked("token", "revoke", "ci")
        self.assertEqual(holding(token, self.nodes[2], "node", "list")[0], DENIED)
        self.assertNotIn(token, self.nodes[0].output() + self.nodes[0].ctl("audit", "tail")[1])
        brief = self.asked("token", "issue", "brief", "--for", "1")["token"]
        wait_until(lambda: holding(brief, self.nodes[2], "node", "list")[0] == DENIED, "it is over")

    def test_a_recorded_trace_has_all_that_a_client_did_and_a_watch_its_coming_and_going(self):
        name = self.new_id()
        watch = self.tail("client", "watch", "--client", name)
        self.assertEqual(self.code("trace", "start", "night", "--client", name), OK)
        self.assertEqual(self.code("trace", "start", "night"), CONFLICT)
        client = self.client(self.nodes[2], name)
        client.publish(self.topic(), "m", 1)
        client.disconnect()
        watch.await_event(what="disconnect", node=3)
        self.assertEqual([each["what"] for each in watch.events], ["connect", "disconnect"])
        self.assertEqual(picked(self.nodes[1], ".what", "trace", "stop", "night"),
                         ["connect", "publish", "disconnect"])
        self.assertEqual(self.code("trace", "stop", "night"), NOT_FOUND)

    def test_a_message_that_was_peeked_at_is_still_delivered_and_its_topic_is_listed(self):
        name, sender = self.new_id(), self.client(self.nodes[2])
        client = self.durable(self.nodes[1], name)
        client.subscribe(self.topic("#"), qos=1)
        client.disconnect()
        self.assertEqual(self.code("queue", "peek", name), NOT_FOUND)
        for payload in "first", "second":
            sender.publish(self.topic(), payload, 1, retain=True)
        last = self.asked("queue", "show", name)["messages"][1]["number"]
        for number, answer in (0, (OK, "first")), (last, (OK, "second")), (99, (NOT_FOUND, "")):
            self.assertEqual(self.nodes[0].ctl("queue", "peek", name, "--raw", "--number",
                                               str(number))[:2], answer)
        self.assertEqual(self.asked("topic", "list", "--prefix", self.topic(""))["topics"],
                         [{"topic": self.topic("#"), "subscriptions": 1, "retained_bytes": 0},
                          {"topic": self.topic(), "subscriptions": 0, "retained_bytes": 6}])
        self.assertEqual(picked(self.nodes[0], ".subscriptions[*].filter", "subscription", "show",
                                name), [self.topic("#")])
        self.assertEqual(self.durable(self.nodes[0], name).message().payload, b"first")

    def test_a_disabled_listener_keeps_its_clients_and_takes_no_more(self):
        which = ("tcp", "--node", "n2")
        self.addCleanup(self.asked, "listener", "enable", *which)
        self.asked("listener", "disable", *which, "--dry-run")
        client = self.client(self.nodes[1])
        self.asked("listener", "disable", *which)
        self.asked("config", "reload")
        self.assertEqual(picked(self.nodes[0], ".listeners[*].enabled", "listener", "show", "tcp"),
                         ["true", "false", "true"])
        check = ("check", "latency", "--broker", f"tcp://127.0.0.1:{self.nodes[1].ports['tcp']}")
        self.assertIn('\nquorate_check_status{check="latency"} 2\n',
                      self.nodes[0].ctl(*check, "-o", "prometheus")[1])
        client.publish(self.topic(), "m", 1)
        self.asked("listener", "enable", *which)
        self.assertRegex(self.nodes[0].ctl(*check, "--warn=0", "--crit=60", "-o", "nagios")[1],
                         r"^WARNING - a message came back .* \| latency=\d\.\d+\n")
        self.assertEqual(self.code("listener", "disable", "ws"), NOT_FOUND)

    def test_a_dry_run_answers_as_the_deed_would_and_leaves_nodes_and_clients_alone(self):
        name = self.new_id()
        client = self.client(self.nodes[2], name)
        self.assertEqual(self.asked("client", "kick", name, "--dry-run"), {"node": 3})
        self.assertEqual(self.code("node", "remove", "n3", "--dry-run"), CONFLICT)
        self.assertEqual(self.asked("node", "drain", "n3", "--dry-run")["node"]["state"],
                         "draining")
        self.audited("node drain (dry run)", "n3")
        self.assertEqual(picked(self.nodes[2], ".nodes[*].state", "cluster", "members"),
                         ["active"] * 3)
        client.publish(self.topic(), "m", 1)

    def test_a_dump_and_a_profile_are_those_of_the_node_that_was_named(self):
        dump = self.asked("debug", "dump", "n2")
        self.assertEqual([each["node"] for each in dump["replicas"]], [2] * 14)
        self.assertIn('"n2"', [each["value"] for each in dump["options"]])
        pid = self.nodes[1].process.pid
        whole, second = ({each["id"]: each["user_ms"] + each["system_ms"]
                          for each in answer["threads"]} for answer in
                         (dump, self.asked("debug", "profile", "n2", "--for", "1")))
        self.assertLess(second[pid], whole[pid])  # the main thread has started the node

    def test_every_method_is_counted_by_its_outcome_and_asks_for_a_token(self):
        node = self.nodes[1]
        methods = set(picked(node, ".entries[*].name", "api", "list")) - {"Health.Check"}
        for method in methods:
            self.assertEqual(holding("x", node, "api", "call", method)[0], DENIED, method)
        samples = self.asked("metrics", "show", "--node", "n2", "--name", 'code="denied"')
        self.assertCountEqual([re.search(r'method="(\w+)"', each["metric"])[1]
                               for each in samples["samples"] if each["value"] > 0],
                              [each.split(".")[1] for each in methods])
        self.assertGreater(node.metric("quorate_admin_request_seconds_count"), len(methods) - 3)

    def test_a_wait_ends_when_the_cluster_is_so_and_not_otherwise(self):
        for goal in "leader", "members=3", "version=" + self.asked("version")["version"]:
            self.assertEqual(self.nodes[0].ctl("-q", "cluster", "wait", "--for", goal),
                             (OK, "", ""))
        for goal in "members=2", "version=0.0.0":
            self.assertEqual(self.code("--timeout=0.3", "cluster", "wait", "--for", goal),
                             UNAVAILABLE)


class Failing(Watched):
    own = True

    def test_no_second_node_may_restart_while_one_is_down_and_liveness_needs_no_quorum(self):
        first, events = self.nodes[0], self.tail("events", "watch")
        self.assertEqual(self.code("node", "restart-safe", "n2"), OK)
        self.assertEqual(self.code("node", "add", "n2"), CONFLICT)
        self.assertCountEqual(self.asked("node", "add", "n4")["seeds"], first.seeds)
        self.assertEqual(self.code("node", "add", "n4", "--wait", "--timeout=0.3"), UNAVAILABLE)
        self.assertEqual(health(first.admin_port), ["SERVING"] * 3)
        self.nodes[2].kill()
        self.assertEqual(self.code("node", "restart-safe", "n2"), CONFLICT)
        self.assertEqual(self.code("node", "restart-safe", "n3"), OK)
        events.await_event(what="leader", before="3")
        servers = ",".join(f"127.0.0.1:{node.admin_port}" for node in self.nodes)
        self.assertEqual(ctl(servers, "-o", "jsonpath=.servers[*].node", "context", "test")[:2],
                         (PARTIAL, "1\n2\n0\n"))
        self.assertEqual(self.code("metrics", "show", "--name", "quorate_ready"), PARTIAL)
        self.assertIn("node-2/log.txt", first.ctl("debug", "bundle", "--to", "-")[1])
        self.nodes[1].kill()
        wait_until(lambda: health(first.admin_port) == ["SERVING", "SERVING", "NOT_SERVING"],
                   "it is alive and not ready", 30)
        first.kill()
        port = free_port()
        first.options = {**first.options, "metrics.grpc_health": f"127.0.0.1:{port}"}
        first.launch()
        wait_until(lambda: health(port) == ["NOT_SERVING", "SERVING", "NOT_SERVING"],
                   "it is alive while it waits for the others", 30)
        self.assertEqual(first.terminate(), 0)


@quorate_only
class Alone(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.broker = FileBroker({"cluster.shards": 2, "auth.cluster_users": True,
                                 "auth.allow_anonymous": True})
        cls.addClassCleanup(cls.broker.stop)
        cls.broker.start()

    def test_silent_strangers_take_few_descriptors_and_keep_nobody_out(self):
        def descriptors():
            return len(os.listdir(f"/proc/{self.broker.process.pid}/fd"))
        before = descriptors()
        for _ in range(400):
            self.enterContext(socket.create_connection(("127.0.0.1", self.broker.admin_port)))
        self.assertEqual(picked(self.broker, ".feature_level", "cluster", "status"),
                         [str(CURRENT_LEVEL)])
        self.assertLess(descriptors(), before + 200)

    def test_what_is_no_yaml_is_not_taken_for_an_empty_document(self):
        self.assertEqual(ask(self.broker, "config", "apply", "-", given=", a")[0], USAGE)

    def test_what_was_set_outlives_a_reload_and_what_is_applied_replaces_it(self):
        def held():
            return picked(self.broker, ".options[?(@.held==true)].value", "node", "config", "1")
        ask(self.broker, "limits", "set", "max_sessions=555")
        exported = ask(self.broker, "config", "export")[1]
        self.broker.options["limits.max_sessions"] = 777
        self.broker.reload()
        ask(self.broker, "node", "loglevel", "1", "warn")
        self.assertEqual(held(), ["555", "warn"])
        for document, after in (exported, "info"), ("{}", "777"):
            self.assertEqual(picked(self.broker, ".changes[*].after", "config", "apply", "-",
                                    given=document), [after])
        self.assertEqual(held(), [])
        self.assertEqual(ask(self.broker, "config", "apply", "-")[0], USAGE)
        file = os.path.join(self.broker.home, "exported.yaml")
        for text, code in (exported, OK), ("log: {levl: info}", USAGE):
            with open(file, "w", encoding="utf-8") as out:
                out.write(text)
            self.assertEqual(ask(self.broker, "config", "validate", file)[0], code)

    def test_a_dry_run_checks_users_and_rules_and_keeps_none(self):
        rules = "rules:\n  - {allow: all, topic: '#'}\n"
        for noun, name, good in ("user", (), hashed("ann", "secret")), ("acl", ("ann",), rules):
            for words, given, code in ((("put", *name, "--dry-run"), "a: b", USAGE),
                                       (("put", *name, "--dry-run"), good, OK),
                                       (("remove", "ann", "--dry-run"), "", NOT_FOUND),
                                       (("put", *name), good, OK),
                                       (("remove", "ann", "--dry-run"), "", OK),
                                       (("remove", "ann", *["--open"] * len(name)), "", OK)):
                answer = ask(self.broker, noun, *words, given=given)
                self.assertEqual(answer[0], code, (noun, words, answer))

    def test_a_snapshot_cuts_the_log(self):
        with self.broker.client() as client:
            client.connect("c")
            client.publish("kept", "m" * 100_000, 1, retain=True)

        def cut():
            made, = json.loads(ask(self.broker, "-o", "json", "raft", "snapshot")[1])["nodes"]
            return made["log_bytes_before"] > made["log_bytes"] + 100_000
        # Bytes are counted off by the MiB: one entry that comes meanwhile keeps them all.
        wait_until(cut, "the log is shorter")

    def test_options_metrics_methods_and_contexts_are_explained(self):
        for field, part in (("log.level", "Default: info. Changes with: config set."),
                            ("quorate_admin_", "counter by method,code"),
                            ("NodeShow", ".nodes[*].uptime_seconds")):
            self.assertIn(part, ask(self.broker, "explain", field)[1])
        code, _, complaint = ask(self.broker, "explain", "log.levl")
        self.assertEqual((code, complaint[-11:]), (NOT_FOUND, "log.level?\n"))
        self.assertEqual(ask(self.broker, "api", "call", "NodeShow", "--data", "{x")[0], USAGE)
        self.assertEqual(picked(self.broker, ".servers[0]", "context", "show"),
                         [f"127.0.0.1:{self.broker.admin_port}"])

    def test_bench_loads_the_broker(self):
        before = self.broker.metric("quorate_publish_delivered_total")
        answer = ask(self.broker, "bench", "sub", "--clients=2", "--with", "rate=100", "--with",
                     "warmup=0", "--for=1", f"--broker=tcp://127.0.0.1:{self.broker.ports['tcp']}")
        self.assertEqual(answer[0], OK, answer)
        self.assertGreater(self.broker.metric("quorate_publish_delivered_total"), before)


if __name__ == "__main__":
    unittest.main()
