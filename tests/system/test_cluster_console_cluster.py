"""The console's overview, nodes and runbook pages, in Chromium against real nodes."""

import collections
import os
import re
import unittest

from lib.broker import Broker
from lib.browser import DESKTOP, PHONE
from lib.console_case import HOSTILE, HOSTILE_SHOWN, ConsoleCase
from lib.nodes import Node
from lib.wait import wait_until

RUNBOOK = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../docs/runbook.md")
GROUPS = 10  # eight shards, meta and wildcards
# Nine nodes and 512 shards are too dear to start. `report` gives the matrix made-up replies.
LARGE_CLUSTER = """
const [{ Matrix }, { Replicas }, { findings }, { update }] = await Promise.all(
  ["pages/node_matrix", "pages/node_replicas", "pages/node_findings", "lib/dom"]
    .map((name) => import(new URL(`${name}.js`, location.href))));
const nodes = Array.from({ length: 9 }, (_, at) =>
  ({ id: at + 1, name: `quorate-${at}`, running: at !== 8 }));
const groups = Array.from({ length: 512 }, (_, id) => {
  const voters = [0, 1, 2].map((by) => (id + by) % 9 + 1);
  return { id, name: `shard-${id}`, voters, wanted: voters, voters_wanted: 3,
    learners: id === 9 ? [5] : [], leader: voters.find((node) => node !== 9) };
});
const [matrix, replicas] = [new Matrix(new AbortController().signal), new Replicas()];
const list = document.createElement("div");
list.className = "findings";
document.querySelector("main").replaceChildren(matrix.element, list);
window.report = (second) => {
  const one = (group, node) => {
    const stuck = group.id === 0 && node === 2;
    const applied = stuck ? 500 : 1000 * second - (node === group.leader ? 0 : 300);
    const role = group.id === 1 && node === 3 ? "stopped"
      : group.learners.includes(node) ? "learner" : "follower";
    return { group_id: group.id, node, role, applied, committed: applied, term: 1, log_bytes: 0,
      failure: "wrong checksum" };
  };
  replicas.take({ missing: [], replicas: groups.flatMap((group) =>
    [...group.voters, ...group.learners].map((node) => one(group, node))) },
  1000 * second, 1000 * second);
  matrix.show(replicas.columns(nodes, groups));
  update(list, findings(replicas.columns(nodes, groups)));
};
"""
# Node 3 is silent for two replies. The last reply lacks its part of a sample that was complete.
HISTORY = """
const { History } = await import(new URL("pages/overview_history.js", location.href));
const sample = (second, missing = []) =>
  ({ at_ms: String(1000 * second), received: 3 - missing.length, missing });
const replies = [[[5, 10, 15, 20].map((at) => sample(at)).concat(sample(40, [3])), [3]],
  [[], [3]], [[sample(40)], []], [[sample(15, [3]), sample(45, [3])], []]];
const [history, asked, real] = [new History(), [], fetch];
for (const [samples, silent] of replies) {
  window.fetch = async (_, { body }) => (asked.push(JSON.parse(body).after_ms), Response.json(
    { samples, missing: silent.map((node) => ({ node })), interval_ms: 5000, window_seconds: 35 }));
  const loaded = history.load();
  window.fetch = real;
  await loaded;
}
return [asked, history.points(history.samples, (each) => each.received)
  .map(({ x, y, partial }) => [x / 1000, y, Boolean(partial)])];
"""
LINES = """return Chart.getChart(document.querySelector(`[data-chart="${arguments[0]}"] canvas`))
  .data.datasets.map(({ data }) => data.map(({ y, partial }) => [y, Boolean(partial)]))"""


class Standalone(Node):
    all_options = Broker.all_options


class PagesCase(ConsoleCase):
    def total(self, label):
        return self.browser.text(f".stat[data-key='{label}'] .value")

    def await_total(self, label, value):
        self.browser.wait(lambda: self.total(label) == value, f"{label}: {value}")

    def await_card(self, name, text):
        self.browser.await_text(text, f"[data-node={name}]")

    def drawn(self):
        """How many cells of the matrix have each state."""
        return collections.Counter(self.browser.script(
            "return [...document.querySelectorAll('[role=gridcell]')]"
            ".map((cell) => cell.classList[1])"))

    def await_drawn(self, **states):
        self.browser.wait(lambda: self.drawn() == states, f"the matrix has {states}")


class Healthy(PagesCase):
    def test_the_overview_has_the_totals_and_charts_of_the_whole_cluster(self):
        for number in range(6):
            away = self.durable(self.nodes[number % 3], f"historian-{number}")
            away.subscribe("plant/#", qos=1)
            away.disconnect()
        sensors = [self.client(node, f"press-{node.number}") for node in self.nodes]
        for number in range(30):
            sensors[number % 3].publish(f"plant/line-{number}/state", b"running", 1, retain=True)
        self.log_in("read")
        self.await_total("Queued messages", "180")
        self.await_total("Retained messages", "30")
        self.await_total("Connected clients", "3")
        self.browser.await_text("Tolerates 1 more node failure", ".health")
        self.assertEqual([row[:3] for row in sorted(self.browser.rows(".page > .card"))],
                         [[f"n{number}", "Serving", "1"] for number in (1, 2, 3)])

        self.browser.await_text("Queued 180", "[data-chart=Backlog]")
        self.browser.await_text("Open 3", "[data-chart=Connections]")

        def measured():
            sensors[0].publish("office/door", b"open", qos=1)
            return re.search(r"p99 [\d.,]+ ms", self.browser.text(".charts"))
        self.browser.wait(measured, "a latency")
        self.assertTrue(any(y for y, _ in self.browser.script(LINES, "Messages")[0]))
        _, p99 = self.browser.script(LINES, "Acknowledgement latency")
        self.assertNotIn(0, [y for y, _ in p99])
        self.assert_presentable("overview")
        self.browser.tab_to("5 min")
        self.browser.press("ENTER")
        self.assertEqual(self.browser.texts("[aria-pressed=true]"), ["5 min"])
        self.assertIn("range=300", self.browser.driver.current_url)

    def test_the_history_has_gaps_and_keeps_the_more_complete_sample(self):
        self.log_in("read")
        self.visit("runbook")
        asked, points = self.browser.script(HISTORY)
        self.assertEqual(asked, ["0", "10000", "10000", "0"])
        self.assertEqual(points, [[10, 3, False], [15, 3, False], [20, 3, False], [35, None, False],
                                  [40, 3, False], [45, 2, True]])

    def test_the_matrix_shows_the_leaders_and_a_cell_s_details(self):
        self.nodes.await_balance()  # another test drains a node
        self.log_in("read")
        self.visit("nodes")
        self.await_drawn(leader=GROUPS, follower=2 * GROUPS)
        self.browser.await_text(f"All {GROUPS} Raft groups have a leader", ".findings")
        names = {each["id"]: name for name, each in self.nodes[0].listed().items()}
        self.browser.wait(lambda: set(self.browser.script(
            "return [...document.querySelectorAll('.matrix .leader')].map((at) => at.ariaLabel)"))
            == {f"{group['name']} on {names[group['leader']]}: Leader"
                for group in self.ctl("raft", "groups")["groups"]}, "the leaders")
        self.assert_needs_role("Drain", "operate")
        self.browser.tab_to("Replicas by node")
        self.browser.press("ARROW_RIGHT", "ARROW_RIGHT", "ARROW_DOWN")
        self.assertRegex(self.browser.text(".matrix-details"),
                         rf"^shard-0 on {names[2]}: (Leader|Follower).* applied \d")
        self.browser.driver.find_element("css selector", "[aria-label^='shard-5 on']").click()
        self.browser.await_text(f"shard-5 on {names[1]}", ".matrix-details")
        self.assert_presentable("nodes")

    def test_a_large_cluster_fits_and_only_a_replica_that_stays_behind_lags(self):
        self.log_in("read")
        self.visit("runbook")
        self.browser.script(LARGE_CLUSTER)
        self.browser.script("report(3)")
        self.assertEqual(self.drawn()["lagging"], 0)
        self.browser.script("report(6)")
        drawn = self.drawn()
        self.assertEqual(sum(drawn.values()), 9 * 512)
        self.assertEqual([drawn[state] for state in ("leader", "lagging", "stopped", "learner")],
                         [512, 1, 1, 1])
        rows = self.browser.rows(".findings")
        self.assertEqual([row[0] for row in rows], ["Stopped", "Node down", "Lagging"])
        self.assertEqual(rows[2][1:], [
            "The replica on quorate-1 is behind by up to 5,500 entries. What to do", "shard-0"])
        for size in PHONE, DESKTOP:
            self.browser.resize(size)
            self.browser.wait(lambda: self.browser.script(
                "const { scrollWidth, clientWidth } = document.querySelector('.matrix');"
                "return scrollWidth <= clientWidth"), f"no cell is cut off at {size}")
        self.assert_presentable("nodes-large")

    def test_an_operator_drains_and_undrains_a_node(self):
        client = self.client(self.nodes[1])
        token = self.log_in("operate")
        self.visit("nodes")
        self.assert_needs_role("Remove", "admin")
        self.browser.click("Drain", row="serves this console")
        self.browser.await_text("This node serves this console", "dialog")
        self.browser.press("ESCAPE")

        note = HOSTILE.replace("\n", "")
        self.browser.click("Drain", row="n2")
        self.browser.await_text("Dry run: n2 would hand over", "dialog")
        self.browser.fill("Note", note)
        self.assertEqual(self.nodes[0].listed()["n2"]["state"], "active")
        command = self.shown_command()
        self.browser.screenshot("nodes-drain")
        self.confirm("Drain node")
        client.wait_closed()
        self.await_card("n2", "Drained: it leads no groups and has no clients")
        self.await_card("n2", HOSTILE_SHOWN.replace("U+000A", ""))
        self.assert_audited(token, "node drain")
        audited = self.nodes[0].ctl("audit", "tail", "--lines", "200")[1]
        self.assertEqual(audited.count("node drain (dry run)"), 2)  # none for typing the note

        self.browser.click("Undrain", row="n2")
        undo = self.shown_command()
        self.confirm("Undrain node")
        self.await_card("n2", "Serving")
        self.run_command(command)
        self.await_card("n2", "Undrain")
        self.assertEqual(self.nodes[0].listed()["n2"]["note"], note)
        self.run_command(undo)
        self.await_card("n2", "Serving")
        self.nodes.await_ready()

    def test_every_section_of_the_runbook_is_rendered(self):
        with open(RUNBOOK, encoding="utf-8") as file:
            parts = re.split(r"^## (.*)\n", file.read(), flags=re.MULTILINE)
        sections = dict(zip(parts[1::2], parts[2::2]))
        self.log_in("read")
        self.visit("runbook")
        self.assertEqual([row[0] for row in self.browser.rows(".runbook-index")], list(sections))
        self.browser.await_text("systemctl restart quorate")
        self.browser.await_text("Helm chart (docs/kubernetes.md)")
        self.assert_presentable("runbook-index")

        shown = self.browser.script("""
            const { render } = await import(new URL("pages/runbook.js", location.href));
            const { Page } = await import(new URL("lib/page.js", location.href));
            const shown = {};
            for (const alert of arguments[0]) {
              const leave = new AbortController();
              const page = new Page("runbook", new URLSearchParams({ alert }), leave.signal);
              render(page);
              await new Promise((done) => new MutationObserver(done)
                .observe(page.root, { childList: true, subtree: true }));
              leave.abort();
              const section = page.root.querySelector(".card");
              const all = (tag) => [...section.querySelectorAll(tag)];
              const code = all("code").map((each) => (each.remove(), each.textContent));
              shown[section.querySelector("h2").textContent] =
                [code, all("a").map((each) => each.getAttribute("href")), section.textContent];
            }
            return shown;""", list(sections))
        self.assertEqual(set(shown), set(sections))
        anchors = {heading.lower(): heading for heading in sections}
        for heading, (code, links, prose) in shown.items():
            source = " ".join(sections[heading].split())
            self.assertEqual(code, re.findall(r"`([^`]+)`", source))
            self.assertEqual(links, [f"#/runbook?alert={anchors[anchor]}"
                                     for anchor in re.findall(r"\]\(#(\w+)\)", source)])
            self.assertNotRegex(prose, r"[`*|#]|\]\(", heading)

        self.visit("runbook", alert=HOSTILE)
        self.browser.await_text(f"The runbook has no section {HOSTILE_SHOWN}.")
        self.browser.click("QuorateRestarts")
        self.browser.await_text("The process was killed", ".prose td")
        self.assert_presentable("runbook")
        self.browser.click("lack of memory")
        self.browser.await_text("QuorateMemoryHigh", "h2")

    def test_a_standalone_node_offers_no_actions(self):
        node = Standalone(1, self.options)
        self.addCleanup(node.stop)
        node.start()
        self.log_in("admin", node)
        self.browser.await_text("Standalone", ".health")
        self.assertNotRegex(self.browser.text("[data-chart^=Ack]"), r"\b0 ms")
        self.assert_presentable("overview-standalone")
        self.visit("nodes")
        self.browser.await_text("This node is standalone")
        self.browser.wait(lambda: set(self.drawn()) == {"leader"}, "it leads every group")
        self.assertEqual(self.browser.texts(".node button"), [])
        self.assert_presentable("nodes-standalone")


class Changing(PagesCase):
    own = True

    def test_the_open_pages_follow_the_death_and_return_of_nodes(self):
        first, second, third = self.nodes
        self.log_in("read")
        self.browser.await_text("Tolerates 1 more node failure", ".health")
        self.browser.script("window.sameDocument = true")

        third.kill()
        self.browser.await_text("n3 is down", ".health.warning")
        self.browser.await_text("Tolerates 0 more node failures", ".health")
        self.await_total("Retained messages", "at least 0")
        self.browser.await_text("no full answer from n3")
        # A sample taken while the cluster was starting may lack other nodes too.
        self.browser.wait(lambda: re.search("they lack the figures of .*n3", self.browser.text()),
                          "the charts name n3")
        self.browser.wait(lambda: self.browser.script(LINES, "Connections")[0][-1:] == [[0, True]],
                          "a partial sample")
        self.assert_presentable("overview-node-down")
        self.browser.wait(lambda: self.browser.texts(
            ".problems a[href='#/runbook?alert=QuorateNodeDown']"), "a link to the runbook")
        self.browser.click("Node n3")
        self.browser.await_text("Down", "[data-node=n3].chosen")
        self.await_drawn(leader=GROUPS, follower=GROUPS, down=GROUPS)
        self.browser.await_text("The replica on n3 is unavailable", ".findings")
        self.assert_presentable("nodes-node-down")
        third.launch()
        self.await_card("n3", "Serving")
        self.await_drawn(leader=GROUPS, follower=2 * GROUPS)

        third.kill()
        second.kill()
        self.browser.await_text("No quorum", ".findings")
        self.await_drawn(follower=GROUPS, down=2 * GROUPS)
        self.visit("overview")
        self.browser.await_text("Quorum lost", ".health.critical")
        self.assert_presentable("overview-no-quorum")
        second.launch()
        third.launch()
        self.browser.await_text("Tolerates 1 more node failure", ".health")
        self.await_total("Retained messages", "0")

        first.kill()
        self.browser.await_text("The cluster's state is not known", ".health")
        self.browser.await_text("(n1) does not answer", ".banner")
        self.browser.await_text("Retained messages", ".outdated")
        self.assert_presentable("overview-stale")
        self.browser.click("Nodes")
        self.browser.await_text("Leaders and replicas", ".outdated")
        self.assertTrue(self.browser.script("return window.sameDocument"))

    def heir_of_n4(self):
        """n2 or n3, if it is the only node to which one of the replicas of n4 can move."""
        ids = {name: each["id"] for name, each in self.nodes[0].listed().items()}
        groups = self.ctl("raft", "groups")["groups"]
        if any(group["moving"] for group in groups):
            return None
        return next((node for node in self.nodes[1:3] for group in groups
                     if set(ids.values()) - set(group["voters"]) == {ids[f"n{node.number}"]}), None)

    def test_an_administrator_removes_a_fourth_node_and_forgets_it(self):
        token = self.log_in("admin")
        self.visit("nodes")
        self.browser.click("Remove", row="serves this console")
        self.browser.await_text("too few nodes", "dialog")
        self.browser.click("Force: accept fewer replicas")
        self.browser.await_text("This node serves this console, which ends with it", "dialog")
        self.assertIn("Dry run: n1 would", self.browser.text("dialog"))
        self.assertEqual(self.shown_command(), "quoratectl node remove n1 --force --yes")
        self.browser.screenshot("nodes-remove")
        self.run_command(f"{self.shown_command()} --dry-run")
        self.browser.click("Cancel")

        fourth = self.nodes.add()
        self.await_card("n4", "Serving")
        heir = wait_until(self.heir_of_n4, "n4 has taken over a replica of n2 or n3", 90)
        self.browser.click("Remove", row="n4")
        self.browser.await_text("Dry run: n4 would", "dialog")
        self.assertNotIn("Force", self.browser.text("dialog"))
        self.browser.click("Cancel")

        # The removal stands still while the heir is down.
        heir.kill()
        self.nodes[0].await_down(f"n{heir.number}")
        self.browser.click("Remove", row="n4")
        self.browser.click("Force: accept fewer replicas")
        command = self.shown_command()
        self.confirm("Remove node")
        self.await_card("n4", "Cancel removal")
        self.browser.driver.refresh()
        self.browser.wait(lambda: re.search(r"Leaving: [1-9]\d* replicas?, 0 leads, 0 clients left",
                                            self.browser.text("[data-node=n4]")), "progress")
        self.browser.screenshot("nodes-leaving")
        self.browser.click("Cancel removal")
        self.confirm("Keep node")
        self.await_card("n4", "Serving")
        self.run_command(command)
        heir.launch()
        wait_until(lambda: not fourth.is_running(), "the process of n4 ends", 90)
        self.browser.await_text("n4", ".removed")
        self.assertEqual(self.browser.texts("[data-node=n4]"), [])
        self.assert_audited(token, "node remove")

        self.browser.click("Forget")
        self.run_command(f"{self.shown_command()} --dry-run")
        self.confirm("Forget node")
        self.browser.await_gone("Removed nodes")
        self.assertEqual(sorted(self.nodes[0].listed()), ["n1", "n2", "n3"])


if __name__ == "__main__":
    unittest.main()
