"""Browsing gateways in the console, in Chromium against three nodes."""

import json
import tempfile
import unittest
from pathlib import Path

from lib.bacnet_device import ANALOG_INPUT, ANALOG_VALUE, analog
from lib.browse_case import WithStations, floor
from lib.console_case import HOSTILE, HOSTILE_SHOWN, ConsoleCase
from lib.opcua import OpcuaServer

OBJECTS = {(ANALOG_INPUT, 1): analog(21.5, "Supply air"), (ANALOG_INPUT, 2): analog(7, HOSTILE),
           (ANALOG_VALUE, 3): analog(19, "null", commandable=True)}
ROW = """return [...document.querySelectorAll("[role=treeitem]")].find((each) =>
  each.querySelector(".address")?.textContent === arguments[0] ||
  (each.matches(".more") && each.textContent.startsWith(arguments[0])))"""


class Browsing(WithStations, ConsoleCase):
    options = {**ConsoleCase.options, "cluster.shards": 2}

    def pick(self, address):
        """Clicks the row with this address, or the remark that begins so."""
        self.browser.wait(lambda: self.browser.script(ROW, address), f"the row {address}").click()

    def points(self):
        return self.browser.text(".browse-points pre")

    def test_a_stored_connector_is_browsed_by_keyboard_and_only_by_admins(self):
        browser, station = self.browser, self.station(OBJECTS)
        self.ctl("connector", "put", self.file(floor(
            ("ahu1", station), nodes=["n2"],
            points="            - {name: supply, object: 'analog-input:1'}\n")))
        self.addCleanup(self.ctl, "connector", "remove", "floor", "--yes")
        self.log_in("operate")
        self.visit("connector", name="floor")
        browser.await_text("BACnet/IP", ".facts")
        self.assert_needs_role("Browse", "admin")
        browser.driver.get("about:blank")
        token = self.log_in()
        self.visit("connector", name="floor")
        browser.click("Browse")
        browser.await_text("Controller 1001", "[role=tree]")
        self.assertFalse(any(each.names((ANALOG_VALUE, 3)) for each in station.requests))
        browser.press("TAB", "ARROW_RIGHT")
        browser.await_text(HOSTILE_SHOWN, "[role=tree]")
        browser.press("END", "ARROW_UP", "ARROW_UP", " ", "ARROW_DOWN", "ENTER", "ARROW_DOWN", " ")
        self.assertEqual(self.points(), self.run_command(self.shown_command() + " --points"))
        browser.press(" ")
        self.assertEqual((len(browser.texts("[aria-checked=true]")), self.points().count("\n")),
                         (2, 2))
        self.assert_presentable("connector-browse")
        browser.press("ARROW_LEFT", "ARROW_LEFT")
        self.assertEqual(browser.texts("[role=treeitem]"), [browser.focused()])
        self.assert_audited(token, "connector browse")

    def test_in_the_editor_a_failed_level_is_tried_again_and_a_long_one_is_paged(self):
        browser, first = self.browser, self.station(OBJECTS)
        many = self.station({(ANALOG_INPUT, n): analog(n, f"Room {n}") for n in range(250)})
        self.log_in()
        self.visit("connectors")
        browser.click("Add connector")
        self.assertNotIn("Find points", browser.text("dialog"))
        browser.fill("Definition", floor(("ahu1", first), ("rooms", many), timeout="500ms"))
        browser.click("Find points")
        browser.click("Browse")
        self.pick("ahu1")
        self.pick("ahu1/analog-input:1")
        answering, many.script = many.script, lambda _request, _answer: []
        self.pick("rooms")
        browser.await_text("Not listed: browsing failed on node n", "[role=tree]")
        many.script = answering
        self.pick("Not listed")
        self.pick("Show more (51 left)")
        self.pick("rooms/analog-input:249")
        self.assertEqual([line.strip() for line in self.points().splitlines()], [
            "# device ahu1", '- {name: Supply_air, object: "analog-input:1"}',
            "# device rooms", '- {name: Room_249, object: "analog-input:249"}'])

    def test_an_opcua_server_is_trusted_browsed_and_saved_from_the_editor(self):
        browser, server = self.browser, OpcuaServer()
        self.addCleanup(server.close)
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        server.start({"Oven.Heat": ("Int32", 20, {"unit": "K"}), "Die.Heat": ("Int32", 30),
                      f"Die.{HOSTILE}": ("Int32", 77)},
                     certificate=server.certificate(str(folder / "press")),
                     policies=["Basic256Sha256_SignAndEncrypt"])
        own = self.ctl("cert", "opcua", "gateway", "--dir", str(folder))
        trust = Path(server.certificate(str(folder / "other")) + ".crt")
        security = json.dumps({"cert": own["certificate"], "key": own["key"], "trust": str(trust)})
        text = ("connectors:\n  press:\n    to: plant/press\n    opcua:\n"
                f"      url: {server.url}\n      security: {security}\n")
        self.log_in()
        self.visit("connectors")
        browser.click("Add connector")
        browser.fill("Definition", text)
        browser.click("Dry run")
        browser.control("Copy certificate")
        self.assertIn("points", browser.text(".result .notice"))
        trust.write_text(browser.text(".copyable pre"))
        browser.click("Find points")
        browser.click("Browse")
        for name in ("Oven", "Oven.Heat", "Die", "Die.Heat"):
            self.pick(f"nsu=urn:press;s={name}")
        browser.press("ARROW_DOWN", " ")
        self.assert_presentable("connectors-add-browse")
        browser.fill("Definition", f"{text}      points:\n{self.points()}")
        browser.click("Dry run")
        browser.await_text("will be created", ".result")
        self.assertRegex(browser.text(".result"), r"Heat = 20, Heat_2 = 30, \S+ = 77")
        self.confirm("Save")
        self.addCleanup(self.ctl, "connector", "remove", "press", "--yes")
        browser.await_text("OPC UA", "table")


if __name__ == "__main__":
    unittest.main()
