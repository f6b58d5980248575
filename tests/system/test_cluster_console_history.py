#!/usr/bin/python3
"""The console's History tab with its export, and the Try box."""

import base64
import csv
import json
import math
import os
import tempfile
import unittest

from lib.browser import PHONE
from lib.console_case import HOSTILE, HOSTILE_SHOWN, ConsoleCase
from lib.history import history, read_history
from lib.wait import wait_until

POINTS = """const chart = Chart.getChart(document.querySelector(".history canvas") ?? "");
return chart?.data.datasets[0].data.map((point) => point.y)"""
OVERLAP = """
const { filtersOverlap } = await import(new URL("pages/history_pages.js", location.href));
return arguments[0].map(([left, right]) => filtersOverlap(left, right))"""
TICKS = """
const { TimeChart } = await import(new URL("lib/chart.js", location.href));
const done = new AbortController();
const chart = new TimeChart({ title: "", series: ["a"], format: String }, done.signal);
chart.element.style.width = "400px";
document.body.append(chart.element);
const drawn = Chart.getChart(chart.element.firstChild);
drawn.resize();
const labels = arguments[0].map((hours) => {
  chart.set([[]], new Date(2027, 2, 1, 17).getTime(), new Date(2027, 2, 1, 17 + hours).getTime());
  return drawn.scales.x.ticks.map(({ label }) => label);
});
done.abort();
chart.element.remove();
return labels"""
LEVEL, LEVEL_SHOWN = HOSTILE.partition("\n")[0], HOSTILE_SHOWN.partition("U+000A")[0]
RULE = """connectors:
  hot:
    from: ["oven/+/state"]
    queue: {bytes: 1MiB}
    sql: SELECT data->>'to' AS name, data->>'f' AS f FROM message WHERE number(data->>'f') > 176
    republish: {topic: "alarms/${json:/name}"}
"""


class History(ConsoleCase):
    options = {**ConsoleCase.options, "cluster.shards": 2}

    def setUp(self):
        super().setUp()
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.browser.driver.execute_cdp_cmd(
            "Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": self.folder})
        self.writer = self.client(self.nodes[1], self.new_id("gateway-"))

    def put(self, text):
        self.run_command("quoratectl connector put", stdin=text)

    def record(self, name, *messages):
        self.put(json.dumps({"connectors": {name: history(f"{name}/#")}}))
        for topic, payload in messages:
            self.writer.publish(f"{name}/{topic}", payload, qos=2)

    def rows(self):
        return self.browser.rows(".history-messages")

    def exported(self, button, name):
        self.browser.click(button)
        path = os.path.join(self.folder, name)
        wait_until(lambda: os.path.exists(path), f"{name} is downloaded")
        return self.enterContext(open(path, encoding="utf-8-sig", newline=""))

    def test_a_topic_has_its_messages_a_plot_and_a_time_range(self):
        browser, degrees = self.browser, [round(180 + 9 * math.sin(n / 5), 1) for n in range(60)]
        self.record("plant", *(("oven/state", json.dumps({"seq": n, "celsius": each}))
                               for n, each in enumerate(degrees)), ("press/state", "idle"))
        self.log_in("inspect")
        self.visit("topics", topic="plant/oven/state")
        browser.click("History")
        browser.await_text("1 to 25 of 60")
        self.assertEqual(browser.script(POINTS), degrees)
        self.assertIn('"seq": 59', self.rows()[0][1])
        self.assert_presentable("history")
        browser.fill("Plotted value", "seq")
        self.assertEqual(browser.script(POINTS), list(range(60)))
        for button, text in (("Older", "26 to 50"), ("Older", "51 to 60"), ("Newer", "26 to 50")):
            browser.click(button)
            browser.await_text(text)
        self.assertEqual(len(self.run_command(self.shown_command()).splitlines()), 61)
        browser.fill("Topic or filter", "plant/+/state")
        browser.click("Show")
        browser.await_text("1 to 25 of 61")
        browser.click("plant/press/state")
        browser.await_text("1 to 1 of 1")
        browser.fill("Time range", "custom")
        browser.fill("To", browser.control("From").get_attribute("value"))
        browser.fill("From", "2020-01-01T00:00")
        browser.click("Show")
        browser.await_text("No message is recorded in this time range.")
        browser.fill("Topic or filter", "a/#/b")
        browser.click("Show")
        browser.await_text("The history was not read", ".notice.critical")
        self.visit("topics", topic="elsewhere", view="history")
        browser.await_text("No history records this topic.")
        pairs = {("a/#", "a"): True, ("a/+", "a"): False, ("+/b", "a/#"): True, ("a", "a/b"): False,
                 ("#", "$events/a"): False, ("$events/+", "$events/a"): True}
        self.assertEqual(browser.script(OVERLAP, list(pairs)), list(pairs.values()))

    def test_the_time_axis_has_dates_at_midnight_and_over_several_days(self):
        self.log_in("read")
        self.assertEqual(self.browser.script(TICKS, [20, 96]), [
            ["18:00", "03-02", "06:00", "12:00"], ["03-02", "03-03", "03-04", "03-05"]])

    def test_hostile_text_stays_text_in_the_list_and_in_the_exports(self):
        browser, payloads = self.browser, ["=1+1", ' @a,"b"\r\nc', "-4.5", HOSTILE]
        self.record("odd", *((LEVEL, each) for each in payloads), ("raw", b"\xff\0"))
        self.log_in()
        self.visit("connector", name="odd")
        browser.wait(lambda: "Messages\n5" in browser.text(".stats"), "the size of the history")
        browser.click("Show")
        browser.await_text("1 to 5 of 5")
        self.assertEqual([row[1] for row in self.rows()[:2]], ["odd/raw", f"odd/{LEVEL_SHOWN}"])
        browser.resize(PHONE)
        browser.script("document.querySelector('.history').scrollIntoView()")
        self.assert_presentable("history-connector")
        browser.script(
            "document.querySelectorAll('.history-messages td:first-child button')[1].click()")
        browser.await_text("<img src=x", "dialog .block")
        self.assertIn(r"\x1b[31m", self.run_command(self.shown_command()))
        browser.click("Close")
        rows = list(csv.DictReader(self.exported("Export CSV", "odd.csv")))
        self.assertEqual([(row["encoding"], row["payload"]) for row in rows], [
            ("text", "'=1+1"), ("text", '\' @a,"b"\r\nc'), ("text", "-4.5"),
            ("base64", base64.b64encode(HOSTILE.encode()).decode()), ("base64", "/wA=")])
        browser.await_text("Exported 5 messages.")
        document = json.load(self.exported("Export JSON", "odd.json"))
        self.assertEqual((document["messages"], document["complete"]),
                         (read_history(self.nodes[0], "odd"), True))

    def test_large_ranges_come_in_parts_and_the_role_read_gets_no_payloads(self):
        browser = self.browser
        self.record("big", *(("a", b"%-600000d" % number) for number in range(6)))
        self.log_in("inspect")
        # Each page uses up the time of a batch, which is cheaper than filling one.
        browser.script("let now = 0; performance.now = () => (now += 1e5)")
        self.visit("topics", topic="big/a", view="history")
        browser.await_text("The range has more than can be shown at once.")
        first = [row[1].strip("… ") for row in self.rows()]
        browser.click("Older")
        browser.wait(lambda: self.rows() and self.rows()[0][1].strip("… ") == str(5 - len(first)),
                     "the messages before")
        browser.click("Newer")
        browser.wait(lambda: [row[1].strip("… ") for row in self.rows()] == first, "the newest")
        document = json.load(self.exported("Export JSON", "big-partial.json"))
        browser.await_text("The export is cut")
        rest = json.loads(self.run_command(self.shown_command()))["messages"]
        self.assertEqual([int(base64.b64decode(each["payload"]))
                          for each in document["messages"] + rest], list(range(6)))
        browser.driver.get("about:blank")
        self.log_in("read")
        self.visit("topics", topic="big/a", view="history")
        browser.await_text("Payloads and the plot need the role admin or inspect.")
        self.assertEqual([row[1:] for row in self.rows()], [["586 KiB"]] * 6)

    def test_a_rule_is_tried_as_stored_and_as_edited(self):
        browser = self.browser
        self.put(RULE)
        self.log_in()
        self.visit("connector", name="hot")

        def tried(payload, outcome, within="main"):
            browser.fill("Sample topic", "oven/1/state")
            browser.fill("Sample payload", json.dumps(payload))
            browser.click("Try")
            browser.await_text(outcome, f"{within} .try-result")
        tried({"f": 70, "to": "a"}, "filtered out")
        tried({"f": 212, "to": "a/#"}, "becomes a dead letter")
        tried({"f": 212, "to": LEVEL}, "gives 1 output")
        self.assertEqual(browser.texts(".try-output h3"), [f"alarms/{LEVEL_SHOWN}"])
        self.assertIn('"f":212}', self.run_command(self.shown_command()))
        self.assert_presentable("try")
        browser.click("Edit")
        browser.click("Try it with a sample message")
        browser.fill("Definition", RULE.replace("176", "176 AND"))
        tried({}, "Not tried", "dialog")
        browser.fill("Definition", RULE.replace("176", "50 AND payload > 30"))
        tried({"f": 70, "to": "a"}, "compare number(...)", "dialog")
        browser.fill("Definition", RULE.replace("176", "50"))
        tried({"f": 70, "to": "a"}, "alarms/a", "dialog")
        self.assertIn("alarms/a", self.run_command(self.shown_command()))
        self.assert_presentable("try-edited")
        self.assertIn("176", self.ctl("connector", "show", "hot")["definition"])


if __name__ == "__main__":
    unittest.main()
