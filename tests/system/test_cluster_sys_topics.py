"""The statistics below `$SYS/broker/`, on three nodes; see lib/sys_cases.py."""

import json
import subprocess
import unittest
from pathlib import Path

from lib.broker import Broker
from lib.case import quorate_only
from lib.device_cases import ThreeNodes
from lib.nodes import Nodes
from lib.sys_cases import EVERY_SECOND, PREFIX, STORED, SysTopics, Watcher
from lib.users import ctl
from lib.wait import wait_until


def stored_topics(node: Broker) -> list[str]:
    listed = json.loads(ctl(node, "-o", "json", "retained", "list", "--topic", PREFIX + "#")[1])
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
        alone = Broker(EVERY_SECOND)
        self.addCleanup(alone.stop)
        alone.start()
        wait_until(lambda: len(stored_topics(alone)) == STORED, "values are stored")
        folder = Path(alone.home, "backups")
        folder.mkdir()
        self.assertEqual(ctl(alone, "backup", "create", "--to", str(folder))[0], 0)
        nodes = Nodes(3, EVERY_SECOND)
        self.addCleanup(nodes.stop)
        subprocess.run([*nodes[0].command(), "--restore", str(next(folder.iterdir()))],
                       cwd=nodes[0].home, capture_output=True, timeout=60, check=True)
        nodes.start()
        wait_until(lambda: not stored_topics(nodes[0]), "the stored values are cleared")


if __name__ == "__main__":
    unittest.main()
