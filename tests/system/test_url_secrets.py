#!/usr/bin/python3
"""The path and the query of a URL reach no log, no bundle and no role below admin."""

import json
import re
import subprocess
import unittest
from pathlib import Path

from lib.broker import Broker
from lib.case import quorate_only
from lib.ports import free_port
from lib.users import CTL, ctl
from lib.wait import wait_until
from lib.webhook import Webhook, reply

# Short words, which no guess at what a key looks like would catch.
SECRET = "/hush?db=hush"


@quorate_only
class UrlSecrets(unittest.TestCase):
    def test_of_options_and_connectors_whose_servers_repeat_them(self) -> None:
        server = Webhook(lambda request: reply(500, b"cannot serve " + SECRET.encode())).start()
        self.addCleanup(server.stop)
        url = server.url + SECRET
        broker = Broker({
            "auth.allow_anonymous": True, "auth.hook.url": url, "auth.jwt.keys": url,
            "auth.jwt.issuer": url, "auth.jwt.audience": "devices", "admin.jwt.keys": url,
            "admin.jwt.audience": "staff", "admin.jwt.roles": ["admin=ops"], "log.level": "debug"})
        self.addCleanup(broker.stop)
        broker.write_file("secret", "s\n")
        broker.start()
        socket = ("--server", f"unix:@{broker.process.pid}")

        def admin(*words: str, given: str = "") -> str:
            done = subprocess.run([CTL, *socket, *words], input=given, capture_output=True,
                                  text=True, timeout=60, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
            return done.stdout
        oauth = {"token_url": url, "client_id": "c", "client_secret_file": f"{broker.home}/secret"}
        connectors: dict[str, dict[str, object]] = {
            "plain": {"from": ["t"], "http": {"url": url}},
            "oauth": {"from": ["t"], "http": {"url": url, "oauth": oauth}},
            "bridge": {"mqtt": {"url": url.replace("http", "ws")}, "out": [{"topic": "t"}]}}
        admin("connector", "put", given=json.dumps({"connectors": {
            name: {**each, "queue": {"bytes": "1MiB"}} for name, each in connectors.items()}}))
        with broker.client() as client:
            client.connect("writer")
            client.publish("t", b"{}", qos=1)
        with broker.client() as client:
            self.assertNotEqual(client.connect("c", username="ann", password=b"p").code, 0)
        token = admin("token", "issue", "ops", "--role", "operate").strip()

        def operate(*words: str) -> str:
            code, out, said = ctl(broker, "-o", "json", *words, token=token)
            self.assertEqual(code, 0, said)
            return str(out)
        for name in connectors:
            wait_until(lambda name=name: re.search(r'"last_error": ?"[^"]', operate(
                "connector", "show", name)), f"the failure of {name}")
        for event in "jwks_fetch_failed", "auth_hook_unavailable":
            wait_until(lambda event=event: event in broker.output(), event)
        operate("config", "reload")
        admin("debug", "bundle", f"{broker.home}/bundle.tar")
        seen = {"log": broker.output(), "options": operate("config", "list"),
                "overview": operate("cluster", "overview"), "list": operate("connector", "list"),
                "audit": Path(broker.data_dir, "audit.log").read_text("utf-8"),
                "bundle": Path(broker.home, "bundle.tar").read_text("utf-8", "replace"),
                **{name: operate("connector", "show", name) for name in connectors}}
        for place, text in seen.items():
            self.assertEqual([line for line in text.splitlines() if "hush" in line], [], place)
        self.assertIn(server.url + "/(secret)", seen["options"])
        self.assertIn(url, admin("connector", "show", "plain", "-o", "json"))

    def test_of_a_mistyped_url_and_of_a_listener(self) -> None:
        broker = Broker({}, arguments=["--config", "etc/quorate.yaml"])
        self.addCleanup(broker.stop)
        listener = f"ws://127.0.0.1:{free_port()}/hush"
        broker.options["listeners"] = [f"tcp://127.0.0.1:{broker.ports['tcp']}", listener]
        Path(broker.home, "etc").mkdir()
        broker.write_file("etc/quorate.yaml", "{}")
        broker.start()
        for start in "localhost:1", "http:/localhost", "//localhost", "ann:hush@localhost":
            broker.write_file("etc/quorate.yaml", json.dumps(
                {"auth": {"jwt": {"keys": start + SECRET, "audience": "devices"}}}))
            code, out, said = ctl(broker, "config", "reload")
            self.assertNotEqual(code, 0)
            self.assertNotIn("hush", out + said)
        wait_until(lambda: "it must begin with https://" in broker.output(), "the remedy")
        self.assertIn(listener, ctl(broker, "listener", "list")[1])
        self.assertEqual(ctl(broker, "listener", "disable", listener)[0], 0)
        self.assertEqual(ctl(broker, "debug", "bundle", f"{broker.home}/bundle.tar")[0], 0)
        broker.terminate()
        for text in (broker.output(), Path(broker.data_dir, "audit.log").read_text("utf-8"),
                     Path(broker.home, "bundle.tar").read_text("utf-8", "replace")):
            self.assertEqual([line for line in text.splitlines() if "hush" in line], [])


if __name__ == "__main__":
    unittest.main()
