"""DTLS with mbedTLS and GnuTLS on one node; see lib/dtls_cases.py."""

import unittest

from lib.case import quorate_only
from lib.dtls_cases import LibraryCase, LibraryCases
from lib.file_broker import FileBroker
from lib.mqttsn_cases import OPTIONS


@quorate_only
class OneNode(LibraryCases, LibraryCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        broker = FileBroker(OPTIONS)
        cls.addClassCleanup(broker.stop)
        cls.prepare_nodes([broker])
        cls.nodes = [broker.start()]


if __name__ == "__main__":
    unittest.main()
