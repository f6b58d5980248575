"""The statistics below `$SYS/broker/`, on three nodes; see lib/sys_cases.py."""

import json
import subprocess
import unittest
from pathlib import Path

from lib import fixture_case
from lib.broker import Broker
from lib.case import quorate_only
from lib.device_cases import ThreeNodes
from lib.fixture_state import OPTIONS
from lib.nodes import Nodes
from lib.sys_cases import EVERY_SECOND, PREFIX, STORED, SysTopics, Watcher
from lib.users import ctl
from lib.wait import wait_until


def stored_topics(node: Broker, topic: str = PREFIX + "#") -> list[str]:
    listed = json.loads(ctl(node, "-o", "json", "retained", "list", "--topic", topic)[1])
    return [each["topic"] for each in listed["retained"]]


class Values(ThreeNodes, SysTopics.Values):
    def check_more(self, watcher: Watcher) -> None:
        """The node of `watcher` dies, and a resumed session on another one is served."""
        self.assertEqual(stored_topics(self.nodes[0]), [])
        away = self.durable("survivor")
        away.subscribe(PREFIX + "#")
        away.disconnect()
        survivor = Watcher(self.durable("survivor", at=-1))
        survivor.await_values({"clients/connected": 6})
        self.nodes[0].kill()
        survivor.await_values({"clients/connected": 4, "subscriptions/count": 6})


@quorate_only
class Restored(unittest.TestCase):
    def test_a_cluster_forgets_the_values_in_the_backup_of_a_standalone_node(self) -> None:
        alone = self.node_of_level_5()
        folder = Path(alone.home, "backups")
        folder.mkdir()
        self.assertEqual(ctl(alone, "backup", "create", "--to", str(folder))[0], 0)
        nodes = Nodes(3, {**EVERY_SECOND, **OPTIONS})
        self.addCleanup(nodes.stop)
        subprocess.run([*nodes[0].command(), "--restore", str(next(folder.iterdir()))],
                       cwd=nodes[0].home, capture_output=True, timeout=60, check=True)
        nodes.start()
        wait_until(lambda: not stored_topics(nodes[0]), "the stored values are cleared")

    def test_a_standalone_node_forgets_them_too(self) -> None:
        alone = self.node_of_level_5()
        alone.options.update(EVERY_SECOND)
        alone.restart_after_kill()
        wait_until(lambda: not stored_topics(alone), "the stored values are cleared")

    def test_a_cluster_forgets_the_values_that_its_nodes_stored(self) -> None:
        self.addCleanup(fixture_case.FixtureCase.doClassCleanups)
        folder = fixture_case.FixtureCase.unpack("level5/three-nodes.tar.xz")
        nodes = Nodes(3, {**OPTIONS, "mqtt.sys_interval": "never"})
        self.addCleanup(nodes.stop)
        for node in nodes:
            node.data_dir = str(folder / f"n{node.number}")
        self.assertTrue(stored_topics(nodes.start()[0], "$SYS/brokers/#"))
        for node in nodes:
            node.kill()
            node.options.update(EVERY_SECOND)
        nodes.start()
        wait_until(lambda: not stored_topics(nodes[0], "$SYS/#"), "the stored values are cleared")

    def node_of_level_5(self) -> Broker:
        alone = Broker({**OPTIONS, "node.name": "n1", "mqtt.sys_interval": "never"})
        self.addCleanup(fixture_case.FixtureCase.doClassCleanups)
        self.addCleanup(alone.stop)
        alone.data_dir = str(fixture_case.FixtureCase.unpack("level5/one-node.tar.xz") / "n1")
        self.assertEqual(len(stored_topics(alone.start())), STORED)
        return alone


if __name__ == "__main__":
    unittest.main()
