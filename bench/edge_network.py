"""A slow and lossy link between two network namespaces, in user space: not every kernel has netem.

Each namespace has a TUN device, and a process copies IP packets between the two. The namespaces
have no names and end with their last user. Needs root; errors are OSError.
"""

import collections
import contextlib
import ctypes
import fcntl
import multiprocessing
import os
import random
import select
import struct
import subprocess
import time
from collections.abc import Iterator

SERVER, CLIENT = "192.0.2.1", "192.0.2.2"
CLONE_NEWNET, TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x40000000, 0x400454CA, 0x1, 0x1000
LIBC = ctypes.CDLL(None, use_errno=True)


def check(result: int, what: str) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), f"cannot {what}: {os.strerror(ctypes.get_errno())}")


@contextlib.contextmanager
def new_namespace(address: str, peer: str) -> Iterator[int]:
    """Moves this thread, and what it starts, into a new namespace. Yields its TUN device."""
    with open("/proc/thread-self/ns/net", "rb") as previous:
        check(LIBC.unshare(CLONE_NEWNET), "create a network namespace")
        try:
            with open("/dev/net/tun", "r+b", buffering=0) as device:
                fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"tun0", IFF_TUN | IFF_NO_PI))
                subprocess.run(["ip", "-batch", "-"], check=True, text=True, input=(
                    f"link set lo up\naddress add {address} peer {peer} dev tun0\n"
                    "link set tun0 up\n"))
                yield device.fileno()
        finally:
            check(LIBC.setns(previous.fileno(), CLONE_NEWNET), "leave a network namespace")


def copy_packets(one: int, other: int, delay: float, loss: float, seed: int) -> None:
    dice = random.Random(seed)
    under_way: collections.deque[tuple[float, int, bytes]] = collections.deque()
    while True:
        wait = max(0.0, under_way[0][0] - time.monotonic()) if under_way else None
        for device in select.select([one, other], [], [], wait)[0]:
            packet = os.read(device, 65536)
            if dice.random() >= loss:
                target = other if device == one else one
                under_way.append((time.monotonic() + delay, target, packet))
        while under_way and under_way[0][0] <= time.monotonic():
            os.write(*under_way.popleft()[1:])


@contextlib.contextmanager
def link(one: int, other: int, delay: float, loss: float, seed: int) -> Iterator[None]:
    """`delay` in seconds and the probability `loss` apply in each direction."""
    process = multiprocessing.get_context("fork").Process(
        target=copy_packets, args=(one, other, delay, loss, seed), daemon=True)
    process.start()
    try:
        yield
    finally:
        process.kill()
        process.join()
