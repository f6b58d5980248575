"""Default options under a real memory limit, on few and on many cores."""

import os
import subprocess
import tempfile
import unittest

from lib import mqtt_wire as wire
from lib.case import quorate_only
from lib.cgroup import CgroupUnavailable, MemoryCgroup
from lib.default_node import DefaultNode
from lib.users import hashed
from lib.wait import wait_until

MIB = 1 << 20
AFFINITY = """
#include <sched.h>
extern "C" int sched_getaffinity(pid_t, size_t size, cpu_set_t* set) {
    CPU_ZERO_S(size, set);
    for (int cpu = 0; cpu < CORES; ++cpu) CPU_SET_S(cpu, size, set);
    return 0;
}
"""
WINDOW = 100


class NodeOnCores(DefaultNode):
    affinity = ""

    def command(self):
        return ["env", f"LD_PRELOAD={self.affinity}", *super().command()]


@quorate_only
class SmallMachines(unittest.TestCase):
    def start(self, count, mib, cores):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        users, affinity = os.path.join(folder, "users"), os.path.join(folder, "affinity.so")
        with open(users, "w", encoding="utf-8") as out:
            out.write(hashed("ann", "secret"))
        subprocess.run(["g++", "-shared", "-fPIC", f"-DCORES={cores}", "-x", "c++", "-",
                        "-o", affinity], input=AFFINITY, text=True, check=True)
        options = {"auth.password_file": users, "cluster.bootstrap_expect": count}
        nodes = [NodeOnCores(number + 1, options) for number in range(count)]
        for node in nodes:
            try:
                node.cgroup = self.enterContext(MemoryCgroup(mib * MIB))
            except CgroupUnavailable as why:
                self.skipTest(str(why))
            self.addCleanup(node.stop)
            node.cgroup.confine(node)
            node.affinity = affinity
            node.seeds = [f"127.0.0.1:{each.link_port}" for each in nodes if count > 1]
            node.launch()
        return [node.await_ready() for node in nodes]

    def durable(self, node, name):
        client = node.client()
        client.deadline = 60
        self.addCleanup(client.close)
        connack = client.connect(name, username="ann", password=b"secret", clean=False,
                                 props={"session_expiry": 600})
        self.assertEqual(connack.code, 0)
        return client

    def carry(self, nodes, messages, size):
        """Queues them for a session that is away, kills a node, and reads them there."""
        reader = self.durable(nodes[0], "reader")
        reader.subscribe("t", qos=1)
        reader.disconnect()
        writer, filler = self.durable(nodes[-1], "writer"), os.urandom(size)
        for first in range(0, messages, WINDOW):
            for number in range(first, first + WINDOW):
                writer.send(wire.publish("t", b"%8d" % number + filler, qos=1,
                                         packet_id=writer.take_id()))
            self.assertEqual({writer.expect(wire.PUBACK).code for _ in range(WINDOW)}, {0})
        reader = self.durable(nodes[0].restart_after_kill(), "reader")
        self.assertEqual([int(reader.message().payload[:8]) for _ in range(messages)],
                         list(range(messages)))
        for node in nodes:
            self.assertEqual(node.cgroup.oom_kills(), 0)
            self.assertNotIn("memory_limit_low", node.output())

    def test_a_node_carries_durable_messages_on_any_machine(self):
        for mib, cores, loops in ((256, 1, 1), (1024, 4, 4), (2048, 64, 11)):
            with self.subTest(mib=mib, cores=cores):
                nodes = self.start(1, mib, cores)
                self.assertIn(f" loops={loops} ", nodes[0].output())
                self.carry(nodes, WINDOW, 100)

    def test_a_backlog_may_be_larger_than_the_memory(self):
        self.carry(self.start(1, 256, 64), 3000, 100_000)

    def test_caches_that_fill_do_not_pause_publishers_for_good(self):
        node, = self.start(1, 256, 64)
        clients = [self.durable(node, f"c{number}") for number in range(200)]
        for client in clients:
            client.subscribe(client.client_id, qos=1)
        for client in clients * 8:  # 2 MiB through each shard
            self.assertEqual(client.publish(client.client_id, bytes(80_000), qos=1).code, 0)
            client.message()
        wait_until(lambda: node.resident_bytes() < 110 * MIB, "it is well below the pause", 30)

    def test_three_small_nodes_carry_durable_messages(self):
        self.carry(self.start(3, 256, 64), 1000, 10_000)


if __name__ == "__main__":
    unittest.main()
