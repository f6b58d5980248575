"""`connector browse` through one node of three, while another one does the browsing."""

import json
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from lib.bacnet_device import ANALOG_INPUT, analog
from lib.browse_case import WithStations, floor
from lib.cluster_case import ClusterCase
from lib.ctl_case import FAILURE, OK, UNAVAILABLE
from lib.wait import wait_until

OBJECTS = {(ANALOG_INPUT, 1): analog(21.5, "Supply")}
JOBS_MAX = 4


class Browsing(WithStations, ClusterCase):
    options = {"cluster.shards": 2, "node.loops": 1, "node.workers": 1}

    def begin(self, station, on, through=0):
        """A running quoratectl, once the station has its first request."""
        process = self.enterContext(subprocess.Popen(
            [*self.nodes[through].ctl_command(), "connector", "browse", "-o", "json", "--from",
             "ahu1", "-f", self.file(floor(("ahu1", station), timeout="20s", nodes=[on]))],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        wait_until(lambda: station.requests, "the device is asked")
        return process

    def browse(self, on, through=0):
        return self.nodes[through].ctl("connector", "browse", "-o", "json", "-f", self.file(
            floor(("ahu1", self.station(OBJECTS)), nodes=[on])))

    def test_a_listing_that_outlasts_a_question_comes_from_the_named_node(self):
        slow = self.station(OBJECTS)
        slow.delay = 6  # of the first answer only

        def script(_request, answer):
            slow.delay = 0
            return [answer]
        slow.script = script
        out, err = self.begin(slow, "n3").communicate(timeout=90)
        reply = json.loads(out or self.fail(err))
        self.assertEqual((reply["node"], reply["entries"][-1]["value"], reply["incomplete"]),
                         (self.nodes[0].listed()["n3"]["id"], "21.5", ""))
        code, _, err = self.browse("n9")
        self.assertEqual(code, FAILURE)
        self.assertIn("no node may run connector floor: none of its nodes (n9)", err)

    def test_listings_are_limited_and_those_of_callers_that_left_make_room(self):
        callers = [self.begin(self.station(), "n2") for _ in range(JOBS_MAX)]
        waiting = self.enterContext(ThreadPoolExecutor()).submit(self.browse, "n3")
        self.assertIn("node n2 could not browse: too many", self.browse("n2", through=2)[2])
        self.assertEqual(self.nodes[0].ctl("connector", "list")[0], OK)
        self.assertFalse(waiting.done())
        for caller in callers:
            caller.kill()
        self.assertEqual(waiting.result()[0], OK)
        wait_until(lambda: self.browse("n2")[0] == OK, "there is room", 15)

    def test_a_node_that_stops_or_dies_meanwhile_is_named(self):
        for node, end in ((self.nodes[2], "terminate"), (self.nodes[1], "kill")):
            name = f"n{node.number}"
            caller = self.begin(self.station(), name)
            getattr(node, end)()
            out, err = caller.communicate(timeout=90)
            node.start()
            self.nodes.await_ready()
            self.assertEqual((caller.returncode, out), (UNAVAILABLE, ""), err)
            self.assertIn(f"node {name} could not browse: ", err)


if __name__ == "__main__":
    unittest.main()
