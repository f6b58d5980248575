"""Policies, certificates and passwords of the OPC UA connector."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

from lib.opcua_case import WRITE, OpcuaCase, points
from lib.wait import wait_until

ONE = {"a": ("Int32", 1)}
POLICIES = ("Basic256Sha256", "Aes128_Sha256_RsaOaep", "Aes256_Sha256_RsaPss")
MODES = {"sign": "Sign", "sign_and_encrypt": "SignAndEncrypt"}
ALL = [f"{policy.replace('_', '')}_{mode}" for policy in POLICIES for mode in MODES.values()]
USERS = {"operator": "s3cret"}


class Security(OpcuaCase):
    keys: str

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.keys = cls.enterClassContext(tempfile.TemporaryDirectory())
        subprocess.run([*cls.nodes[0].ctl_command(), "cert", "opcua", "own", "--dir", cls.keys],
                       check=True, stdout=subprocess.DEVNULL)
        for name in ("ca", "other-ca"):
            cls.server.certificate(cls.path(name), kind="ca")
        cls.server.certificate(cls.path("press"))
        cls.server.certificate(cls.path("issued"), issuer=cls.path("ca"))

    @classmethod
    def path(cls, name: str) -> str:
        return os.path.join(cls.keys, name)

    def start(self, name: str = "press", **options: Any) -> None:
        self.server.start(ONE, **{"certificate": self.path(name), "policies": ALL, **options})

    def security(self, **keys: str) -> Any:
        given = {"cert": "own.crt", "key": "own.key", "trust": "press.crt", **keys}
        return {key: value if key in ("policy", "mode") else self.path(value)
                for key, value in given.items()}

    def login(self, password: str = "s3cret") -> Any:
        return {"user": "operator", "password_file": self.file("password", password + "\n")}

    def accepted(self, **keys: str) -> None:
        self.assert_test(0, ["a = 1"], points("a"), security=self.security(**keys))

    def refused(self, *parts: str, **keys: str) -> str:
        return self.assert_test(1, [*parts], points("a"), security=self.security(**keys))

    def test_every_policy_and_mode_with_a_password(self) -> None:
        for policy in POLICIES:
            for mode, name in MODES.items():
                self.start(policies=[f"{policy.replace('_', '')}_{name}"], users=USERS)
                self.assert_test(0, ["a = 1"], points("a"), **self.login(),
                                 security=self.security(policy=policy, mode=mode))
                state = self.server.state()
                self.assertEqual(set(state["uris"]), {"urn:quorate:own"})
                if mode == "sign":
                    self.assertIn("rsa-oaep", state["logins"][-1])
        security = self.security(policy=POLICIES[-1])
        text = self.assert_test(1, ["refused the login of operator"], points("a"),
                                security=security, **self.login("mistaken"))
        self.assertNotIn("mistaken", text)

    def test_a_response_with_a_malformed_type_id_does_not_crash_the_node(self) -> None:
        for service, security in (("FindServers", "none"), ("Read", "none"),
                                  ("CreateSession", self.security(mode="sign")),
                                  ("Read", self.security())):
            self.start(policies=["NoSecurity", *ALL], malformed=service)
            self.assert_test(1, ["an answer of the server is invalid"], points("a"),
                             security=security)

    def test_answers_of_many_chunks_are_read_in_each_mode(self) -> None:
        self.server.start({name: ("String", "?" * 60_000) for name in "abc"},
                          certificate=self.path("press"), policies=["NoSecurity", *ALL])
        for security in ("none", self.security(mode="sign"), self.security()):
            self.assert_test(0, ["read every point"], points(*"abc"), security=security)

    def test_it_never_falls_back(self) -> None:
        self.start(policies=["NoSecurity", "Basic256Sha256_Sign"])
        self.refused("does not offer", "it offers Basic256Sha256 with sign, none")
        keys = {"security": self.security(mode="sign"), **self.login()}
        for policy, how in (("None", "unencrypted"), ("Basic128Rsa15", "weakly encrypted")):
            self.start(token_policy=policy, users=USERS)
            self.assert_test(1, [f"wants the password {how}"], points("a"), **keys)
            self.assertNotIn("CreateSession", self.server.state()["requests"])
            self.assert_test(0, [], points("a"), plain_password=True, **keys)

    def test_a_server_that_names_an_older_policy_for_passwords(self) -> None:
        for policy, mode, algorithm in (("Basic256", "sign", "rsa-oaep"),
                                        ("Basic128Rsa15", "sign_and_encrypt", "rsa-1_5")):
            self.start(token_policy=policy, users=USERS)
            self.assert_test(0, [], points("a"), security=self.security(mode=mode), **self.login())
            self.assertEqual(set(self.server.state()["logins"]), {algorithm})

    def test_a_password_without_security_is_encrypted_if_the_server_asks(self) -> None:
        for policies, login in ((["NoSecurity"], "plain"), (["NoSecurity", *ALL], "rsa-oaep")):
            self.start(policies=policies, users=USERS)
            self.assert_test(0, [], points("a"), plain_password=True, **self.login())
            self.assertIn(login, self.server.state()["logins"][-1])

    def test_trust_in_a_certificate_or_its_ca(self) -> None:
        self.start("issued")
        for trust in ("issued.crt", "issued.der", "ca.crt", "ca.der"):
            self.accepted(trust=trust)
        self.accepted(trust="ca.crt", cert="press.der", key="press.key")
        Path(self.path("empty")).touch()
        for trust in ("other-ca.crt", "press.crt", "empty", "missing"):
            self.refused("the connector refused the server's certificate (subject CN=issued, SHA",
                         Path(self.path("issued.crt")).read_text(encoding="ascii"), trust=trust)
        self.server.certificate(self.path("neighbour"), issuer=self.path("ca"), host="127.0.0.2")
        self.start("neighbour")
        self.refused("it is not for 127.0.0.1", trust="ca.crt")
        self.assertNotIn("CreateSession", self.server.state()["requests"])
        self.accepted(trust="neighbour.crt")

    def test_a_server_that_sends_its_chain(self) -> None:
        middle = self.server.certificate(self.path("middle"), issuer=self.path("ca"), kind="ca")
        self.server.certificate(self.path("below"), issuer=middle)
        self.start("below", chain=f"{middle}.der")
        for trust in ("ca.crt", "middle.crt", "below.crt"):
            self.accepted(trust=trust)
        self.refused("the connector refused", trust="other-ca.crt")
        self.start(bad_signature=True)
        self.refused("the connector refused the server's signature")

    def test_revocation(self) -> None:
        self.start("issued")
        for name, issuer, revoked, days in (
                ("clean.crl", "ca", [], 2), ("revoked.der", "ca", [self.path("issued")], 2),
                ("old.crl", "ca", [], -1), ("foreign.crl", "other-ca", [], 2)):
            self.server.call("make_crl", self.path(name), self.path(issuer), revoked, days)
        self.accepted(trust="ca.crt", crl="clean.crl")
        self.refused("is revoked", trust="ca.crt", crl="revoked.der")
        self.refused("is revoked", trust="issued.crt", crl="revoked.der")
        self.refused("has expired", trust="ca.crt", crl="old.crl")
        self.refused("no list of its issuer", trust="ca.crt", crl="foreign.crl")

    def test_the_side_at_fault_is_named(self) -> None:
        self.server.certificate(self.path("old"), days=-1)
        self.start("old")
        self.refused("the connector refused the server's", "it expired at", trust="old.crt")
        self.refused("the connector's certificate in", "expired at", cert="old.crt", key="old.key")
        self.refused("RSA key", cert="ca.crt", key="ca.key")
        self.refused("press.key", key="press.key")
        self.start("ca")
        self.refused("the server's certificate needs an RSA key", trust="ca.crt")
        self.start(trusts=self.path("press.crt"))
        self.refused("the server refused the connector's certificate (BadCertificateUntrusted)")

    def test_a_replaced_certificate_and_a_renewed_channel(self) -> None:
        self.start()
        shutil.copy(self.path("press.crt"), self.path("current.crt"))
        # A request has to renew the channel in the last quarter of its lifetime.
        watcher = self.watch(points("a", write=WRITE), security=self.security(trust="current.crt"),
                             verify_every="100ms", timeout="10s")
        watcher.next_with("a", value=1)
        self.start("issued", channel_ms=12_000)
        self.assert_bad(watcher, "a", "refused the server's certificate")
        shutil.copy(self.path("issued.crt"), self.path("current.crt"))
        watcher.next_with("a", value=1)
        wait_until(lambda: self.server.state()["requests"].get("Renew"), "the channel is renewed")
        self.assertEqual(watcher.command("a", 2)["result"], "written")
        self.assertEqual(watcher.next("a").keys(), {"value", "time", "quality"})
        self.assertEqual(self.server.state()["requests"]["CreateSession"], 1)


if __name__ == "__main__":
    unittest.main()
