#!/usr/bin/python3
"""The page for people, as a browser shows it. Without Chromium it is skipped."""

import json
import re
import shutil
import subprocess
import tempfile
import unittest

from lib.broker import Broker
from lib.nodes import Nodes
from lib.wait import wait_until

CHROMIUM = shutil.which("chromium")


def seen(url):
    """What the page says once it has asked its server some times: a tag each line."""
    with tempfile.TemporaryDirectory() as profile:
        done = subprocess.run(
            [CHROMIUM, "--headless=new", "--no-sandbox", "--disable-gpu", "--no-proxy-server",
             f"--user-data-dir={profile}", "--virtual-time-budget=5000", "--dump-dom", url],
            capture_output=True, text=True, timeout=120, check=False)
    return re.sub(r"<(script|style)>.*?</\1>", "", done.stdout, flags=re.DOTALL)


@unittest.skipUnless(CHROMIUM, "no Chromium here")
class StatusPage(unittest.TestCase):
    def test_a_browser_shows_how_a_node_is(self):
        broker = Broker({"node.name": "one"})
        self.addCleanup(broker.stop)
        broker.start()
        client = broker.client()
        self.addCleanup(client.close)
        client.connect("watched")
        page = seen(f"http://127.0.0.1:{broker.metrics_port}/")
        self.assertIn('class="ok">ready<', page)
        self.assertIn("Quorate · one", page)
        self.assertRegex(page, r"<b>1</b><small>clients</small>")
        self.assertIn("<b>–</b><small>mean PUBACK latency</small>", page)
        self.assertIn("this node's alone", page)
        self.assertRegex(page, r'<section id="cluster" hidden')
        status = json.loads(broker.http("/status.json")[1])
        self.assertEqual((status["ready"], status["cluster"]), (True, None))

    def test_a_browser_shows_the_nodes_of_a_cluster_who_leads_what_and_the_lag(self):
        nodes = Nodes(3)
        self.addCleanup(nodes.stop)
        page = seen(f"http://127.0.0.1:{nodes.start()[1].metrics_port}/")
        self.assertEqual(sorted(re.findall(r"<td>(n\d)</td><td>active", page)), ["n1", "n2", "n3"])
        self.assertEqual(len(re.findall(r'title="shard-\d: (leader|replica)"', page)), 3 * 8)
        self.assertRegex(page, r'title="shard-\d: leader"')
        self.assertRegex(page, r"<b>\d+</b><small>follower lag \(entries\)")
        nodes[2].kill()
        nodes[1].await_down("n3")
        page = seen(f"http://127.0.0.1:{nodes[1].metrics_port}/")
        self.assertIn('class="bad">unreachable: n3', page)
        self.assertNotIn('class="ok"', page)

    def test_a_browser_names_the_unreachable_nodes_when_the_majority_is_lost(self):
        nodes = Nodes(3, {"cluster.shards": 1})
        self.addCleanup(nodes.stop)
        first, *others = nodes.start()
        for node in others:
            node.process.kill()
        wait_until(lambda: first.metric("quorate_cluster_view_stale") == 1 and
                   first.metric("quorate_raft_leaderless_groups") == 3, "the node has noticed")
        page = seen(f"http://127.0.0.1:{first.metrics_port}/")
        self.assertRegex(page, r'class="bad">unreachable: n2, n3 · 3 of 3 groups have no leader'
                               r" · this view is stale")
        self.assertNotIn(': leader"', page)


if __name__ == "__main__":
    unittest.main()
