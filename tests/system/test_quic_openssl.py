"""MQTT over QUIC with OpenSSL's client, which probes with PING alone after a loss."""

import unittest

from lib.case import quorate_only
from lib.client import Client
from lib.file_broker import FileBroker
from lib.quic_openssl import MISSING, DroppingRelay, OpenSslStream, find_openssl

# By default its ClientHello takes two datagrams.
SHORT_HELLO = ("-groups", "X25519")


@quorate_only
@unittest.skipUnless(find_openssl(), MISSING)
class LostFlights(unittest.TestCase):
    def assert_all_connect(self, retry, *cases):
        """A case has the numbers of the lost datagrams, and options of the client."""
        broker = FileBroker({"limits.connect_timeout": "1m"}, ("quic", "tcp"),
                            {"quic": {"quic": {"retry": retry}}})
        self.addCleanup(broker.stop)
        broker.start()
        clients = []
        for lost, options in cases:  # they wait for their timers together
            relay = DroppingRelay(broker.ports["quic"], lost)
            self.addCleanup(relay.close)
            stream = OpenSslStream(relay.port, broker.certificates.authority[0], *options)
            self.addCleanup(stream.close)
            clients.append(Client(stream))
        for case, client in zip(cases, clients, strict=True):
            with self.subTest(case):
                self.assertEqual(client.connect().code, 0)
                client.subscribe(client.client_id, qos=2)
                client.publish(client.client_id, b"m", qos=1)
                self.assertEqual(client.message().payload, b"m")

    def test_with_the_default_options(self):
        self.assert_all_connect("under_load", ((), ()), ({0}, SHORT_HELLO), ({0, 1}, ()), ({0}, ()),
                                ({1}, ()))

    def test_without_retry(self):
        self.assert_all_connect("never", ({0}, SHORT_HELLO), ({0, 1}, ()), ({0}, ()))

    def test_the_flight_after_a_retry(self):
        self.assert_all_connect("always", ({0}, SHORT_HELLO), ({1}, SHORT_HELLO), ({2, 3}, ()))


if __name__ == "__main__":
    unittest.main()
