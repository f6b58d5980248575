"""The feature level of a build, and of a running cluster."""

from lib.broker import Broker
from lib.fixture_state import ask
from lib.nodes import Nodes


def level_of_cluster(ctl: str, node: Broker) -> int:
    return int(ask(ctl, node, "cluster", "status")["feature_level"])


def level_of_build(ctl: str, binary: str) -> int:
    """The level of a new cluster of one node of this build."""
    nodes = Nodes(1, {"cluster.shards": 1})
    nodes[0].binary = binary
    try:
        return level_of_cluster(ctl, nodes.start()[0])
    finally:
        nodes.stop()
