#!/usr/bin/python3
"""The chart authenticates links, and changes an existing release's links only when it is told to.

The pods' scripts run as plain processes, each with a directory in place of its volumes.
"""

import base64
import glob
import json
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

import chart
from lib.broker import BINARY, Broker
from lib.ports import free_port
from lib.users import ctl
from lib.wait import wait_until

Objects = list[dict[str, Any]]
PLAIN, TLS = {"cluster": {"linkSecurity": "plaintext"}}, {"cluster": {"linkSecurity": "tls"}}
GIVEN = {"cluster": {"tls": {"secretName": "own"}}}
AT_ONCE, ONE = {"updateStrategy": "OnDelete"}, {"replicas": 1}
UNNAMED, ROLLING = "Set cluster.linkSecurity=plaintext", "delete all pods at once"
# The values of the running release, those of the upgrade, and its refusal.
UPGRADES: list[tuple[dict[str, Any], dict[str, Any], str]] = [
    (PLAIN, {}, UNNAMED), (PLAIN, AT_ONCE, UNNAMED), (PLAIN | ONE, ONE, UNNAMED),
    (PLAIN, PLAIN, ""), (PLAIN, TLS, ROLLING), (PLAIN, TLS | AT_ONCE, ""),
    (PLAIN | ONE, TLS | ONE, ""), (PLAIN | ONE, TLS, ROLLING),
    ({}, {}, ""), ({}, PLAIN, ROLLING), ({}, GIVEN, ROLLING), (GIVEN, GIVEN, "")]


class Pod:
    def __init__(self, case: unittest.TestCase, name: str) -> None:
        self.case, self.root = case, Path(tempfile.mkdtemp())
        case.addCleanup(shutil.rmtree, self.root)
        for folder in "run/quorate", "var/lib/quorate", "etc/quorate-users", "etc/quorate":
            (self.root / folder).mkdir(parents=True)
        self.link_port, self.admin_port = free_port(), free_port()
        self.environment = {
            "PATH": f"{os.path.dirname(BINARY)}:{os.environ['PATH']}", "QUORATE_NODE__NAME": name,
            "QUORATE_CLUSTER__LISTEN": f"127.0.0.1:{self.link_port}",
            "QUORATE_CLUSTER__ADVERTISE": f"127.0.0.1:{self.link_port}",
            "QUORATE_ADMIN__LISTEN": f"127.0.0.1:{self.admin_port}",
            "QUORATE_METRICS__LISTEN": f"127.0.0.1:{free_port()}",
            "QUORATE_LISTENERS": f"tcp://127.0.0.1:{free_port()}", "QUORATE_CLUSTER__SHARDS": "2"}

    def local(self, text: str) -> str:
        for place in "/etc/quorate", "/run/quorate", "/var/lib/quorate":
            text = text.replace(place, f"{self.root}{place}")
        return text

    def mount(self, folder: str, files: dict[str, str]) -> None:
        for name, text in files.items():
            path = self.root / folder / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(self.local(text), "utf-8")

    def use_environment(self, container: dict[str, Any]) -> None:
        given = {each["name"]: self.local(each["value"]).replace(":7401", f":{self.admin_port}")
                 for each in container["env"] if "value" in each}
        self.environment = given | self.environment

    def start(self, objects: Objects, pods: list["Pod"]) -> None:
        spec = chart.one(objects, "StatefulSet")["spec"]["template"]["spec"]
        self.use_environment(spec["containers"][0])
        files = chart.server_files(objects) | {
            "seeds": "".join(f"127.0.0.1:{each.link_port}\n" for each in pods)}
        volume = next(each for each in spec["volumes"] if each["name"] == "config")
        for source in volume["projected"]["sources"][1:]:
            data = chart.one(objects, "Secret", source["secret"]["name"])["data"]
            files |= {item["path"]: base64.b64decode(data[item["key"]]).decode()
                      for item in source["secret"]["items"]}
        self.mount("etc/quorate", files)
        self.mount("etc/quorate-users", {"ann": "secret"})
        with open(self.root / "log", "wb") as log:
            process = subprocess.Popen(["bash", self.root / "etc/quorate/start.sh"], stdout=log,
                                       stderr=log, env=self.environment)
        self.case.addCleanup(process.wait, 90)
        self.case.addCleanup(process.terminate)

    def log(self) -> str:
        return (self.root / "log").read_text("utf-8")

    def ctl(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(["quoratectl", *arguments], env=self.environment, timeout=60,
                              capture_output=True, text=True, check=False)


class Pods(chart.ChartCase):
    def test_three_link_with_the_generated_ca_and_another_ca_does_not_join(self) -> None:
        objects = chart.render(source=chart.under_helm())
        self.assertNotIn("allow_plaintext", chart.server_config(objects)["cluster"])
        pods = [Pod(self, f"quorate-{n}") for n in range(3)]
        for pod in pods:
            pod.start(objects, pods)
        for pod in pods:
            wait_until(lambda pod=pod: "quorate ready" in pod.log(), pod.log, 90)
            self.assertNotRegex(pod.log(), "warning|tls_.*(WARN|ERROR)")
        other = Pod(self, "quorate-3")
        other.start(chart.render(source=chart.under_helm()), pods)
        wait_until(lambda: "event=startup_waiting" in other.log(), other.log, 90)
        self.assertNotIn("quorate ready", other.log())
        self.assertEqual(sorted(pods[0].ctl("-o", "name", "node", "list").stdout.split()),
                         [f"quorate-{n}" for n in range(3)])

        # The socket takes over when the port no longer accepts the pod's certificate.
        pods[0].environment["QUORATECTL_TLS_CA"] = str(other.root / "etc/quorate/admin/ca.crt")
        self.assertEqual(pods[0].ctl("node", "list").returncode, 0)

    def test_a_restore_keeps_tokens_only_with_the_value(self) -> None:
        old = Broker({"cluster.shards": 2})
        self.addCleanup(old.stop)
        self.assertEqual(ctl(old.start(), "token", "issue", "ops", "--role", "read")[0], 0)
        self.assertEqual(ctl(old, "backup", "create", "--to", old.home)[0], 0)
        for keep, told in (False, "revoked"), (True, "kept"):
            pod = Pod(self, "quorate-0")
            shutil.copy(glob.glob(old.home + "/*.backup")[0],
                        pod.root / "var/lib/quorate/restore.backup")
            values = ONE | {"backup": {"awaitRestore": True, "keepTokens": keep}}
            pod.start(chart.render(values, source=chart.under_helm()), [pod])
            wait_until(lambda pod=pod: "quorate ready" in pod.log(), pod.log, 90)
            self.assertIn(f"{told} 1 issued admin token", pod.log())
            self.assertEqual("ops" in pod.ctl("token", "list").stdout, keep)


class Upgrades(chart.ChartCase):
    def test_under_helm_the_rendering_refuses(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            shutil.copytree(chart.under_helm(), folder, dirs_exist_ok=True)
            template = Path(folder, "templates", "_links.tpl")
            text = template.read_text("utf-8").replace(
                'lookup "v1" "ConfigMap" .Release.Namespace (include "quorate.name" .)',
                '.Files.Get "running.json" | fromJson')
            template.write_text(text.replace('lookup "v1" "Secret" $.Release.Namespace .',
                                             '$.Files.Get "ca"'), "utf-8")
            Path(folder, "ca").write_text("exists", "utf-8")
            for before, after, refusal in UPGRADES:
                running = {"data": chart.server_files(chart.render(before))}
                Path(folder, "running.json").write_text(json.dumps(running), "utf-8")
                with self.subTest(before=before, after=after):
                    if refusal:
                        self.refused(after, refusal, source=folder)
                    else:
                        chart.render(after, source=folder)
            running = {"data": chart.server_files(chart.render())}
            Path(folder, "running.json").write_text(json.dumps(running), "utf-8")
            Path(folder, "ca").unlink()
            self.refused({}, ROLLING, source=folder)

    def test_under_argo_cd_the_job_before_the_sync_refuses(self) -> None:
        for before, after, refusal in [(None, {}, ""), *UPGRADES]:
            objects = chart.render(after)
            job = next(each for each in objects
                       if each["kind"] == "Job" and "-validate" in each["metadata"]["name"])
            self.assertEqual(job["metadata"]["annotations"]["argocd.argoproj.io/hook"], "PreSync")
            container = job["spec"]["template"]["spec"]["containers"][0]
            pod = Pod(self, "quorate-0")
            pod.use_environment(container)
            for folder in "etc/quorate-new", "etc/quorate-new/..data":
                pod.mount(folder, chart.server_files(objects))
            if before is not None:
                pod.mount("etc/quorate-release", chart.server_files(chart.render(before)))
            done = subprocess.run(["bash", "-c", pod.local(container["args"][0])], timeout=60,
                                  env=pod.environment, capture_output=True, text=True, check=False)
            with self.subTest(before=before, after=after):
                self.assertEqual(done.returncode, 2 if refusal else 0, done.stdout + done.stderr)
                self.assertIn(refusal or "configuration ok", done.stdout)

    def test_without_a_cluster_each_rendering_is_the_same_and_a_job_makes_the_ca(self) -> None:
        objects = chart.render({"admin": {"secretName": "a"}, "auth": {"usersSecret": "u"}})
        self.assertIn({"name": "LINK_CA_SECRET", "value": "quorate-link-ca"},
                      [each for item in objects if item["kind"] == "Job"
                       for each in item["spec"]["template"]["spec"]["containers"][0]["env"]])
        self.assertEqual(chart.render(), chart.render())

    def test_values_that_leave_the_links_in_doubt_are_refused(self) -> None:
        unchecked = {"jobs": {"validate": False}}
        self.refused(unchecked, "cluster.linkSecurity")
        chart.render(unchecked | TLS)
        chart.render(unchecked, source=chart.under_helm())
        self.refused({"cluster": PLAIN["cluster"] | GIVEN["cluster"]}, "contradicts")


if __name__ == "__main__":
    unittest.main()
