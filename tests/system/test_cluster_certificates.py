#!/usr/bin/python3
"""A cluster whose certificates all come from `quoratectl cert`."""

import os
import shutil
import ssl
import subprocess
import tempfile
import unittest

from lib.case import quorate_only
from lib.nodes import CTL, MOVE_DEADLINE, Nodes
from lib.wait import wait_until


@quorate_only
class IssuedCertificates(unittest.TestCase):
    def setUp(self):
        parent = tempfile.mkdtemp(prefix="quorate-test-cert-")
        self.addCleanup(shutil.rmtree, parent, ignore_errors=True)
        self.folder = os.path.join(parent, "pki")
        self.issue("ca")
        self.issue("listener", "mqtt", "--host", "localhost")
        self.issue("admin", "alice")
        self.ca = self.files("ca")["cert"]

    def cert(self, *arguments):
        return subprocess.run([CTL, "cert", *arguments, "--dir", self.folder], timeout=60,
                              capture_output=True, text=True, check=False,
                              stdin=subprocess.DEVNULL)

    def issue(self, *arguments):
        done = self.cert(*arguments)
        self.assertEqual(done.returncode, 0, done.stderr)

    def files(self, name):
        stem = os.path.join(self.folder, name)
        return {"cert": stem + ".crt", "key": stem + ".key"}

    def tls_options(self, section, name):
        files = {**self.files(name), "ca": self.ca}
        return {f"{section}.tls.{key}": path for key, path in files.items()}

    def credentials(self, name):
        files = self.files(name)
        return "--cacert", self.ca, "--cert", files["cert"], "--key", files["key"]

    def cluster(self):
        nodes = Nodes(3, {"cluster.shards": 4, "admin.tls.verify_client": "require"})
        self.addCleanup(nodes.stop)
        for node in nodes:
            name = f"n{node.number}"
            self.issue("node", name, "--host", f"{name}.example.com")
            listener = {"url": f"tls://127.0.0.1:{node.ports['tls']}", "tls": self.files("mqtt")}
            node.options.update({**self.tls_options("cluster", name),
                                 **self.tls_options("admin", name), "listeners": [listener]})
        return nodes

    def test_links_listeners_and_the_admin_api_accept_them(self):
        nodes = self.cluster().start()
        context = ssl.create_default_context(cafile=self.ca)
        writer = nodes[0].client(transport_name="tls", context=context)
        reader = nodes[2].client(transport_name="tls", context=context)
        reader.connect("reader")
        reader.subscribe("a/#", qos=1)
        writer.connect("writer")
        self.assertEqual(writer.publish("a/b", "over TLS", 1).code, 0)
        self.assertEqual(reader.message(MOVE_DEADLINE).payload, b"over TLS")
        for client in (writer, reader):
            client.disconnect()

        for node in nodes:
            for name in ((), ("--server-name", f"n{node.number}.example.com")):
                code, out, err = node.ctl(*self.credentials("alice"), *name,
                                          "-o", "json", "role", "show")
                self.assertEqual(code, 0, err)
                self.assertIn('"certificate alice"', out)
                self.assertIn('"admin"', out)
        # A listener's certificate is not for clients.
        self.assertNotEqual(nodes[0].ctl(*self.credentials("mqtt"), "role", "show")[0], 0)

    def test_admin_and_listener_certificates_do_not_start_a_node(self):
        for node, kind in zip(self.cluster(), (["admin"], ["listener", "--host", "localhost"])):
            with self.subTest(kind=kind[0]):
                self.issue(kind[0], f"n{node.number}", *kind[1:], "--force")
                node.launch()
                wait_until(lambda each=node: not each.is_running(), "it exits", MOVE_DEADLINE)
                node.join()
                self.assertNotEqual(node.exit_status(), 0)
                self.assertIn("quorate:///name/", node.output())

    def test_an_existing_ca_is_not_replaced(self):
        with open(self.ca, encoding="ascii") as source:
            before = source.read()
        done = self.cert("ca")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("--force", done.stderr)
        with open(self.ca, encoding="ascii") as source:
            self.assertEqual(source.read(), before)


if __name__ == "__main__":
    unittest.main()
