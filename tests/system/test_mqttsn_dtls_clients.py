"""DTLS with mbedTLS and GnuTLS on one node; see lib/dtls_cases.py."""

import os
import pathlib
import time
import unittest

from lib import certs
from lib.case import quorate_only
from lib.client import Closed
from lib.dtls_cases import CCM_8, SERVER_HELLO_DONE, LibraryCase, LibraryCases, WatchedLink
from lib.dtls_libraries import GnuTlsLink
from lib.file_broker import FileBroker
from lib.mqttsn import sn
from lib.mqttsn_cases import OPTIONS, prepare


@quorate_only
class OneNode(LibraryCases, LibraryCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        broker = FileBroker(OPTIONS)
        cls.addClassCleanup(broker.stop)
        cls.prepare_nodes([broker])
        cls.nodes = [broker.start()]

    def test_revoking_an_intermediate_ca_closes_a_resumed_association(self):
        broker = FileBroker(OPTIONS)
        self.addCleanup(broker.stop)
        files = certs.Certificates(os.path.join(broker.home, "tls"))
        plant = certs.make_expiring(files.folder, "plant", files.authority, time.time() + 86400,
                                    is_authority=True)
        leaf = certs.make_leaf(files.folder, "meter", plant)

        def join(name, *parts):
            broker.write_file(name, "".join(pathlib.Path(each).read_text() for each in parts))
        join("ca.pem", files.authority[0], plant[0])
        join("crl.pem", certs.revoke(files.folder, plant))
        prepare(broker, {"cert": {"tls": {"cert": files.server[0], "key": files.server[1],
                                          "ca": "ca.pem", "crl": "crl.pem",
                                          "verify_client": "require"}}}).start()
        session = None
        for _ in range(2):
            link = GnuTlsLink(WatchedLink(broker.ports["cert"]), CCM_8, certificate=leaf,
                              authority=files.authority[0], resume=session).handshake()
            device, session = self.device(link=link), link.saved_session()
        self.assertNotIn(SERVER_HELLO_DONE, link.udp.messages)
        broker.hang_up()
        device.ping()
        join("crl.pem", certs.revoke(files.folder, plant),
             certs.revoke(files.folder, files.authority, plant))
        broker.hang_up()
        with self.assertRaises(Closed):
            device.expect(sn.DISCONNECT)
            device.receive()


if __name__ == "__main__":
    unittest.main()
