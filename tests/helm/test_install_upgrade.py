#!/usr/bin/python3
"""An upgrade that restarts every node loses nothing, certificates change while clients stay, and a
new release begins with a backup."""

import base64
import random
import re
import ssl
import subprocess
import tempfile
import unittest

from lib.broker import Broker
from lib.certs import make_authority, make_leaf
from lib.client import Client
from lib.nodes import CTL
from lib.transport import open_tcp, open_tls
from lib.wait import wait_until
from lib.workload import Publisher, Subscriber, judge, wait_until_received
from pods import address
from release_case import MOVES, ReleaseCase

ROLL = 400


class Service:
    """What clients connect to: any pod that is ready, as Kubernetes sends them."""

    def __init__(self, cluster, seed):
        self.cluster, self.rng = cluster, random.Random(seed)

    def stream(self, _):
        ready = [pod for pod in self.cluster.nodes()
                 if pod.wanted and pod.probe("readinessProbe")[0]]
        if not ready:
            raise ConnectionRefusedError("no pod is ready")
        return open_tcp(address(self.rng.choice(ready).number), 1883)


class RollingUpgrade(ReleaseCase):
    def test_nothing_acknowledged_is_lost_while_every_node_restarts(self):
        self.install("config.mqtt.max_queued_messages=1000000", "config.mqtt.max_queued_bytes=1GiB")
        self.cluster.await_nodes(3)
        publishers = [Publisher(Service(self.cluster, n), f"p{n}", f"load/{n}", qos=1 + n % 2,
                                window=2) for n in range(4)]
        subscriber = Subscriber(Service(self.cluster, 9), "all", ["load/#"])
        subscriber.start()
        self.assertTrue(subscriber.subscribed.wait(60), "no SUBACK")
        for publisher in publishers:
            publisher.start()
        self.succeeds(self.upgrade, "config.mqtt.max_inflight=512")
        wait_until(lambda: self.cluster.rolled or self.cluster.failures, "all pods are new", ROLL)
        self.cluster.await_nodes(3)
        for publisher in publishers:
            publisher.stop()
        for publisher in publishers:
            publisher.join(60)
            self.assertFalse(publisher.is_alive(), f"{publisher.client_id} still waits")
        wait_until_received(publishers, [[subscriber]], 2, 120)
        subscriber.stop()
        subscriber.join(20)
        for worker in (*publishers, subscriber):
            self.assertIsNone(worker.failure, f"{worker.client_id}: {worker.failure!r}")
        self.assertEqual(judge(publishers, [subscriber]), [])
        self.assertGreater(min(len(each.acknowledged) for each in publishers), 0)


class Restore(ReleaseCase):
    def test_three_nodes_begin_with_the_backup_of_one_as_the_notes_say(self):
        old = Broker({"cluster.shards": 8})
        self.addCleanup(old.stop)
        with old.start().client() as client:
            client.connect("old")
            client.publish("kept", "from before", 1, retain=True)
        backup = subprocess.run([CTL, "--server", f"127.0.0.1:{old.admin_port}", "backup", "create",
                                 "--to", "-"], capture_output=True, check=True).stdout
        typed = re.search(r"sh -c '(.*)' <FILE", self.install("backup.awaitRestore=true"))[1]
        first = wait_until(lambda: self.cluster.machine.pods.get("quorate-0"), "its pod")
        for said, content in (("quorate-0: waits for", backup[:-9]), ("it is refused", backup)):
            wait_until(lambda said=said: said in first.output(), first.output)
            given = f"echo {base64.b64encode(content).decode()} | /bin/base64 -d | ({typed})"
            self.assertEqual(first.run(["sh", "-c", given]), (0, ""))
        reader = self.client(self.cluster.await_nodes(3)[2], "new")
        reader.subscribe("kept")
        self.assertEqual(reader.message().payload, b"from before")


class Certificates(ReleaseCase):
    def give_secret(self, name, authority, leaf):
        """A secret that the user made."""
        data = {}
        for key, path in (("ca.crt", authority[0]), ("tls.crt", leaf[0]), ("tls.key", leaf[1])):
            with open(path, "rb") as file:
                data[key] = base64.b64encode(file.read()).decode()
        self.cluster.machine.apply([{"kind": "Secret", "metadata": {"name": name}, "data": data}])

    def stream(self, pod, context):
        return open_tls(address(pod.number), 8883, context, server_name="mqtt.example.org")

    def serial(self, pod, context):
        """Of the certificate that a new client is shown."""
        with self.stream(pod, context).sock as sock:
            return sock.getpeercert()["serialNumber"]

    def test_links_and_clients_have_certificates_and_new_ones_are_taken_up(self):
        folder = tempfile.mkdtemp(dir=self.cluster.machine.home)
        authority = make_authority(folder)
        names = ",".join(f"URI:quorate:///name/quorate-{n}" for n in range(3))
        self.give_secret("links", authority, make_leaf(folder, "links", authority, names))
        self.give_secret("mqtt", authority,
                         make_leaf(folder, "one", authority, "DNS:mqtt.example.org"))
        self.install("cluster.tls.secretName=links", "tls.secretName=mqtt",
                     "listeners.mqtts.enabled=true", "listeners.mqtt.enabled=false")
        pod = self.cluster.await_nodes(3)[0]
        context = ssl.create_default_context(cafile=authority[0])
        client = Client(self.stream(pod, context), 5, 30)
        self.addCleanup(client.close)
        wait_until(lambda: client.connect("stays").code == 0, "CONNACK", MOVES)
        before = self.serial(pod, context)
        self.give_secret("mqtt", authority,
                         make_leaf(folder, "two", authority, "DNS:mqtt.example.org"))
        pod.write_volumes()
        wait_until(lambda: self.serial(pod, context) != before, "the new certificate", 60)
        client.ping()


if __name__ == "__main__":
    unittest.main()
