#!/usr/bin/python3
"""Measures what a bystander notices of other clients' faults, on nodes with 1 GiB each.

sinks:    200 partitions are down while 2 GiB are queued for them; then they catch up.
walk:     one queue keeps the disk budget exceeded beside 200,000 offline sessions.
scan:     a history is read again and again, over MQTT.
snapshot: a node of three gets a queue of 2 GiB by a snapshot.

Exit code: 1 if the bystander's PUBACK p99 reaches 100 ms in the part sinks, or it loses anything,
or if the part snapshot sends no snapshot or fences a node.
"""

import argparse
import contextlib
import multiprocessing
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

import lib.mqtt_wire as wire
from lib.history import history
from lib.neighbours import MIB, Bystander, Neighbourhood, send_all, sink
from lib.wait import wait_until
from lib.webhook import Webhook

MESSAGE_BYTES = 20_000
PATIENCE = 900


@contextlib.contextmanager
def phase(name: str, bystander: Bystander) -> Iterator[list[float]]:
    """Afterwards the list has the p50, the p99 and the maximum of its PUBACKs, in ms."""
    first, began = len(bystander.seconds), time.monotonic()
    figures: list[float] = []
    yield figures
    wait_until(lambda: len(bystander.seconds) > first, "the bystander is served")
    times = sorted(bystander.seconds[first:])
    figures += [1000 * times[int(part * (len(times) - 1))] for part in (0.5, 0.99, 1)]
    peak = max(node.peak_bytes() for node in bystander.site if node.is_running())
    print(f"{name}: {time.monotonic() - began:.0f} s; PUBACK p50 {figures[0]:.1f} ms, "
          f"p99 {figures[1]:.1f} ms, max {figures[2]:.0f} ms; peak {peak // MIB} MiB", flush=True)


def fill(site: Neighbourhood, topic: str, mib: float) -> int:
    count = int(mib * MIB / MESSAGE_BYTES)
    if any(send_all(site.connect("writer"), topic, range(count), MESSAGE_BYTES, window=20)):
        raise RuntimeError("a publish was refused")
    return count


def serve(status: Any, urls: Any) -> None:
    """In a process of its own, or its threads would delay the bystander's."""
    urls.put(Webhook(lambda _: status.value).start().url)
    signal.pause()


def sinks(site: Neighbourhood, bystander: Bystander, scale: float) -> bool:
    status = multiprocessing.RawValue("i", 503)
    urls: Any = multiprocessing.SimpleQueue()
    far_side = multiprocessing.Process(target=serve, args=(status, urls))
    far_side.start()
    site.stack.callback(far_side.kill)
    url = urls.get()
    sql = "SELECT topic FROM message"  # whole payloads would measure this process
    site.put(**{f"s{number}": sink(url, f"s{number}/#", partitions=50, sql=sql)
                for number in range(4)})
    with phase("filling", bystander) as filling:
        count = sum(fill(site, f"s{number}/{{}}", 512 * scale) for number in range(4))
    with phase("down", bystander) as down:
        time.sleep(10 * scale)
    status.value = 200
    with phase("catching up", bystander):
        while site.metric("quorate_connector_sent_total") < count and bystander.is_alive():
            time.sleep(1)
    return max(filling[1], down[1]) < 100


def walk(site: Neighbourhood, bystander: Bystander, scale: float) -> bool:
    for first in range(0, int(200_000 * scale), 200):
        clients = [site[0].client() for _ in range(200)]
        for number, client in enumerate(clients, first):
            client.send(wire.connect(f"d{number}", clean=False, props={"session_expiry": 3600})
                        + wire.subscribe(1, [("fleet", 1)]))
        for client in clients:
            client.expect(wire.CONNACK)
            client.expect(wire.SUBACK)
            client.abort()
    site.subscriber("bob", "hoard", "hoard").disconnect()
    writer = site.connect("ann")
    send_all(writer, "fleet", [0])
    fill(site, "hoard", 16)
    with phase("above the budget", bystander):
        for _ in range(int(1000 * scale)):
            send_all(writer, "hoard", range(5), MESSAGE_BYTES)
            time.sleep(0.02)
    return True


def scan(site: Neighbourhood, bystander: Bystander, scale: float) -> bool:
    count, port = int(300_000 * scale), str(site[0].ports["tcp"])
    site.put(plant=history("plant/#", size="1GiB"))
    send_all(site.connect("writer"), "plant/{}", range(count), 200, window=500)
    with phase("quiet", bystander):
        time.sleep(8 * scale)
    for topics, matches in ("+/%d" % (count - 1), 1), ("plant/#", count):
        with phase(f"scans for {topics}", bystander):
            began, scans = time.monotonic(), 0
            while time.monotonic() - began < 8 * scale:
                subprocess.run(["nice", "mosquitto_sub", "-h", "127.0.0.1", "-p", port,
                                "-t", f"$history/plant/earliest/{topics}", "-C", str(matches)],
                               stdout=subprocess.DEVNULL, check=True, timeout=PATIENCE)
                scans += 1
            print(f"{scans * count / (time.monotonic() - began):.0f} messages a second")
    return True


def snapshot(site: Neighbourhood, bystander: Bystander, scale: float) -> bool:
    site.subscriber("bob", "hoard", "hoard").disconnect()
    node = site[2]
    node.terminate()
    size = fill(site, "hoard", 2048 * scale) * MESSAGE_BYTES
    with phase("snapshot", bystander):
        site.await_ready([node.launch()], PATIENCE)
        while node.metric("quorate_queue_budget_used_bytes", budget="disk") < size:
            time.sleep(1)
        time.sleep(5 * scale)
    rejoins = site.metric("quorate_node_rejoins_total")
    snapshots = node.metric("quorate_raft_snapshot_total")
    print(f"{snapshots:.0f} snapshots, {rejoins:.0f} rejoins")
    return bool(snapshots) and not rejoins


def main() -> int:
    parts = {each.__name__: each for each in (sinks, walk, scan, snapshot)}
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=parts)
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=1)
    parser.add_argument("--scale", type=float, default=1, help="of sizes and times")
    arguments = parser.parse_args()
    options = {"auth.allow_anonymous": "true", "mqtt.max_queued_bytes": "64GiB"}
    if arguments.part == "walk":
        options["limits.queue_disk_bytes"] = "16MiB"
    with Neighbourhood(3 if arguments.part == "snapshot" else arguments.nodes, options) as site:
        bystander = Bystander(site.start())
        bystander.start()
        met = parts[arguments.part](site, bystander, arguments.scale)
        bystander.check()
    return 0 if met else 1


if __name__ == "__main__":
    sys.exit(main())
