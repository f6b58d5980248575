"""Ports of loopback that no other process is given while this one lives.

A port found by binding number 0 is anybody's as soon as it is closed, and a broker that is killed
and started again needs the one it had. So each process claims blocks of ports, below those that the
kernel hands to clients: it keeps the first one of a block bound, which is what tells the others.

Other programs know nothing of blocks, and a machine may hand any port to clients. So a socket also
stays bound to each port, and the kernel then gives it to no bind to 0 and no outgoing connection.
For TCP that socket does not listen: a server with SO_REUSEADDR binds beside it, and without a
server a connection is refused. For UDP no server can, so it must go just before the server starts.
"""

import atexit
import contextlib
import itertools
import random
import socket

FIRST, BLOCK = 10240, 64
LAST = 32767  # clients get their ports above, unless the machine was told otherwise

_guards = []  # the sockets that keep the blocks
_holders = {}  # by port and kind of socket
_left = iter(())


def bound(port, kind=socket.SOCK_STREAM):
    """A socket that has this port, or None when somebody else does."""
    holder = socket.socket(type=kind)
    try:
        holder.bind(("127.0.0.1", port))
        return holder
    except OSError:
        holder.close()
        return None


def claim():
    """The ports of a block that is nobody's yet."""
    starts = range(FIRST, LAST - BLOCK, BLOCK)
    for start in random.SystemRandom().sample(starts, len(starts)):
        guard = bound(start)
        if guard:
            _guards.append(guard)
            return range(start + 1, start + BLOCK)
    raise AssertionError("no block of ports is free")


def reserve(port):
    """False if somebody has the port, for TCP or for UDP."""
    with bound(port, socket.SOCK_DGRAM) or contextlib.nullcontext() as probe:
        holder = probe and bound(port)
    if holder:
        # Only after the bind, which would otherwise succeed beside another holder.
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        _holders[port, socket.SOCK_STREAM] = holder
    return holder is not None


def reserve_beside(port):
    """A TCP port that a node was given for port 0, and has now. It binds it again for a rejoin."""
    holder = socket.socket()
    for option in socket.SO_REUSEADDR, socket.SO_REUSEPORT:
        holder.setsockopt(socket.SOL_SOCKET, option, 1)
    holder.bind(("127.0.0.1", port))
    _holders[port, socket.SOCK_STREAM] = holder
    return port


def reserve_udp(*ports):
    """Those of these ports that no server has, until `release_udp`."""
    for port in ports:
        if holder := bound(port, socket.SOCK_DGRAM):
            holder.connect(holder.getsockname())  # so that the datagrams of others are refused
            _holders[port, socket.SOCK_DGRAM] = holder


def release(*ports, kinds=(socket.SOCK_STREAM, socket.SOCK_DGRAM)):
    for key in itertools.product(ports, kinds):
        if holder := _holders.pop(key, None):
            holder.close()


@atexit.register
def close_all():
    """Python would otherwise warn of each socket."""
    for holder in (*_guards, *_holders.values()):
        holder.close()


def release_udp(*ports):
    release(*ports, kinds=(socket.SOCK_DGRAM,))


def free_port():
    """Each port once. It is reserved for TCP until `release`, or the end of the process."""
    global _left
    while True:
        for port in _left:
            if reserve(port):
                return port
        _left = iter(claim())


def free_range(count):
    """The first of so many adjacent ports."""
    while True:
        ports = [free_port() for _ in range(count)]
        if all(after == port + 1 for port, after in itertools.pairwise(ports)):
            return ports[0]
