"""What the tests of `connector browse` share: BACnet devices, and definitions without points."""

import json
import os
import tempfile
import unittest

from lib.bacnet_device import Device, Station


def floor(*devices, points="", timeout="3s", nodes=()):
    """A definition of the connector `floor`. `devices` are pairs of a name and a station, and
    `points` is YAML for the last of them."""
    text = "connectors:\n  floor:\n    to: building/floor\n"
    text += f"    nodes: {json.dumps(list(nodes))}\n" if nodes else ""
    text += f"    bacnet:\n      timeout: {timeout}\n      devices:\n"
    for name, station in devices:
        text += (f"        - name: {name}\n          address: {station.address}\n"
                 "          instance: 1001\n")
    return text + (f"          points:\n{points}" if points else "")


class WithStations(unittest.TestCase):
    def station(self, objects=None):
        """Without objects it never answers."""
        station = Station(None if objects is None else Device(1001, objects))
        self.addCleanup(station.close)
        return station

    def file(self, text):
        path = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "gateway.yaml")
        with open(path, "w", encoding="utf-8") as out:
            out.write(text)
        return path
