"""A node that the cluster has fenced rejoins by itself, and an outage of some shards stays that."""

import json
import os
import re
import signal
import socket
import unittest

from lib import mqtt_wire as wire
from lib.cluster_case import ClusterCase
from lib.console_http import ConsoleClient
from lib.nodes import MOVE_DEADLINE, Nodes
from lib.ports import free_port, reserve_beside
from lib.wait import DEADLINE, wait_until

REJOINS = "quorate_node_rejoins_total"


class Rejoin(ClusterCase):
    own = True
    # Shorter than the pause: loops that were paused with their process have not stalled.
    options = {"limits.loop_stall": "2s"}

    def fence(self, node):
        """Pauses the node until the others have ended its incarnation, and waits for its return."""
        witness, before = self.nodes.others(node)[0], node.metric(REJOINS)
        number = node.listed()[f"n{node.number}"]["id"]
        ended = f" node={number} "

        def endings():
            return sum(ended in line and "event=node_marked_down" in line
                       for each in self.nodes for line in each.lines)
        earlier = endings()
        node.process.send_signal(signal.SIGSTOP)
        wait_until(lambda: endings() > earlier, "its incarnation ends", MOVE_DEADLINE)
        self.connect_when_possible(witness, self.new_id()).disconnect()
        node.process.send_signal(signal.SIGCONT)
        wait_until(lambda: node.readiness()[0] and node.metric(REJOINS) > before,
                   lambda: f"it rejoins: {self.nodes.why_not([node])}", MOVE_DEADLINE)
        self.nodes.await_ready()

    def test_each_node_in_turn_drops_its_clients_and_serves_them_again(self):
        identity, topic = self.new_id("reader"), self.topic()
        reader = self.durable(self.nodes[0], identity)
        reader.subscribe(topic, qos=1)
        reader.disconnect()
        for node in self.nodes:
            writer = self.client(node)
            self.assertEqual(writer.publish(topic, f"before {node.number}", 1).code, 0)
            self.fence(node)
            writer.wait_closed()
            reader = self.connect_when_possible(node, identity)
            self.assertEqual(reader.message(MOVE_DEADLINE).payload.decode(),
                             f"before {node.number}")
            reader.disconnect()
            self.assertEqual(node.output().count("quorate ready"), 1)
        self.assertEqual(self.nodes.errors(), [])
        for node in self.nodes:
            self.assertEqual(node.terminate(), 0)

    def test_a_node_that_is_still_starting_tells_another_that_it_was_marked_down(self):
        restarted, fenced, lost = self.nodes
        fenced.process.send_signal(signal.SIGSTOP)
        wait_until(lambda: any("event=node_marked_down" in each.output() for each in self.nodes),
                   "it is marked down", MOVE_DEADLINE)
        self.connect_when_possible(restarted, self.new_id()).disconnect()
        lost.kill()
        restarted.kill()
        restarted.launch()
        fenced.process.send_signal(signal.SIGCONT)
        self.nodes.await_ready([restarted, fenced])
        self.assertEqual(self.client(fenced).publish(self.topic(), "x", 1).code, 0x10)

    def test_a_rejoin_keeps_what_is_in_force(self):
        node = self.nodes[0]
        acl = os.path.join(node.home, "acl")
        with open(acl, "w", encoding="ascii") as out:
            out.write("topic readwrite open/#\n")
        self.assertEqual(node.terminate(), 0)
        node.ports["sn"] = free_port()
        node.options = {**node.options, "auth.acl": acl, "console.listen": "127.0.0.1:0",
                        "listeners": [*node.listeners(), "ws://127.0.0.1:0",
                                      f"mqttsn://127.0.0.1:{node.ports['sn']}"]}
        node.start()
        self.nodes.await_ready()
        chosen = re.findall(r"ws://127.0.0.1:(\d+)", node.output())[0]
        node.ports["ws"] = reserve_beside(int(chosen))
        reserve_beside(node.console_port)
        self.assertEqual(node.ctl("config", "set", "mqtt.server_keep_alive=7s")[0], 0)
        token = json.loads(node.ctl("-o", "json", "token", "issue", "t", "--role", "read")[1])
        os.remove(acl)
        self.fence(node)
        client = self.client(node, keep_alive=600)
        self.assertEqual(client.connack.props["server_keep_alive"], 7)
        self.assertLess(client.publish("open/t", "x", 1).code, 0x80)
        self.assertEqual(client.publish("closed/t", "x", 1).code, 0x87)
        with node.client(transport_name="ws") as browser:
            self.assertEqual(browser.connect("browser").code, 0)
        port = node.ports["sn"]
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as device:
            device.settimeout(DEADLINE)
            device.sendto(b"\x07\x04\x04\x01\x00\x3ca", ("127.0.0.1", port))  # MQTT-SN's CONNECT
            self.assertEqual(device.recv(100), b"\x03\x05\x00")
        console = ConsoleClient(node.console_port)
        self.assertEqual(console.log_in(token["token"]).status, 200)
        for other in self.nodes.others(node):
            other.kill()
        wait_until(lambda: node.metric("quorate_cluster_view_stale") == 1, "it has no quorum")
        self.assertEqual(ConsoleClient(node.console_port).log_in(token["token"]).status, 200)
        self.assertEqual(console.call("Upkeep/RoleShow").status, 200)
        self.assertEqual(len(console.call("Admin/NodeList").body["nodes"]), 3)


class Founding(unittest.TestCase):
    def test_founders_whose_names_do_not_resolve_meet_through_the_seeds(self):
        nodes = Nodes(3)
        self.addCleanup(nodes.stop)
        for node in nodes:
            # No name has an empty label, so no name server is asked.
            node.options = {**node.options,
                            "cluster.advertise": f"n{node.number}..x:{node.link_port}"}
        nodes.start()
        with nodes[0].client() as client:
            self.assertEqual(client.connect("first").code, 0)
            self.assertLess(client.publish("t", "x", 1).code, 0x80)


class PartialOutage(ClusterCase):
    def setUp(self):
        self.serial, self.names = 0, iter(range(1, 10_000))
        self.nodes = Nodes(5, {"cluster.shards": 16, "node.loops": 1, "node.workers": 1})
        self.addCleanup(self.nodes.stop)
        self.nodes.start()

    def tearDown(self):
        pass

    def pair_that_holds_a_shard(self):
        """Two nodes without which some shards have no quorum, while both tables have one."""
        view = json.loads(self.nodes[0].http("/status.json")[1])["cluster"]
        names = {each["id"]: each["name"] for each in view["nodes"]}
        for one in self.nodes:
            for other in self.nodes.others(one):
                gone = {f"n{one.number}", f"n{other.number}"}
                lost = {group["name"] for group in view["groups"]
                        if 2 * sum(names[each] in gone for each in group["voters"]) >
                        len(group["voters"])}
                if lost and not lost & {"meta", "wildcards"}:
                    return (one, other), lost
        raise AssertionError(f"no such pair: {view}")

    def shard_of(self, node, topic):
        code, out, err = node.ctl("-o", "json", "topic", "explain", topic)
        self.assertEqual(code, 0, err)
        return json.loads(out)["shard"]

    def test_nodes_stay_ready_and_clients_of_other_shards_go_on(self):
        pair, lost = self.pair_that_holds_a_shard()
        rest = [node for node in self.nodes if node not in pair]
        names = [f"name{n}" for n in range(60)]
        shards = {name: self.shard_of(rest[0], name) for name in names}
        healthy = [name for name in names if shards[name] not in lost]
        stuck = next(name for name in names if shards[name] in lost)
        for node in pair:
            node.kill()
        for node in rest:
            wait_until(lambda node=node: node.metric("quorate_raft_leaderless_groups") > 0 and
                       node.readiness()[0], "it is ready beside leaderless shards", MOVE_DEADLINE)
        # A node that starts during the outage becomes ready as well.
        rest[0].kill()
        rest[0].launch()
        wait_until(lambda: all(node.readiness()[0] for node in rest),
                   lambda: self.nodes.why_not(rest), MOVE_DEADLINE)

        waiting = self.connect_when_possible(rest[0], healthy[0])
        waiting.send(wire.publish(stuck, "waits", qos=1, packet_id=1))
        reader = self.connect_when_possible(rest[1], healthy[1])
        reader.subscribe(healthy[2], qos=1)
        writer = self.connect_when_possible(rest[0], healthy[3])
        for number in range(50):
            self.assertEqual(writer.publish(healthy[2], str(number), 1).code, 0)
            # Leaders return to the restarted node, and a new owner may repeat a QoS 1 message.
            while (got := int(reader.message(MOVE_DEADLINE).payload)) != number:
                self.assertEqual(got, number - 1)
        self.assertTrue(all(node.readiness()[0] for node in rest))


if __name__ == "__main__":
    unittest.main()
