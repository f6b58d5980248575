#!/usr/bin/python3
"""The data directory and the backup that a release wrote open whole on one node."""

import subprocess
import unittest

from lib import fixture_case
from lib.broker import Broker
from lib.build_options import without_opcua
from lib.case import quorate_only
from lib.fixture_apply import ApplyChecks
from lib.fixture_connector import ConnectorChecks, DeadLetterChecks
from lib.fixture_edge import EdgeChecks
from lib.fixture_events import EventChecks
from lib.fixture_gateways import GatewayChecks
from lib.fixture_history import HistoryChecks
from lib.fixture_scale_out import ScaleOutChecks
from lib.fixture_state import OPTIONS, ask
from lib.fixture_tenants import TenantChecks
from lib.fixture_waiting import WaitingChecks
from lib.nodes import CTL


@quorate_only
class OneNode(fixture_case.FixtureCase):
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
        subprocess.run([*node.command(), "--restore", backup], cwd=node.home, timeout=120,
                       check=True)
        cls.nodes = [node.start()]


class BackupOfLevel8(EdgeChecks, ConnectorChecks, Backup):
    release = "level8"


class BackupOfLevel12(EdgeChecks, ConnectorChecks, DeadLetterChecks, ScaleOutChecks, Backup):
    release = "level12"


class BackupOfLevel16(GatewayChecks, HistoryChecks, EventChecks, BackupOfLevel12):
    release = "level16"
    has_origins = True


class BackupOfLevel15WithoutOpcUa(BackupOfLevel16):
    release = "level15"

    @staticmethod
    def configure(node: Broker) -> None:
        BackupOfLevel16.configure(node)
        node.binary = without_opcua()


class OneNodeOfLevel16(GatewayChecks, HistoryChecks, EventChecks, EdgeChecks, ConnectorChecks,
                       DeadLetterChecks, ScaleOutChecks, OneNode):
    release = "level16"
    has_origins = True
    spread = False


class OneNodeOfLevel17(ApplyChecks, TenantChecks, WaitingChecks, OneNodeOfLevel16):
    release = "level17"


class BackupOfLevel17(ApplyChecks, TenantChecks, WaitingChecks, BackupOfLevel16):
    release = "level17"


if __name__ == "__main__":
    unittest.main()
