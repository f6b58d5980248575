"""`quoratectl connector browse`, `connector test` and `cert opcua` on one node."""

import csv
import hashlib
import io
import json
import os
import re
import ssl
import subprocess
import tempfile
import unittest
from pathlib import Path

from lib.bacnet_device import ANALOG_INPUT, ANALOG_VALUE, LOCAL, NAME, analog, tag
from lib.browse_case import WithStations, floor
from lib.case import quorate_only
from lib.ctl_case import CONFLICT, FAILURE, NOT_FOUND, OK, PARTIAL, USAGE
from lib.nodes import Nodes, without_progress
from lib.opcua import OpcuaServer
from lib.wait import wait_until

HOSTILE = "=a\x1b[31m\n\u202e\"}, {write} # ${topic}\\"
OBJECTS = {(ANALOG_INPUT, 1): analog(21.5, "Supply air"),
           (ANALOG_VALUE, 3): analog(19, "null", commandable=True)}


def cells(table):
    return [re.split(r"(?<=\S)  +", line) for line in table.splitlines()]


@quorate_only
class OneNode(WithStations):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        nodes = Nodes(1, {"cluster.shards": 1, "cluster.replication_factor": 1})
        cls.addClassCleanup(nodes.stop)
        cls.node = nodes.start()[0]

    def ctl(self, *arguments, code=OK):
        got, out, err = self.node.ctl(*arguments)
        self.assertEqual(got, code, out + err)
        return out, without_progress(err)

    def browse(self, text, *flags, code=OK):
        return self.ctl("connector", "browse", "-f", self.file(text), *flags, code=code)


class Bacnet(OneNode):
    def test_the_table_is_indented_and_from_and_depth_choose_a_part(self):
        text = floor(("ahu1", self.station(OBJECTS)))
        rows = cells(self.browse(text)[0])
        self.assertEqual(rows[0], ["NAME", "ADDRESS", "TYPE", "UNIT", "VALUE", "WRITABLE"])
        self.assertEqual(rows[1], ["Controller 1001", "ahu1", "device", "-", "1001", "-"])
        self.assertEqual([row[:3] + row[4:] for row in rows[-2:]], [
            ["  Supply air", "ahu1/analog-input:1", "analog-input", "21.5", "no"],
            ["  null", "ahu1/analog-value:3", "analog-value", "19", "yes"]])
        self.assertEqual(self.browse(text, "--depth", "1", "-o", "name")[0], "ahu1\n")
        below = json.loads(self.browse(text, "--from", "ahu1", "-o", "json")[0])
        self.assertEqual((below["name"], below["kind"], below["incomplete"]),
                         ("floor", "bacnet", ""))
        self.assertEqual({each["depth"] for each in below["entries"]}, {1})

    def test_the_points_can_be_pasted_and_only_put_needs_them(self):
        station = self.station(OBJECTS)
        bare = floor(("ahu1", station))
        self.ctl("connector", "test", "-f", self.file(bare))
        self.assertIn("points", self.ctl("connector", "put", self.file(bare), code=USAGE)[1])
        points = self.browse(bare, "--points")[0]
        self.assertEqual([line.strip() for line in points.splitlines()],
                         ['- {name: Supply_air, object: "analog-input:1"}',
                          '- {name: "null", object: "analog-value:3"}'])
        self.ctl("connector", "put", self.file(floor(("ahu1", station), points=points)))
        self.addCleanup(self.ctl, "connector", "remove", "floor", "--yes")
        self.assertIn("ahu1/null = 19", self.ctl("connector", "test", "floor")[0])
        self.assertEqual(self.ctl("connector", "browse", "floor", "--points")[0], points)
        self.assertEqual(station.devices[LOCAL].writes, [])
        both = self.browse(floor(("ahu1", station), ("ahu2", self.station(OBJECTS))), "--points")[0]
        self.assertEqual(both, f"{'':12}# device ahu1\n{points}{'':12}# device ahu2\n{points}")

    def test_names_of_the_far_side_stay_text(self):
        text = floor(("ahu1", self.station({
            (ANALOG_INPUT, 1): analog(1, HOSTILE),
            (ANALOG_INPUT, 2): {**analog(2), NAME: tag(7, b"\0caf\xe9")}})))
        entries = json.loads(self.browse(text, "-o", "json")[0])["entries"]
        self.assertEqual([each["value"] for each in entries[-2:]], ["1", "2"])
        self.assertEqual(entries[-2]["name"], HOSTILE)
        for flags in ((), ("-o", "wide"), ("-o", "csv"), ("--points",)):
            self.assertNotRegex(self.browse(text, *flags)[0], "[\x1b\u202e]")
        rows = list(csv.DictReader(io.StringIO(self.browse(text, "-o", "csv")[0])))
        self.assertEqual((len(rows), rows[-2]["NAME"][:3]), (len(entries), "'=a"))

    def test_a_list_that_ends_early_is_printed_and_exits_with_7(self):
        text = floor(("ahu1", self.station(OBJECTS)), ("dead", self.station()), timeout="100ms")

        def listed(*flags):
            """On a busy machine the sound device can miss the short timeout, too."""
            found = self.browse(text, *flags, code=PARTIAL)
            return "Supply" in found[0] and "ahu1: " not in found[1] and found
        out, err = wait_until(listed, "the sound device is listed")
        self.assertEqual((cells(out)[0][-1], cells(out)[-1][1]), ("ERROR", "dead"))
        self.assertIn("the list is incomplete: dead: ", err)
        self.assertIn("Supply_air", wait_until(lambda: listed("--points"), "its points")[0])
        endless = self.station({})
        endless.devices[LOCAL].endless = True
        out, err = self.browse(floor(("ahu1", endless)), "-o", "name", code=PARTIAL)
        self.assertEqual(len(out.splitlines()), 10_000)
        self.assertIn("10000 entries. List a part with --from or --depth", err)

    def test_each_failure_has_its_cause_and_exit_code(self):
        silent = self.station()
        text = floor(("ahu1", silent), timeout="100ms")
        self.assertIn(silent.address, self.browse(text, "--from", "ahu1", code=FAILURE)[1])
        self.assertIn("must name a device", self.browse(text, "--from", "x", code=USAGE)[1])
        self.assertIn("gateway.yaml:5: ", self.browse(text.replace("100ms", "x"), code=USAGE)[1])
        self.assertIn("use --file", self.ctl("connector", "browse", "none", code=NOT_FOUND)[1])
        history = "  log: {from: [a], history: {age: 1h, bytes: 64MiB}}\n"
        self.assertIn("name one", self.browse(text + history, code=USAGE)[1])
        self.assertIn("only opcua and bacnet", self.browse(text + history, "log", code=USAGE)[1])

    def test_a_test_names_bad_points_with_long_names_and_counts_them_all(self):
        points = "".join(f"            - {{name: {'p' * 60}{n}, object: 'analog-input:{n}'}}\n"
                         for n in range(1, 41))
        out = self.ctl("connector", "test", "-o", "json", "-f", self.file(
            floor(("ahu1", self.station(OBJECTS)), points=points)), code=FAILURE)[0]
        self.assertRegex(json.loads(out)["results"][0]["detail"],
                         r"cannot read 39 of 40 points: ahu1/p{60}2, .*\(.*unknown-object.*\)")

    def test_it_is_audited_with_its_definition(self):
        station = self.station(OBJECTS)
        self.browse(floor(("ahu1", station)))
        log = Path(self.node.data_dir, "audit.log")
        line = wait_until(lambda: next((line for line in log.read_text().splitlines(True)
                                        if station.address in line and line[-1] == "\n"), None),
                          "the audit log has the address")
        self.assertEqual([json.loads(line)[key] for key in ("act", "on", "result")],
                         ["connector browse", "floor", "done"])


class Opcua(OneNode):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def certificate(self, code=OK):
        return self.ctl("cert", "opcua", "gateway", "--dir", str(self.folder / "new"), "-o", "json",
                        code=code)

    def test_a_certificate_has_its_fingerprints_and_a_private_key_and_is_never_replaced(self):
        made = json.loads(self.certificate()[0])
        pem = Path(made["certificate"]).read_text()
        der = ssl.PEM_cert_to_DER_cert(pem)
        self.assertEqual(
            [made["application_uri"], made["sha1_thumbprint"], made["sha256_fingerprint"]],
            ["urn:quorate:gateway", hashlib.sha1(der).hexdigest().upper(),
             hashlib.sha256(der).hexdigest().upper()])
        self.assertEqual(os.stat(made["key"]).st_mode & 0o777, 0o600)
        subprocess.run(["openssl", "verify", "-CAfile", made["certificate"], made["certificate"]],
                       check=True, capture_output=True, timeout=60)
        self.assertIn("already exists", self.certificate(CONFLICT)[1])
        self.assertEqual(Path(made["certificate"]).read_text(), pem)

    def test_from_a_new_certificate_over_trust_and_browsing_to_points_that_read(self):
        server = OpcuaServer()
        self.addCleanup(server.close)
        own = json.loads(self.certificate()[0])
        policies = ("Basic256Sha256", "Aes128_Sha256_RsaOaep", "Aes256_Sha256_RsaPss")
        server.start({"Oven.Heat": ("Int32", 20, {"unit": "K"}), f"Oven.{HOSTILE}": ("Int32", 77)},
                     certificate=server.certificate(str(self.folder / "press")),
                     policies=[f"{each.replace('_', '')}_SignAndEncrypt" for each in policies],
                     trusts=own["certificate"])
        trust = Path(server.certificate(str(self.folder / "other")) + ".crt")

        def press(policy=policies[0]):
            security = {"cert": own["certificate"], "key": own["key"], "trust": str(trust),
                        "policy": policy}
            return (f"connectors:\n  press:\n    to: plant/press\n    opcua:\n"
                    f"      url: {server.url}\n      security: {json.dumps(security)}\n")

        out = self.ctl("connector", "test", "-f", self.file(press()), code=FAILURE)[0]
        trust.write_text(out[out.index("\n-----BEGIN") + 1:])
        self.assertEqual(trust.read_text(), (self.folder / "press.crt").read_text())
        for policy in policies:
            self.ctl("connector", "test", "-f", self.file(press(policy)))
        self.assertIn(["  Heat", "nsu=urn:press;s=Oven.Heat", "Int32", "K", "20", "yes"],
                      [row[:6] for row in cells(self.browse(press())[0])])
        points = self.browse(press(), "--from", "nsu=urn:press;s=Oven", "--depth", "1",
                             "--points")[0]
        self.assertNotRegex(points, "[\x1b\u202e]")
        out = self.ctl("connector", "test", "-f", self.file(f"{press()}      points:\n{points}"))[0]
        self.assertRegex(out, r"Heat = 20, \S+ = 77")
        self.assertNotIn("writing", out)


if __name__ == "__main__":
    unittest.main()
