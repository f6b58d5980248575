"""Brokers with a password file, and clients that give user names."""

import os
import subprocess
import unittest

from lib.broker import BINARY
from lib.file_broker import FileBroker
from lib.nodes import CTL
from lib.wait import wait_until


def hashed(user, password, *more):
    """A line as an operator makes it."""
    done = subprocess.run([BINARY, "--hash-password", user, *more], input=password + "\n",
                          text=True, capture_output=True, check=True, timeout=60)
    return done.stdout


def ctl(broker, *arguments, given="", token=""):
    """quoratectl, asking this broker: (exit code, what it printed, what it complained of)."""
    done = subprocess.run([CTL, "--server", f"127.0.0.1:{broker.admin_port}", *arguments],
                          env={**os.environ, "QUORATECTL_TOKEN": token},
                          input=given, capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, done.stdout, done.stderr


class UsersCase(unittest.TestCase):
    """A broker with a password file that the test may change."""

    wait_for = staticmethod(wait_until)

    def start(self, users, options=None, **more):
        broker = FileBroker({"auth.password_file": "users", **(options or {})}, **more)
        self.addCleanup(broker.stop)
        self.write_users(broker, users)
        return broker.start()

    @staticmethod
    def write_users(broker, users):
        broker.write_file("users", users)

    def attempt(self, broker, user=None, password=None, version=5, **options):
        """The client, with its CONNACK."""
        client = broker.client(version)
        self.addCleanup(client.close)
        client.connect(options.pop("client_id", "c-" + str(user)), username=user,
                       password=None if password is None else password.encode(), **options)
        return client

    def code(self, *arguments, **options):
        return self.attempt(*arguments, **options).connack.code
