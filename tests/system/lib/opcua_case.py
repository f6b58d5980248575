"""What the tests of the OPC UA connector share."""

import atexit
import functools
import json
import re
from typing import Any

from lib.connectors import ConnectorCase
from lib.modbus_device import Watcher
from lib.opcua import OpcuaServer, node

WRITE = {"max_age": "10m"}
LATE = re.compile("in time|no answer within|not answer|timed out")


def points(*names: str, **keys: Any) -> list[Any]:
    return [{"name": name, "node": node(name), **keys} for name in names]


@functools.cache
def shared_server() -> OpcuaServer:
    server = OpcuaServer()
    atexit.register(server.close)
    return server


class OpcuaCase(ConnectorCase):
    """The connector is `d`, with a prefix of each test's own."""

    server: OpcuaServer

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = shared_server()
        super().setUpClass()

    def definition(self, listed: list[Any], **keys: Any) -> Any:
        return {"to": self.id().rsplit(".", 1)[1], "retry": {"min": "50ms", "max": "200ms"},
                "opcua": {"url": self.server.url, "security": "none", "every": "50ms",
                          "timeout": "20s", "points": listed, **keys}}

    def watch(self, listed: list[Any], **keys: Any) -> Watcher:
        definition = self.definition(listed, **keys)
        watcher = Watcher(self.client(keep_alive=0), definition["to"])
        self.put({"d": definition})
        return watcher

    def ask(self, command: str, listed: list[Any], *flags: str, **keys: Any) -> tuple[int, str]:
        """The exit code and all output of `connector test` or `browse` for a file."""
        text = json.dumps({"connectors": {"d": self.definition(listed, **keys)}})
        code, out, err = self.ctl(command, "d", "-f", self.file("asked.yaml", text), *flags)
        return code, out + err

    def assert_test(self, code: int, parts: list[str], listed: list[Any], **keys: Any) -> str:
        """A dry run has 3.2 s, so one that a busy machine has made too slow is repeated."""
        for _ in range(10):
            found, text = self.ask("test", listed, **keys)
            if (found == code and all(part in text for part in parts)) or not LATE.search(text):
                break
        self.assertEqual(found, code, text)
        for part in parts:
            self.assertIn(part, text)
        return text

    def assert_bad(self, watcher: Watcher, name: str, cause: str) -> None:
        """Skips readings until one is bad with this cause."""
        while cause not in (reading := watcher.next_with(name, quality="bad"))["error"]:
            pass
        self.assertIsNone(reading["value"])

    def assert_stays_good(self, watcher: Watcher, name: str, value: Any) -> None:
        """Sets the variable, and takes all its readings up to that value."""
        self.server.set(name, value)
        while (reading := watcher.next(name))["value"] != value:
            self.assertEqual(reading["quality"], "good", reading)
