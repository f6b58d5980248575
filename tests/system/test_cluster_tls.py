#!/usr/bin/python3
"""Mutual TLS between nodes: a certificate says which node its bearer is."""

import os
import shutil
import tempfile
import unittest

from lib.case import quorate_only
from lib.certs import make_authority, make_leaf, save_as_utf16
from lib.nodes import MOVE_DEADLINE, Nodes
from lib.wait import wait_until


@quorate_only
class MutualTls(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="quorate-test-tls-")
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        self.authority = make_authority(self.folder)
        self.nodes = Nodes(3, {"cluster.shards": 4})
        self.addCleanup(self.nodes.stop)
        for node in self.nodes:
            self.certify(node, f"n{node.number}")

    def certify(self, node, name, authority=None):
        cert, key = make_leaf(self.folder, f"{name}-{node.number}", authority or self.authority,
                              f"URI:quorate:///name/{name}")
        node.options.update({"cluster.tls.cert": cert, "cluster.tls.key": key,
                             "cluster.tls.ca": self.authority[0]})

    def test_nodes_with_certificates_of_their_own_form_a_cluster_that_serves(self):
        # As Windows PowerShell saves them.
        for option in ("cluster.tls.cert", "cluster.tls.key", "cluster.tls.ca"):
            options = self.nodes[2].options
            options[option] = save_as_utf16(options[option], options[option] + ".wide")
        self.nodes.start()
        writer, reader = self.nodes[0].client(), self.nodes[2].client()
        reader.connect("reader")
        reader.subscribe("a/#", qos=1)
        writer.connect("writer")
        self.assertEqual(writer.publish("a/b", "over TLS", 1).code, 0)
        self.assertEqual(reader.message(MOVE_DEADLINE).payload, b"over TLS")
        for client in (writer, reader):
            client.disconnect()
        for node in self.nodes:
            refused = node.metric("quorate_link_refused_total", reason="certificate_identity")
            self.assertEqual(refused, 0)
        self.assertRegex(self.nodes[0].ctl("tls", "show")[1], r"cluster +n3 +CN=n3-3 ")

    def test_a_certificate_of_another_name_or_authority_lets_nobody_in(self):
        self.nodes.start()
        # It goes on with its own disk and says that it is n3; what it shows says n9.
        impostor = self.nodes[2]
        others = self.nodes.others(impostor)
        impostor.kill()
        self.certify(impostor, "n9")
        impostor.launch()
        refused = lambda node: node.metric("quorate_link_refused_total",
                                           reason="certificate_identity")
        wait_until(lambda: any(refused(node) for node in others), "refused for its name",
                   MOVE_DEADLINE)
        wait_until(lambda: any("not issued for node 3" in line
                               for node in others for line in node.lines), "said so")
        self.assertFalse(impostor.readiness()[0])
        impostor.kill()
        # The right name, by somebody whom nobody trusts.
        stranger = os.path.join(self.folder, "stranger")
        os.mkdir(stranger)
        self.certify(impostor, "n3", make_authority(stranger, "stranger"))
        impostor.launch()
        wait_until(lambda: any("event=link_open_failed" in line or "event=startup_waiting" in line
                               for line in impostor.lines), "it does not get through")
        self.nodes.await_ready(others, MOVE_DEADLINE)
        self.assertFalse(impostor.readiness()[0])
        impostor.kill()
        self.certify(impostor, "n3")
        impostor.launch()
        self.nodes.await_ready()


if __name__ == "__main__":
    unittest.main()
