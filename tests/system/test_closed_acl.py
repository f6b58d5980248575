"""What no rule allows is denied, inside tenants and after the last list, on one node."""

import subprocess
import unittest

from lib import closed_acl_cases as cases
from lib.broker import Broker
from lib.case import quorate_only


@quorate_only
class Closed(cases.ClosedCases, unittest.TestCase):
    count = 1

    def test_the_check_names_a_listener_on_which_level_18_closes_a_tenant(self):
        broker = Broker({"auth.acl": "all.yaml", "cluster.feature_level": 17},
                        transports=("tcp", "ws"), listener={"ws": {"auth": {"acl": "ws.yaml"}}})
        self.addCleanup(broker.stop)
        broker.write_file("all.yaml", "rules: [{allow: all, tenant: acme}]")
        broker.write_file("ws.yaml", "rules: [{allow: subscribe, tenant: [acme, bolt]}]")
        broker.start()
        text = subprocess.run([*broker.command(), "--check-config"], cwd=broker.home, text=True,
                              capture_output=True, timeout=60, check=True).stderr
        self.assertRegex(text, r"ws.yaml selects the tenant bolt, .* lose their rights on tcp://")
        self.assertEqual(text.count("will lose their rights"), 1, text)


if __name__ == "__main__":
    unittest.main()
