"""A configuration as people write and save it: spellings, encodings and paths, in a real broker."""

import os
import pathlib
import subprocess
import tempfile
import unittest
from unittest import mock

from lib.broker import BINARY, Broker, command_line
from lib.case import quorate_only
from lib.file_broker import FileBroker
from lib.nodes import BARE_ENVIRONMENT, CTL

TEXT = """\
---
x-limits: &limits {{max_packet_size: 10 kB, max_keep_alive: 60}}
node:
  data_dir: ${{STATE}}/data
listeners: mqtt://127.0.0.1:{port}
admin: {{listen: ''}}
metrics: {{listen: ''}}
cluster: {{shards: 2}}
mqtt:
  <<: *limits
  retain: False
auth: {{allow_anonymous: yes, acl: acl.yaml}}
log: {{level: INFO, file: stdout}}
"""


class SavedBroker(Broker):
    """Runs etc/quorate.yaml of its working directory."""

    def command(self):
        return [BINARY, "--config", "etc/quorate.yaml"]


@quorate_only
class SavedConfiguration(unittest.TestCase):
    def test_an_ordinary_file_from_windows_runs_as_meant(self):
        broker = SavedBroker()
        self.addCleanup(broker.stop)
        home = pathlib.Path(broker.home)
        (home / "etc").mkdir()
        text = TEXT.format(port=broker.ports["tcp"]).replace("\n", "\r\n")
        (home / "etc/quorate.yaml").write_bytes(text.encode("utf-16"))
        with mock.patch.dict(os.environ, STATE=str(home / "state")):
            missing = command_line(*broker.command()[1:], "--check-config", cwd=home)
            self.assertEqual(missing.returncode, 2, missing.stdout)
            self.assertIn('nor beside the configuration file in "etc"', missing.stdout)
            (home / "etc/acl.yaml").write_text(
                "rules:\n  - {allow: publish, topic: open, anonymous: Yes}\n")
            broker.start()
        client = broker.client()
        self.addCleanup(client.close)
        props = client.connect("c", keep_alive=600).props
        self.assertEqual((props["maximum_packet_size"], props["server_keep_alive"],
                          props["retain_available"]), (10_000, 60, 0))
        self.assertLess(client.publish("open", qos=1).code, 0x80)
        self.assertEqual(client.publish("closed", qos=1).code, 0x87)
        broker.lines_since(0, "server_ready")
        self.assertCountEqual(os.listdir(home), ["etc", "state"])

    def test_a_data_directory_under_a_literal_name_is_still_opened(self):
        broker = FileBroker({"node.data_dir": "$${STATE}/data"})
        self.addCleanup(broker.stop)
        client = broker.start().client()
        client.connect("durable", clean=False, props={"session_expiry": 3600})
        client.close()
        broker.terminate()
        broker.options["node.data_dir"] = "${STATE}/data"
        with mock.patch.dict(os.environ, STATE=os.path.join(broker.home, "state")):
            client = broker.start().client()
        self.addCleanup(client.close)
        self.assertTrue(client.connect("durable", clean=False).session_present)
        self.assertIn("exists under this literal name", broker.output())
        self.assertIn("exists under this literal name", "\n".join(broker.hang_up("ok")))

    def test_quoratectl_decodes_its_contexts_and_limits_their_nesting(self):
        text = ('{"current": "", "contexts": {"plant": {"servers": ["127.0.0.1:1"], "tls_ca": "",'
                '\r\n"tls_cert": "", "tls_key": "", "server_name": ""}}}')
        with tempfile.TemporaryDirectory(prefix="quorate-test-") as folder:
            file = pathlib.Path(folder, "contexts.json")
            for saved, good, words in ((text.encode("utf-16"), True, "plant"),
                                       (b"[" * 100_000, False, "limit of 64")):
                file.write_bytes(saved)
                done = subprocess.run([CTL, "context", "list"], capture_output=True, text=True,
                                      env={**BARE_ENVIRONMENT, "QUORATECTL_CONFIG": str(file)},
                                      timeout=30, check=False)
                self.assertEqual(done.returncode == 0, good, done.stderr)
                self.assertIn(words, done.stdout + done.stderr)


if __name__ == "__main__":
    unittest.main()
