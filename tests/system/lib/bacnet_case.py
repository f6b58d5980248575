"""Tests of BACnet connectors. tshark decodes every datagram that a device of the class has got."""

import struct
import subprocess
from typing import Any

from lib.bacnet_device import WHO_IS, Device, Route, Station, parse
from lib.connectors import ConnectorCase
from lib.modbus_device import Watcher
from lib.wait import DEADLINE

WRITABLE = {"priority": 10, "max_age": "10m"}
FIELDS = ("_ws.malformed", "_ws.expert", "bvlc.function", "bacnet.control_expect", "bacnet.dnet",
          "bacnet.dadr_mstp", "bacapp.confirmed_service", "bacapp.unconfirmed_service",
          "bacapp.invoke_id", "bacapp.property_identifier", "bacapp.objectType",
          "bacapp.instance_number")


def tshark(datagrams: list[bytes], *options: str) -> str:
    """Its output for a capture of these datagrams to the standard port. Nothing is sent."""
    capture = [struct.pack("<IHHiIII", 0xa1b2c3d4, 2, 4, 0, 0, 65535, 228)]  # raw IPv4
    for data in datagrams:
        packet = (struct.pack(">BBHIBBHII", 0x45, 0, 28 + len(data), 0, 64, 17, 0, 0x7f000001,
                              0x7f000001)
                  + struct.pack(">HHHH", 50000, 47808, 8 + len(data), 0) + data)
        capture.append(struct.pack("<IIII", 0, 0, len(packet), len(packet)) + packet)
    return subprocess.run(["tshark", "-n", "-r", "-", *options], input=b"".join(capture),
                          capture_output=True, check=True, timeout=2 * DEADLINE).stdout.decode()


def expected_fields(data: bytes) -> list[str]:
    """FIELDS, as the scripted device understands the datagram."""
    request = parse(data)
    network, mac = request.route
    start = ["", "", "0x0a", str(int(request.service != WHO_IS)),
             *([str(network), str(mac[0])] if network else ["", ""])]
    if request.service == WHO_IS:
        return [*start, "", "8", "", "", "", ""]
    names = [each[0] for each in request.references]
    objects = [name for at, name in enumerate(names) if at == 0 or name != names[at - 1]]
    return [*start, str(request.service), "", str(request.invoke_id),
            ",".join(str(each[1]) for each in request.references),
            *(",".join(str(name[part]) for name in objects) for part in (0, 1))]


def point(name: str, of: str, **keys: Any) -> dict[str, Any]:
    return {"name": name, "object": of, **keys}


def entry(name: str, address: str, instance: int, points: list[Any], **keys: Any) -> Any:
    """A device of a definition."""
    return {"name": name, "address": address, "instance": instance, "points": points, **keys}


class BacnetCase(ConnectorCase):
    sent: list[bytes]

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.sent = []

    @classmethod
    def tearDownClass(cls) -> None:
        datagrams = list(dict.fromkeys(cls.sent))
        options = [word for field in FIELDS for word in ("-e", field)]
        lines = tshark(datagrams, "-T", "fields", *options).splitlines()
        for data, line in zip(datagrams, lines, strict=True):
            found = [{"True": "1", "False": "0"}.get(each, each) for each in line.split("\t")]
            if found != expected_fields(data):
                raise AssertionError(f"{data.hex()}: {found}, not {expected_fields(data)}")

    def station(self, device: Device | None = None,
                routed: dict[Route, Device] | None = None) -> Station:
        station = Station(device, routed)
        self.addCleanup(lambda: self.sent.extend(station.received))
        self.addCleanup(station.close)
        return station

    def prefix(self) -> str:
        return self.id().rsplit(".", 1)[1]

    def definition(self, devices: list[Any], **keys: Any) -> Any:
        return {"to": self.prefix(), "retry": {"min": "50ms", "max": "200ms"},
                "bacnet": {"bind": "127.0.0.1", "every": "100ms", "timeout": "20s",
                           "devices": devices, **keys}}

    def watch(self, prefix: str = "", node: Any = None) -> Watcher:
        """Its names are `status`, DEVICE/status and DEVICE/POINT."""
        watcher = Watcher(self.client(node=node, keep_alive=0), prefix or self.prefix())
        watcher.client.subscribe(f"{watcher.prefix}/+/+", f"{watcher.prefix}/+/+/result", qos=1)
        return watcher

    def poll(self, devices: list[Any], **keys: Any) -> Watcher:
        """Starts the connector `d`."""
        watcher = self.watch()
        self.put({"d": self.definition(devices, **keys)})
        return watcher
