#!/usr/bin/python3
"""Traffic in the console, from the overview to one client, in Chromium against three nodes."""

import unittest
import urllib.parse

from lib import mqtt_wire as wire
from lib.console_case import HOSTILE, HOSTILE_SHOWN, ConsoleCase
from lib.nodes import Nodes
from lib.traffic_cases import LISTENERS

MARKUP = "plant/<img src=x onerror=alert(1)>"
LINKS = """return Object.fromEntries([...document.querySelectorAll("a.stat")]
  .map((each) => [each.dataset.key, each.hash]));"""


class Traffic(ConsoleCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        nodes = Nodes(3, {**cls.options, "cluster.shards": 4}, ("tcp", "tls"), LISTENERS)
        cls.addClassCleanup(nodes.stop)
        cls._shared = nodes.start()

    def await_under_load(self, selector, expected, column=0):
        def shown():
            for client, topic, count in self.load:
                client.send(wire.publish(topic, b'{"bar": 4.2}') * count)
            return [row[column] for row in self.browser.rows(selector)][:len(expected)] == expected
        self.browser.wait(shown, f"{expected} in {selector}")

    def test_the_overview_leads_to_the_client_that_floods(self):
        browser, node = self.browser, self.nodes[1]
        pump = node.client(5, "tls", context=node.certificates.client_context(True))
        self.addCleanup(pump.close)
        pump.connect("pump-173", keep_alive=600, will={"topic": "plant/pump-173/state"})
        self.load = [(pump, "plant/pump-173/pressure", 40),
                     (self.client(self.nodes[2], HOSTILE, keep_alive=0), MARKUP, 10),
                     (self.client(self.nodes[0], "pump-7", keep_alive=0), "plant/pump-7/flow", 2)]
        self.log_in("read")
        self.await_under_load(".top-publishers", ["pump-173", HOSTILE_SHOWN, "pump-7"])
        self.await_under_load(".top-topics", ["plant/pump-173/pressure", MARKUP])
        self.assertEqual(
            {label: urllib.parse.unquote(to) for label, to in browser.script(LINKS).items()},
            {"Connected clients": "#/clients?state=online", "Sessions": "#/clients",
             "Subscriptions": "#/clients?sort=subscriptions&order=descending",
             "Queued messages": "#/clients?sort=queued&order=descending",
             "Retained messages": "#/topics?search=#"})
        self.assert_presentable("overview-traffic")

        self.await_under_load(".top-publishers", ["pump-173"])
        browser.script("document.querySelector('.top').scrollIntoView()")
        browser.screenshot("overview-top")
        browser.click("All clients by rate")
        self.await_under_load("[data-page=clients]", ["pump-173", HOSTILE_SHOWN, "pump-7"])
        self.assert_presentable("clients-by-rate")
        browser.click("In/s")
        browser.await_text("--sort rate --ascending", ".command")
        self.assertIn("IN/S", self.run_command(self.shown_command()))

        browser.click("pump-173")
        browser.await_text("In, from the client", ".client-traffic")
        pump.ping()
        sent = self.ctl("client", "show", "pump-173")["client"]["traffic"]["messages_in"]
        browser.wait(lambda: browser.rows(".client-traffic")[0][3] == f"{sent:,}", "its total")
        for text in ("plant/pump-173/state", "10 min", "TLS 1.3", "CN="):
            browser.await_text(text, "main")
        self.assert_presentable("client-traffic")

    def test_the_figure_of_retained_messages_leads_to_them(self):
        self.client(self.nodes[0]).publish("plant/oven/limit", b"250", qos=1, retain=True)
        self.log_in("read")
        self.browser.await_text("Retained messages", ".stats")
        self.browser.script("document.querySelector('[data-key=\"Retained messages\"]').click()")
        self.browser.await_text("plant/oven/limit", "[data-page=topics]")


if __name__ == "__main__":
    unittest.main()
