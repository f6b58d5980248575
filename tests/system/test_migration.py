"""The way from mosquitto to here, as docs/migration.md has it."""

import os
import re
import shutil
import tempfile
import unittest

from lib.broker import MOSQUITTO, ROOT
from lib.case import quorate_only
from lib.file_broker import FileBroker
from lib.mosquitto import Mosquitto


def bridge_of_the_page(port):
    """The lines that an operator copies."""
    with open(os.path.join(ROOT, "docs/migration.md"), encoding="utf-8") as page:
        lines = re.search(r"```\n(.*?)```", page.read(), re.DOTALL).group(1)
    return "".join(line.strip() + "\n" for line in
                   lines.replace("NEW-HOST:1883", f"127.0.0.1:{port}").splitlines())


@quorate_only
@unittest.skipUnless(shutil.which(MOSQUITTO), "mosquitto is not installed")
class FromMosquitto(unittest.TestCase):
    def client(self, broker, name, **options):
        client = broker.client()
        self.addCleanup(client.close)
        client.connect(name, **options)
        return client

    def test_a_bridge_brings_what_is_retained_and_what_is_published(self):
        broker = FileBroker()
        self.addCleanup(broker.stop)
        broker.start()
        folder = tempfile.mkdtemp(dir=broker.home)
        store = f"persistence true\npersistence_location {folder}/\n"
        old = Mosquitto(folder, store)
        self.client(old, "device").publish("state", b"before", qos=1, retain=True)
        old.process.terminate()
        old.process.wait()

        old = Mosquitto(folder, store + bridge_of_the_page(broker.ports["tcp"]))
        self.addCleanup(old.stop)
        moved = self.client(broker, "moved", clean=False, props={"session_expiry": 60})
        moved.subscribe("#", qos=2)
        self.assertEqual(moved.message(30).payload, b"before")
        self.client(old, "device").publish("news", b"from the old broker", qos=2)
        while (message := moved.message(30)).topic == "state":
            pass  # a bridge sends it with each connection
        self.assertEqual((message.payload, message.qos), (b"from the old broker", 1))


if __name__ == "__main__":
    unittest.main()
