#!/usr/bin/python3
"""The main job with default options and real clients: mosquitto_pub is faster than a durable
mosquitto_sub reads, the leader of that session is killed, and nothing acknowledged is lost."""

import json
import shutil
import subprocess
import unittest

from lib.cluster_case import ClusterCase

MESSAGES = 15_000  # of each publisher
BEFORE_THE_KILL = 9_000
PUBLISHERS = ("a", "b")
SECONDS = 300


@unittest.skipUnless(shutil.which("mosquitto_sub"), "mosquitto-clients are not installed")
class SlowSubscriber(ClusterCase):
    own = True

    def mosquitto(self, name, node, *arguments, **options):
        command = [name, "-h", "127.0.0.1", "-p", str(node.ports["tcp"]), "-q", "1", "-k", "600",
                   *arguments]
        process = self.enterContext(subprocess.Popen(command, text=True, **options))
        self.addCleanup(process.kill)
        return process

    def leader_of(self, client_id):
        def ask(*arguments):
            return json.loads(self.nodes[0].ctl("-o", "json", *arguments)[1])
        shard = next(each["shard"] for each in ask("session", "list")["sessions"]
                     if each["client_id"] == client_id)
        groups = ask("raft", "groups")["groups"]
        leader = next(each["leader"] for each in groups if each["name"] == f"shard-{shard}")
        return next(node for node in self.nodes
                    if node.listed()[node.all_options()["node.name"]]["id"] == leader)

    @staticmethod
    def send(publishers, numbers):
        for name, process in publishers.items():
            process.stdin.writelines(f"{name} {number} {'.' * 100}\n" for number in numbers)
            process.stdin.flush()

    def test_every_acknowledged_message_arrives_in_order(self):
        session = ("-i", "archive", "-c", "-t", "plant/#")
        self.assertEqual(self.mosquitto("mosquitto_sub", self.nodes[0], *session, "-E").wait(60), 0)
        victim = self.leader_of("archive")
        survivors = self.nodes.others(victim)
        # It reads only as fast as this test empties its pipe, and ends by itself when it starves.
        reader = self.mosquitto("mosquitto_sub", survivors[0], *session, "-W", str(SECONDS),
                                stdout=subprocess.PIPE)
        publishers = {
            name: self.mosquitto("mosquitto_pub", node, "-t", f"plant/{name}", "-l",
                                 stdin=subprocess.PIPE)
            for name, node in zip(PUBLISHERS, survivors)}
        seen = {name: {} for name in PUBLISHERS}  # QoS 1 may repeat; a dict keeps the first

        def read_until(count):
            while sum(map(len, seen.values())) < count:
                line = reader.stdout.readline()
                self.assertTrue(line, {name: len(numbers) for name, numbers in seen.items()})
                name, number, _ = line.split()
                seen[name].setdefault(int(number))

        self.send(publishers, range(BEFORE_THE_KILL))
        read_until(2000)
        victim.kill()
        self.send(publishers, range(BEFORE_THE_KILL, MESSAGES))
        for process in publishers.values():
            process.stdin.close()
        read_until(4000)
        for process in publishers.values():
            self.assertEqual(process.wait(SECONDS), 0)
        read_until(len(PUBLISHERS) * MESSAGES)
        for name in PUBLISHERS:
            self.assertEqual(list(seen[name]), list(range(MESSAGES)), name)


if __name__ == "__main__":
    unittest.main()
