#!/usr/bin/python3
"""Measures what TLS costs: full handshakes beside `openssl s_server`, and idle connections.

`openssl s_time -new` loads the two servers in turn, with one certificate (P-256, TLS 1.3). Its
handshakes are divided by the server's processor time, so neither the client nor a busy machine
sets the figure. Memory is what the broker's resident set grows by for clients that have their
CONNACK.

usage: bench/compare_tls.py [--runs N] [--seconds S] [--connections N]    (QUORATE_BIN: the broker)
Exit code: 0 for 1,000 handshakes a second or as many as OpenSSL's; else 1.
"""

import argparse
import contextlib
import os
import re
import resource
import socket
import statistics
import subprocess
import sys

from lib.broker import Broker
from lib.ports import free_port
from lib.wait import wait_until

HANDSHAKES_MIN = 1000


def processor_seconds(pid):
    with open(f"/proc/{pid}/stat", encoding="ascii") as stat:
        fields = stat.read().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def handshake_rate(pid, port, seconds):
    before = processor_seconds(pid)
    done = subprocess.run(["openssl", "s_time", "-connect", f"127.0.0.1:{port}", "-new", "-tls1_3",
                           "-time", str(seconds)], capture_output=True, text=True, check=True)
    return int(re.search(r"(\d+) connections in", done.stdout)[1]) / (
        processor_seconds(pid) - before)


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def handshakes(broker, runs, seconds):
    """The rates of each run, by server."""
    (cert, key), port = broker.certificates.server, free_port()
    with subprocess.Popen(["openssl", "s_server", "-accept", f"127.0.0.1:{port}", "-cert", cert,
                           "-key", key, "-quiet", "-no-CApath", "-no-CAstore",
                           "-CAfile", broker.certificates.authority[0]],
                          stdin=subprocess.PIPE, stderr=subprocess.DEVNULL) as peer:
        try:
            wait_until(lambda: listens(port), "openssl s_server listens")
            pairs = [(handshake_rate(broker.process.pid, broker.ports["tls"], seconds),
                      handshake_rate(peer.pid, port, seconds)) for _ in range(runs)]
        finally:
            peer.kill()
    return dict(zip(("quorate", "openssl s_server"), zip(*pairs)))


def idle_kib(broker, connections):
    context = broker.certificates.client_context()
    with contextlib.ExitStack() as clients:
        def resident_with(more):
            for _ in range(more):
                client = clients.enter_context(broker.client(context=context))
                if client.connect("", keep_alive=0).code:
                    raise RuntimeError(f"refused: {client.connack}")
            return broker.resident_bytes()
        before = resident_with(100)  # what the first ones cost is paid once
        return (resident_with(connections) - before) / connections / 1024


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--connections", type=int, default=3000)
    given = parser.parse_args()
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    broker = Broker({"node.loops": 1, "log.level": "error"}, ("tls",))
    try:
        broker.start()
        rates = handshakes(broker, given.runs, given.seconds)
        idle = idle_kib(broker.restart_after_kill(), given.connections)
    finally:
        broker.stop()
    for name, each in rates.items():
        print(f"{name}: {statistics.median(each):.0f} ({min(each):.0f}-{max(each):.0f}) "
              "handshakes a second of processor time")
    print(f"an idle connection: {idle:.1f} KiB, of {given.connections}")
    ours, theirs = map(statistics.median, rates.values())
    return 0 if ours >= min(HANDSHAKES_MIN, theirs) else 1


if __name__ == "__main__":
    sys.exit(main())
