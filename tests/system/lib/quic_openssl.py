"""OpenSSL's QUIC client, and a relay that loses chosen datagrams of it."""

import functools
import os
import re
import select
import subprocess
import time

from lib.datagrams import LOOPBACK, LossyRelay
from lib.quic_python import TOOLS
from lib.transport import Timeout

MISSING = ("OpenSSL 3.5 is missing; deploy/install-deps.sh --tests installs it, "
           "on Debian 12 only with micromamba")


@functools.cache
def find_openssl():
    """None if there is no such version."""
    for program in ("openssl", TOOLS / "conda" / "bin" / "openssl"):
        try:
            said = subprocess.run([program, "version"], capture_output=True, text=True, check=True)
        except FileNotFoundError:
            continue
        if [int(each) for each in re.findall(r"\d+", said.stdout)[:2]] >= [3, 5]:
            return program
    return None


class OpenSslStream:
    """`openssl s_client` with the interface of transport.Stream."""

    def __init__(self, port, authority, *options):
        self.process = subprocess.Popen(
            [find_openssl(), "s_client", "-quic", "-alpn", "mqtt", "-quiet", "-CAfile", authority,
             "-verify_return_error", "-connect", f"{LOOPBACK}:{port}", *options],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0)

    def send(self, data):
        self.process.stdin.write(data)

    def recv(self, deadline):
        if not select.select([self.process.stdout], [], [], max(0, deadline - time.monotonic()))[0]:
            raise Timeout
        return os.read(self.process.stdout.fileno(), 65536)

    def close(self):
        with self.process:
            self.process.kill()


class DroppingRelay(LossyRelay):
    """Loses the client's datagrams with these numbers, from 0."""

    def __init__(self, target, lost):
        self.lost, self.seen = lost, 0
        super().__init__(target, 0, loss=0, duplication=0, reordering=0)

    def forward(self, side, data):
        if side is self.back:
            self.seen += 1
            if self.seen - 1 in self.lost:
                return
        super().forward(side, data)
