"""The statistics below `$SYS/broker/`, on three nodes; see lib/sys_cases.py."""

import json
import re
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

NODE_TOPICS = STORED + 5  # with the health topics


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


class Upgrade(ThreeNodes):
    def test_the_topics_of_nodes_are_stored_until_all_nodes_can_serve_them(self) -> None:
        self.start({**EVERY_SECOND, "cluster.feature_level": 5})
        wait_until(lambda: len(stored_topics(self.nodes[0], "$SYS/#")) == 3 * NODE_TOPICS,
                   "values are stored")
        before = self.first_values()
        self.restart({"cluster.feature_level": 0})
        wait_until(lambda: not stored_topics(self.nodes[0], "$SYS/#"), "the values are cleared")
        self.assertEqual(self.first_values(), before)

    def first_values(self) -> dict[str, str]:
        """What a new subscriber gets as retained, without the numbers."""
        return wait_until(self.replay, "a subscriber gets every value as retained")

    def replay(self) -> dict[str, str]:
        """Empty if a value was rewritten meanwhile: that one comes live instead."""
        reader = self.client("reader")
        reader.subscribe("$SYS/brokers/#")
        values: dict[str, str] = {}
        while len(values) < 3 * NODE_TOPICS and (message := reader.message()).retain:
            values[message.topic] = re.sub(r"\d+", "N", message.payload.decode())
        reader.close()
        return values if len(values) == 3 * NODE_TOPICS else {}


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

    def node_of_level_5(self) -> Broker:
        alone = Broker({**OPTIONS, "node.name": "n1", "mqtt.sys_interval": "never"})
        self.addCleanup(fixture_case.FixtureCase.doClassCleanups)
        self.addCleanup(alone.stop)
        alone.data_dir = str(fixture_case.FixtureCase.unpack("level5/one-node.tar.xz") / "n1")
        self.assertEqual(len(stored_topics(alone.start())), STORED)
        return alone


if __name__ == "__main__":
    unittest.main()
