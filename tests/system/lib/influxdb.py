"""Debian's InfluxDB 1 on loopback, with usage reports turned off."""

import json
import os
import shutil
import subprocess
import tempfile
import urllib.parse
import urllib.request

from lib.ports import free_port
from lib.wait import DEADLINE, wait_until

PROGRAM = shutil.which("influxd")
# Debian's build has the first key, the makers' the second.
SETTINGS = """reporting-enabled = false
reporting-disabled = true
bind-address = "127.0.0.1:{backup_port}"
[meta]
dir = "{folder}/meta"
[data]
dir = "{folder}/data"
wal-dir = "{folder}/wal"
[monitor]
store-enabled = false
[http]
bind-address = "127.0.0.1:{port}"
log-enabled = false
[ifql]
enabled = false
"""


class InfluxDb:
    def __init__(self):
        self.folder = tempfile.TemporaryDirectory()
        port = free_port()
        self.url = f"http://127.0.0.1:{port}"
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        settings = os.path.join(self.folder.name, "influxdb.conf")
        with open(settings, "w", encoding="utf-8") as out:
            out.write(SETTINGS.format(folder=self.folder.name, port=port, backup_port=free_port()))
        self.process = subprocess.Popen([PROGRAM or "influxd", "run", "-config", settings],
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def await_ready(self):
        def answers():
            assert self.process.poll() is None, "influxd has ended"
            try:
                return self.query("SHOW DATABASES") is not None
            except OSError:
                return False
        wait_until(answers, "influxd answers")

    def close(self):
        self.process.kill()
        self.process.wait()
        self.folder.cleanup()

    def query(self, text, database=""):
        """The rows as dicts, with their `measurement` and the `time` in nanoseconds."""
        form = urllib.parse.urlencode({"q": text, "db": database, "epoch": "ns"}).encode()
        with self.opener.open(f"{self.url}/query", form, DEADLINE) as response:
            result = json.load(response)["results"][0]
        assert "error" not in result, result
        return [{"measurement": series["name"], **dict(zip(series["columns"], row))}
                for series in result.get("series", []) for row in series.get("values", [])]
