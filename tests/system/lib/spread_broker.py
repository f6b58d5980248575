"""A cluster in the place of one broker, so that the conformance tests also run across nodes."""

import itertools

from lib.client import Client
from lib.nodes import Nodes


class SpreadBroker:
    """The part of Broker's interface that the conformance tests use.

    Each connection goes to the next node. So a publisher and its subscriber are on different
    nodes, and so are two successive connections of one session.
    """

    def __init__(self, count, options, transports, listener):
        self.nodes = Nodes(count, options, transports, listener)
        self.turns = itertools.cycle(self.nodes)

    def start(self):
        self.nodes.start()
        return self

    def stop(self):
        self.nodes.stop()

    def exit_status(self):
        """That of the first node that has ended; None while all run."""
        return next((node.exit_status() for node in self.nodes if not node.is_running()), None)

    @property
    def lines(self):
        """The logs of all nodes, in the order of their time stamps."""
        return sorted(f"{line} [n{node.number}]" for node in self.nodes for line in node.lines)

    @property
    def ports(self):
        """The listeners of the next node."""
        return next(self.turns).ports

    def stream(self, transport_name=None, **options):
        return next(self.turns).stream(transport_name, **options)

    def client(self, version=5, transport_name=None, **options):
        return Client(self.stream(transport_name, **options), version)
