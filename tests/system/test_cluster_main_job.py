#!/usr/bin/python3
"""The main job on a cluster with real clients: persistent QoS 2 sessions of mosquitto and Paho on
different nodes, the node that leads the subscriber's session killed in mid-stream, the subscriber
back at another node: every message exactly once and in order."""

import shutil
import subprocess
import threading
import unittest

from lib.cluster_case import ClusterCase
from lib.nodes import MOVE_DEADLINE
from lib.wait import wait_until

try:
    from paho.mqtt import client as paho
    from paho.mqtt.packettypes import PacketTypes
    from paho.mqtt.properties import Properties
except ImportError:
    paho = None

MESSAGES = 300
KILL_AT = 80
WARM = 40


def lasting():
    properties = Properties(PacketTypes.CONNECT)
    properties.SessionExpiryInterval = 3600
    return properties


class Roamer(threading.Thread):
    """A Paho client with a durable session that goes to the next node when it loses one."""

    def __init__(self, client_id, nodes, filters=()):
        super().__init__(daemon=True)
        self.nodes, self.at, self.filters = list(nodes), 0, filters
        self.received, self.subscribed, self.stopping = [], threading.Event(), False
        self.visited = []
        self.client = paho.Client(client_id=client_id, protocol=paho.MQTTv5)
        self.client.on_connect = self.on_connect
        self.client.on_subscribe = lambda *_: self.subscribed.set()
        self.client.on_message = lambda c, u, message: self.received.append(
            message.payload.decode())

    def on_connect(self, client, _userdata, _flags, code, _properties):
        if code != 0:
            return
        self.visited.append(self.nodes[self.at].number)
        if self.filters and not self.subscribed.is_set():
            client.subscribe([(each, 2) for each in self.filters])

    def run(self):
        while not self.stopping:
            try:
                self.client.connect("127.0.0.1", self.nodes[self.at].ports["tcp"], 5,
                                    clean_start=False, properties=lasting())
                while not self.stopping and self.client.loop(0.1) == paho.MQTT_ERR_SUCCESS:
                    pass
            except OSError:
                pass  # nobody listens there
            if not self.stopping:
                self.at = (self.at + 1) % len(self.nodes)
        self.client.disconnect()

    def stop(self):
        self.stopping = True
        self.join(20)


@unittest.skipUnless(shutil.which("mosquitto_sub"), "mosquitto-clients are not installed")
@unittest.skipUnless(paho, "python3-paho-mqtt is not installed")
class MainJob(ClusterCase):
    own = True

    def leader_of(self, roamer):
        """The node that leads the session's shard: what wants a commit there is proposed there."""
        def proposals():
            return [node.metric("quorate_raft_proposals_total") for node in self.nodes]
        before = proposals()
        writer = self.client(self.nodes[0])
        for n in range(WARM):
            self.assertEqual(writer.publish("warm", f"warm {n}", 1).code, 0)
        wait_until(lambda: len(roamer.received) >= WARM, "the session is warm", MOVE_DEADLINE)
        writer.disconnect()
        more = [after - b for after, b in zip(proposals(), before)]
        self.assertGreater(max(more), WARM / 2, more)
        del roamer.received[:]
        return self.nodes[more.index(max(more))]

    def mosquitto(self, name, node, *arguments, **options):
        command = [name, "-h", "127.0.0.1", "-p", str(node.ports["tcp"]), "-V", "mqttv5", "-q",
                   "2", *arguments]
        process = subprocess.Popen(command, text=True, **options)
        self.addCleanup(process.wait, 10)
        self.addCleanup(process.kill)
        return process

    def test_every_message_exactly_once_and_in_order_when_the_leader_of_the_session_dies(self):
        collector = Roamer("collector", self.nodes, ["orders/#", "warm"])
        self.addCleanup(collector.stop)
        collector.start()
        self.assertTrue(collector.subscribed.wait(MOVE_DEADLINE), "no SUBACK")
        victim = self.leader_of(collector)
        first, second = self.nodes.others(victim)
        # It is where its session is led, and both die at once.
        collector.stop()
        collector = Roamer("collector", [victim, first, second], ["orders/#", "warm"])
        collector.subscribed.set()
        self.addCleanup(collector.stop)
        collector.start()
        wait_until(lambda: collector.visited, "connected where the session is led", MOVE_DEADLINE)
        reader = ("-i", "watcher", "-c", "-x", "3600", "-t", "orders/#", "-D", "connect",
                  "receive-maximum", "1000")
        self.assertEqual(self.mosquitto("mosquitto_sub", first, *reader, "-E").wait(30), 0)
        watcher = self.mosquitto("mosquitto_sub", first, *reader, "-C", str(2 * MESSAGES), "-W",
                                 "90", stdout=subprocess.PIPE)
        shop = self.mosquitto("mosquitto_pub", second, "-i", "shop", "-c", "-x", "3600",
                              "-t", "orders/a", "-l", stdin=subprocess.PIPE)
        seller = Roamer("seller", [second, first])
        self.addCleanup(seller.stop)
        seller.start()
        wait_until(lambda: seller.visited, "the seller is connected", MOVE_DEADLINE)
        self.sell(shop, seller, collector, victim)
        sold = [f"{who} {n}" for who in ("shop", "seller") for n in range(MESSAGES)]
        wait_until(lambda: len(collector.received) >= len(sold),
                   lambda: f"all came: {len(collector.received)}, {collector.visited}", 90)
        seen = watcher.communicate(timeout=100)[0].splitlines()
        for name, received in (("collector", collector.received), ("watcher", seen)):
            for who in ("shop", "seller"):
                self.assertEqual([each for each in received if each.startswith(who + " ")],
                                 [each for each in sold if each.startswith(who + " ")], name)
        self.assertGreater(len(collector.visited), 1, "it never had to move")
        self.assertNotEqual(collector.visited[-1], victim.number)

    def sell(self, shop, seller, collector, victim):
        """Both publishers send all they have; the victim dies when some of it has arrived."""
        infos = []
        for n in range(MESSAGES):
            shop.stdin.write(f"shop {n}\n")
            shop.stdin.flush()
            infos.append(seller.client.publish("orders/b", f"seller {n}", 2))
            if n == KILL_AT:
                wait_until(lambda: len(collector.received) > KILL_AT, "some came", MOVE_DEADLINE)
                victim.kill()
        shop.stdin.close()
        self.assertEqual(shop.wait(90), 0)
        wait_until(lambda: all(info.is_published() for info in infos), "all is acknowledged", 90)


if __name__ == "__main__":
    unittest.main()
