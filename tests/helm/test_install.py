#!/usr/bin/python3
"""The life of a release: helm itself, real nodes, and the scripts of the chart as pods run them."""

import base64
import shutil
import unittest

from lib.client import Client
from lib.transport import open_tcp
from lib.wait import wait_until
from pods import address
from prometheus import Prometheus
from release_case import MOVES, ReleaseCase


class Release(ReleaseCase):
    def test_nodes_are_added_and_removed_and_nothing_is_lost(self):
        notes = self.install()
        self.assertIn("mqtt://quorate.mqtt.svc:1883", notes)
        first = self.cluster.await_nodes(3)[0]
        self.assertIn("retained at QoS 2, MQTT 5: kept",
                      self.succeeds(self.cluster.helm, "test", "--logs"))
        reader = self.client(first, "keeper", clean=False, props={"session_expiry": 3600})
        reader.subscribe("kept", qos=1)
        reader.disconnect()
        writer = self.client(first, "writer")
        wait_until(lambda: writer.publish("kept", "still here", 1).code == 0, "PUBACK", MOVES)

        self.succeeds(self.upgrade, "replicas=4")
        self.cluster.await_nodes(4)
        wait_until(lambda: self.listed()["quorate-3"]["replicas"] > 2,
                   lambda: f"the new node holds something: {self.listed()}", MOVES)
        last = self.cluster.nodes()[3]

        self.succeeds(self.upgrade, "replicas=3")
        self.cluster.await_nodes(3)
        self.assertIn("has left its cluster", last.output())
        self.assertEqual(self.listed()["quorate-3"]["state"], "gone")

        # Its disk is that of a node that left.
        self.succeeds(self.upgrade, "replicas=4")
        again = self.cluster.await_nodes(4, MOVES)[3]
        self.assertIn("joins anew", again.output())

        reader = self.client(again, "keeper", clean=False, props={"session_expiry": 3600})
        self.assertEqual(reader.message(30).payload, b"still here")

        # Without the job, a pod that knows the wanted number leaves before it stops.
        self.cluster.volumes_are_fresh = True
        self.succeeds(self.upgrade, "replicas=3", "scaleIn.job=never")
        self.cluster.await_nodes(3)
        self.assertIn("preStop: leaves the cluster", again.output())
        self.assertEqual(self.listed()["quorate-3"]["state"], "gone")

    def test_clients_are_users_of_a_secret_and_a_new_password_is_taken_up(self):
        notes = self.install("auth.allowAnonymous=false")
        self.assertIn("get secret quorate-users", notes)
        pod = self.cluster.await_nodes(3)[0]
        secret = self.cluster.machine.objects["Secret", "quorate-users"]["data"]
        password = base64.b64decode(secret["quorate"])
        self.assertGreaterEqual(len(password), 20)
        anybody = Client(open_tcp(address(pod.number), 1883), 5, 30)
        self.addCleanup(anybody.close)
        self.assertEqual(anybody.connect("anybody").code, 0x87)
        client = self.client(pod, "mine", username="quorate", password=password)

        self.assertEqual(self.upgrade("config.log.level=warn")[0], 0)
        secret = self.cluster.machine.objects["Secret", "quorate-users"]["data"]
        self.assertEqual(base64.b64decode(secret["quorate"]), password)
        secret["quorate"] = base64.b64encode(b"another one").decode()
        secret["second"] = base64.b64encode(b"of two").decode()
        pod.write_volumes()
        self.assertEqual(client.wait_closed(60).code, 0x87)
        self.client(pod, "mine", username="quorate", password=b"another one")
        self.client(pod, "second", username="second", password=b"of two")

    def test_what_would_leave_fewer_copies_is_refused_before_anything_changes(self):
        self.install()
        self.cluster.await_nodes(3)
        def refused():
            code, out = self.upgrade("replicas=1")
            self.assertNotEqual(code, 0)
            self.assertIn("pre-upgrade hooks failed", out)
            return "too few nodes" in self.cluster.log_of("quorate-scale-in-1")
        wait_until(refused, lambda: self.cluster.log_of("quorate-scale-in-1"), MOVES)
        self.assertEqual(len(self.cluster.await_nodes(3)), 3)

    def test_a_running_server_takes_up_new_options_and_prometheus_finds_all_nodes_well(self):
        self.install("monitoring.rules.enabled=true")
        pods = self.cluster.await_nodes(3)
        self.assertEqual(self.upgrade("config.log.level=warn")[0], 0)
        for pod in pods:
            pod.write_volumes()
        for pod in pods:
            wait_until(lambda pod=pod: 'config_reload_total{result="ok"} 1' in pod.get("/metrics"),
                       f"{pod.name} has read its configuration again", 60)

        if not shutil.which("prometheus"):
            self.skipTest("prometheus is not installed")
        rules = self.cluster.machine.objects["PrometheusRule", "quorate"]["spec"]
        prometheus = Prometheus(self.cluster.machine.home, pods, rules)
        self.addCleanup(prometheus.stop)
        prometheus.await_value("sum(quorate_ready)", 3)
        prometheus.await_value('sum(quorate_raft_groups{role="leader"})', 8 + 2)
        prometheus.await_value("count(count_over_time(up[1m]) > 5)", 3)
        self.assertNotIn("QuorateNodeDown", prometheus.firing())
        pods[0].kill()
        prometheus.await_value('count(ALERTS{alertname="QuorateNodeDown"})', 1)

    def test_pods_that_are_deleted_all_at_once_come_back_as_the_same_cluster(self):
        self.install()
        before = self.cluster.await_nodes(3)
        identity = [each["id"] for each in self.listed().values()]
        secret = self.cluster.machine.objects["Secret", "quorate-admin"]["data"]
        self.assertEqual(self.upgrade("config.log.level=warn")[0], 0)
        self.assertEqual(self.cluster.machine.objects["Secret", "quorate-admin"]["data"], secret)
        self.cluster.restart(before)
        self.cluster.await_nodes(3)
        self.assertEqual([each["id"] for each in self.listed().values()], identity)

        # A node without a majority is alive and serves nobody, also when it starts so.
        alone, *others = self.cluster.nodes()
        for pod in others:
            pod.kill()
        alone = self.cluster.restart([alone])[0]
        wait_until(lambda: alone.probe("livenessProbe")[0], "its threads turn", MOVES)
        self.assertFalse(alone.probe("readinessProbe")[0])
        for pod in others:
            self.cluster.machine.launch(pod.name, pod.spec, "quorate-nodes")
        self.cluster.await_nodes(3)


if __name__ == "__main__":
    unittest.main()
