#!/usr/bin/python3
"""What the runbook and the overview tell an operator to type is run as it stands there, in the
situations in which they tell it."""

import json
import os
import re
import shutil
import subprocess
import unittest

from lib.broker import ROOT, Broker
from lib.case import quorate_only
from lib.cluster_case import ClusterCase
from lib.nodes import BARE_ENVIRONMENT, MOVE_DEADLINE
from lib.users import ctl
from lib.wait import wait_until
from lib.webhook import Webhook

PARTIAL = 7
# A sentence that begins like this applies only where the fact holds.
CONDITIONS = {"If a node answers": "answers", "If another node answers": "answers",
              "If the cluster has a majority": "majority", "If another node is serving": "peers",
              "If enough other nodes run": "spare"}
ALONE = {"answers", "majority"}
THREE = {*ALONE, "peers"}
# The sections of the alerts that fire in a situation, and those that they lead to.
WHILE_STARTING = ("QuorateNodeDown", "QuorateNoMajority", "QuorateNodeNotReady",
                  "QuorateLinksMissing", "QuorateBudgetBlocks")
WITH_NODES_DOWN = (*WHILE_STARTING, "", "QuorateQuorumAtRisk", "QuorateReplicasMissing",
                   "QuorateShardsWithoutLeader", "QuorateFollowersBehind", "QuorateDrainStuck",
                   "QuorateReplicaStopped", "QuorateStorageErrors", "QuorateRestarts",
                   "QuorateRejoins", "QuorateVersionsDiffer", "QuorateErrorsLogged")


def read(*path):
    with open(os.path.join(ROOT, *path), encoding="utf-8") as file:
        return file.read()


def sections():
    """The text of each alert's section by its name, and of the introduction as ""."""
    parts = re.split(r"^## (\w+)$", read("docs", "runbook.md"), flags=re.MULTILINE)
    return {"": parts[0], **dict(zip(parts[1::2], parts[2::2]))}


def commands(text, facts=frozenset(CONDITIONS.values())):
    """Those of quoratectl that apply: in a block, or in a span, which may be wrapped."""
    found = re.findall(r"^    (quoratectl .+?)(?:  +#.*)?$", text, re.MULTILINE)
    for sentence in " ".join(text.split()).split(". "):
        if all(fact in facts for words, fact in CONDITIONS.items() if words in sentence):
            found += re.findall(r"`(quoratectl [^`]+)`", sentence)
    return found


def advised(names, facts):
    return {each for name in names for each in commands(sections()[name], facts)}


def all_advice_of_the_overview():
    source = re.sub(r'"\s+"', "", read("broker", "admin", "overview", "problems.cpp"))
    source = source.replace("--away-for {0}", "--away-for 30m")
    subjects = {"connector": "CONNECTOR", "tenant": "TENANT", "queue": "QUEUE"}
    return {each.replace("{0}", subjects.get(each.split()[1], "NODE"))
            for each in re.findall(r'`(quoratectl [^`"]+)`', source)}


class Operator:
    """For a TestCase: types commands at a node."""

    def type_all(self, node, typed, stand_for, missing=False):
        """`missing`: some node is down, so an answer may be partial."""
        # What is drained is to be taken back, and a removed node cannot be undrained.
        for each in sorted(typed, key=lambda text: ("remove" in text, "undrain" in text, text)):
            line = re.sub(r"\b[A-Z]+\b", lambda word: stand_for.get(word[0], word[0]), each)
            done = subprocess.run(
                ["bash", "-c", line], cwd=node.home, capture_output=True, text=True, timeout=120,
                check=False, stdin=subprocess.DEVNULL,
                env={**BARE_ENVIRONMENT, "QUORATECTL_SERVER": f"127.0.0.1:{node.admin_port}"})
            with self.subTest(command=line):
                if re.match("quoratectl (check|cluster health)", line):
                    # Their exit code is the finding.
                    self.assertIn(done.returncode, range(4), done.stderr)
                    self.assertEqual(done.stderr, "")
                    self.assertNotIn("admin API", done.stdout)
                else:
                    self.assertIn(done.returncode, (0, PARTIAL) if missing else (0,), done.stderr)

    def await_problem(self, node, code):
        """The overview's problems, once this is one of them."""
        def problems():
            found = json.loads(ctl(node, "-o", "json", "cluster", "overview")[1])["problems"]
            return found if code in [each["code"] for each in found] else None
        return wait_until(problems, f"the overview reports {code}", MOVE_DEADLINE)

    def follow(self, node, code, names, facts, stand_for, missing=True):
        """The overview's advice, the sections that it names, and the sections `names`."""
        problems = self.await_problem(node, code)
        typed = advised({*names, *(each["runbook"] for each in problems)}, facts)
        typed.update(command for each in problems for command in commands(each["advice"]))
        self.type_all(node, typed, stand_for, missing)
        return " ".join(each["advice"] for each in problems)

    def placeholders(self, node, name):
        """With a session, a tenant, a queue, a history, and a connector whose far side answers."""
        client = node.client()
        self.addCleanup(client.close)
        client.connect("pump", clean=False, props={"session_expiry": 3600})
        client.subscribe("plant", qos=1)
        hook = Webhook().start()
        self.addCleanup(hook.stop)
        code, _, errors = ctl(node, "connector", "put", "-", given=json.dumps(
            {"connectors": {"hook": {"from": "hook", "queue": {"bytes": "1MiB"},
                                     "http": {"url": hook.url, "format": "json"}},
                            "past": {"from": "past", "history": {"age": "1h", "bytes": "1MiB"}}}}))
        self.assertEqual(code, 0, errors)
        self.assertEqual(ctl(node, "tenant", "create", "acme")[0], 0)
        self.assertEqual(ctl(node, "queue", "create", "jobs", "jobs/#")[0], 0)
        return {"NODE": name, "TOPIC": "plant", "CLIENT": "pump", "CONNECTOR": "hook",
                "HISTORY": "past", "TENANT": "acme", "QUEUE": "jobs", "SIZE": "2GiB"}


class Text(unittest.TestCase):
    def test_every_alert_has_something_to_type_or_leads_to_one_that_has(self):
        texts = sections()
        by_anchor = {name.lower(): text for name, text in texts.items()}
        for name, text in texts.items():
            linked = re.findall(r"\(#(\w+)\)", text)
            with self.subTest(alert=name):
                self.assertTrue(commands(text) or any(commands(by_anchor[to]) or
                                                      re.search(r"\(#", by_anchor[to])
                                                      for to in linked))

    def test_no_command_is_only_for_kubernetes(self):
        for name, text in sections().items():
            with self.subTest(alert=name):
                if "exists only in Kubernetes" in text:
                    continue
                if "kubectl" in text:
                    self.assertRegex(text, "systemctl|journalctl")
                self.assertNotRegex(text, r"\bPOD\b|`config\.|`resources\.")

    def test_the_paths_and_settings_for_systemd_are_those_of_the_package(self):
        runbook = read("docs", "runbook.md")
        package = "".join(read("deploy", "debian", name)
                          for name in ("quorate.service", "quorate.yaml"))
        paths = set(re.findall(r"/(?:etc|run|var)/[\w/.]+\w", runbook))
        self.assertGreaterEqual(len(paths), 3)
        for path in paths:
            self.assertIn(path.removesuffix(".old"), package)
        self.assertEqual(set(re.findall(r"`(?:systemctl \w+|journalctl -u) (\w+)", runbook)),
                         {"quorate"})
        self.assertIn("RestartPreventExitStatus=2 3\n", package)


@quorate_only
class OneNode(Operator, unittest.TestCase):
    def test_each_command_works_on_a_single_node_and_with_a_full_disk(self):
        broker = Broker({"node.name": "solo", "cluster.shards": 4})
        self.addCleanup(broker.stop)
        stand_for = self.placeholders(broker.start(), "solo")
        self.type_all(broker, advised(sections(), ALONE) | all_advice_of_the_overview(), stand_for)

        self.assertEqual(ctl(broker, "config", "set", "storage.disk_high_water=1")[0], 0)
        self.follow(broker, "disk_full", ["QuorateDiskFilling"], ALONE, stand_for, missing=False)
        self.assertEqual(ctl(broker, "config", "set", "storage.disk_stop=1")[0], 0)
        wait_until(lambda: broker.metric("quorate_disk_state") == 2, "the node stops writing")
        wait_until(lambda: self.await_problem(broker, "disk_full")[0]["runbook"]
                   == "QuorateAppendsRefused", "the overview knows that it has stopped")
        advice = self.follow(broker, "disk_full", [], ALONE, stand_for, missing=False)
        self.assertIn("cannot purge", advice)


class Runbook(Operator, ClusterCase):
    own = True

    def test_each_command_works_as_it_is_written(self):
        typed = advised(sections(), THREE) | all_advice_of_the_overview()
        self.assertGreater(len(typed), 15)
        self.type_all(self.nodes[0], typed, self.placeholders(self.nodes[0], "n2"))

    def test_the_advice_for_a_dead_node_works_and_replaces_or_removes_it(self):
        first, _, dead = self.nodes
        dead.kill()
        first.await_down("n3")
        self.nodes.await_ready(self.nodes.others(dead))
        advice = self.follow(first, "node_down", WITH_NODES_DOWN, THREE, {"NODE": "n3"})
        self.assertIn("the same name and an empty data directory", advice)
        shutil.rmtree(dead.data_dir)
        dead.launch()
        self.assertEqual(first.ctl("check", "replicas", "--wait", "--timeout", "60")[0], 0)

        dead.kill()
        first.await_down("n3")
        self.nodes.await_ready([self.nodes.add()])
        removal = advised(["QuorateReplicasMissing"], {*THREE, "spare"})
        self.type_all(first, removal, {"NODE": "n3"}, missing=True)
        self.assertEqual(first.ctl("check", "replicas", "--wait", "--timeout", "60")[0], 0)

    def test_without_a_majority_nothing_is_advised_that_needs_one(self):
        first, second, third = self.nodes
        self.assertEqual(first.ctl("node", "drain", "n2")[0], 0)
        third.kill()
        first.await_down("n3")
        second.kill()
        advice = self.follow(first, "no_quorum", WITH_NODES_DOWN, {"answers"}, {"NODE": "n2"})
        self.assertIn("docs/disaster-recovery.md", advice)
        self.assertNotIn("empty data directory", advice)
        self.assertIn("(disaster-recovery.md#", sections()["QuorateNoMajority"])

        # A node that waits for a majority at its start has no admin API yet.
        first.kill()
        first.launch()
        wait_until(lambda: "start" in first.readiness()[1], "/readyz gives the reason")
        self.type_all(first, advised(WHILE_STARTING, set()), {"NODE": "n1"})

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
