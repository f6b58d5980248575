#!/usr/bin/python3
"""What quoratectl says of nodes and replicas, what it has them do, and quoratectl as a client."""

import base64
import hashlib
import json
import os
import ssl
import subprocess
import time
import unittest

from lib.case import quorate_only
from lib.certs import make_expiring, make_leaf
from lib.ctl_case import (CONFLICT, DENIED, FAILURE, NOT_FOUND, OK, PARTIAL, UNAVAILABLE, USAGE,
                          CtlCase)
from lib.file_broker import FileBroker
from lib.nodes import CTL
from lib.ports import free_port
from lib.users import ctl, hashed
from lib.wait import wait_until

WARNING, CRITICAL, UNKNOWN = 1, 2, 3
BANNED, ADMINISTRATIVE = 0x8A, 0x98


def connack(broker, name, **options):
    with broker.client() as client:
        client.connect(name, **options)
        return client.connack.code


class Running(CtlCase):
    options = {"cluster.shards": 3, "mqtt.max_subscriptions": 77}

    def test_each_node_says_how_it_is(self):
        wait_until(lambda: self.nodes[0].ctl("cluster", "health")[0] == OK, "well")
        self.assertRegex(self.nodes[0].ctl("cluster", "health")[1], "^healthy")
        self.client(self.nodes[2])
        shown, = self.asked("node", "show", "n3")["nodes"]
        self.assertEqual((shown["node"], shown["replicas"]), (3, 5))
        self.assertGreater(shown["clients"], 0)
        self.assertEqual(self.nodes[1].ctl("cluster", "version")[1].count(
            f" {self.asked('version')['version']} "), 3)
        listeners = self.asked("listener", "list")["listeners"]
        self.assertEqual([each["url"] for each in listeners],
                         [f"tcp://127.0.0.1:{node.ports['tcp']}" for node in self.nodes])
        self.assertGreater(listeners[2]["connections"], 0)
        for bounds, code in ((("101", "101"), OK), (("0", "101"), WARNING), (("0", "0"), CRITICAL)):
            self.assertEqual(self.code("check", "disk", "--warn", bounds[0], "--crit", bounds[1]),
                             code)
        for words in ("node show n9", "tls show --node n9", "raft status --group x", "config get x",
                      "raft transfer-leader x n1", "raft transfer-leader meta n9"):
            self.assertEqual(self.code(*words.split()), NOT_FOUND, words)

    def test_options_are_picked_compared_and_reloaded_on_all_nodes(self):
        limit = {"option": "mqtt.max_subscriptions", "value": "77", "nodes": [1, 2, 3]}
        self.assertEqual(self.asked("config", "get", limit["option"])["settings"], [limit])
        for verb, has, lacks in ((("limits", "show"), limit["option"], "node.name"),
                                 (("config", "diff"), "node.name", limit["option"])):
            options = [each["option"] for each in self.asked(*verb)["settings"]]
            self.assertIn(has, options)
            self.assertNotIn(lacks, options)
        self.assertNotIn("node.name", self.nodes[0].ctl("config", "diff")[1])
        self.assertIn("node.name", self.nodes[0].ctl("config", "diff", "--all")[1])
        self.asked("config", "reload")
        self.asked("config", "reload", "--node", "n2")
        self.assertEqual([node.metric("quorate_config_reload_total") for node in self.nodes],
                         [1, 2, 1])
        self.assertEqual(self.audited("config reload", "")["after"], "complete on 3 of 3 nodes")

    def test_replicas_have_one_hash_which_follows_what_they_hold(self):
        def hashes():
            groups = self.asked("raft", "hash")["groups"]
            self.assertEqual([(each["result"], each["nodes"]) for each in groups],
                             [("same", [1, 2, 3])] * 5)
            return {each["group"]: each["hashes"] for each in groups}

        before, name = hashes(), self.new_id()
        self.durable(self.nodes[0], name)
        shard = f"shard-{self.asked('session', 'show', name)['shard']}"
        self.assertNotEqual(hashes()[shard], before[shard])

    def test_a_group_is_handed_over_and_leaders_stay_spread(self):
        def groups():
            return {each["name"]: each for each in self.asked("cluster", "topology")["groups"]}

        def preferred():
            return [each["wanted"][0] for name, each in groups().items() if "shard" in name]

        before = preferred()
        to = before[0] % 3 + 1
        tried = self.asked("raft", "transfer-leader", "shard-0", f"n{to}", "--dry-run")
        self.assertEqual((tried["in_exchange"], preferred()), (f"shard-{before.index(to)}", before))
        for group, node in (("shard-0", to), ("meta", groups()["meta"]["leader"] % 3 + 1)):
            self.asked("raft", "transfer-leader", group, f"n{node}")
            roles = ["leader" if each == node else "follower" for each in (1, 2, 3)]
            wait_until(lambda g=group, r=roles: r == [
                each["role"] for each in self.asked("raft", "status", "--group", g)["replicas"]],
                f"{group} is led by node {node}")
            self.assertEqual(self.audited("raft transfer-leader", group)["after"], f"node {node}")
        self.assertEqual((preferred()[0], sorted(preferred())), (to, [1, 2, 3]))
        self.assertRegex(self.nodes[0].ctl("cluster", "topology")[1],
                         "shard-0" + " +voter" * (to - 1) + " +leader")
        self.nodes.await_balance()  # the shard given in exchange must not move in the next test

    def test_a_ban_holds_on_every_node_when_it_is_answered_until_it_is_taken_back_or_over(self):
        name = self.new_id()
        kicked = self.client(self.nodes[2], name)
        self.asked("client", "kick", name)
        self.assertEqual(kicked.wait_closed().code, ADMINISTRATIVE)
        self.asked("client", "ban", name, "--dry-run")
        victim = self.client(self.nodes[2], name)
        self.asked("client", "ban", name)
        self.asked("client", "unban", name, "--dry-run")
        self.assertEqual([connack(node, name) for node in self.nodes], [BANNED] * 3)
        self.assertEqual(victim.wait_closed().code, ADMINISTRATIVE)
        self.assertEqual(self.asked("client", "bans", node=1)["bans"],
                         [{"client_id": name, "until": "", "user": ""}])
        self.assertEqual(self.audited("client ban", name)["after"], "banned")
        self.asked("client", "unban", name, node=1)
        self.assertEqual(connack(self.nodes[2], name), 0)
        self.assertEqual(self.code("client", "unban", name), NOT_FOUND)
        self.assertTrue(self.asked("client", "ban", name, "--for", "1")["until"])
        wait_until(lambda: not self.asked("client", "bans")["bans"], "the ban is over")
        self.assertEqual(connack(self.nodes[1], name), 0)


class Failing(CtlCase):
    own = True

    def test_a_dead_node_is_named_and_no_check_passes_over_it(self):
        self.assertEqual(self.code("check", "lag"), OK)
        self.nodes[2].kill()
        self.nodes[0].await_down("n3")
        code, out, _ = self.nodes[0].ctl("cluster", "health")
        self.assertEqual(code, FAILURE)
        self.assertIn("node n3: n3 is not running", out)
        for words, code in (("node show n3", PARTIAL), ("raft status", PARTIAL),
                            ("raft hash", PARTIAL), ("listener list", PARTIAL),
                            ("config reload", PARTIAL), ("tls reload --node n3", UNAVAILABLE),
                            ("raft transfer-leader meta n3", CONFLICT), ("check cert", UNKNOWN),
                            ("check lag --warn 1", WARNING)):
            self.assertEqual(self.code(*words.split()), code, words)


@quorate_only
class Single(unittest.TestCase):
    def start(self, options=None, files=None, **more):
        broker = FileBroker(options, **more)
        self.addCleanup(broker.stop)
        for name, text in (files or {}).items():
            broker.write_file(name, text)
        return broker.start()

    def test_a_reload_says_what_has_changed_and_what_stays(self):
        broker = self.start()
        for change, code, text in (({"log.level": "warn"}, OK, "log.level"),
                                   ({"log.level": "info", "node.loops": 7}, PARTIAL,
                                    "node.loops cannot be changed without a restart"),
                                   ({"log.level": "loud"}, FAILURE, "quorate.yaml:")):
            broker.options.update(change)
            broker.write()
            done = ctl(broker, "config", "reload")
            self.assertEqual(done[0], code, done)
            self.assertIn(text, done[1])
            self.assertIn("warn" if code == OK else "info",
                          ctl(broker, "config", "get", "log.level")[1])

    def test_the_certificate_that_is_shown_is_the_one_in_use(self):
        broker = self.start(transports=("tcp", "tls"))

        def shown():
            told, = json.loads(ctl(broker, "-o", "json", "tls", "show")[1])["certificates"]
            served = ssl.get_server_certificate(("127.0.0.1", broker.ports["tls"]))
            self.assertEqual(told["sha256"],
                             hashlib.sha256(ssl.PEM_cert_to_DER_cert(served)).hexdigest())
            ends = broker.metric("quorate_tls_certificate_expiry_timestamp_seconds")
            self.assertEqual(round((ends - time.time()) / 86400), round(told["days_left"]))
            return round(told["days_left"]), ctl(broker, "check", "cert")[0]

        self.assertEqual(shown(), (2, OK))
        cert, _ = make_leaf(broker.certificates.folder, "server", broker.certificates.authority,
                            days="30")
        self.assertEqual(ctl(broker, "tls", "reload")[0], OK)
        self.assertEqual(shown(), (30, OK))
        self.assertEqual(ctl(broker, "check", "cert", "--warn", "40")[0], WARNING)
        os.truncate(cert, 10)
        self.assertEqual(ctl(broker, "tls", "reload")[0], FAILURE)
        self.assertEqual(shown(), (30, WARNING))

    def test_warnings_about_a_certificate_follow_its_lifetime(self):
        broker = self.start(transports=("tcp", "tls"))
        made, hour = broker.certificates, 3600
        for lifetime, left, status in ((45 * 24, 12 * 24, OK), (45 * 24, 11 * 24, WARNING),
                                       (365 * 24, 15 * 24, OK), (365 * 24, 71, CRITICAL),
                                       (160, 39, WARNING), (160, 15, CRITICAL), (160, 159, OK)):
            end = time.time() + left * hour
            make_expiring(made.folder, "server", made.authority, end, start=end - lifetime * hour)
            self.assertEqual(ctl(broker, "tls", "reload")[0], OK)
            self.assertEqual(ctl(broker, "check", "cert")[0], status, (lifetime, left))
            wait_until(lambda wanted=status: wanted == broker.metric(
                "quorate_tls_certificate_ending"), "the metric agrees")
        self.assertEqual(ctl(broker, "check", "cert", "--warn", "14")[0], WARNING)
        self.assertEqual(ctl(broker, "check", "cert", "--crit", "7")[0], CRITICAL)

    def test_bans_count_beside_those_of_the_file_after_reload_and_restart_and_are_no_users(self):
        broker = self.start({"auth.ban_file": "bans", "auth.cluster_users": True,
                             "auth.allow_anonymous": True}, {"bans": "client filed\n"})
        self.assertEqual(ctl(broker, "client", "ban", "a:b until c")[0], OK)
        self.assertEqual(ctl(broker, "client", "ban", "a\nroot:x")[0], USAGE)
        self.assertEqual(ctl(broker, "-o", "name", "user", "list"), (OK, "", ""))
        for event in (broker.hang_up, broker.restart_after_kill):
            event()
            self.assertEqual([connack(broker, name) for name in ("filed", "a:b until c", "a")],
                             [BANNED, BANNED, 0])

    def test_what_it_publishes_arrives_and_it_shows_what_others_publish(self):
        broker = self.start()
        at = ("--broker", f"tcp://127.0.0.1:{broker.ports['tcp']}")
        with broker.client() as other:
            other.connect("other")
            other.subscribe("out", qos=2)
            for qos in range(3):
                self.assertEqual(ctl(broker, "publish", "out", "-", "--qos", str(qos), *at,
                                     given="x" * 500_000), (OK, "", ""))
                got = other.message()
                self.assertEqual((got.qos, len(got.payload)), (qos, 500_000))
            with subprocess.Popen([CTL, "-o", "json", "--timeout", "60", "subscribe", "in/#", *at,
                                   "--qos", "2", "--count", "3"], stdout=subprocess.PIPE) as reader:
                wait_until(lambda: "in/#" in ctl(broker, "subscription", "list")[1], "it listens")
                for qos in (2, 1, 0):
                    other.publish("in/a", b"\xff", qos, retain=True)
                    line = json.loads(reader.stdout.readline())
                    self.assertEqual((line["topic"], line["qos"]), ("in/a", qos))
                    self.assertEqual(base64.b64decode(line["payload"]), b"\xff")
                self.assertEqual(reader.wait(60), OK)
        self.assertEqual(ctl(broker, "--timeout", "0.2", "subscribe", "x", "--count", "1", *at)[0],
                         UNAVAILABLE)
        for words, code in (("a/# m", USAGE), ("a m --qos 3", USAGE), ("a m --broker x", USAGE),
                            (f"a m --broker tcp://127.0.0.1:{free_port()}", UNAVAILABLE)):
            self.assertEqual(ctl(broker, "publish", *words.split())[0], code, words)

    def test_as_a_client_it_checks_the_broker_and_has_the_rights_of_its_user(self):
        broker = self.start({"auth.password_file": "users", "auth.acl": "acl.yaml"},
                            {"users": hashed("alice", "secret"), "password": "secret\n",
                             "acl.yaml": "rules:\n  - {allow: all, topic: open}\n"},
                            transports=("tls",),
                            listener={"tls_options": {"verify_client": "require"}})
        certs = broker.certificates
        at = ("--broker", f"tls://localhost:{broker.ports['tls']}",
              "--client-cert", certs.client[0], "--client-key", certs.client[1])
        trusting = (*at, "--broker-ca", certs.authority[0])
        alice = (*trusting, "--user", "alice", "--password-file", f"{broker.home}/password")
        self.assertEqual(ctl(broker, "publish", "open", "m", "--retain", *alice), (OK, "", ""))
        self.assertEqual(ctl(broker, "subscribe", "open", "--count", "1", *alice),
                         (OK, "open  m\n", ""))
        self.assertEqual(ctl(broker, "publish", "closed", "m", *alice)[0], DENIED)
        self.assertEqual(ctl(broker, "subscribe", "closed", *alice)[0], DENIED)
        self.assertEqual(ctl(broker, "publish", "open", "m", *trusting)[0], DENIED)
        self.assertIn("certificate verify failed", ctl(broker, "publish", "open", "m", *at)[2])
        make_leaf(certs.folder, "server", certs.authority, "DNS:elsewhere")
        broker.hang_up()
        self.assertIn("certificate verify failed", ctl(broker, "publish", "open", "m", *alice)[2])


if __name__ == "__main__":
    unittest.main()
