#!/usr/bin/python3
"""The data directory and the backup that a release wrote open whole on one node."""

import subprocess
import unittest

from lib import fixture_case
from lib.broker import Broker
from lib.build_options import without_opcua
from lib.case import quorate_only
from lib.fixture_levels import add_levels, of_level
from lib.fixture_state import OPTIONS, ask
from lib.nodes import CTL


@quorate_only
class OneNode(fixture_case.FixtureCase):
    spread = False
    release = "cdd5ea1"

    @classmethod
    def setUpClass(cls) -> None:
        node = Broker({**OPTIONS, "node.name": "n1"})
        node.data_dir = str(cls.unpack(f"{cls.release}/one-node.tar.xz") / "n1")
        cls.configure(node)
        cls.addClassCleanup(node.stop)
        cls.before_start([node])
        cls.nodes = [node.start()]


class OneNodeAfterAFlushAndAKill(OneNode):
    """The build under test also reads back what it made of the release's records."""

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        ask(CTL, cls.nodes[0], "raft", "snapshot")
        cls.nodes[0].restart_after_kill()


@quorate_only
class Backup(fixture_case.FixtureCase):
    restored = True
    release = "cdd5ea1"

    @classmethod
    def setUpClass(cls) -> None:
        backup = str(cls.unpack(f"{cls.release}/backup.tar.xz") / "backup")
        node = Broker(OPTIONS)
        cls.configure(node)
        cls.addClassCleanup(node.stop)
        ask(CTL, node, "backup", "verify", backup)
        subprocess.run([*node.command(), "--restore", backup, "--resume-connectors"],
                       cwd=node.home, timeout=120, check=True)
        cls.nodes = [node.start()]


class BackupOfLevel15WithoutOpcUa(of_level(Backup, 15)):
    @classmethod
    def configure(cls, node: Broker) -> None:
        super().configure(node)
        node.binary = without_opcua()


add_levels(globals(), OneNode, 16, 17)
add_levels(globals(), Backup, 8, 12, 16, 17)

if __name__ == "__main__":
    unittest.main()
