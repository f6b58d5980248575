"""An identity provider and users per listener, on three nodes."""

import unittest

from lib.case import quorate_only
from lib.identity_cases import ListenerCases, ProviderCases
from lib.nodes import Nodes


class ThreeNodes(unittest.TestCase):
    @classmethod
    def start(cls, options, transports, listener):
        nodes = Nodes(3, options, transports, listener)
        cls.addClassCleanup(nodes.stop)
        return nodes.start()


@quorate_only
class Provider(ProviderCases, ThreeNodes):
    pass


@quorate_only
class Listeners(ListenerCases, ThreeNodes):
    pass


if __name__ == "__main__":
    unittest.main()
