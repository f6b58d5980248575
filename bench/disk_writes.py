#!/usr/bin/python3
"""Measures what a standalone node writes to disk in a day, for five retained states a second.

Settings:
  default  all options at their defaults, in real time; the run includes one flush of the state
  sd-card  the setting of the manual. Its rate and its intervals run 60 times as fast, so that the
           run includes the hourly flush.

"process" is write_bytes of /proc/PID/io, which lacks the file system's journal. "device" is what
the block device under --dir wrote for anybody, so it is right only on a quiet machine.
"""

import argparse
import os
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

import lib.mqtt_wire as wire
from clusters import Quorate, running
from flow_clients import Connection

STATES_PER_SECOND, TOPICS, PAYLOAD_BYTES = 5, 100, 64
SECONDS, DAY_SECONDS, SECTOR_BYTES = 63, 86_400, 512


@dataclass
class Setting:
    options: dict[str, str]
    speedup: int


SETTINGS = {
    "default": Setting({}, 1),
    # interval:30s, 1h and 10s
    "sd-card": Setting({"storage.sync": "interval:500ms", "storage.flush_interval": "60s",
                        "mqtt.sys_interval": "1s"}, 60),
}


def process_bytes(pid: int) -> int:
    fields = Path(f"/proc/{pid}/io").read_text(encoding="ascii").split()
    return int(fields[fields.index("write_bytes:") + 1])


def device_bytes(folder: str) -> float:
    """Not a number if the folder is on no block device."""
    device = os.stat(folder).st_dev
    stat = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    if not stat.exists():
        return float("nan")
    return int(stat.read_text(encoding="ascii").split()[6]) * SECTOR_BYTES


def publish_states(port: int, rate: int) -> None:
    with Connection(port, "states", durable=False) as client:
        began = time.monotonic()
        for number in range(SECONDS * rate):
            time.sleep(max(0.0, began + number / rate - time.monotonic()))
            client.socket.sendall(wire.publish(
                f"home/device{number % TOPICS}/state", os.urandom(PAYLOAD_BYTES), qos=1,
                retain=True, packet_id=1))
            answer = client.expect(wire.PUBACK)
            if answer[2:3] >= b"\x80":
                raise ConnectionError(f"a state was refused with 0x{answer[2]:02X}")


def measure(program: str, setting: Setting, home: str) -> tuple[float, float]:
    """Megabytes a day, of the process and of the device."""
    options = {"node.data_dir": os.path.abspath(f"{home}/data"), **setting.options}
    with running(Quorate(os.path.abspath(program), 1, options)) as node:
        pid, = node.pids()
        process, device = process_bytes(pid), device_bytes(home)
        publish_states(node.mqtt[0], STATES_PER_SECOND * setting.speedup)
        scale = DAY_SECONDS / (SECONDS * setting.speedup) / 1e6
        return (process_bytes(pid) - process) * scale, (device_bytes(home) - device) * scale


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quorate", default=str(Path(__file__).parents[1] / "build/bin/quorate"),
                        help="the server to measure")
    parser.add_argument("--dir", default=".", help="a folder on the disk to measure")
    parser.add_argument("--only", choices=SETTINGS, help="one setting instead of all")
    arguments = parser.parse_args()
    print(f"{'MB a day':10}{'process':>10}{'device':>10}")
    for name in [arguments.only] if arguments.only else SETTINGS:
        with tempfile.TemporaryDirectory(dir=os.path.abspath(arguments.dir)) as home:
            process, device = measure(arguments.quorate, SETTINGS[name], home)
        print(f"{name:10}{process:10.0f}{device:10.0f}", flush=True)


if __name__ == "__main__":
    main()
