"""A PostgreSQL server of the machine, on loopback, with data that lives until `close`."""

import glob
import json
import os
import pwd
import re
import shutil
import signal
import subprocess
import tempfile
import unittest

from lib.ports import free_port
from lib.wait import DEADLINE, wait_until

PASSWORD = "s3cret-of-the-database"  # of every role


def program(name):
    """Of the newest version that Debian's packages have installed."""
    found = glob.glob(f"/usr/lib/postgresql/*/bin/{name}")
    if not found:
        raise unittest.SkipTest("the package postgresql is not installed")
    return max(found, key=lambda path: [int(part) for part in re.findall(r"\d+", path)])


class Postgres:
    """`settings` are those of postgresql.conf. Unless they say otherwise, it does not sync. The
    role `quorate` may create tables; `sql` runs as the superuser."""

    def __init__(self, settings=None):
        initdb = program("initdb")
        self.port, self.process = free_port(), None
        self.folder = tempfile.mkdtemp(prefix="quorate-postgres-")
        self.settings = {"listen_addresses": "127.0.0.1", "port": self.port, "fsync": "off",
                         "unix_socket_directories": self.folder, "timezone": "UTC",
                         **(settings or {})}
        self.account = {}
        if os.geteuid() == 0:  # the server refuses to run as root
            nobody = pwd.getpwnam("nobody")
            self.account = {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
        try:
            self.create(initdb)
        except BaseException:
            self.close()
            raise

    def path(self, name):
        return os.path.join(self.folder, name)

    def add_file(self, name, text):
        """The path of a new file that only the server can read."""
        with open(self.path(name), "w", encoding="utf-8") as out:
            out.write(text)
        os.chmod(self.path(name), 0o600)
        os.chown(self.path(name), self.account.get("user", -1), self.account.get("group", -1))
        return self.path(name)

    def create(self, initdb):
        os.chown(self.folder, self.account.get("user", -1), self.account.get("group", -1))
        subprocess.run([initdb, "--no-sync", "--auth=scram-sha-256", "--encoding=UTF8",
                        "--locale=C", "--username=postgres",
                        "--pwfile", self.add_file("password", PASSWORD), self.path("data")],
                       check=True, stdout=subprocess.DEVNULL, cwd=self.folder, **self.account)
        self.start()
        self.add_role("quorate")
        self.sql("GRANT CREATE ON SCHEMA public TO quorate")

    def add_role(self, name):
        self.sql(f"CREATE ROLE {name} LOGIN PASSWORD '{PASSWORD}'")

    def start(self):
        options = [f"--{name}={value}" for name, value in self.settings.items()]
        with open(self.path("log"), "ab") as log:
            self.process = subprocess.Popen(
                [program("postgres"), "-D", self.path("data"), *options],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.folder, **self.account)
        wait_until(lambda: self.psql("SELECT 1").returncode == 0,
                   lambda: f"PostgreSQL starts: {self.log()}", 2 * DEADLINE)

    def stop(self):
        """As in a crash: connections break, and the next start replays the log."""
        if self.process:
            self.process.send_signal(signal.SIGQUIT)
            self.process.wait()
            self.process = None

    def close(self):
        self.stop()
        shutil.rmtree(self.folder, ignore_errors=True)

    def log(self):
        with open(self.path("log"), encoding="utf-8", errors="replace") as text:
            return text.read()[-4000:]

    def dsn(self, user="quorate", port=None):
        return f"postgresql://{user}:{PASSWORD}@127.0.0.1:{port or self.port}/postgres"

    def psql(self, text):
        return subprocess.run(
            [program("psql"), "-XqAt", "-v", "ON_ERROR_STOP=1", self.dsn("postgres")],
            input=text, capture_output=True, encoding="utf-8", check=False,
            env={"PGCLIENTENCODING": "UTF8", "PGSSLMODE": "disable"})

    def sql(self, text):
        """What the statements print."""
        done = self.psql(text)
        if done.returncode != 0:
            raise AssertionError(f"{text}: {done.stderr}")
        return done.stdout.strip()

    def rows(self, query):
        """A list of dicts."""
        return json.loads(self.sql(f"SELECT coalesce(json_agg(q), '[]') FROM ({query}) q"))
