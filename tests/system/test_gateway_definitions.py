#!/usr/bin/python3
"""A build without OPC UA refuses that gateway, and keeps the others."""

import json
import unittest

from lib.build_options import without_opcua
from lib.connectors import ConnectorCase
from lib.fixture_gateways import definition

WRONG = 2


class WithoutOpcUa(ConnectorCase):
    @classmethod
    def prepare(cls, node):
        node.binary = without_opcua()

    def test_each_command_says_how_to_get_it(self):
        file = self.file("press.yaml", json.dumps(
            {"connectors": {"press": definition("plant", "opcua")}}))
        for command in (("put", file), ("test", "-f", file), ("browse", "press", "-f", file)):
            code, _, errors = self.ctl(*command)
            self.assertEqual(code, WRONG, errors)
            self.assertIn(
                "connector press: this build lacks opcua; it needs the build option "
                "-DQUORATE_OPCUA=ON. Debian 12 has no open62541, so use the container image or the "
                "package for Debian 13", errors)

    def test_the_other_gateways_stay(self):
        self.put({"floor": definition("building", "bacnet")})
        self.assertIn("bacnet", self.show("floor"))


if __name__ == "__main__":
    unittest.main()
