"""An ACL file per listener, on one node."""

import unittest

from lib.broker import command_line
from lib.case import quorate_only
from lib.file_broker import FileBroker
from lib.listener_acl_cases import (FILES, LISTENERS, TRANSPORTS, ListenerAclCases, listener_url,
                                    write_files)


@quorate_only
class OneNode(ListenerAclCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        broker = FileBroker({}, TRANSPORTS, LISTENERS)
        cls.addClassCleanup(broker.stop)
        write_files(broker, FILES)
        cls.nodes = [broker.start()]

    def between_will_and_due(self):
        self.nodes[0].restart_after_kill()

    def test_a_listeners_file_replaces_the_common_one(self):
        broker = self.nodes[0]
        write_files(broker, {"common": "topic readwrite common/#\n"})

        def allowed(transport):
            return [top for top in ("common", "ws") if command_line(
                "--config", broker.path, "--set", "auth.acl=common", "--check-acl", "publish",
                top + "/a", "listener=" + listener_url(broker, transport),
                cwd=broker.home).returncode == 0]
        self.assertEqual([allowed(each) for each in TRANSPORTS], [["common"], ["ws"], []])


if __name__ == "__main__":
    unittest.main()
