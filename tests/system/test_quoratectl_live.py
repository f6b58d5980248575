#!/usr/bin/python3
"""What quoratectl shows while it happens: traces, rates; and the archive for whoever looks for a
fault, which holds no secret."""

import io
import json
import os
import subprocess
import tarfile
import threading
import unittest

from lib.cluster_case import ClusterCase
from lib.file_broker import FileBroker
from lib.json_log import log_entries
from lib.nodes import BARE_ENVIRONMENT, CTL
from lib.users import hashed
from lib.wait import wait_until
from test_admin import token_line

OK, FAILURE, USAGE = range(3)
PARENT = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
CANARY = "canary7f3a"


class Tail:
    """`trace tail` in the background, and the events it has told."""

    def __init__(self, node, *arguments, verb=("trace", "tail")):
        self.process = subprocess.Popen(
            [CTL, "--server", f"127.0.0.1:{node.admin_port}", "-o", "json", "--timeout", "60",
             *verb, *arguments],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.events = []
        if "--follow" not in arguments:
            assert self.process.stderr.readline().split()[1] in ("tracing", "watching")
        self.reader = threading.Thread(target=self.collect, daemon=True)
        self.reader.start()

    def collect(self):
        for line in self.process.stdout:
            self.events.append(json.loads(line))

    def stop(self):
        self.process.terminate()
        self.process.wait(30)
        self.reader.join(5)
        self.process.stdout.close()
        self.process.stderr.close()

    def await_event(self, **fields):
        def found():
            return next((each for each in self.events
                         if all(each[key] == value for key, value in fields.items())), None)
        return wait_until(found, lambda: f"{fields} among {self.events}")


class Live(ClusterCase):
    def tail(self, node, *arguments):
        tail = Tail(node, *arguments)
        self.addCleanup(tail.stop)
        return tail

    def test_a_trace_follows_a_message_through_nodes_with_its_w3c_context(self):
        topic, reader_id, writer_id = self.topic(), self.new_id("r"), self.new_id("w")
        tail = self.tail(self.nodes[2], "--topic", f"{topic}/#")
        reader = self.client(self.nodes[0], reader_id)
        reader.subscribe(f"{topic}/+", qos=1)
        writer = self.client(self.nodes[1], writer_id)
        context = {"user_property": [("traceparent", PARENT)]}
        writer.publish(f"{topic}/x", b"12345", 1, props=context)
        writer.publish(self.topic("other"), b"1", 1)
        self.assertEqual(reader.message().payload, b"12345")
        sent = tail.await_event(what="publish", node=2, client_id=writer_id)
        got = tail.await_event(what="deliver", node=1, client_id=reader_id)
        tail.await_event(what="subscribe", topic=f"{topic}/+")
        for event in (sent, got):
            self.assertEqual((event["topic"], event["qos"], event["bytes"], event["traceparent"]),
                             (f"{topic}/x", 1, 5, PARENT))
        self.assertLess({each["topic"] for each in tail.events}, {f"{topic}/+", f"{topic}/x", ""})

    def test_a_trace_of_a_client_has_its_life_and_nobody_elses(self):
        name = self.new_id("traced")
        tail = self.tail(self.nodes[0], "--client", "traced*", "--address", "127.0.0.1")
        other = self.client(self.nodes[1])
        client = self.client(self.nodes[1], name)
        other.publish(self.topic(), b"")
        client.publish(self.topic(), b"")
        client.disconnect()
        tail.await_event(what="disconnect", client_id=name)
        self.assertEqual([each["what"] for each in tail.events],
                         ["connect", "publish", "disconnect"])
        self.assertEqual({each["client_id"] for each in tail.events}, {name})

    def test_what_is_no_filter_cannot_be_traced(self):
        self.assertEqual(self.nodes[0].ctl("trace", "tail", "--topic", "a/#/b")[0], USAGE)

    def test_top_shows_the_rates_of_every_node(self):
        code, out, err = self.nodes[1].ctl("top", "--once", "--watch", "0.2")
        self.assertEqual((code, err), (OK, ""))
        self.assertIn("3 of 3 nodes running", out)
        self.assertEqual([line.split()[0] for line in out.splitlines()[2:6]],
                         ["NODE", "n1", "n2", "n3"])
        self.client(self.nodes[2])
        shown = json.loads(self.nodes[0].ctl("-o", "json", "top", "--once")[1])["nodes"]
        self.assertGreaterEqual(shown[2]["clients"], 1)
        self.assertGreater(min(each["memory_bytes"] for each in shown), 1 << 20)

    def test_options_that_are_not_the_same_on_all_nodes_stand_out(self):
        code, out, err = self.nodes[1].ctl("-o", "json", "config", "list", "--differing")
        self.assertEqual((code, err), (OK, ""))
        found = {(each["option"], each["value"]): each["nodes"]
                 for each in json.loads(out)["settings"]}
        self.assertEqual([found[("node.name", f'"n{node}"')] for node in (1, 2, 3)],
                         [[1], [2], [3]])
        self.assertNotIn("mqtt.max_qos", {option for option, _ in found})
        self.assertRegex(self.nodes[0].ctl("config", "list")[1], r"mqtt.max_qos +n1,n2,n3 +2\n")

    def test_a_bundle_has_a_part_of_every_node(self):
        folder = self.nodes[0].home
        code, out, err = self.nodes[0].ctl("debug", "bundle", "--to", folder)
        self.assertEqual((code, err), (OK, ""))
        self.assertEqual(os.stat(out.strip()).st_mode & 0o077, 0)
        with tarfile.open(out.strip()) as archive:
            names = {name.split("/", 1)[1]: name for name in archive.getnames()}
            self.assertEqual(
                sorted(names),
                sorted(["cluster.json", "nodes.json", "groups.json", "replicas.json"] +
                       [f"node-{n}/{part}.{kind}" for n in (1, 2, 3) for part, kind in
                        (("version", "txt"), ("metrics", "txt"), ("config", "yaml"),
                         ("log", "txt"))]))
            read = {short: archive.extractfile(name).read() for short, name in names.items()}
        self.assertEqual(len(json.loads(read["nodes.json"])["nodes"]), 3)
        self.assertEqual({each["node"] for each in json.loads(read["replicas.json"])["replicas"]},
                         {1, 2, 3})
        self.assertIn(b"quorate_connections{", read["node-3/metrics.txt"])
        self.assertIn(b"node.name: n2", read["node-2/config.yaml"].replace(b'"', b""))


class TracedLog(ClusterCase):
    options = {"log.level": "debug", "log.format": "json"}

    def test_a_request_id_follows_each_publish_from_node_to_node(self):
        topic = self.topic()
        readers = [self.client(self.nodes[0], version=4), self.durable(self.nodes[2])]
        for reader in readers:
            reader.subscribe(topic, qos=2)
        writer = self.durable(self.nodes[1])
        for qos in (1, 1, 2):
            writer.publish(topic, b"the same", qos)
            for reader in readers:
                self.assertFalse(reader.message().props)

        def ways():
            found = {}
            for node in self.nodes:
                for told in (json.loads(line) for line in node.lines if f'"{topic}"' in line):
                    step = told.get("action", told["event"])
                    where = "owner" if step == "route" else node.number
                    found.setdefault(told["request_id"], set()).add((step, where))
            return list(found.values())
        way = {("publish", 2), ("route", "owner"), ("deliver", 1), ("deliver", 3)}
        wait_until(lambda: ways() == [way] * 3, ways)

    def test_every_line_of_a_member_has_one_event_and_no_key_twice(self):
        for node in self.nodes:
            wait_until(lambda node=node: {"link_up", "server_ready"} <=
                       {each["event"] for each in log_entries(node)}, "its start is logged")

    def test_every_number_of_a_node_or_group_in_the_log_has_its_name(self):
        names = {each["id"]: name for name, each in self.nodes[0].listed().items()}
        groups = json.loads(self.nodes[0].ctl("-o", "json", "raft", "groups")[1])["groups"]
        known = {"node": names, "to_node": names,
                 "group": {each["id"]: each["name"] for each in groups}}
        named = 0
        for entry in (each for node in self.nodes for each in log_entries(node)):
            # Who is refused may not be known as a member yet.
            for key in known.keys() & entry.keys() if "from" not in entry else ():
                self.assertEqual(entry[f"{key}_name"], known[key][entry[key]], entry)
                named += 1
        self.assertGreater(named, 0)

    def test_a_message_with_a_w3c_context_is_in_the_log_of_every_node_it_passes(self):
        topic = self.topic()
        reader = self.client(self.nodes[0])
        reader.subscribe(topic, qos=1)
        context = {"user_property": [("traceparent", PARENT)]}
        self.client(self.nodes[1]).publish(topic, b"1", 1, props=context)
        reader.message()
        for node, event in ((self.nodes[1], "publish"), (self.nodes[0], "deliver")):
            def found(node=node):
                return next((each for each in node.lines if PARENT in each), None)
            line = wait_until(found, f"{event} in the log")
            told = json.loads(line)
            self.assertEqual((told["action"], told["topic"], told["traceparent"]),
                             (event, topic, PARENT))


class Secrets(unittest.TestCase):
    def test_a_bundle_has_the_log_and_no_secret(self):
        token = CANARY * 4
        broker = FileBroker({"log.file": "quorate.log", "log.level": "debug",
                             "auth.password_file": "users", "admin.tokens_file": "tokens"})
        self.addCleanup(broker.stop)
        for name, line in (("users", hashed("alice", CANARY)),
                           ("tokens", token_line("ops", "operate", token))):
            broker.write_file(name, line)
        broker.start()
        for password in (CANARY, f"{CANARY}x"):
            with broker.client() as client:
                client.connect("c", username="alice", password=password)
        done = subprocess.run(
            [CTL, "--server", f"127.0.0.1:{broker.admin_port}", "debug", "bundle", "--to", "-"],
            env={**BARE_ENVIRONMENT, "QUORATECTL_TOKEN": token}, capture_output=True, timeout=60,
            check=True)
        with tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive:
            texts = {name.split("/")[-1]: archive.extractfile(name).read().decode()
                     for name in archive.getnames()}
        self.assertIn("alice", texts["log.txt"])
        self.assertIn("auth.password_file: \"users\"", texts["config.yaml"])
        for name, text in texts.items():
            self.assertNotIn(CANARY, text, name)


if __name__ == "__main__":
    unittest.main()
