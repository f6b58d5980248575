"""A start that is refused changes nothing, and with the cause removed everything is there."""

import contextlib
import os
import pathlib
import socket
import unittest

from lib.broker import Broker, command_line
from lib.case import quorate_only
from lib.feature_level import FLOOR_LEVEL
from lib.nodes import Nodes
from lib.recovery import assert_queued, fingerprint, kill_when_marked, newest_wal, queue_messages

FAILURE, BAD_CONFIGURATION, DIRECTORY_UNUSABLE = 1, 2, 3
OPTIONS = {"cluster.shards": 2, "node.loops": 1, "node.workers": 2}


@contextlib.contextmanager
def moved_away(*paths):
    for path in paths:
        os.rename(path, f"{path}.away")
    try:
        yield
    finally:
        for path in paths:
            os.rename(f"{path}.away", path)


@contextlib.contextmanager
def rewritten(path, change):
    content = path.read_bytes()
    path.write_bytes(change(content))
    try:
        yield
    finally:
        path.write_bytes(content)


def flipped(at):
    return lambda content: content[:at] + bytes([content[at] ^ 0x40]) + content[at + 1:]


@quorate_only
class RefusalCase(unittest.TestCase):
    def assert_refused(self, broker, words, status=DIRECTORY_UNUSABLE, **options):
        before, usual = fingerprint(broker.data_dir), broker.options
        broker.options = {**usual, **options}
        command = broker.command()[1:]
        broker.options = usual
        for _ in range(2):
            done = command_line(*command, cwd=broker.home, timeout=60)
            self.assertEqual(done.returncode, status, done.stdout[-2000:])
            self.assertIn(words, done.stdout)
            if status == DIRECTORY_UNUSABLE and "another process" not in words:
                self.assertIn("docs/disaster-recovery.md", done.stdout)
            self.assertEqual(fingerprint(broker.data_dir), before)

    def assert_each_refused(self, broker, cases):
        for name, (damage, words) in cases.items():
            with self.subTest(name), damage:
                self.assert_refused(broker, words)

    @staticmethod
    def damage_to_any_node(broker):
        data = pathlib.Path(broker.data_dir)
        return {
            "no log": (moved_away(data / "log"), "log is missing"),
            "no log, no marks": (moved_away(data / "log", data / "DURABLE"), "log is missing"),
            "no stores": (moved_away(data / "log", data / "state"), "log is missing"),
            "no FORMAT": (moved_away(data / "FORMAT"), "FORMAT is missing"),
            "newer": (rewritten(data / "FORMAT", lambda _: b"format 999\n"), "newer version"),
            "bad FORMAT": (rewritten(data / "FORMAT", lambda text: text + b"x"), "checksum"),
        }


class Alone(RefusalCase):
    def setUp(self):
        self.broker = Broker(OPTIONS)
        self.addCleanup(self.broker.stop)
        self.payloads = queue_messages(self, self.broker.start(), "keeper", 50)
        self.assertEqual(self.broker.terminate(), 0)
        self.data = pathlib.Path(self.broker.data_dir)

    def assert_whole(self):
        assert_queued(self, self.broker.start(), "keeper", self.payloads)

    def test_a_missing_or_damaged_part(self):
        queue_messages(self, self.broker.start(), "in-the-wal", 50)
        kill_when_marked(self.broker)
        wal, lost = newest_wal(self.broker), "no other node can rebuild it"
        self.assert_each_refused(self.broker, {
            **self.damage_to_any_node(self.broker),
            "no table": (moved_away(max(self.data.glob("state/*.sst"))), ".sst"),
            "no manifest": (moved_away(max(self.data.glob("state/MANIFEST-*"))), "MANIFEST"),
            "bad log": (rewritten(wal, flipped(wal.read_bytes().index(b"in-the-wal 20"))),
                        "is damaged at byte"),
            "empty log": (rewritten(wal, lambda _: b""), lost),
            "half a log": (rewritten(wal, lambda log: log[:len(log.rstrip(b"\0")) // 2]), lost),
            "no WAL, no marks": (moved_away(wal, self.data / "DURABLE"), "is missing"),
            "bad table": (rewritten(max(self.data.glob("state/*.sst")), flipped(100)), lost)})
        self.assert_whole()

    def test_a_configuration_that_does_not_fit(self):
        self.assert_refused(self.broker, "cluster.shards 2", **{"cluster.shards": 3})
        self.assert_refused(self.broker, "feature level", FAILURE,
                            **{"cluster.feature_level": FLOOR_LEVEL})
        self.assert_refused(self.broker, "cluster.feature_level", BAD_CONFIGURATION,
                            **{"cluster.feature_level": FLOOR_LEVEL - 1})
        other = Nodes(1, OPTIONS)
        self.addCleanup(other.stop)
        other.start()
        self.assert_refused(self.broker, "but seed", **{
            "cluster.listen": f"127.0.0.1:{self.broker.link_port}",
            "cluster.seeds": other[0].seeds})
        self.assert_whole()

    def test_an_address_in_use(self):
        broker = self.broker
        member = {"cluster.listen": f"127.0.0.1:{broker.link_port}"}
        for port, options in ((broker.ports["tcp"], {}), (broker.metrics_port, {}),
                              (broker.admin_port, {}), (broker.link_port, member),
                              (broker.link_port, {"console.listen": member["cluster.listen"]})):
            with self.subTest(port=port, **options), socket.create_server(("127.0.0.1", port)):
                self.assert_refused(broker, f"{port}: address in use", FAILURE, **options)
        with socket.socket(socket.AF_UNIX) as taken:
            taken.bind(broker.socket_path)
            taken.listen()
            self.assert_refused(broker, "address in use", FAILURE,
                                listeners=f"unix://{broker.socket_path}")
        self.assert_whole()

    def test_a_torn_end_of_the_log_is_no_damage(self):
        with open(newest_wal(self.broker), "ab") as log:
            log.write(b"half a write")
        self.assert_whole()
        self.broker.lines_since(0, "event=log_torn")


class Member(RefusalCase):
    def test_a_member_with_a_missing_part_or_in_the_wrong_place(self):
        nodes, other = Nodes(3, OPTIONS), Nodes(1, OPTIONS)
        for each in nodes, other:
            self.addCleanup(each.stop)
            each.start()
        payloads = queue_messages(self, nodes[0], "keeper", 20)
        node = nodes[1]
        cluster = node.ctl("-o", "name", "cluster", "status")[1].strip()
        self.assertEqual(node.terminate(), 0)
        data = pathlib.Path(node.data_dir)
        self.assert_each_refused(node, {
            **self.damage_to_any_node(node),
            "no node file": (moved_away(data / "node"), "node is missing"),
            "bad node file": (rewritten(data / "node", flipped(8)), "node is damaged")})
        alone = {"cluster.listen": "''", "cluster.seeds": [], "cluster.bootstrap_expect": 1}
        self.assert_refused(node, "docs/disaster-recovery.md", FAILURE, **alone)
        with moved_away(data / "node"):
            self.assert_refused(node, "node is missing", **alone)
        self.assert_refused(node, "but seed", **{"cluster.seeds": other[0].seeds})
        self.assert_refused(node, "cluster.abandon",
                            **{"cluster.abandon": f"0x{cluster}" if cluster.isdigit() else cluster})
        nodes[0].kill()  # so that this node's replicas are needed
        nodes.await_ready([node.launch(), nodes[2]])
        assert_queued(self, node, "keeper", payloads)

    def test_members_whose_logs_are_all_torn_serve_again(self):
        nodes = Nodes(3, OPTIONS)
        self.addCleanup(nodes.stop)
        nodes.start()
        payloads = queue_messages(self, nodes[0], "keeper", 20)
        for node in nodes:
            node.kill()
            with open(newest_wal(node), "ab") as log:
                log.write(b"half a write")
        for node in nodes.start():
            node.lines_since(0, "event=log_torn")
        assert_queued(self, nodes[1], "keeper", payloads)

    def test_the_only_member_has_nobody_to_rebuild_it(self):
        nodes = Nodes(1, OPTIONS)
        self.addCleanup(nodes.stop)
        node, = nodes.start()
        payloads = queue_messages(self, node, "keeper", 20)
        kill_when_marked(node)
        with rewritten(newest_wal(node), lambda log: log[:len(log.rstrip(b"\0")) // 2]):
            self.assert_refused(node, "no other node can rebuild it")
        assert_queued(self, nodes.start()[0], "keeper", payloads)


if __name__ == "__main__":
    unittest.main()
