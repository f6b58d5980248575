#!/usr/bin/python3
"""A secret in every place where the configuration takes one, and none of them anywhere else."""

import os
import resource
import subprocess
import tarfile
import unittest

from lib.broker import command_line
from lib.case import quorate_only
from lib.certs import make_leaf, run
from lib.file_broker import FileBroker
from lib.nodes import BARE_ENVIRONMENT, CTL
from lib.tokens import jwt, key_set, url64
from lib.users import UsersCase, ctl, hashed

PLANTED = "CANARY"
TOKEN = PLANTED + "-token-" + "t" * 32
SHARED = (PLANTED + "-shared-key").encode().hex()
SIGNING = (PLANTED + "-signing-key-" + "s" * 32).encode()
BROKEN = f"{PLANTED}-broken:{PLANTED}\n"


def parts(*texts):
    """What of hashes and keys is long enough to be known again."""
    return {part for text in texts for part in text.replace("$", "\n").replace(":", "\n").split()
            if len(part) > 20}


@quorate_only
class Canaries(UsersCase):
    def prepare(self):
        broker = FileBroker({
            "log.level": "debug", "log.lines_per_second": 0, "mqtt.sys_interval": "1s",
            "auth.password_file": "users", "auth.cluster_users": True, "auth.jwt.keys": "keys",
            "auth.hook.target": "unix:hook", "admin.tokens_file": "tokens"}, ("tcp", "tls"))
        self.addCleanup(broker.stop)
        made = broker.certificates
        cert, key = make_leaf(made.folder, "device", made.authority)
        locked = os.path.join(made.folder, "locked.key")
        run("pkey", "-in", key, "-aes256", "-passout", f"pass:{PLANTED}-key", "-out", locked)
        broker.listener_extra["tls_options"] = {
            "cert": cert, "key": locked, "key_password_file": "key-password", "psk_file": "shared"}
        line = subprocess.run([*broker.command()[:1], "--hash-token", "ops", "--role", "admin"],
                              input=TOKEN, text=True, capture_output=True, check=True).stdout
        self.files = {
            "users": hashed("alice", PLANTED + "-a") +
                     hashed("bob", PLANTED + "-b", "--hash-as", "scram-sha-256"),
            "keys": key_set(SIGNING), "tokens": line, "key-password": PLANTED + "-key\n",
            "shared": f"pump-7:{SHARED}\n"}
        for name, text in self.files.items():
            broker.write_file(name, text)
        return broker

    def provoke(self, broker):
        """Everything that is refused, and what is not; returns what was answered."""
        told = []
        for user, password in (("alice", "-a"), ("alice", "-wrong"), ("nobody", "-x")):
            self.code(broker, user, PLANTED + password, client_id="c")
        for secret in (SIGNING, b"another"):
            self.code(broker, "dave", jwt(secret, sub="dave", exp=4_000_000_000), client_id="d")
        for token in (TOKEN, PLANTED + "x" * 40):
            for words, given in ((("user", "put"), hashed("carol", PLANTED + "-c")),
                                 (("user", "put"), f"carol:{PLANTED}\n"), (("user", "list"), "")):
                told += ctl(broker, *words, given=given, token=token)[1:]
        for name, text in self.files.items():
            broker.write_file(name, BROKEN)
            told += broker.hang_up("failed")
            told.append(command_line("--config", broker.path, "--check-config",
                                     cwd=broker.home).stdout)
            broker.write_file(name, text)
        broker.hang_up()
        return told

    def trace(self, broker):
        tail = self.enterContext(subprocess.Popen(
            [CTL, "--server", f"127.0.0.1:{broker.admin_port}", "-o", "json",
             "--timeout", "120", "trace", "tail"],
            env={**BARE_ENVIRONMENT, "QUORATECTL_TOKEN": TOKEN},
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        self.addCleanup(tail.kill)
        self.assertIn("tracing", tail.stderr.readline())
        return tail.stdout

    def shown(self, broker):
        """The list of options, and every part of a debug bundle."""
        options = ctl(broker, "config", "list", token=TOKEN)[1]
        self.assertIn("auth.password_file", options)
        bundle = ctl(broker, "debug", "bundle", "--to", broker.home, token=TOKEN)[1]
        with tarfile.open(bundle.strip()) as archive:
            texts = [archive.extractfile(part).read().decode() for part in archive]
        self.assertIn("auth.password_file", "".join(texts))
        return [options, *texts]

    def test_a_broker_leaves_no_core(self):
        before = resource.getrlimit(resource.RLIMIT_CORE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_CORE, before)
        resource.setrlimit(resource.RLIMIT_CORE, (before[1], before[1]))
        broker = self.prepare().start()
        self.assertEqual(resource.prlimit(broker.process.pid, resource.RLIMIT_CORE)[0], 0)

    def test_no_secret_is_told_anywhere(self):
        broker = self.prepare().start()
        trace = self.trace(broker)
        told = self.provoke(broker) + self.shown(broker)
        reader = self.attempt(broker, "alice", PLANTED + "-a", client_id="reader")
        reader.subscribe("$SYS/#")
        told.append(next(trace))
        while "$SYS/#" not in told[-1]:
            told.append(next(trace))
        told += [f"{each.topic} {each.payload}" for each in reader.messages(10)]
        told += [broker.http(path)[1] for path in ("/metrics", "/", "/status.json", "/readyz")]
        with open(f"/proc/{broker.process.pid}/cmdline", encoding="utf-8") as line:
            told.append(line.read())
        self.assertEqual(broker.terminate(), 0)
        audit = ""
        for name in ("audit.log", "audit-clients.log"):
            with open(os.path.join(broker.data_dir, name), encoding="ascii") as log:
                audit += log.read()
        self.assertIn("wrong password", audit)
        told += [audit, broker.output()]
        secrets = {PLANTED, TOKEN, SHARED, url64(SIGNING)} | parts(
            self.files["users"], self.files["tokens"], self.files["keys"])
        found = {(secret, next(line for line in text.splitlines() if secret in line)[:300])
                 for text in told for secret in secrets if secret in text}
        self.assertEqual(found, set())

    def test_a_broken_file_of_tokens_raises_an_alarm_until_it_is_mended(self):
        broker = self.prepare().start()
        for text, result, stale in ((BROKEN, "failed", 1), (self.files["tokens"], "ok", 0)):
            broker.write_file("tokens", text)
            broker.hang_up(result)
            self.assertEqual(broker.metric("quorate_security_file_stale", file="admin_tokens"),
                             stale)


if __name__ == "__main__":
    unittest.main()
