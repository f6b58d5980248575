#!/usr/bin/python3
"""Denied clients and the use of limits, in quoratectl and the console, on one node and three."""

import unittest

from lib import mqtt_wire as wire
from lib.broker import Broker
from lib.case import quorate_only
from lib.console_case import ConsoleCase
from lib.ctl_case import OK
from lib.nodes import Nodes
from lib.overview_case import OverviewCase, codes
from lib.users import ctl, hashed

OPTIONS = {"cluster.shards": 4, "auth.cluster_users": True, "auth.allow_anonymous": True,
           "mqtt.retained_max": 10}
RULES = 'rules:\n  - {deny: all, topic: "secret/#"}\n  - {allow: all, topic: "open/#"}\n'


class Cases(OverviewCase):
    def told(self, node, *words, given=""):
        code, out, err = ctl(node, *words, given=given)
        self.assertEqual(code, OK, err)
        return out

    def check_denials(self, asked, node):
        self.told(node, "acl", "put", "plant", given=RULES)
        self.told(node, "user", "put", given=hashed("pump", "hush").strip() + ":acme,pumps\n")
        pump = node.client(4)
        self.addCleanup(pump.close)
        self.assertEqual(pump.connect("pump-7", username="pump", password=b"hush").code, 0)
        self.assertIsNone(self.ask(asked, "client", "show", "pump-7")["client"].get("refusals"))
        pump.subscribe("other/#")
        stray = self.await_reply(asked, "overview", lambda reply: reply["denied_clients"])
        self.assertNotIn("clients_denied", codes(stray))

        pump.send(wire.publish("secret/key", "x", version=4) * 30)
        pump.ping()
        self.assertRegex(self.told(asked, "client", "show", "pump-7"),
                         r"groups +acme, pumps\nlogin method +cluster_users\n"
                         r"denied +30 publishes, 1 subscriptions\nlast denied +secret/key at .*\n"
                         r"denied by +.*plant.*:2: .*deny")
        problems = self.await_overview(asked, ["clients_denied"], status="warning")["problems"]
        self.assertIn("pump-7", [each["client_id"] for each in problems])
        self.assertRegex(self.told(asked, "top", "--once", "--watch", "100ms"),
                         r"DENIED CLIENTS.*\npump-7 +pump .* 30 +1 .* secret/key ")
        self.assertEqual(node.output().count("client_access_denied"), 1)

    def check_usage(self, node, count, verdict):
        writer = self.connect(node, "writer")
        for number in range(10):
            writer.publish(f"open/{number}", "x", qos=1, retain=True)
        self.await_overview(node, ["limit_reached", "clients_denied"], partial=False)
        limits = self.told(node, "limits", "show")
        self.assertRegex(limits, r"\nretained +cluster +10 +10 +100% +full +mqtt.retained_max\n")
        self.assertRegex(limits, r"\nsessions +cluster +\d+ +none .*\n(.*\n)*users +cluster +1 +\d")
        self.assertRegex(limits, r"\nmemory .*B .*B +\d+% +ok +limits.memory_high_water \(auto")
        self.assertNotIn("retained,", self.told(node, "limits", "show", "-o", "csv"))
        overview = self.await_reply(node, "overview", lambda reply: reply["failover"]["verdict"]
                                    == verdict)
        self.assertEqual([each["resource"] for each in overview["usage"]],
                         ["memory"] * count + ["disk"] * count + ["connections"] * count +
                         ["sessions", "retained", "users"])
        self.assertIn('"failover"', self.told(node, "limits", "show", "-o", "json"))


@quorate_only
class OneNode(Cases):
    def test_denials_and_usage(self):
        broker = Broker(OPTIONS)
        self.addCleanup(broker.stop)
        self.check_denials(broker.start(), broker)
        self.check_usage(broker, 1, "no")

        broker.options["auth.deny_action"] = "disconnect"
        broker.restart_after_kill()
        gone = self.connect(broker, "gone")
        gone.send(wire.publish("other/a", "x"))
        gone.expect(wire.DISCONNECT)
        self.await_reply(broker, "overview", lambda reply: reply["denied_clients"])
        self.assertRegex(self.told(broker, "client", "history", "gone"),
                         r"denied .* other/a \(no rule allows it")
        self.assertRegex("".join(ctl(broker, "client", "show", "gone")[1:]), r"at \d.*Z: other/a")


class ThreeNodes(Cases, ConsoleCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        nodes = Nodes(3, {**cls.options, **OPTIONS})
        cls.addClassCleanup(nodes.stop)
        cls._shared = nodes.start()

    def test_denials_and_usage(self):
        self.check_denials(self.nodes[0], self.nodes[1])
        self.check_usage(self.nodes[2], 3, "yes")
        self.log_in("read")
        self.browser.await_text("could carry the load", ".usage")
        self.assertIn(["Retained messages", "cluster", "10", "10", "100%", "Full",
                       "mqtt.retained_max"], self.browser.rows(".usage"))
        self.assertEqual(self.browser.rows(".denied")[0][:4], ["pump-7", "30", "1", "secret/key"])
        self.assert_presentable("overview-usage")
        self.visit("client", id="pump-7")
        for text in ("30 publishes and 1 subscription", "acme, pumps", "cluster_users"):
            self.browser.await_text(text, "main")


if __name__ == "__main__":
    unittest.main()
