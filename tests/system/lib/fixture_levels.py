"""The checks that the stored fixtures of each feature level must pass."""

from lib.fixture_apply import ApplyChecks
from lib.fixture_connector import ConnectorChecks, DeadLetterChecks
from lib.fixture_edge import EdgeChecks
from lib.fixture_events import EventChecks
from lib.fixture_gateways import GatewayChecks
from lib.fixture_history import HistoryChecks
from lib.fixture_scale_out import ScaleOutChecks
from lib.fixture_tenants import TenantChecks
from lib.fixture_waiting import WaitingChecks

# Each with its first level. The newest come first, because they extend attributes of the others.
CHECKS = {ApplyChecks: 17, TenantChecks: 17, WaitingChecks: 17, GatewayChecks: 15,
          HistoryChecks: 14, EventChecks: 13, ScaleOutChecks: 12, DeadLetterChecks: 11,
          EdgeChecks: 8, ConnectorChecks: 7}


def of_level(case, level):
    """The FixtureCase `case` for the files of that level, with all checks that apply to them."""
    checks = [each for each, first in CHECKS.items() if first <= level]
    return type(f"{case.__name__}OfLevel{level}", (*checks, case),
                {"release": f"level{level}", "has_origins": level >= 13})


def add_levels(module, case, *levels):
    """Defines classes such as BackupOfLevel8 in `module`, the globals() of a test file."""
    for level in levels:
        added = of_level(case, level)
        added.__module__ = module["__name__"]
        module[added.__name__] = added
