"""The HTTP sink on three nodes, under faults."""

from lib.connectors import ConnectorCase, Faults
from lib.http_cases import HttpBlameCase, HttpBlameRules
from lib.webhook import Webhook


class HttpFaults(Faults, ConnectorCase):
    def setUp(self):
        self.far_side = Webhook().start()
        self.addCleanup(self.far_side.stop)
        super().setUp()

    def definition(self):
        return {"from": ["load/#"], "queue": {"bytes": "64MiB"},
                "http": {"url": self.far_side.url}}


class Blame(HttpBlameRules, HttpBlameCase):
    count = 3
