#!/usr/bin/python3
"""What the chart's runbook tells an operator to type is run as it stands there."""

import json
import os
import re
import subprocess
import unittest

from lib.broker import ROOT
from lib.cluster_case import ClusterCase
from lib.nodes import BARE_ENVIRONMENT
from lib.webhook import Webhook

RUNBOOK = os.path.join(ROOT, "docs", "runbook.md")


def sections():
    """The text of each alert's section by its name, and of the introduction as ""."""
    with open(RUNBOOK, encoding="utf-8") as page:
        parts = re.split(r"^## (\w+)$", page.read(), flags=re.MULTILINE)
    return {"": parts[0], **dict(zip(parts[1::2], parts[2::2]))}


def commands(text):
    """Those of quoratectl: in a block behind `kubectl exec`, or in a span, which may be wrapped."""
    found = re.findall(r"^    kubectl exec POD -- (quoratectl .+?)(?:  +#.*)?$", text, re.MULTILINE)
    spans = re.findall(r"(?<!`)`(quoratectl [^`]+)`", text)
    return found + [" ".join(span.split()) for span in spans]


class Runbook(ClusterCase):
    own = True

    def test_every_alert_has_something_to_type_or_leads_to_one_that_has(self):
        texts = sections()
        by_anchor = {name.lower(): text for name, text in texts.items()}
        for name, text in texts.items():
            linked = re.findall(r"\(#(\w+)\)", text)
            with self.subTest(alert=name):
                self.assertTrue(commands(text) or any(commands(by_anchor[to]) or
                                                      re.search(r"\(#", by_anchor[to])
                                                      for to in linked))

    def connector(self):
        """The name of a new connector whose far side answers."""
        hook = Webhook().start()
        self.addCleanup(hook.stop)
        path = os.path.join(self.nodes[0].home, "connectors.yaml")
        with open(path, "w", encoding="utf-8") as out:
            json.dump({"connectors": {"hook": {"from": "hook", "queue": {"bytes": "1MiB"},
                                               "http": {"url": hook.url, "format": "json"}}}}, out)
        code, _, errors = self.nodes[0].ctl("connector", "put", path)
        self.assertEqual(code, 0, errors)
        return "hook"

    def test_each_command_works_as_it_is_written(self):
        topic, name = self.topic(), self.new_id()
        self.durable(self.nodes[0], name).subscribe(topic, qos=1)
        stand_for = {"POD": "n2", "TOPIC": topic, "CLIENT": name, "CONNECTOR": self.connector()}
        typed = {each for text in sections().values() for each in commands(text)}
        self.assertGreater(len(typed), 15)
        # What is drained is to be taken back.
        for each in sorted(typed, key=lambda text: ("undrain" in text, text)):
            line = re.sub(r"\b[A-Z]+\b", lambda word: stand_for.get(word[0], word[0]), each)
            done = subprocess.run(
                ["bash", "-c", line], cwd=self.nodes[0].home, capture_output=True, text=True,
                timeout=120, check=False,
                env={**BARE_ENVIRONMENT,
                     "QUORATECTL_SERVER": f"127.0.0.1:{self.nodes[0].admin_port}"})
            with self.subTest(command=line):
                self.assertEqual(done.returncode, 0, done.stderr)

    def test_the_charts_backup_job_keeps_the_newest_and_checks_them(self):
        folder = os.path.join(self.nodes[0].home, "backups")
        os.mkdir(folder)
        for old in ("20200101T000000Z", "20200102T000000Z"):
            with open(os.path.join(folder, f"quorate-{old}.backup"), "wb"):
                pass
        done = subprocess.run(
            ["bash", os.path.join(ROOT, "helm", "quorate", "files", "backup.sh")],
            capture_output=True, text=True, timeout=120, check=False,
            env={**BARE_ENVIRONMENT, "FOLDER": folder,
                 "KEEP": "2", "NAME": "n", "NODES": "nodes", "REPLICAS": "3",
                 "QUORATECTL_SERVER": f"127.0.0.1:{self.nodes[1].admin_port}"})
        self.assertEqual(done.returncode, 0, done.stderr)
        kept = sorted(os.listdir(folder))
        self.assertEqual((len(kept), kept[0]), (2, "quorate-20200102T000000Z.backup"))
        self.assertGreater(os.path.getsize(os.path.join(folder, kept[1])), 1000)


if __name__ == "__main__":
    unittest.main()
