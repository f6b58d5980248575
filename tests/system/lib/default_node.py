"""A node as a user would start it, for the random workload and the benchmarks."""

from lib.broker import CALM
from lib.nodes import Node

CLUSTERING = ("cluster.listen", "cluster.seeds", "cluster.bootstrap_expect")


class DefaultNode(Node):
    """Without the options that other tests set. It is standalone if it has no seeds."""

    def all_options(self):
        return {key: value for key, value in super().all_options().items()
                if (key in self.options or key not in CALM)
                and (self.seeds or key not in CLUSTERING)}
