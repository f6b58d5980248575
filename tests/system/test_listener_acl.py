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

    def test_a_mistake_is_reported_under_the_listeners_option(self):
        broker = self.nodes[0]
        self.addCleanup(write_files, broker, FILES)
        write_files(broker, {"ws.acl": "topic deny a/*\n", "unix.yaml": "rules: [{allow: x}]\n"})
        result = command_line("--config", broker.path, "--check-config", cwd=broker.home)
        told = result.stdout
        self.assertNotEqual(result.returncode, 0, told)
        self.assertRegex(told, r"listeners\[1\]\.auth\.acl: .*ws\.acl:1: ")
        self.assertRegex(told, r"listeners\[2\]\.auth\.acl: invalid ACL file: .*unix\.yaml:1: ")


if __name__ == "__main__":
    unittest.main()
