#!/usr/bin/python3
"""The files of the feature levels between the releases, and the data directories of older releases,
open whole on one node."""

import unittest

import test_fixtures
from lib.fixture_connector import ConnectorChecks, DeadLetterChecks
from lib.fixture_edge import EdgeChecks
from lib.fixture_events import EventChecks
from lib.fixture_history import HistoryChecks
from lib.fixture_scale_out import ScaleOutChecks


class OneNodeOfLevel4(test_fixtures.OneNode):
    release = "level4"


class BackupOfLevel4(test_fixtures.Backup):
    release = "level4"


class OneNodeOfLevel5(test_fixtures.OneNode):
    release = "level5"


class BackupOfLevel5(test_fixtures.Backup):
    release = "level5"


class OneNodeOfLevel6(test_fixtures.OneNode):
    release = "level6"


class BackupOfLevel6(test_fixtures.Backup):
    release = "level6"


class OneNodeOfLevel7(ConnectorChecks, test_fixtures.OneNode):
    release = "level7"


class BackupOfLevel7(ConnectorChecks, test_fixtures.Backup):
    release = "level7"


class OneNodeOfLevel8(EdgeChecks, ConnectorChecks, test_fixtures.OneNode):
    release = "level8"


class OneNodeOfLevel9(OneNodeOfLevel8):
    release = "level9"


class BackupOfLevel9(test_fixtures.BackupOfLevel8):
    release = "level9"


class OneNodeOfLevel10(OneNodeOfLevel8):
    release = "level10"


class BackupOfLevel10(test_fixtures.BackupOfLevel8):
    release = "level10"


class OneNodeOfLevel11(DeadLetterChecks, OneNodeOfLevel8):
    release = "level11"


class BackupOfLevel11(DeadLetterChecks, test_fixtures.BackupOfLevel8):
    release = "level11"


class OneNodeOfLevel12(EdgeChecks, ConnectorChecks, DeadLetterChecks, ScaleOutChecks,
                       test_fixtures.OneNode):
    release = "level12"
    spread = False


class OneNodeOfLevel13(EventChecks, OneNodeOfLevel12):
    release = "level13"
    has_origins = True


class BackupOfLevel13(EventChecks, test_fixtures.BackupOfLevel12):
    release = "level13"
    has_origins = True


class OneNodeOfLevel14(HistoryChecks, EventChecks, OneNodeOfLevel12):
    release = "level14"
    has_origins = True


class BackupOfLevel14(HistoryChecks, EventChecks, test_fixtures.BackupOfLevel12):
    release = "level14"
    has_origins = True


class OneNodeOfLevel15(test_fixtures.OneNodeOfLevel16):
    release = "level15"


if __name__ == "__main__":
    unittest.main()
