"""The MQTT bridge on three nodes, at QoS 2 to another Quorate; see lib/connectors.py."""

from lib.connectors import ConnectorCase, Faults, Standalone


class RemoteQuorate:
    """A durable session collects what arrives, and payloads() reads it."""

    def __init__(self):
        self.node, self.client, self.read = Standalone(9, {}), None, []

    def reader(self):
        client = self.node.client(5)
        client.connect("reader", clean=False, props={"session_expiry": 3600})
        return client

    def launch(self):
        self.node.start()
        with self.reader() as client:
            client.subscribe("load/#", qos=1)
            client.disconnect()

    def stop(self):
        self.node.kill()

    def start(self):
        self.node.restart_after_kill()

    def payloads(self):
        """The reader stays connected, so reading repeats nothing."""
        self.client = self.client or self.reader()
        self.client.publish("load/end", b"end", qos=1)
        self.read += [each.payload for each in self.client.until("end")]
        return self.read

    def close(self):
        if self.client:
            self.client.close()
        self.node.stop()


class BridgeFaults(Faults, ConnectorCase):
    exactly_once = True

    def setUp(self):
        super().setUp()
        self.far_side = RemoteQuorate()
        self.addCleanup(self.far_side.close)
        self.far_side.launch()

    def definition(self):
        return {"mqtt": {"url": f"tcp://127.0.0.1:{self.far_side.node.ports['tcp']}"},
                "out": [{"topic": "load/#", "qos": 2}], "queue": {"bytes": "64MiB"},
                "retry": {"max": "500ms"}}
