"""Very many clients of one broker."""

import contextlib
import resource

from lib import mqtt_wire as wire

AT_ONCE = 250


def crowd_max():
    """As many as this process and a broker can have descriptors for."""
    return resource.getrlimit(resource.RLIMIT_NOFILE)[1] - 1000


@contextlib.contextmanager
def crowd(broker, count):
    """Each has a name, a user and a subscription of its own, and has had a message by it."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with contextlib.ExitStack() as stack:
        for first in range(0, count, AT_ONCE):
            some = {f"crowd{n}": broker.client() for n in range(first, min(first + AT_ONCE, count))}
            for name, client in some.items():
                stack.callback(client.abort)  # which leaves no port waiting
                client.send(wire.connect(name, username=name, keep_alive=3600)
                            + wire.subscribe(1, [(name, 0)]))
            for name, client in some.items():
                client.expect(wire.CONNACK)
                client.expect(wire.SUBACK)
                client.send(wire.publish(name, b"x", qos=1, packet_id=2))
            for client in some.values():
                client.expect(wire.PUBACK)
                client.next_publish()
        yield
