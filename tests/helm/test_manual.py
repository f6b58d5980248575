#!/usr/bin/python3
"""The manual's `helm` commands and objects, as far as they go without a cluster. Its values are
rendered by test_server_config.py."""

import os
import re
import shlex
import shutil
import unittest

import yaml

import api_types
import chart
from lib.manual import all_blocks, example


class Manual(chart.ChartCase):
    def test_the_chart_takes_what_each_command_sets(self):
        calls = [(block.place, flags) for block in all_blocks()
                 for flags in re.findall(r"\bhelm (?:install|upgrade) \S+ \S+ (.*)", block)]
        self.assertTrue(calls)
        for place, flags in calls:
            flags = re.sub(r"(--set-file \S+=)\S+", rf"\1{os.devnull}", flags)
            flags = re.sub(r"--reuse-values|--wait", "", flags).replace("REGISTRY", "registry")
            code, _, complaint = chart.helm("template", "mqtt", chart.under_helm(),
                                            "--kube-version=1.31.0", *shlex.split(flags, True))
            self.assertEqual((code, complaint), (0, ""), place)

    @unittest.skipUnless(shutil.which("node"), "node is not installed")
    def test_the_api_knows_every_field_of_the_salvage_pod(self):
        pod = yaml.safe_load(example("docs/disaster-recovery.md", "kind: Pod"))
        self.assertEqual(api_types.problems([pod]), [])


if __name__ == "__main__":
    unittest.main()
