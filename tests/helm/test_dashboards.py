#!/usr/bin/python3
"""Dashboards and alerts ask only for what a running server exports, in expressions that parse."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest

import chart
from lib.connectors import metrics_with_a_connector
from lib.nodes import Nodes
from lib.wait import wait_until

METRIC = re.compile(r"\b(?:quorate|process)_[a-z_]+\b")
VALUES = {"monitoring": {"rules": {"enabled": True}, "dashboards": {"enabled": True}},
          "admin": {"secretName": "a"}}


class Dashboards(chart.ChartCase):
    @classmethod
    def setUpClass(cls):
        if not os.path.exists(chart.HELM):
            return
        objects = chart.render(VALUES)
        cls.rules = chart.one(objects, "PrometheusRule")["spec"]["groups"]
        cls.dashboards = [json.loads(text) for each in objects if each["kind"] == "ConfigMap"
                          for name, text in each["data"].items() if name.endswith(".json")]

    def panels(self):
        return [panel for dashboard in self.dashboards for panel in dashboard["panels"]
                if panel["type"] != "row"]

    def expressions(self):
        return [target["expr"] for panel in self.panels() for target in panel["targets"]]

    def test_there_are_five_at_least_with_names_and_ids_of_their_own(self):
        self.assertGreaterEqual(len(self.dashboards), 5)
        self.assertEqual(len({each["uid"] for each in self.dashboards}), len(self.dashboards))
        for dashboard in self.dashboards:
            ids = [panel["id"] for panel in dashboard["panels"]]
            self.assertEqual(len(ids), len(set(ids)))

    def test_every_panel_says_what_it_shows_in_which_unit_from_a_source_that_is_chosen(self):
        for panel in self.panels():
            with self.subTest(panel=panel["title"]):
                self.assertTrue(panel["description"])
                self.assertTrue(panel["fieldConfig"]["defaults"]["unit"])
                for each in (panel, *panel["targets"]):
                    self.assertEqual(each["datasource"]["uid"], "${datasource}")

    @unittest.skipUnless(shutil.which("promtool"), "promtool is not installed")
    def test_every_expression_parses(self):
        rules = [{"record": f"panel:{number}", "expr": text.replace("$__rate_interval", "5m")}
                 for number, text in enumerate(self.expressions())]
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            json.dump({"groups": [{"name": "panels", "rules": rules}]}, file)
            file.flush()
            done = subprocess.run(["promtool", "check", "rules", file.name], capture_output=True,
                                  text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)

    @unittest.skipUnless(shutil.which("promtool"), "promtool is not installed")
    def test_prometheus_takes_the_configuration_of_the_trial_in_containers(self):
        file = os.path.join(chart.ROOT, "deploy", "monitoring", "prometheus.yaml")
        done = subprocess.run(["promtool", "check", "config", file], capture_output=True, text=True,
                              check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_every_metric_and_label_exists_in_a_live_scrape(self):
        nodes = Nodes(3)
        self.addCleanup(nodes.stop)
        page = metrics_with_a_connector(nodes.start(), nodes[0].home)
        for command in "tenant create acme --max-sessions 9", "queue create jobs jobs --max-age 1h":
            self.assertEqual(nodes[0].ctl(*command.split())[0], 0)
        for series in "quorate_tenant_quota{", "quorate_declared_queue_workers{":
            page += wait_until(lambda wanted=series: next(
                (text for text in (node.http("/metrics")[1] for node in nodes) if wanted in text),
                ""), series)
        # These have series only while something grows or is full.
        labels = {name: set() for name in re.findall(
            r"^# TYPE (\w+_full_in_seconds|quorate_backlog_\w+) ", page, re.MULTILINE)}
        for name, inner in re.findall(r"^(\w+)(?:\{(.*)\})? ", page, re.MULTILINE):
            labels.setdefault(name, set()).update(re.findall(r'(\w+)="', inner))
        given = {"namespace", "job", "cluster", "pod"}  # by Prometheus
        alerts = [rule["expr"] for group in self.rules for rule in group["rules"]]
        for text in self.expressions() + alerts:
            with self.subTest(expression=text):
                for name in METRIC.findall(re.sub(r'"[^"]*"', '""', text)):
                    self.assertIn(name, labels)
                for name, inner in re.findall(r"(\w+)\{([^}]*)\}", text):
                    if METRIC.fullmatch(name):
                        asked = set(re.findall(r'(\w+)(?:=~?|!~?=?)"', inner))
                        self.assertLessEqual(asked - given, labels[name])


if __name__ == "__main__":
    unittest.main()
