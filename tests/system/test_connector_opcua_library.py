"""The OPC UA connector against node-opcua, with the limits of a controller."""

import json
import os
import subprocess
import unittest

from lib import npm
from lib.build_options import NO_OPCUA, has_opcua
from lib.connectors import ConnectorCase
from lib.modbus_device import Watcher
from lib.opcua_case import points
from lib.ports import free_port
from lib.relay import LoopbackRelay
from lib.wait import DEADLINE, wait_until


@unittest.skipUnless(has_opcua(), NO_OPCUA)
class Library(ConnectorCase):
    def start(self, **options):
        self.port = free_port()
        self.server = subprocess.Popen(
            ["node", "server.mjs", json.dumps({"port": self.port, "innerPort": free_port(),
                                               "folder": self.folder, **options})],
            cwd=npm.installed("node_opcua"), env={**os.environ, "XDG_CONFIG_HOME": self.folder},
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.addCleanup(self.server.communicate)
        self.addCleanup(self.server.kill)
        return self.statistics()

    def statistics(self):
        print(file=self.server.stdin, flush=True)
        return json.loads(next(line for line in self.server.stdout if line.startswith('{"')))

    def watch(self, address, **keys):
        self.watcher = Watcher(self.client(keep_alive=0), self.id().rpartition(".")[2])
        self.put({"d": {"to": self.watcher.prefix, "retry": {"min": "50ms", "max": "200ms"},
                        "opcua": {"url": f"opc.tcp://{address}", "security": "none", **keys,
                                  "points": points("counter", "constant", sample="0s",
                                                   queue=1000)}}})
        while (first := self.watcher.next("counter")).get("gap"):
            pass
        self.last = first["value"]

    def assert_counts_on(self):
        """Every change up to now arrives. Returns the readings, also the bad ones."""
        readings, goal = [], self.statistics()["count"] + 5
        while self.last < goal:
            readings.append(self.watcher.next("counter"))
            if readings[-1]["quality"] == "good" and not readings[-1].get("repeat"):
                self.assertEqual(readings[-1]["value"], self.last + 1, self.show("d"))
                self.last += 1
        return readings

    def test_renewals_of_the_token_lose_nothing(self):
        trust = self.start(tokenMs=6000)["certificate"]
        self.assertEqual(self.nodes[0].ctl("cert", "opcua", "own", "--dir", self.folder)[0], 0)
        self.watch(f"127.0.0.1:{self.port}", every="3s", timeout="20s", security={
            "cert": f"{self.folder}/own.crt", "key": f"{self.folder}/own.key", "trust": trust})
        end = self.last + 200  # 20 s, which is three lifetimes of a token
        while self.last < end:
            for each in self.assert_counts_on():
                self.assertEqual((each["quality"], each.get("gap")), ("good", None))
        self.assert_counts_on()
        self.assertEqual(self.statistics()["sessions"], 1)

    def test_an_outage_of_the_network_loses_nothing(self):
        self.start()
        relay = LoopbackRelay(self.port)
        self.addCleanup(relay.stop)
        self.watch(relay.addresses[0], every="200ms", timeout="3s", repeat="1s")
        self.assertEqual(self.watcher.next_with("constant", repeat=True)["value"], 7)
        relay.for_each(lambda connection: connection.reset())
        self.assertEqual({each["quality"] for each in self.assert_counts_on()}, {"good"})
        relay.cut()
        bad = self.watcher.next_with("constant", quality="bad")
        relay.heal()
        times = [each["time"] for each in self.assert_counts_on()]
        self.assertEqual(times, sorted(times))
        good = self.watcher.next_with("constant", value=7)
        self.assertGreater(good["time"], bad["time"])
        self.assertEqual(good["source_time"], "2020-01-01T00:00:00.000Z")
        self.assertEqual(self.statistics()["sessions"], 1)

    def test_5000_browsed_points_are_good_within_the_limits(self):
        self.start(motors=100)
        head = ("connectors:\n  d:\n    to: big\n    opcua:\n      security: none\n"
                f"      url: opc.tcp://127.0.0.1:{self.port}\n      timeout: 30s\n")
        code, out, err = self.ctl("browse", "d", "-f", self.file("head.yaml", head), "--points")
        self.assertEqual(code, 0, err)
        self.assertIn("锅炉.温度", out)
        self.assertIn("Motor99.Value11", out)
        listed = "\n".join(out.splitlines()[:5000])
        for mode in ("subscribe", "poll"):
            self.put(f"{head}      mode: {mode}\n      points:\n{listed}\n")
            wait_until(lambda: self.metric("points", "d", quality="good") == 5000,
                       lambda: self.show("d")[:2000], 4 * DEADLINE)
            self.assertEqual(self.metric("retries_total", "d"), 0)
            self.remove_all()
        self.assertEqual(self.statistics()["refusals"], 0)
        self.assertGreater(self.statistics()["largestRead"], 300)


if __name__ == "__main__":
    unittest.main()
