#!/usr/bin/python3
"""The service of the operator's that says who may connect: its answers, and none."""

import os
import signal
import unittest

from lib.auth_service import MISSING, AuthService, installed
from lib.broker import command_line
from lib.case import quorate_only
from lib.ports import free_port
from lib.users import UsersCase, hashed


@quorate_only
@unittest.skipUnless(installed(), MISSING)
class Answers(UsersCase):
    def start_with(self, options=None):
        service = AuthService()
        self.addCleanup(service.stop)
        return service, self.start(hashed("alice", "a"), {"auth.hook.target": service.target,
                                                          "auth.hook.timeout": "30s",
                                                          **(options or {})})

    def test_it_decides_about_whom_no_other_method_knows(self):
        service, broker = self.start_with()
        self.assertEqual(self.code(broker, "alice", "a"), 0)
        self.assertEqual(self.code(broker, "bob", "right"), 0)
        self.assertEqual(self.code(broker, "bob", "wrong"), 0x86)
        limited = self.attempt(broker, "limited", "right")
        self.assertEqual(limited.publish("other", b"x", qos=1).code, 0x87)
        self.assertLess(limited.publish("limited/a", b"x", qos=1).code, 0x80)
        durable = {"client_id": "d", "clean": False, "props": {"session_expiry": 60}}
        self.assertEqual(self.code(broker, "bob", "right", **durable), 0)
        self.assertEqual(self.code(broker, "carol", "right", **durable), 0x87)
        self.assertEqual(broker.metric("quorate_auth_hook_failing"), 0)
        asked = service.stop()
        self.assertEqual([each["user"] for each in asked],
                         ["bob", "bob", "limited", "bob", "carol"])
        self.assertEqual(asked[0], {"client": "c-bob", "user": "bob", "address": "127.0.0.1",
                                    "listener": f"tcp://127.0.0.1:{broker.ports['tcp']}"})

    def test_whom_it_let_in_is_remembered_while_it_stands_still_or_has_gone(self):
        service, broker = self.start_with({"auth.hook.timeout": "500ms",
                                           "auth.hook.remember": "1h"})
        # On a busy machine a running service can miss the short timeout, too.
        self.wait_for(lambda: self.code(broker, "bob", "right") == 0, "it answers")
        service.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, service.process.pid, os.WSTOPPED)
        for gone in (False, True):
            self.assertEqual(self.code(broker, "bob", "right"), 0)
            self.assertEqual(self.code(broker, "bob", "wrong"), 0x88)
            self.assertEqual(self.code(broker, f"new-{gone}", "right"), 0x88)
            self.assertEqual(broker.metric("quorate_auth_hook_failing"), 1)
            if not gone:
                service.process.send_signal(signal.SIGCONT)
                self.wait_for(lambda: self.code(broker, "carol", "right") == 0, "it answers again")
                self.assertEqual(broker.metric("quorate_auth_hook_failing"), 0)
                service.stop()
        broker.hang_up()  # forgets them
        self.assertEqual(self.code(broker, "bob", "right"), 0x88)


@quorate_only
class NobodyAnswers(UsersCase):
    def test_only_whom_another_method_knows_gets_in(self):
        broker = self.start(hashed("alice", "a"), {"auth.hook.target": f"127.0.0.1:{free_port()}"})
        self.assertEqual(self.code(broker, "alice", "a"), 0)
        self.assertEqual(self.code(broker, "alice", "b"), 0x86)
        self.assertEqual(self.code(broker, "bob", "b"), 0x88)
        self.assertEqual(self.code(broker, "bob", "b", version=4), 3)
        self.assertEqual(self.code(broker), 0x87)
        self.assertEqual(broker.metric("quorate_auth_hook_failing"), 1)
        name = "quorate_auth_total"
        self.assertEqual(broker.metric(name, method="hook", result="unavailable"), 2)
        broker.lines_since(0, "event=auth_hook_unavailable")

    def test_passwords_leave_the_machine_by_tls_alone(self):
        done = command_line("--check-config", "--set", "auth.hook.target=192.0.2.1:7500")
        self.assertEqual(done.returncode, 2)
        self.assertIn("auth.hook.ca: must be set to a CA file", done.stdout)
        done = command_line("--check-config", "--set", "auth.hook.target=unix:/run/hook",
                            "--set", "auth.password_file=/dev/null",
                            "--set", "auth.chain=[hook, password_file]")
        self.assertIn("hook must be last", done.stdout)


if __name__ == "__main__":
    unittest.main()
