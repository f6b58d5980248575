"""An OPC UA server on loopback that a test controls: asyncua, in a process of its own.

    server = OpcuaServer()
    server.start({"Force": ("Double", 1.5), "Oven.Heat": ("Int32", 20, {"unit": "K"})})
    {"url": server.url, "security": "none", "points": [{"name": "f", "node": node("Force")}]}

The process needs 3 s of CPU time to start, so share it: start() begins again with other contents.
"""

import json
import os
import subprocess
import unittest
from pathlib import Path
from typing import Any

from lib.build_options import NO_OPCUA, has_opcua
from lib.ports import free_port

TOOLS = Path(os.environ.get("QUORATE_ASYNCUA_TOOLS")
             or Path(__file__).resolve().parents[3] / "build-tools" / "asyncua").resolve()
PYTHON = TOOLS / "conda" / "bin" / "python"


def node(name: str) -> str:
    return f"nsu=urn:press;s={name}"


class OpcuaServer:
    def __init__(self) -> None:
        if not has_opcua():
            raise unittest.SkipTest(NO_OPCUA)
        if not PYTHON.exists():
            raise unittest.SkipTest("asyncua is not installed; run deploy/install-deps.sh --tests")
        self.port = free_port()
        self.url = f"opc.tcp://127.0.0.1:{self.port}"
        self.process = subprocess.Popen(
            [PYTHON, "-I", Path(__file__).with_name("opcua_server.py")], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True)

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()

    def call(self, method: str, *arguments: Any) -> Any:
        """A method of Plant in opcua_server.py."""
        assert self.process.stdin and self.process.stdout
        print(json.dumps([method, *arguments]), file=self.process.stdin, flush=True)
        answer = json.loads(self.process.stdout.readline() or '{"error": "it has ended"}')
        if "error" in answer:
            raise AssertionError(f"the OPC UA server: {answer['error']}")
        return answer["result"]

    def start(self, variables: dict[str, Any], **options: Any) -> None:
        """`variables` has (type, value) or (type, value, more) by name; see Plant.add(). A String
        with the value GARBLED cannot be decoded, and one with HUGE has 17 MiB.

        shift: so many namespaces come before urn:press. advertised: the host of its endpoints.
        certificate: a result of certificate(). policies: names of asyncua's SecurityPolicyType.
        token_policy: what it asks for passwords. declared_limit: its operation limits.
        chain: a DER file that it sends after its certificate. bad_signature: of its sessions.
        Also those of configure().
        """
        self.stop()
        self.call("start", self.port, variables, options)

    def stop(self) -> None:
        self.call("stop")

    def configure(self, **options: Any) -> None:
        """users: passwords by name. trusts: the file of the only client certificate that it takes.
        sessions, items, limit: the most sessions, monitored items and operations of a request.
        silent: variables whose reads get no answer. blocking: those that also block the connection.
        hangs: it answers nothing. mute_writes: it executes writes, and does not answer them.
        write_status: its answer to them. channel_ms: the lifetime of a secure channel's token.
        endless_browse: every result has a continuation point. login_seconds: how long one takes.
        malformed: a service whose responses have an undecodable type ID.
        """
        self.call("configure", options)

    def set(self, name: str, *values: Any, status: int = 0, time: str | None = None) -> None:
        self.call("set", name, values, status, time)

    def state(self) -> Any:
        """connections, sessions and items; since start(): writes, logins, uris and requests."""
        return self.call("state")

    def writes(self) -> list[tuple[str, Any]]:
        return [(name, value) for name, value in self.state()["writes"]]

    def certificate(self, stem: str, uri: str = "urn:test", issuer: str | None = None,
                    days: int = 2, host: str = "127.0.0.1", kind: str = "rsa") -> str:
        """Writes STEM.crt, STEM.der and STEM.key, and returns `stem`."""
        self.call("make_certificate", stem, uri, issuer, days, host, kind)
        return stem
