#!/usr/bin/python3
"""The console's pages Topics, Explain delivery and Trace."""

import json
import math
import unittest

from lib import mqtt_wire
from lib import sparkplug_wire as spb
from lib.console_case import HOSTILE, HOSTILE_SHOWN, ConsoleCase

ROWS = """return [...document.querySelectorAll("[role=treeitem]")].map((row) =>
  [row.querySelector(".name") ?? row, ...row.querySelectorAll(".value, .mark, .count")]
    .map((part) => part.textContent).filter(Boolean).join(" | "));"""
POINTS = """const chart = Chart.getChart(document.querySelector("canvas") ?? "");
return chart?.data.datasets[0].data.map((point) => point.y)"""
HIDE = """Object.defineProperty(document, "hidden", {value: arguments[0], configurable: true});
document.dispatchEvent(new Event("visibilitychange"));"""
# Topics of 64 levels and 4 KiB. Returns what is left of them after 100 and after 1,000.
DEEP_TOPICS = """
const { TopicStore } = await import(new URL("pages/topic_store.js", location.href));
const store = new TopicStore(() => {}, new AbortController().signal);
const add = (at) => store.setLive(store.liveNode(at + `/${"x".repeat(63)}`.repeat(63)), {});
const left = [];
for (let at = 1; at <= 1000; ++at) {
  add(at);
  add(1);
  if (at === 100 || at === 1000) {
    left.push([store.evicted, ...[1, 2, at].map((name) => store.root.children.has(`${name}`))]);
  }
}
return left;"""
# Topics have no control characters.
LEVEL, LEVEL_SHOWN = HOSTILE.partition("\n")[0], HOSTILE_SHOWN.partition("U+000A")[0]
OVEN = "plant/line-1/oven/telemetry"


class Topics(ConsoleCase):
    options = {**ConsoleCase.options, "cluster.shards": 4, "sparkplug.aware": True}

    def setUp(self):
        super().setUp()
        self.writer = self.client(self.nodes[1], "gateway-1")

    def retain(self, topic, payload, **options):
        self.writer.publish(topic, payload, qos=1, retain=True, **options)

    def watch(self, **params):
        self.visit("topics", **params)
        self.browser.await_text("Live", ".live-controls")

    def rows(self):
        return self.browser.script(ROWS)

    def await_rows(self, *wanted):
        self.browser.wait(lambda: set(wanted) <= set(self.rows()), f"the rows {wanted}")

    def await_focus(self, name):
        self.browser.wait(lambda: self.browser.focused().split("\n")[0] == name, f"{name} focused")

    def click_row(self, name):
        """In one step, since rows move while their levels load."""
        self.browser.wait(lambda: self.browser.script(
            "const row = [...document.querySelectorAll('.tree .name, .tree .more')]"
            ".find((each) => each.textContent === arguments[0]);"
            "row?.click(); return Boolean(row)", name), f"the row {name}")

    def await_points(self, wanted):
        self.browser.wait(lambda: self.browser.script(POINTS) == wanted, f"a plot of {wanted}")

    def test_a_plant_has_live_values_a_plot_and_subscribers(self):
        for topic, payload in (("fleet/truck-12/position", '{"lat":52.52,"lon":13.405}'),
                               ("plant/line-1/conveyor/speed", "1.25"),
                               ("plant/line-1/oven/setpoint", "182"),
                               ("plant/line-1/oven/state", "heating"),
                               ("plant/line-1/status", "online"), ("plant/line-2/status", "idle"),
                               ("plant/packaging/status", "online"), (OVEN, '{"temperature":178}')):
            self.retain(topic, payload)
        self.client(self.nodes[2], "scada").subscribe("plant/+/oven/#", qos=1)
        self.client(self.nodes[0], "archiver").subscribe("$share/history/plant/#")
        self.log_in()
        self.watch(topic=OVEN)
        self.await_rows("state | heating | R")
        self.browser.await_text('"temperature": 178', ".retained-value")
        self.browser.await_text("scada\tplant/+/oven/#", ".subscribers")
        self.browser.await_text("history", ".subscribers")
        values = [round(180 + 3 * math.sin(at / 2), 1) for at in range(5)]
        for at, value in enumerate(values, 1):
            self.writer.publish("plant/line-1/oven/door", "closed")
            self.writer.publish("plant/line-2/press/force", str(at))
            self.writer.publish(
                OVEN, json.dumps({"ts": at, "temperature": value, "fan": {"rpm": at}}))
            self.await_points(values[:at])
        self.await_rows("door | closed | 5", "line-2 | 5")
        self.assert_presentable("topics")
        self.browser.fill("Plotted value", "fan.rpm")
        self.await_points([1, 2, 3, 4, 5])
        self.click_row("line-2")
        self.click_row("press")
        self.click_row("force")
        self.await_points([1, 2, 3, 4, 5])
        self.browser.await_text("no retained message", ".retained-value")

    def test_the_keyboard_walks_pages_of_retained_topics_and_a_search_finds_the_rest(self):
        for at in range(230):
            self.writer.publish(f"zone/{at:03}", "v", retain=True)
        self.retain("/a//b", "deep")
        self.browser.wait(lambda: self.nodes[0].ctl("retained", "list")[1].count("zone/") == 230,
                          "all are stored")
        self.log_in()
        self.watch()
        self.browser.control("Search topics").click()
        self.browser.press("TAB", "HOME")
        for key, name in (("RIGHT", "(empty)"), ("RIGHT", "a"), ("ENTER", "a")):
            self.browser.press(key)
            self.browser.await_gone("Loading", ".tree")
            self.await_focus(name)
        self.browser.press("DOWN", "RIGHT")
        self.await_rows("b | deep | R")
        self.browser.press("DOWN", "ENTER")
        self.browser.await_text("deep", ".retained-value")
        self.browser.press("LEFT", "UP", "LEFT")
        self.await_focus("a")
        self.assertNotIn("b | deep | R", self.rows())
        self.browser.press("END", "RIGHT")
        self.await_rows("099 | v | R", "Show more")
        self.assertNotIn("100 | v | R", self.rows())
        self.browser.press("END", "ENTER")
        self.await_rows("199 | v | R")

        self.writer.publish("zone/229/live", "x")
        self.browser.fill("Search topics", "ZONE/229")
        self.browser.await_text("2 topics", ".search-results")
        self.assertIn("zone/229", self.run_command(self.shown_command()))
        self.assert_presentable("topics-search")
        self.browser.fill("Search topics", "zone/+")
        self.browser.await_text("At least 50 topics", ".search-results")
        self.browser.click("Show more")
        self.browser.await_text("zone/099", ".search-results")
        self.browser.fill("Search topics", "zone/#/x")
        self.browser.await_text("filter", ".search-results .critical")
        self.browser.fill("Search topics", "+/228")
        self.browser.click("zone/228")
        self.browser.fill("Search topics", "")
        self.browser.await_text("228", "[aria-selected=true]")

    def test_payloads_are_decoded_exactly_and_large_ones_are_plotted(self):
        topic = self.topic()
        self.retain(topic, '{"id":18446744073709551615,"a":[1.10,{}],"s":"\\",{"}',
                    props={"message_expiry": 3600})
        self.retain(f"{topic}/binary", bytes(range(256)) * 20)
        self.log_in()
        self.watch(topic=topic)
        self.assertEqual(self.browser.text(".retained-value pre"),
                         '{\n  "id": 18446744073709551615,\n  "a": [\n    1.10,\n    {}\n  ],\n'
                         '  "s": "\\",{"\n}')
        self.assertNotIn("Never", self.browser.text(".retained-value"))
        large = json.dumps({"note": "é" * 2000, "level": 7.5}, ensure_ascii=False)
        self.writer.publish(topic, large)
        self.browser.await_text("Cut: the first 256 of 4,026 bytes. The next", ".live-value")
        self.writer.publish(topic, large)
        self.browser.await_text('"level": 7.5', ".live-value")
        self.await_points([7.5])
        self.visit("topics", topic=f"{topic}/binary")
        self.browser.await_text("0010  10 11 12", ".retained-value")
        self.browser.await_text("Cut: the first 4,096 of 5,120 bytes", ".retained-value")

    def test_a_payload_of_invisible_characters_is_shown_and_can_be_deleted(self):
        self.log_in()
        for name, payload, shown, spans in (("del", b"\x7f" * (256 << 10), "7f 7f", 0),
                                            ("cr", b"\r" * 1000, "0d 0d", 0),
                                            ("line", b"OK\r", "OKU+000D", 1),
                                            ("hyphens", "\xad" * 70_000, "U+00AD" * 300, 200)):
            self.retain(self.topic(name), payload)
            self.visit("topics", topic=self.topic(name))
            self.browser.await_text(shown, ".retained-value")
            self.assertEqual(len(self.browser.texts(".retained-value .escape")), spans)
            self.browser.control("Delete")

    def test_a_full_tree_forgets_the_topics_that_were_silent_longest(self):
        self.log_in("read")
        self.assertEqual(self.browser.script(DEEP_TOPICS),
                         [[False, True, True, True], [True, True, False, True]])

    def test_sparkplug_metrics_have_their_names_and_a_plot(self):
        birth, data = "spBv1.0/plant/NBIRTH/line-1", "spBv1.0/plant/NDATA/line-1"
        self.writer.publish(birth, spb.payload(
            spb.metric(0, "bdSeq", datatype=spb.UINT64), spb.metric(0, "Tank/Level", 1, spb.INT16),
            spb.metric(0, "Parts", 2, spb.UINT64), spb.metric("", "Recipe", 3, spb.STRING), seq=0),
            qos=1)
        self.log_in()
        self.watch(topic=birth)
        self.browser.wait(lambda: self.browser.click("Reload") or
                          "Tank/Level" in self.browser.text(".retained-value"), "the certificate")
        self.watch(topic=data)
        self.writer.publish(data, spb.payload(
            spb.metric(-4, alias=1), spb.metric(2**64 - 1, alias=2),
            spb.metric("Sourdough", alias=3), seq=1))
        self.await_points([-4])
        self.writer.publish(data, spb.payload(spb.metric(-9, alias=1), seq=2))
        self.await_points([-4, -9])
        self.assertEqual(self.browser.rows(".live-value"), [
            ["Tank/Level", "-9", "Int16", "1"], ["Parts", str(2**64 - 1), "UInt64", "2"],
            ["Recipe", '"Sourdough"', "String", "3"]])
        self.assert_presentable("topics-sparkplug")
        self.click_row("$sparkplug")
        self.await_rows("certificates")

    def test_the_watch_pauses_narrows_and_stops_in_a_hidden_tab(self):
        inside, outside = self.topic("in/x"), self.topic("out")
        self.retain(inside, "1")
        self.log_in()
        self.watch(topic=self.topic("in"))
        self.click_row("in")
        self.writer.publish(inside, "2")
        self.writer.publish(outside, "0")
        self.await_rows("x | 2 | R | 1", "out | 0 | 1")
        for stop, resume in ((lambda: self.browser.click("Pause"),
                              lambda: self.browser.click("Resume")),
                             (lambda: self.browser.script(HIDE, True),
                              lambda: self.browser.script(HIDE, False))):
            stop()
            self.browser.await_text("Paused", ".live-controls")
            self.writer.publish(inside, "unseen", qos=1)
            resume()
            self.browser.await_text("Live", ".live-controls")
            self.await_rows("x | 2 | R | 1+")
        self.browser.click("Watch only this subtree")
        self.browser.wait(lambda: "Watching only" in (text := self.browser.text(".topics")) and
                          "Connecting" not in text, "the narrow watch")
        self.writer.publish(outside, "3", qos=1)
        self.writer.publish(inside, "4")
        self.await_rows("x | 4 | R | 2+")
        self.assertEqual([row for row in self.rows() if row.startswith("out")], [])

    def test_the_watch_resumes_after_an_error(self):
        def block(*urls):
            self.browser.driver.execute_cdp_cmd("Network.enable", {})
            self.browser.driver.execute_cdp_cmd("Network.setBlockedURLs", {"urls": urls})
        self.log_in()
        self.addCleanup(block)
        block("*/TopicWatch")
        self.visit("topics", topic=self.topic())
        self.browser.await_text("Live values are interrupted")
        block()
        self.browser.await_text("Live", ".live-controls")
        self.writer.publish(self.topic(), "1")
        self.await_rows("t | 1 | 1+")

    def test_a_retained_will_replaces_the_live_value(self):
        topic = self.topic()
        self.log_in()
        self.watch(topic=topic)
        self.retain(topic, "online")
        self.await_rows("t | online | R | 1")
        will = {"topic": topic, "payload": b"offline", "retain": True}
        self.client(self.nodes[2], will=will).abort()
        self.await_rows("t | offline | R | 1")

    def test_a_flood_is_sampled_and_the_tree_stays_small(self):
        self.log_in()
        self.watch()
        flood = b"".join(mqtt_wire.publish(f"flood/{at}", b"1") for at in range(60_000))
        self.writer.send(flood)
        self.browser.await_text("shows a sample", ".live-notices")
        self.click_row("flood")
        self.await_rows("Show more")
        self.assertLess(len(self.rows()), 120)
        self.assertIn("+", self.browser.text(".tree .count"))
        self.writer.ping()  # the rest of the flood must not reach the next test's watch

    def test_a_hostile_message_is_published_shown_and_deleted(self):
        topic = self.topic(LEVEL)
        reader = self.client(self.nodes[2], HOSTILE)
        reader.subscribe(topic, qos=2)
        token = self.log_in()
        self.watch(topic=topic)
        self.browser.await_text(HOSTILE_SHOWN, ".subscribers")
        self.browser.click("Publish a message")
        self.browser.fill("Payload", HOSTILE)
        self.browser.fill("QoS", "2")
        self.browser.click("Retain")
        self.browser.screenshot("topics-publish")
        command = self.shown_command()
        self.confirm("Publish")
        message = reader.message()
        self.assertEqual((message.topic, message.payload.decode(), message.qos),
                         (topic, HOSTILE, 2))
        self.assert_audited(token, "topic publish")
        self.await_rows(f"{LEVEL_SHOWN} | {HOSTILE_SHOWN.replace('U+000A', ' ')} | R | 1")
        self.browser.click("Delete")
        self.browser.await_text(LEVEL_SHOWN, "dialog .result")
        self.browser.screenshot("topics-delete")
        deletion = self.shown_command()
        self.confirm("Delete")
        self.browser.await_text("no retained message", ".retained-value")
        self.assert_audited(token, "retained delete")
        self.run_command(command)
        self.assertEqual(reader.message().payload.decode(), HOSTILE)
        self.run_command(deletion)
        self.browser.click("Publish a message")
        self.browser.fill("Topic", "a/#")
        self.browser.click("Publish")
        self.browser.await_text("without + or #", "dialog")

    def test_a_subtree_is_counted_and_deleted(self):
        site = self.topic(LEVEL)
        for at in range(12):
            self.retain(f"{site}/line-{at % 3}/{at}", "v")
        self.retain(f"{site}-new", "v")
        token = self.log_in()
        self.watch(topic=site)
        self.browser.click("Delete retained subtree")
        self.browser.await_text("This deletes 12 retained messages", "dialog")
        self.browser.await_text("and 7 others", "dialog")
        self.assert_presentable("topics-delete-subtree")
        self.assertIn("removed 12", self.run_command(self.shown_command()))
        self.retain(site, "v")
        self.confirm("Delete all")
        self.browser.await_text("Deleted 1 retained message of")
        self.browser.wait(lambda: not any(row.startswith("line-0") for row in self.rows()),
                          "the tree forgets them")
        self.assert_audited(token, "retained delete")
        self.assertEqual([each["topic"] for each in self.ctl(
            "retained", "list", "--topic", self.topic("#"))["retained"]], [f"{site}-new"])

    def test_the_role_inspect_sees_payloads_and_changes_nothing(self):
        self.retain(self.topic(), "confidential")
        self.retain(self.topic("t/below"), "v")
        token = self.log_in("inspect")
        self.watch(topic=self.topic())
        self.browser.await_text("confidential", ".retained-value")
        self.assert_audited(token, "topic tree --watch")
        self.writer.publish(self.topic(), "passing", qos=1)
        self.browser.await_text("passing", ".live-value")
        for button in ("Publish a message", "Delete", "Delete retained subtree"):
            self.assert_needs_role(button, "admin")
        self.assert_presentable("topics-inspect")
        self.visit("client", id="gateway-1")
        self.assert_needs_role("Kick", "operate")
        self.visit("audit")
        self.browser.await_text("needs the role admin")

    def test_lower_roles_see_names_and_sizes_only(self):
        self.retain(self.topic(), "confidential")
        for role in ("read", "operate"):
            self.log_in(role)
            self.visit("topics", topic=self.topic())
            self.await_rows("t | 12 B | R")
            self.browser.await_text("need the role admin", ".live-notices")
            self.assert_needs_role("Publish a message", "admin")
            self.assert_needs_role("Delete", "admin")
            self.assertNotIn("confidential", self.browser.text())
            self.assertEqual(self.browser.texts(".topics .critical"), [])
        self.browser.screenshot("topics-read")

    def test_delivery_is_explained(self):
        self.client(self.nodes[2], "hmi-3").subscribe("plant/line-1/+", qos=1)
        self.client(self.nodes[2], HOSTILE).subscribe(LEVEL)
        self.log_in("read")
        self.visit("explain")
        self.browser.tab_to("Client ID")
        self.browser.press("hmi-3", "TAB", OVEN, "ENTER")
        self.browser.await_text("Not delivered", ".verdict")
        self.browser.await_text("Fail\nSubscription", ".checks")
        self.browser.await_text("Connected to node n3 from", ".checks")
        self.assert_presentable("explain")
        self.browser.fill("Topic", "plant/#")
        self.browser.click("Explain")
        self.browser.wait(lambda: not self.browser.texts(".checks, .loading") and
                          self.browser.texts(".explanation .critical"), "the error")
        self.visit("explain", client=HOSTILE, topic=LEVEL)
        self.browser.await_text("Delivered", ".verdict")
        self.browser.await_text(HOSTILE_SHOWN, ".explanation h2")
        self.assertIn("subscription", self.run_command(self.shown_command()))
        self.assertIn("#/trace?", self.browser.control("Trace it").get_attribute("href"))
        self.visit("explain", client="hmi-*", topic=OVEN)
        self.assertEqual(self.browser.control("Trace it").get_attribute("aria-disabled"), "true")

    def test_a_trace_starts_stops_and_stays_bounded(self):
        self.log_in("read")
        self.visit("trace", topic="plant/#/x")
        self.browser.click("Start")
        self.browser.await_text("expected a topic filter")
        self.browser.fill("Topic filter", "")
        self.browser.tab_to("Address")
        self.browser.press("127.0.0.*", "ENTER")
        self.browser.await_text("Tracing", ".trace-state")
        reader = self.client(self.nodes[2], "hmi-7")
        reader.subscribe("plant/line-3/#", qos=1)
        self.writer.publish("plant/line-3/oven/temperature", "181.5", qos=1)
        reader.message()
        self.writer.publish("warehouse/door-2/state", "open", qos=1)
        reader.disconnect()
        self.browser.await_text("6 events", ".trace-state")
        self.assertIn(["deliver", "hmi-7", "plant/line-3/oven/temperature", "QoS 1, 5 B"],
                      [row[1:5] for row in self.browser.rows()])
        self.assert_presentable("trace")
        self.writer.publish(LEVEL, "x")
        self.browser.await_text(LEVEL_SHOWN, ".trace-lines")

        def overflows():
            self.writer.send(mqtt_wire.publish("burst", b"1") * 20_000)
            self.writer.ping()
            return "The nodes dropped" in self.browser.text() and len(self.browser.rows()) >= 500
        self.browser.wait(overflows, "dropped events")
        self.assertEqual(len(self.browser.rows()), 500)
        self.browser.click("Stop")
        self.browser.await_text("Stopped", ".trace-state")
        self.browser.click("Clear")
        self.assertEqual(self.browser.rows(), [])
        self.browser.click("Start")
        self.browser.await_text("Tracing", ".trace-state")
        self.browser.script(HIDE, True)
        self.browser.script(HIDE, False)
        self.browser.await_text("stopped because this tab was hidden")
        self.browser.await_text("Stopped", ".trace-state")
        self.visit("trace", client=HOSTILE, topic=LEVEL)
        self.run_command(self.shown_command().replace("--timeout 10m", "--timeout 1s"))

    def test_a_trace_shows_the_outcome_of_each_packet(self):
        self.log_in("read")
        self.durable(self.nodes[0], "archive").subscribe("site/#", qos=1)
        self.client(self.nodes[2], HOSTILE).subscribe("site/+/state", qos=1)
        self.client(self.nodes[2], "worker-1").subscribe("$share/billing/site/#", qos=1)
        self.durable(self.nodes[0], "archive").disconnect()
        self.visit("trace", client="sensor-*")
        self.browser.click("Start")
        self.browser.await_text("Tracing", ".trace-state")
        sensor = self.client(self.nodes[1], "sensor-9", version=4)
        sensor.publish("site/7/state", "on", qos=1)
        sensor.publish("site/7/noise", "63")
        sensor.publish("yard/7/state", "on", qos=1)
        sensor.subscribe("site/7/command", qos=1)
        sensor.publish("$SYS/broker/uptime", "0")
        sensor.ping()
        sensor.abort()
        wanted = [
            "connection lost", "denied only the broker may publish to this topic", "granted",
            "no subscriber", "queued for $share/billing/site/# not for archive (offline)",
            f"queued for $share/billing/site/#, {HOSTILE_SHOWN}, archive", "accepted"]
        self.browser.wait(lambda: [" ".join(row[5].replace("not for", " not for").split())
                                   for row in self.browser.rows()] == wanted, f"the rows {wanted}")
        self.assert_presentable("trace-outcomes")

    # The last by its name, since the cluster is shared.
    def test_with_a_dead_node_the_watch_and_the_trace_name_it(self):
        self.log_in()
        self.watch(topic=self.topic())
        self.writer.publish(self.topic(), "1")
        self.await_rows("t | 1 | 1")
        self.nodes[2].kill()
        self.browser.await_text("no full answer from", ".live-notices")
        self.browser.await_text("at least 1", ".live-value")
        self.browser.screenshot("topics-missing")
        self.nodes[2].start()  # a trace does not ask a node that is known to be down
        self.visit("trace")
        self.browser.click("Start")
        self.browser.await_text("Tracing", ".trace-state")
        self.nodes[2].kill()
        self.browser.await_text("no full answer from", "main")
        self.nodes[2].start()


if __name__ == "__main__":
    unittest.main()
