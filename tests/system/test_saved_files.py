"""Files and secrets give the same result however they were saved, and name their limits."""

import hashlib
import json
import os
import tempfile
import unittest

from lib.case import quorate_only
from lib.certs import run
from lib.file_broker import FileBroker
from lib.nodes import CTL
from lib.saved_forms import encodings, layouts, piped, quorate, quoratectl
from lib.users import UsersCase, ctl, hashed

PASSWORD = " p\u00e4ss #\u4e0a "  # in UTF-16, U+4E0A has the byte of LF
TOKEN = "0123456789abcdef" * 2
PSK = "ab" * 16
DEEP = "[" * 100_000 + "]" * 100_000
FILES = {"auth.password_file": "users", "auth.ban_file": "bans", "auth.acl": "acl",
         "admin.tokens_file": "tokens", "mqtt.queue_rules": "queues",
         "mqtt.content_rules": "content"}


def write(folder, name, data):
    path = os.path.join(folder, name)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb") as out:
        out.write(data if isinstance(data, bytes) else data.encode())
    return path


def token_line(name, token):
    return f"{name}:admin:{hashlib.sha256(token.encode()).hexdigest()}\n"


def texts_for(tag, entry):
    """Every file, with names that no other tag has, so that an earlier file cannot pass."""
    return {
        "users": f"other:{entry}j\u00fcrgen {tag}:{entry}",
        "bans": f"client other\nclient banned-{tag}\n",
        "acl": f"user j\u00fcrgen {tag}\ntopic deny {tag}/secret\ntopic readwrite {tag}/#\n",
        "tokens": token_line("other", TOKEN) + token_line(tag, TOKEN + tag),
        "queues": f"rules:\n  - client_id: away-{tag}\n    max_queued_messages: 1\n"
                  "    max_queued_bytes: 1.5 MB\n    queue_full: Reject\n",
        "content": f"rules:\n  - topic: {tag}/json\n    json: Yes\n    max_size: 1 kB\n"
                   f"    action: REJECT\n    json_schema: schema-{tag}\n",
    }


@quorate_only
class Encodings(UsersCase):
    def save(self, broker, form, entry):
        for name, text in texts_for(form, entry).items():
            write(broker.home, name, layouts(text)[form])
        schemas = encodings('{\n"required": ["\u00e4"]\n}\n')
        write(broker.home, f"schema-{form}", schemas.get(form, schemas["plain"]))

    def assert_in_force(self, broker, tag):
        who = (broker, f"j\u00fcrgen {tag}", "secret")
        self.assertEqual(self.code(*who, client_id=f"banned-{tag}"), 0x8A)
        away = self.attempt(*who, client_id=f"away-{tag}", props={"session_expiry": 600})
        self.assertEqual(away.connack.code, 0)
        away.subscribe(f"{tag}/queue", qos=1)
        away.disconnect()
        client = self.attempt(*who, client_id=tag)
        sent = [("secret", "x"), ("json", '{"\u00e4":1}'), ("json", "{}"), ("queue", "1"),
                ("queue", "2")]
        codes = [client.publish(f"{tag}/{topic}", text.encode(), qos=1).code
                 for topic, text in sent]
        self.assertEqual([code if code >= 0x80 else 0 for code in codes], [0x87, 0, 0x83, 0, 0x97])
        self.assertEqual(ctl(broker, "node", "list", token=TOKEN + tag)[0], 0)

    def test_every_file_means_the_same_in_every_form(self):
        entry = hashed("x", "secret", "--hash-as", "scram-sha-256").removeprefix("x:")
        broker = FileBroker(FILES)
        self.addCleanup(broker.stop)
        self.save(broker, "plain", entry)
        broker.start()
        for form in layouts(""):
            with self.subTest(form):
                self.save(broker, form, entry)
                broker.hang_up()
                self.assert_in_force(broker, form)
        self.assertNotIn("_warning", broker.output())

    def test_the_files_of_a_listener_are_read_in_every_form(self):
        broker = FileBroker(transports=("tls",))
        self.addCleanup(broker.stop)
        run("pkey", "-in", broker.certificates.server[1], "-aes256", "-passout", "pass: a b ",
            "-out", os.path.join(broker.home, "locked"))
        broker.listener_extra.update(
            tls_options={"key": "locked", "key_password_file": "phrase", "psk_file": "psk"},
            tls={"auth": {"password_file": "users", "acl": "acl"}})
        broker.write()
        users = hashed("alice", "a")
        for form in encodings(""):
            for name, text in (("phrase", " a b \n"), ("psk", f"a:{PSK}\nb:{PSK}\n"),
                               ("users", users), ("acl", "user alice\ntopic a\n")):
                write(broker.home, name, encodings(text)[form])
            with self.subTest(form):
                self.assertEqual(
                    quorate("--config", broker.path, "--check-config", cwd=broker.home),
                    (0, "configuration ok\n", ""))


@quorate_only
class Secrets(UsersCase):
    def test_a_password_is_the_same_in_every_encoding_and_keeps_its_blanks(self):
        forms = encodings(PASSWORD + "\n")
        broker = self.start("".join(
            quorate("--hash-password", form, "--hash-as", "scram-sha-256", given=data)[1]
            for form, data in forms.items()))
        self.assertEqual(self.code(broker, "plain", PASSWORD.strip()), 0x86)
        url = f"tcp://127.0.0.1:{broker.ports['tcp']}"
        for form, data in forms.items():
            with self.subTest(form):
                self.assertEqual(self.code(broker, form, PASSWORD), 0)
                code, _, err = quoratectl(
                    broker, "publish", "t", "x", "--broker", url, "--user", "plain",
                    "--password-file", write(broker.home, "password", data))
                self.assertEqual(code, 0, err)

    def test_a_token_is_the_same_in_every_encoding(self):
        broker = FileBroker({"admin.tokens_file": "tokens"})
        self.addCleanup(broker.stop)
        write(broker.home, "tokens", token_line("ops", TOKEN) + token_line("old", TOKEN + "x "))
        broker.start()

        def ask(data):
            return quoratectl(broker, "--token-file", write(broker.home, "token", data), "node",
                              "list")[0]
        forms = {**encodings(TOKEN + "\n"), "space": f"{TOKEN} \r\n".encode(),
                 "tab": f"\t{TOKEN}\t\n".encode()}
        for form, data in forms.items():
            with self.subTest(form):
                self.assertEqual(quorate("--hash-token", "ops", "--role", "admin", given=data),
                                 (0, token_line("ops", TOKEN), ""))
                self.assertEqual(ask(data), 0)
        self.assertEqual(ask(TOKEN + "x \n"), 0)  # its hash includes the space
        self.assertEqual(ask(TOKEN + "y\n"), 4)
        self.assertEqual(ask(TOKEN + "\u00a0\n"), 2)

    def test_an_appended_line_changes_the_password_and_an_empty_file_admits_nobody(self):
        first = hashed("alice", "old")
        broker = self.start(first)
        self.write_users(broker, first + hashed("alice", "new"))
        broker.hang_up()
        self.assertEqual([self.code(broker, "alice", each) for each in ("old", "new")], [0x86, 0])
        broker.lines_since(0, "users:2: this line replaces line 1")
        self.write_users(broker, "")
        broker.hang_up()
        self.assertEqual(self.code(broker, "alice", "new"), 0x86)
        self.assertEqual(self.code(broker), 0x87)


@quorate_only
class Checks(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())

    def check(self, option, name):
        code, _, err = quorate("--check-config", "--set", f"{option}={name}", cwd=self.folder)
        return code, err

    def assert_told(self, outcome, code, text):
        self.assertEqual(outcome[0], code, outcome)
        self.assertIn(text, outcome[-1])

    def rules_naming(self, name):
        return write(self.folder, "etc/rules",
                     f"rules: [{{topic: a, json_schema: {json.dumps(name)}}}]\n")

    def test_what_has_no_effect_is_reported_with_its_line(self):
        for option, text in (
                ("auth.password_file", hashed("alice", "a") + "no colon\n"),
                ("admin.tokens_file", token_line("a", TOKEN) + token_line("b", TOKEN)),
                ("mqtt.queue_rules", "rules: [{client_id: '*', queue_full: pace},\n"
                                     "        {user: a, queue_full: reject}]\n"),
                ("mqtt.content_rules", "rules:\n  - {topic: 'a/*', json: true}\n")):
            with self.subTest(option):
                write(self.folder, "file", text)
                self.assert_told(self.check(option, "file"), 0, "file:2: ")

    def test_a_schema_is_looked_for_in_the_working_directory_then_beside_the_rules(self):
        rules = self.rules_naming("schema")
        self.assert_told(self.check("mqtt.content_rules", rules), 2, "beside the rules")
        write(self.folder, "etc/schema", "{}")
        self.assertEqual(self.check("mqtt.content_rules", rules), (0, ""))
        write(self.folder, "schema", '{\n"type": "object",\n}')
        self.assert_told(self.check("mqtt.content_rules", rules), 2, " schema:3: invalid JSON")

    def test_the_name_of_a_schema_is_expanded(self):
        write(self.folder, "all/schema", "{}")
        rules = self.rules_naming("${QUORATE_TEST_UNSET:-all}/schema")
        self.assertEqual(self.check("mqtt.content_rules", rules), (0, ""))
        rules = self.rules_naming("${QUORATE_TEST_UNSET}/schema")
        self.assert_told(self.check("mqtt.content_rules", rules), 2, "_UNSET is not set")

    def test_an_endless_file_is_refused_with_the_limit(self):
        limits = {"auth.password_file": "256 MiB", "admin.tokens_file": "1 MiB",
                  "auth.ban_file": "16 MiB", "auth.acl": "", "auth.jwt.keys": "",
                  "mqtt.queue_rules": "16 MiB", "mqtt.content_rules": "16 MiB"}
        for option, limit in limits.items():
            with self.subTest(option):
                self.assert_told(self.check(option, "/dev/zero"), 2, f"the limit of {limit}")
        self.assert_told(self.check("mqtt.content_rules", self.rules_naming("/dev/zero")), 2,
                         "the limit of 16 MiB")
        self.assert_told(piped(CTL, "audit", "verify", "/dev/zero"), 1, "the limit of 16 MiB")

    def test_a_long_line_is_refused_with_the_limit(self):
        write(self.folder, "file", "\n" + "x" * 200_000)
        for option in ("auth.password_file", "admin.tokens_file", "auth.ban_file"):
            with self.subTest(option):
                self.assert_told(self.check(option, "file"), 2,
                                 "file:2: the line is longer than the limit of 128 KiB")
        for flag, limit in (("--hash-password", "65535 bytes"), ("--hash-token", "4 KiB")):
            self.assert_told(quorate(flag, "a", given=b"x" * 65_536), 2, f"the limit of {limit}")

    def test_deep_nesting_is_refused_with_the_limit(self):
        write(self.folder, "yaml", f"rules: {DEEP}\n")
        for option in ("auth.acl", "mqtt.queue_rules", "mqtt.content_rules"):
            with self.subTest(option):
                self.assert_told(self.check(option, "yaml"), 2, "the limit of 32 levels")
        deep = write(self.folder, "json", f'{{"keys":{DEEP},"a":1,"b":2}}\n')
        told = "the limit of 64 levels"
        self.assert_told(self.check("auth.jwt.keys", deep), 2, told)
        self.assert_told(self.check("mqtt.content_rules", self.rules_naming(deep)), 2, told)
        self.assert_told(piped(CTL, "audit", "verify", deep), 1, told)
        self.assert_told(piped(CTL, "api", "call", "NodeShow", "-f", deep), 2, told)


@quorate_only
class Requests(unittest.TestCase):
    def test_requests_and_audit_logs_may_come_from_windows(self):
        broker = FileBroker({"auth.cluster_users": True})
        self.addCleanup(broker.stop)
        broker.start()
        request = json.dumps({"line": hashed("alice", "a").strip()}, indent=1) + "\n"
        for form, data in encodings(request).items():
            with self.subTest(form):
                code, out, err = quoratectl(broker, "api", "call", "UserPut", "-f", "-", given=data)
                self.assertEqual((code, "created" in json.loads(out), err), (0, True, ""))
        self.assertEqual(quoratectl(broker, "api", "call", "UserRemove", "--data",
                                    "{name: 'alice',}")[0], 0)
        self.assertEqual(broker.terminate(), 0)
        with open(os.path.join(broker.data_dir, "audit.log"), encoding="ascii") as log:
            forms = encodings(log.read())
        plain, copied, wide = (piped(CTL, "audit", "verify", "-", given=forms[form])
                               for form in ("plain", "bom", "utf16le"))
        self.assertEqual((plain[0], copied), (0, plain))
        self.assertIn("UTF-16", wide[2])


if __name__ == "__main__":
    unittest.main()
