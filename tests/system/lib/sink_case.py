"""What the tests of the HTTP and Kafka sinks share."""

import re
import ssl

from lib.certs import save_as_utf16
from lib.connectors import ConnectorCase
from lib.wait import wait_until


def server_context(certificates):
    """For a server that demands a client certificate."""
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certificates.authority[0])
    context.load_cert_chain(*certificates.server)
    context.verify_mode = ssl.CERT_REQUIRED
    return context


def tls_files(certificates):
    return {"ca": certificates.authority[0], "cert": certificates.client[0],
            "key": certificates.client[1]}


def utf16_tls_files(certificates):
    return {key: save_as_utf16(path, path + ".utf16")
            for key, path in tls_files(certificates).items()}


class SinkCase(ConnectorCase):
    """One connector at a time, which forwards in/#. `self.name` is new for each test."""

    kind = ""

    def setUp(self):
        super().setUp()
        self.name = self.id().rpartition(".test_")[2].replace("_", "-")[:24].strip("-")
        self.publisher = self.client("sensor")

    def definition(self, section, **common):
        return {self.name: {"from": ["in/#"], "queue": {"bytes": "16MiB"}, "dead_letter": "dead",
                            "retry": {"min": "20ms", "max": "100ms"}, self.kind: section, **common}}

    def define(self, section, **common):
        self.put(self.definition(section, **common))

    def try_out(self, section):
        """(exit code, all output) of `connector test`."""
        self.define(section)
        code, out, err = self.ctl("test", self.name)
        return code, out + err

    def publish(self, topic, *payloads, **options):
        for payload in payloads:
            self.assertLess(self.publisher.publish(topic, payload, qos=1, **options).code, 0x80)

    def subscriber(self, topic_filter):
        client = self.client()
        client.subscribe(topic_filter, qos=1)
        return client

    def await_error(self, pattern):
        self.await_state(self.name, "retrying")
        wait_until(lambda: re.search(pattern, self.show(self.name)),
                   lambda: f"{pattern!r} in {self.show(self.name)}")

    def assert_bad_tls_files_are_named(self, section, files):
        """Each of `files` in turn holds a block of the wrong kind."""
        for key, other in (("ca", "key"), ("cert", "key"), ("key", "ca")):
            code, text = self.try_out({**section, "tls": {**files, key: files[other]}})
            self.assertNotEqual(code, 0)
            self.assertIn(f'"{files[other]}": the file holds only other kinds', text)

    def await_sent(self, count):
        wait_until(lambda: self.metric("sent_total", self.name) >= count,
                   lambda: f"{count} are sent: {self.show(self.name)}")


def user_properties(packet):
    return dict(packet.props["user_property"])
