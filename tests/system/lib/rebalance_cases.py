"""A cluster that grows behind HAProxy, and a rolling restart, at a size that a subclass chooses."""

import json
import unittest

from .cluster_case import ClusterCase
from .nodes import FORM_DEADLINE, Node
from .roaming import Device, Devices, start_haproxy, wills_heard
from .transport_cases import HAPROXY
from .wait import wait_until

ROOM = {"limits.connect_rate": "off", "limits.connect_rate_per_address": "off"}


class RebalanceCase(ClusterCase):
    own = True
    options = {**ROOM, "mqtt.planned_will_delay": "60s"}

    def counts(self):
        return [int(node.metric("quorate_connections")) for node in self.nodes]

    def rebalance(self, *flags, node=0, code=0):
        status, out, err = self.nodes[node].ctl("-o", "json", "cluster", "rebalance", *flags,
                                                timeout=300)
        self.assertEqual(status, code, out + err)
        return json.loads(out)

    def devices(self, devices, **pace):
        return Devices(devices, **pace).start(self.addCleanup)

    def ports(self):
        return [node.ports["tcp"] for node in self.nodes]

    def will_watcher(self):
        """Subscribes, and returns a function that lists the wills that were published since."""
        with self.durable(self.nodes[0], "watcher") as watcher:
            watcher.subscribe("wills/#", qos=1)
            watcher.disconnect()

        def heard():
            with self.durable(self.nodes[0], "watcher") as again, \
                    self.client(self.nodes[0]) as publisher:
                return wills_heard(again, publisher)
        return heard

    def problems(self):
        overview = json.loads(self.nodes[0].ctl("-o", "json", "cluster", "overview")[1])
        return [each["code"] for each in overview.get("problems", [])]

    def assert_even(self, total):
        mean = total / len(self.nodes)
        for count in self.counts():
            self.assertLessEqual(abs(count - mean), mean / 10, self.counts())

    @unittest.skipUnless(HAPROXY, "haproxy is not installed")
    def grow_behind_haproxy(self, balance, clients, rate, **pace):
        newcomers = [Node(number, self.nodes.options) for number in (4, 5)]
        port = start_haproxy(self, self.nodes[0].home,
                             self.ports() + [each.ports["tcp"] for each in newcomers], balance,
                             clients)
        wills = self.will_watcher()
        devices = self.devices((Device(f"d{i}", [port]) for i in range(clients)), **pace)
        for node in newcomers:
            node.seeds = self.nodes[0].seeds
            self.nodes.nodes.append(node.launch())
        self.nodes.await_ready()
        self.assertEqual(self.counts()[3:], [0, 0])
        wait_until(lambda: "clients_unbalanced" in self.problems(), "the overview names it")
        planned = self.rebalance("--dry-run")
        self.assertEqual((planned["state"], int(planned["surplus"]), devices.moves()),
                         ("planned", clients * 2 // 5, 0))

        sent = [0]
        # A new node may get too many clients, but does not move a session that expires so soon.
        with self.nodes[0].ctl_process("cluster", "rebalance", "--rate", str(rate)) as command, \
                self.durable(self.nodes[4], expiry=10) as publisher:
            def ended():
                self.assertTrue(all(node.readiness()[0] for node in self.nodes))
                # To devices that are away, which is where a message could be lost.
                for each in [each for each in devices.all if not each.connected][:20]:
                    publisher.publish(each.topic, b"%d" % sent[0], 1)
                    owed.append((each, b"%d" % sent[0]))
                    sent[0] += 1
                return command.poll() is not None
            owed = []
            wait_until(ended, "the rebalance ends", 300)
            self.assertEqual(command.returncode, 0, command.stdout.read())
        devices.await_connected()
        self.assert_even(clients)
        self.assertLessEqual(devices.moves(), 1.5 * int(planned["surplus"]))
        self.assertEqual(int(self.rebalance("--status", node=3)["moved"]), devices.moves())
        self.assertTrue(owed)
        wait_until(lambda: all(payload in each.received for each, payload in owed),
                   "every device has its messages")
        self.assertEqual(wills(), {})
        self.assertNotIn("clients_unbalanced", self.problems())
        print(f"{balance}: {self.counts()}, {devices.moves()} moves for {planned['surplus']}, away "
              f"for {max(each.longest_away for each in devices.all):.1f} s at most")

    def restart_all(self, clients):
        """The last restart leaves a node without clients, and the automatic rebalance follows."""
        wills = self.will_watcher()
        devices = self.devices(Device(f"d{i}", self.ports(), durable=i % 2 == 0)
                               for i in range(clients))
        for node in self.nodes:
            self.assertEqual(node.terminate(), 0)
            devices.await_connected()
            node.options["cluster.rebalance_after"] = "4s" if node is self.nodes[0] else "1h"
            node.options["cluster.rebalance_rate"] = 1000
            node.launch()
            self.nodes.await_ready()
        wait_until(lambda: self.rebalance("--status")["state"] == "done" and min(self.counts()) > 0,
                   lambda: f"the nodes are even: {self.rebalance('--status')}", 2 * FORM_DEADLINE)
        devices.await_connected()
        self.assert_even(clients)
        self.assertGreaterEqual(devices.moves(), clients)
        wait_until(lambda: not any(node.metric("quorate_wills_pending") for node in self.nodes),
                   "no will is held any longer", 20)
        self.assertEqual(wills(), {})
