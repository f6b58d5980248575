"""The feature level of a build, and of a running cluster."""

import re
from pathlib import Path

from lib.broker import ROOT, Broker
from lib.fixture_state import ask

_HEADER = Path(ROOT, "cluster/meta/features.h").read_text(encoding="utf-8")
# The lowest level at which a node of this tree serves, and the highest.
FLOOR_LEVEL, CURRENT_LEVEL = (int(re.findall(rf"\b{name} = (\d+);", _HEADER)[0])
                              for name in ("kFeatureFloor", "kFeatureLevel"))


def level_of_cluster(ctl: str, node: Broker) -> int:
    return int(ask(ctl, node, "cluster", "status")["feature_level"])
