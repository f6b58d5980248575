"""The state of the stored fixtures from feature level 15 on: for each part a paused OPC UA gateway
and a paused BACnet gateway, each with a queued command.

The fixtures of earlier releases hold these values, so add to them and do not change them.
"""

import json
from typing import Any

from lib.broker import Broker
from lib.build_options import has_opcua
from lib.fixture_connector import await_paused, put_definitions
from lib.fixture_state import PARTS, ask, login
from lib.nodes import CTL
from lib.ports import free_port
from lib.users import ctl as run_ctl
from lib.wait import wait_until

POINTS = {"opcua": "speed", "bacnet": "ahu/setpoint"}


def definition(part: str, kind: str) -> dict[str, Any]:
    """Its device is down."""
    address = f"127.0.0.1:{free_port()}"
    # The limit rejects the queued command at any age, so its dead letter shows what was stored.
    write = {"max_age": "5s", "max": 100}
    settings = {
        "opcua": {"url": f"opc.tcp://{address}", "security": "none", "points": [
            {"name": "speed", "node": "nsu=urn:press;s=Speed", "write": write}]},
        "bacnet": {"devices": [{"name": "ahu", "address": address, "instance": 1001, "points": [
            {"name": "setpoint", "object": "analog-value:3",
             "write": {**write, "priority": 10}}]}]}}
    return {"to": f"{part}/{kind}", kind: settings[kind]}


def write(ctl: str, node: Broker, part: str) -> None:
    """Requires the user `part`."""
    for kind, point in POINTS.items():
        name = f"{part}-{kind}"
        put_definitions(ctl, node, {name: definition(part, kind)})
        ask(ctl, node, "connector", "pause", name)
        await_paused(ctl, node, name, 0)
        with login(node, part, "operator", durable=False) as operator:
            operator.publish(f"{part}/{kind}/{point}/set", json.dumps({"value": 101}), 1)
        await_paused(ctl, node, name, 1)


class GatewayChecks:
    """Mix it into a FixtureCase of level 15 or later."""

    more_retained = tuple(f"{part}/{kind}/status" for part in PARTS for kind in POINTS)

    def assert_judges_its_command(self: Any, name: str) -> None:
        await_paused(CTL, self.nodes[0], name, 1)
        self.ask("connector", "resume", name)
        letters = wait_until(
            lambda: self.ask("connector", "dead-letters", "list", name)["dead_letters"],
            "the command is a dead letter", 60)
        self.assertEqual([(each["user"], "100" in each["cause"]) for each in letters],
                         [(name.partition("-")[0], True)])

    def test_a_paused_gateway_has_its_definition_and_its_command(self: Any) -> None:
        node = self.nodes[0]
        for part in PARTS:
            for kind in POINTS:
                name = f"{part}-{kind}"
                if kind == "bacnet" or has_opcua(node.binary):
                    self.assert_judges_its_command(name)
                else:
                    self.assertIn("this build lacks opcua",
                                  run_ctl(node, "connector", "show", name)[1])
                    self.assertEqual(self.ask("session", "show", f"$connector/{name}/0")["queued"],
                                     1)
                self.ask("connector", "remove", name, "--yes")
