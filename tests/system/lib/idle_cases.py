"""An idle node writes nothing to disk: the same test for one node and for three."""

import os
from pathlib import Path

from lib.broker import Broker
from lib.device_cases import Devices
from lib.wait import wait_until_still

# All periodic work runs every second, so that a short time covers several rounds of it.
BRISK = {"cluster.shards": 3, "mqtt.sys_interval": "1s", "storage.flush_interval": "1s"}
QUIET_SECONDS = 3.2  # longer than a flush, the cut that follows it, and DURABLE
SETTLE_SECONDS = 40
FOR_EVER = 0xFFFFFFFF


def written(node: Broker) -> tuple[str, dict[str, int]]:
    """The kernel's count of bytes, and the times of the files: tmpfs has no such count."""
    fields = Path(f"/proc/{node.process.pid}/io").read_text(encoding="ascii").split()
    times = {}
    for folder, _, names in os.walk(node.data_dir):
        for path in (folder, *(os.path.join(folder, name) for name in names)):
            try:
                times[path] = os.stat(path).st_mtime_ns
            except FileNotFoundError:
                times[path] = 0
    return fields[fields.index("write_bytes:") + 1], times


class Idle:
    """A namespace, so that the base class is not collected as a test."""

    class Disk(Devices.Case):
        def test_pings_offline_sessions_and_statistics_write_nothing(self) -> None:
            self.start(BRISK)
            away = self.client("away", clean=False, props={"session_expiry": FOR_EVER})
            old_away = self.client("old-away", 4, clean=False)
            for client in (away, old_away):
                client.subscribe("state", qos=1)
                client.disconnect()
            writer = self.client("writer", at=-1, will={"topic": "gone", "payload": b"1"})
            writer.publish("state", b"on", qos=1, retain=True)
            watcher = self.durable("watcher", at=-1)
            watcher.subscribe("$SYS/broker/uptime", "$SYS/brokers/+/uptime", qos=1)
            uptimes = set()

            def reading() -> object:
                writer.ping()
                watcher.ping()
                uptimes.add(watcher.message().payload)
                return [written(node) for node in self.nodes]
            wait_until_still(reading, "nothing is written", QUIET_SECONDS, SETTLE_SECONDS)
            self.assertGreater(len(uptimes), 2)
