#!/usr/bin/python3
"""The data directory and the backup that a release wrote open whole on one node."""

import subprocess
import unittest

from lib import fixture_case
from lib.broker import Broker
from lib.build_options import without_opcua
from lib.case import quorate_only
from lib.fixture_connector import ConnectorChecks, DeadLetterChecks
from lib.fixture_edge import EdgeChecks
from lib.fixture_events import EventChecks
from lib.fixture_gateways import GatewayChecks
from lib.fixture_history import HistoryChecks
from lib.fixture_scale_out import ScaleOutChecks
from lib.fixture_state import OPTIONS, ask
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


class OneNodeOfLevel4(OneNode):
    release = "level4"


class BackupOfLevel4(Backup):
    release = "level4"


class OneNodeOfLevel5(OneNode):
    release = "level5"


class BackupOfLevel5(Backup):
    release = "level5"


class OneNodeOfLevel6(OneNode):
    release = "level6"


class BackupOfLevel6(Backup):
    release = "level6"


class OneNodeOfLevel7(ConnectorChecks, OneNode):
    release = "level7"


class BackupOfLevel7(ConnectorChecks, Backup):
    release = "level7"


class OneNodeOfLevel8(EdgeChecks, ConnectorChecks, OneNode):
    release = "level8"


class BackupOfLevel8(EdgeChecks, ConnectorChecks, Backup):
    release = "level8"


class OneNodeOfLevel9(EdgeChecks, ConnectorChecks, OneNode):
    release = "level9"


class BackupOfLevel9(EdgeChecks, ConnectorChecks, Backup):
    release = "level9"


class OneNodeOfLevel10(EdgeChecks, ConnectorChecks, OneNode):
    release = "level10"


class BackupOfLevel10(EdgeChecks, ConnectorChecks, Backup):
    release = "level10"


class OneNodeOfLevel11(EdgeChecks, ConnectorChecks, DeadLetterChecks, OneNode):
    release = "level11"


class BackupOfLevel11(EdgeChecks, ConnectorChecks, DeadLetterChecks, Backup):
    release = "level11"


class OneNodeOfLevel12(EdgeChecks, ConnectorChecks, DeadLetterChecks, ScaleOutChecks, OneNode):
    release = "level12"
    spread = False


class BackupOfLevel12(EdgeChecks, ConnectorChecks, DeadLetterChecks, ScaleOutChecks, Backup):
    release = "level12"


class OneNodeOfLevel13(EventChecks, OneNodeOfLevel12):
    release = "level13"
    has_origins = True


class BackupOfLevel13(EventChecks, BackupOfLevel12):
    release = "level13"
    has_origins = True


class OneNodeOfLevel14(HistoryChecks, OneNodeOfLevel13):
    release = "level14"


class BackupOfLevel14(HistoryChecks, BackupOfLevel13):
    release = "level14"


class OneNodeOfLevel15(GatewayChecks, OneNodeOfLevel14):
    release = "level15"


class BackupOfLevel15WithoutOpcUa(GatewayChecks, BackupOfLevel14):
    release = "level15"

    @staticmethod
    def configure(node: Broker) -> None:
        BackupOfLevel14.configure(node)
        node.binary = without_opcua()


class OneNodeOfEarlyLevel16(OneNodeOfLevel15):
    release = "level16-early"


class BackupOfEarlyLevel16(GatewayChecks, BackupOfLevel14):
    release = "level16-early"


class OneNodeOfLevel16(OneNodeOfLevel15):
    release = "level16"


class BackupOfLevel16(GatewayChecks, BackupOfLevel14):
    release = "level16"


if __name__ == "__main__":
    unittest.main()
