#!/usr/bin/python3
"""Who may administer, what of it stands in the log, and how quoratectl ends."""

import os
import re
import secrets
import signal
import subprocess
import unittest

from lib.broker import BINARY, Broker
from lib.certs import Certificates, make_authority, make_leaf
from lib.file_broker import FileBroker
from lib.nodes import BARE_ENVIRONMENT, CTL
from lib.ports import free_port
from lib.wait import wait_until

OK, FAILURE, USAGE, NOT_FOUND, DENIED, UNAVAILABLE, CONFLICT = range(7)
# What a verb needs besides its words, so that it gets as far as asking a server.
NEEDED = {"NODE": "node-1", "NAME": "somebody", "TOPIC": "a/b", "CLIENT": "c",
          "ACTION": "publish", "GROUP": "meta", "OPTION": "log", "SETTING": "a=1",
          "FILE": "-", "METHOD": "NodeList", "ID": "0-0-1", "FILTER": "a/#"}
MORE = {"metrics top": ("--once",), "node remove": ("--yes",), "node forget": ("--yes",),
        "acl test": ("a/b",), "top": ("--once",), "connector remove": ("--yes",),
        "connector dead-letters purge": ("--yes",), "connector browse": ("somebody",),
        "connector try": ("somebody", "--topic", "a"), "history purge": ("--yes",),
        "history replay": ("--to", "c", "--yes"), "tenant remove": ("--yes",),
        "tenant purge": ("--yes",), "tenant forget": ("--yes",), "acl remove": ("somebody",),
        "tenant set": ("--max-sessions", "1"), "queue set": ("--max-age", "1h"),
        "queue delete": ("--yes",), "queue purge-dead": ("--yes",),
        "queue dead-letters purge": ("--yes",), "command cancel": ("--yes",),
        "delayed cancel": ("--topic", "a", "--yes"),
        "session delete": ("--yes",), "queue purge": ("--yes",), "retained delete": ("--yes",)}
# The least role of a verb that does more than look.
ROLES = {"operate": ("node drain", "node undrain", "client kick", "client ban", "client unban",
                     "debug bundle", "config list", "config get", "config diff", "config reload",
                     "limits show", "tls reload", "raft transfer-leader", "raft snapshot",
                     "node logs", "node loglevel", "node config", "config export", "debug dump",
                     "listener enable", "listener disable", "trace start", "trace stop",
                     "cluster rebalance", "queue redrive", "queue dead-letters redrive",
                     "connector pause", "connector resume", "connector skip",
                     "connector dead-letters redrive", "node scrub", "user ban", "user unban"),
         "admin": ("node remove", "node forget", "user put", "user remove", "acl put", "acl remove",
                   "backup create", "session delete", "queue purge",
                   "retained delete", "config set", "config unset", "config apply",
                   "limits set", "audit tail", "token issue", "token revoke", "token list",
                   "connector put", "connector test", "connector browse", "connector remove",
                   "topic publish", "user set-groups", "user set-password",
                   "connector dead-letters purge", "connector try", "history replay",
                   "history purge", "user generate", "apply", "tenant create", "tenant set",
                   "tenant purge", "tenant forget",
                   "tenant remove", "queue create", "queue set", "queue delete",
                   "queue purge-dead", "delayed cancel", "user forget",
                   "queue dead-letters purge", "command cancel"),
         "inspect": ("retained get", "queue peek", "topic tree", "connector dead-letters show",
                     "history read", "queue dead-letters show")}
LESSER_ROLES = ("read", "inspect", "operate")
NO_SERVER = ("completion", "reference", "context", "backup verify", "audit verify", "version",
             "backup restore", "publish", "subscribe", "bench", "check latency", "api list",
             "role list", "config validate", "cert", "help", "backup salvage", "cluster init")


def ctl(server, *arguments, given="", env=None):
    """(exit code, output, complaint)"""
    done = subprocess.run([CTL, "--server", server, *arguments], input=given, text=True,
                          capture_output=True, timeout=60, check=False,
                          env={**BARE_ENVIRONMENT, **(env or {})})
    return done.returncode, done.stdout, done.stderr


def token_line(name, role, token):
    return subprocess.run([BINARY, "--hash-token", name, "--role", role], input=token, text=True,
                          capture_output=True, check=True, timeout=60).stdout


def verbs(but=NO_SERVER):
    """Every command that asks a server, with its required arguments."""
    page = subprocess.run([CTL, "reference"], capture_output=True, text=True, check=True,
                          timeout=60).stdout
    for command in re.findall(r"^## quoratectl (.+)$", page, re.MULTILINE):
        if command.startswith("apply"):
            yield ["apply", os.path.join(os.path.dirname(__file__),
                                         "../fuzz/corpus/dynamic_security/roles.json")]
        elif not command.startswith(but):
            yield [NEEDED.get(word, word) for word in command.replace("...", "").split()
                   if not word.startswith("[")]


def name_of(verb):
    return " ".join(verb[:3 if "dead-letters" in verb else 1 if verb[0] == "apply" else 2])


def input_of(verb):
    return "a\n" if name_of(verb) == "user generate" else "a:b\n"


class Administrators(unittest.TestCase):
    def start(self, options, tokens=None):
        broker = FileBroker(options)
        self.addCleanup(broker.stop)
        if tokens is not None:
            broker.options["admin.tokens_file"] = "tokens"
            self.write(broker, tokens)
        return broker.start()

    @staticmethod
    def write(broker, tokens):
        broker.write_file("tokens", tokens)

    def test_a_token_may_do_what_its_role_says_until_it_is_taken_back(self):
        role_of = {role: secrets.token_hex(32) for role in ("read", "operate", "admin")}
        lines = {role: token_line(f"{role}er", role, token) for role, token in role_of.items()}
        broker = self.start({"auth.cluster_users": True}, "".join(lines.values()))
        server = f"127.0.0.1:{broker.admin_port}"

        def ask(role, *words):
            return ctl(server, *words, env={"QUORATECTL_TOKEN": role_of[role]})[0]

        self.assertEqual(ctl(server, "node", "list")[0], DENIED)
        self.assertEqual(ctl(server, "node", "list", env={"QUORATECTL_TOKEN": "x" * 64})[0], DENIED)
        self.assertEqual(ctl(server, "--token", role_of["read"], "node", "list")[0], OK)
        self.assertEqual(ask("read", "node", "list"), OK)
        self.assertEqual(ask("read", "node", "drain", "node-1"), DENIED)
        self.assertEqual(ask("operate", "node", "drain", "node-1"), CONFLICT)
        self.assertEqual(ask("operate", "user", "remove", "somebody"), DENIED)
        self.assertEqual(ask("admin", "user", "remove", "somebody"), NOT_FOUND)
        line = wait_until(lambda: next((each for each in broker.lines if "user remove" in each
                                        and "adminer" in each), None), "the request is logged")
        self.assertIn("event=admin_request", line)
        self.assertIn("somebody", line)
        self.assertNotIn(role_of["admin"], broker.output())

        self.write(broker, lines["read"])
        broker.hang_up()
        self.assertEqual(ask("admin", "node", "list"), DENIED)
        self.assertEqual(ask("read", "node", "list"), OK)
        self.write(broker, "nonsense\n")
        broker.hang_up("failed")
        self.assertEqual(ask("read", "node", "list"), OK)

    def test_every_verb_is_denied_to_the_roles_that_do_not_include_its_own(self):
        tokens = {role: secrets.token_hex(32) for role in ("nobody", "admin", *LESSER_ROLES)}
        broker = self.start({}, "".join(token_line(role, role, tokens[role])
                                        for role in ("admin", *LESSER_ROLES)))
        # A replay first reads where its history ends, which every role may.
        history = "connectors: {somebody: {from: a, history: {age: 1h, bytes: 1MiB}}}"
        self.assertEqual(ctl(f"127.0.0.1:{broker.admin_port}", "connector", "put", "-",
                             given=history, env={"QUORATECTL_TOKEN": tokens["admin"]})[0], OK)
        # Likewise, a queue is looked up before one of its dead letters is shown.
        self.assertEqual(ctl(f"127.0.0.1:{broker.admin_port}", "queue", "create", "somebody", "a",
                             env={"QUORATECTL_TOKEN": tokens["admin"]})[0], OK)
        for verb in verbs():
            name = name_of(verb)
            needed = next((role for role, names in ROLES.items() if name in names), "read")
            lacking = {"read": ["nobody"], "inspect": ["read", "operate"],
                       "operate": ["read", "inspect"], "admin": ["inspect", "operate"]}[needed]
            for role in lacking:
                with self.subTest(verb=name, role=role):
                    code = ctl(f"127.0.0.1:{broker.admin_port}", *verb, *MORE.get(name, ()),
                               given=input_of(verb), env={"QUORATECTL_TOKEN": tokens[role]})[0]
                    self.assertIn(code, (2, 3) if verb[0] == "check" else (DENIED,))

    def test_a_renewed_certificate_is_shown_without_a_restart_and_strangers_stay_out(self):
        for verify in ("require", "optional", "none"):
            with self.subTest(verify_client=verify):
                self.renew(verify)

    def renew(self, verify):
        broker = FileBroker({"admin.tls.verify_client": verify, "admin.tokens_file": "tokens"})
        self.addCleanup(broker.stop)
        self.write(broker, token_line("a", "read", "t" * 64))
        certs = Certificates(broker.home)
        broker.options.update({"admin.tls.cert": certs.server[0], "admin.tls.key": certs.server[1],
                               "admin.tls.ca": "" if verify == "none" else certs.authority[0]})
        broker.start()
        stranger = make_leaf(broker.home, "stranger", make_authority(broker.home, "other"))
        token_file = os.path.join(broker.home, "token")
        with open(token_file, "w", encoding="ascii") as out:
            out.write("t" * 64)
        known = (("--token-file", token_file) if verify == "none" else
                 ("--tls-cert", certs.client[0], "--tls-key", certs.client[1]))

        def ask(*more):
            return ctl(f"127.0.0.1:{broker.admin_port}", "--tls-ca", certs.authority[0], *more,
                       "-o", "json", "tls", "show")

        self.assertEqual(ask(*known)[0], OK)
        make_leaf(broker.home, "server", certs.authority, "DNS:renewed,IP:127.0.0.1", days="30")
        shown = wait_until(lambda: ask(*known, "--server-name", "renewed")[1], "it is renewed")
        self.assertIn('"days_left": 29.', shown)
        self.assertEqual(ask()[0], UNAVAILABLE if verify == "require" else DENIED)
        self.assertIn(ask("--tls-cert", stranger[0], "--tls-key", stranger[1])[0],
                      (UNAVAILABLE, DENIED))
        self.assertNotIn("Handshake failed", broker.output(), "a line of gRPC, which has no limit")

    def test_whoever_can_open_the_socket_needs_no_token(self):
        path = "admin.sock"
        broker = self.start({"admin.socket": path}, token_line("a", "admin", "t" * 64))
        place = os.path.join(broker.home, path)
        self.assertEqual(os.stat(place).st_mode & 0o077, 0)
        self.assertEqual(ctl(f"unix:{place}", "node", "list")[0], OK)
        self.assertEqual(ctl(f"127.0.0.1:{broker.admin_port}", "node", "list")[0], DENIED)
        broker.restart_after_kill()
        self.assertEqual(ctl(f"unix:{place}", "node", "list")[0], OK)

    def test_the_service_does_not_start_where_others_could_reach_it_unproven(self):
        broker = Broker({"admin.listen": f"0.0.0.0:{free_port()}"})
        self.addCleanup(broker.stop)
        done = subprocess.run([*broker.command(), "--check-config"], capture_output=True, text=True,
                              check=False, timeout=60)
        self.assertEqual(done.returncode, 2)
        self.assertIn("admin.listen can be reached from other machines", done.stderr)


class ExitCodes(unittest.TestCase):
    def test_every_verb_says_when_nobody_answers_and_when_it_is_misused(self):
        nobody = f"127.0.0.1:{free_port()}"
        count = 0
        for verb in verbs():
            with self.subTest(verb=" ".join(verb)):
                count += 1
                more = MORE.get(name_of(verb), ())
                code = ctl(nobody, "--timeout", "1", *verb, *more, given=input_of(verb))[0]
                expected = (2, 3) if verb[0] == "check" else (UNAVAILABLE,)
                self.assertIn(code, expected)
        self.assertGreater(count, 10)
        for verb in ("bench", "pub"), ("publish", "a", "b"), ("subscribe", "a"):
            self.assertEqual(ctl(nobody, *verb, "--broker", f"tcp://{nobody}")[0], UNAVAILABLE)
        for verb in verbs(but=("help",)):
            code, _, complaint = ctl(nobody, *verb, "--no-such-option")
            self.assertEqual(code, USAGE, verb)
            self.assertIn(f"Usage: quoratectl {verb[0]}", complaint)

    def test_what_would_end_service_is_refused_with_a_code_of_its_own(self):
        broker = Broker({"cluster.shards": 4}).start()
        self.addCleanup(broker.stop)
        server = f"127.0.0.1:{broker.admin_port}"
        for verb in (("drain", "node-1"), ("remove", "node-1", "--yes"),
                     ("forget", "node-1", "--yes")):
            with self.subTest(verb=verb):
                self.assertEqual(ctl(server, "node", *verb)[0], CONFLICT)
                self.assertEqual(ctl(server, "node", *verb, "--dry-run")[0], CONFLICT)
        self.assertEqual(ctl(server, "node", "restart-safe", "node-1")[0], CONFLICT)
        self.assertEqual(ctl(server, "node", "drain", "absent")[0], NOT_FOUND)
        broker.process.send_signal(signal.SIGTERM)
        self.assertEqual(broker.process.wait(30), 0)


if __name__ == "__main__":
    unittest.main()
