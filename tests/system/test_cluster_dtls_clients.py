"""DTLS with mbedTLS and GnuTLS on three nodes; see lib/dtls_cases.py."""

import unittest

from lib.case import quorate_only
from lib.dtls_cases import LibraryCase, LibraryCases
from lib.mqttsn_cases import OPTIONS
from lib.nodes import Nodes


@quorate_only
class ThreeNodes(LibraryCases, LibraryCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.nodes = Nodes(3, OPTIONS)
        cls.addClassCleanup(cls.nodes.stop)
        cls.prepare_nodes(cls.nodes)
        cls.nodes.start()


if __name__ == "__main__":
    unittest.main()
