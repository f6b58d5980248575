#!/usr/bin/python3
"""The server takes the configuration that the chart writes, in the memory that the chart gives."""

import os
import re
import tempfile
import unittest
from pathlib import Path

import yaml

import chart
from lib.broker import command_line
from lib.build_options import NO_OPCUA, has_opcua
from lib.certs import Certificates, make_leaf
from lib.manual import WARNING, all_blocks
from lib.tokens import key_set
from lib.users import hashed
from test_render import VALUES, values_of

USERS = hashed("quorate", "a password")
SIZES = {"Mi": 2**20, "Gi": 2**30}


def memory_limit(objects):
    """Three quarters of the container's memory, which is what the server allows itself."""
    container = chart.one(objects, "StatefulSet")["spec"]["template"]["spec"]["containers"][0]
    number, unit = re.fullmatch(r"(\d+)(\w+)", container["resources"]["limits"]["memory"]).groups()
    return int(number) * SIZES[unit] * 3 // 4


class ServerConfig(chart.ChartCase):
    def test_every_rendering_passes_the_servers_own_check(self):
        with tempfile.TemporaryDirectory() as folder:
            certificates = Certificates(os.path.join(folder, "made"))
            cert, key = make_leaf(folder, "q-0", certificates.authority, "URI:quorate:///name/q-0")
            Path(cert).write_bytes(Path(cert).read_bytes()
                                   + Path(certificates.authority[0]).read_bytes())
            links = {"ca.crt": certificates.authority[0], "tls.crt": cert, "tls.key": key}
            for part in ("tls", "links", "admin", "jwt", "jwt/admin", "console"):
                os.makedirs(os.path.join(folder, part))
                for name, target in links.items():
                    os.symlink(target, os.path.join(folder, part, name))
            for part in ("psk", "users"):
                os.makedirs(os.path.join(folder, part))
            file = os.path.join(folder, "quorate.yaml")
            sets = {each: values_of(each[:-5]) for each in sorted(os.listdir(VALUES))}
            manual = {block.place: yaml.safe_load(block)
                      for block in all_blocks() if block.kind == "values"}
            for name, values in (sets | manual).items():
                objects = chart.render(values)
                config = yaml.safe_dump(chart.server_config(objects))
                config = config.replace("/etc/quorate-users", "/etc/quorate/users")
                for place in ("/etc/quorate", "/run/quorate", "/var/lib/quorate"):
                    config = config.replace(place, folder)
                files = {**chart.server_files(objects), "quorate.yaml": config,
                         "users/password_file": USERS,
                         "psk/keys": "a:" + "5a" * 16, "jwt/admin/keys": key_set(b"k" * 32)}
                for each, text in files.items():
                    with open(os.path.join(folder, each), "w", encoding="utf-8") as out:
                        out.write(text)
                done = command_line(
                    "--config", file, "--check-config", "--set", 'cluster.seeds=["q-0.q:7400"]',
                    "--set", f"limits.memory_high_water={memory_limit(objects)}",
                    env={"QUORATE_NODE__NAME": "q-0", "QUORATE_CLUSTER__ADVERTISE": "q-0.q:7400"})
                with self.subTest(values=name):
                    if "opcua:" in config and not has_opcua():
                        self.skipTest(NO_OPCUA)
                    self.assertEqual(done.returncode, 0, done.stdout + config)
                    if name in manual:
                        # That no device can take the name of the chart's user is what is meant.
                        meant = r".*password_users_may_use: (.* names: quorate;|a cluster user).*"
                        self.assertNotRegex(re.sub(meant, "", done.stdout), WARNING)

    def test_the_nodes_of_the_compose_file_pass_it_and_are_each_others_seeds(self):
        file = os.path.join(os.path.dirname(__file__), "../../deploy/compose.yaml")
        with open(file, encoding="utf-8") as text:
            services = yaml.safe_load(text)["services"]
        nodes = {name: each["environment"] for name, each in services.items() if "build" in each}
        self.assertEqual(len(nodes), 3)
        for name, env in nodes.items():
            done = command_line("--check-config", env=env)
            self.assertEqual(done.returncode, 0, done.stdout)
            self.assertEqual(env["QUORATE_CLUSTER__ADVERTISE"], f"{name}:7400")
            self.assertCountEqual(yaml.safe_load(env["QUORATE_CLUSTER__SEEDS"]),
                                  [f"{other}:7400" for other in nodes])


if __name__ == "__main__":
    unittest.main()
