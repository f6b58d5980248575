"""Base classes of the tests of QUIC. Importing this may restart the test under another Python."""

import time
import unittest

from lib.case import BrokerCase, quorate_only
from lib.client import Closed
from lib.file_broker import FileBroker
from lib.quic_python import switch_to_aioquic
from lib.wait import DEADLINE

MISSING = switch_to_aioquic()
if MISSING:
    quic = None
else:
    from lib import quic

DROPPED, EVENTS = "quorate_datagrams_dropped_total", "quorate_quic_events_total"


def needs_aioquic(item):
    return quorate_only(unittest.skipIf(MISSING, MISSING)(item))


def try_connect(test, broker, client_id="", connect=None, **settings):
    """The client with its CONNACK, or None if the broker closed the connection without one."""
    try:
        client = broker.client(5, "quic", **settings)
        test.addCleanup(client.close)
        client.connect(client_id, **(connect or {}))
        return client
    except (Closed, ConnectionError):
        return None


@needs_aioquic
class QuicCase(BrokerCase):
    """Clients use QUIC unless they ask for "tcp"."""

    options = {"cluster.shards": 4, "node.loops": 4}
    transports = ("quic", "tcp")

    def own_broker(self, options=None, listener=None, **tls):
        """Replaces the shared broker for this test; not yet started."""
        self.broker = FileBroker({"node.loops": 1, **(options or {})}, self.transports,
                                 {"quic": listener or {}, "tls_options": tls})
        self.addCleanup(self.broker.stop)
        return self.broker

    def device(self, connect=None, **settings):
        """A connected client; `settings` go to QuicStream."""
        client = self.raw(**settings)
        self.assertEqual(client.connect(self.new_id(), **(connect or {})).code, 0)
        return client

    def watched_device(self, connect=None, **settings):
        """A client with a will, and a subscriber of that will over TCP."""
        topic = self.topic(self.new_id("will"))
        watcher = self.client(transport_name="tcp")
        watcher.subscribe(topic, self.topic("end"), qos=1)
        will = {"topic": topic, "payload": b"gone", "qos": 1}
        return self.device({"will": will, **(connect or {})}, **settings), watcher

    def assert_no_will(self, watcher):
        watcher.publish(self.topic("end"), b"end", qos=1)
        self.assertEqual(watcher.until("end"), [])
        watcher.silence(0.1)

    def udp(self, source="127.0.0.1"):
        sock = quic.udp_socket(source)
        self.addCleanup(sock.close)
        sock.settimeout(DEADLINE)
        sock.connect(("127.0.0.1", self.broker.ports["quic"]))
        return sock

    def initial(self, **settings):
        """The first datagram of a new connection."""
        connection = quic.new_connection(self.broker.certificates.authority[0], **settings)
        connection.connect(("127.0.0.1", self.broker.ports["quic"]), time.monotonic())
        return connection.datagrams_to_send(time.monotonic())[0][0]


class OwnBrokerCase(QuicCase):
    """Each test calls own_broker()."""

    @classmethod
    def setUpClass(cls):
        pass
