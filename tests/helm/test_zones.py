#!/usr/bin/python3
"""A node learns its zone from its pod's label, or from an init container that asks Kubernetes."""

import http.server
import json
import os
import shutil
import ssl
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path
from typing import Any

import chart
from lib.certs import make_authority, make_leaf

LABEL = "topology.kubernetes.io/zone"
LOOKUP = {"zoneLookup": {"enabled": True}, "admin": {"secretName": "a"},
          "auth": {"usersSecret": "u"}, "cluster": {"tls": {"secretName": "l"}}}
HOSTS = {
    "/api/v1/nodes/zoned": {"metadata": {
        "labels": {"failure-domain.beta.kubernetes.io/zone": "old", LABEL: "eu-1a", "z": "y"},
        "annotations": {"applied": json.dumps({LABEL: "earlier"})},
        "managedFields": [{f"f:{LABEL}": {}}]}},
    "/api/v1/nodes/bare": {"metadata": {"labels": {}}}}


def pod_of(objects: list[dict[str, Any]]) -> dict[str, Any]:
    return dict(chart.one(objects, "StatefulSet")["spec"]["template"]["spec"])


class Rendering(chart.ChartCase):
    def test_the_zone_is_the_pods_label_and_needs_no_permission(self) -> None:
        # A release of an earlier chart has no zoneLookup.
        for values in ({}, {"zoneLookup": None}):
            pod = pod_of(chart.render(values))
            self.assertIn({"name": "QUORATE_NODE__ZONE",
                           "valueFrom": {"fieldRef": {"fieldPath": f"metadata.labels['{LABEL}']"}}},
                          pod["containers"][0]["env"])
            self.assertFalse({"initContainers", "serviceAccountName"} & set(pod))

    def test_only_the_init_container_has_a_token_and_it_may_only_get_nodes(self) -> None:
        objects = chart.render(LOOKUP)
        pod = pod_of(objects)
        init, node = pod["initContainers"][0], pod["containers"][0]
        self.assertIs(pod["automountServiceAccountToken"], False)
        self.assertIn("zone-lookup", [each["name"] for each in init["volumeMounts"]])
        self.assertNotIn("zone-lookup", [each["name"] for each in node["volumeMounts"]])
        self.assertEqual(init["securityContext"], node["securityContext"])
        self.assertEqual(init["args"], [Path(chart.CHART, "files", "zone.sh").read_text("utf-8")])
        role = chart.one(objects, "ClusterRole")
        self.assertEqual(role["rules"],
                         [{"apiGroups": [""], "resources": ["nodes"], "verbs": ["get"]}])
        binding = chart.one(objects, "ClusterRoleBinding")
        self.assertEqual(binding["roleRef"]["name"], role["metadata"]["name"])
        account = chart.one(objects, "ServiceAccount")["metadata"]["name"]
        self.assertEqual([pod["serviceAccountName"], binding["subjects"][0]["name"]], [account] * 2)
        other = chart.one(chart.render(LOOKUP, namespace="other"), "ClusterRole")
        self.assertNotEqual(other["metadata"]["name"], role["metadata"]["name"])

    def test_an_own_service_account_gets_the_permission(self) -> None:
        objects = chart.render({**LOOKUP, "serviceAccountName": "own"})
        self.assertNotIn("ServiceAccount", [each["kind"] for each in objects])
        self.assertEqual(pod_of(objects)["serviceAccountName"], "own")
        self.assertEqual(chart.one(objects, "ClusterRoleBinding")["subjects"][0]["name"], "own")


class ApiServer(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        allowed = self.headers["Authorization"] == "Bearer secret" and self.path in HOSTS
        body = json.dumps(HOSTS[self.path] if allowed else {}, indent=2).encode()
        self.send_response(200 if allowed else 403)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        pass


class Scripts(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)

    def start_api_server(self) -> int:
        authority = make_authority(str(self.folder))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*make_leaf(str(self.folder), "api", authority))
        server = http.server.HTTPServer(("127.0.0.1", 0), ApiServer)
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        (self.folder / "account").mkdir()
        shutil.copy(authority[0], self.folder / "account" / "ca.crt")
        (self.folder / "account" / "token").write_text("secret")
        return server.server_port

    @unittest.skipUnless(shutil.which("curl"), "curl is not installed")
    def test_the_lookup_writes_the_hosts_zone_and_never_fails(self) -> None:
        port, file = self.start_api_server(), self.folder / "zone"
        for host, zone, words in (("forbidden", None, "cannot read"), ("bare", None, "no label"),
                                  ("zoned", "eu-1a", "is in zone eu-1a")):
            done = subprocess.run(
                ["sh", os.path.join(chart.CHART, "files", "zone.sh")], check=True, text=True,
                capture_output=True, timeout=60,
                env={"PATH": os.environ["PATH"], "HOST_NAME": host, "ZONE_FILE": str(file),
                     "ACCOUNT_FOLDER": str(self.folder / "account"),
                     "KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(port)})
            self.assertIn(words, done.stdout)
            self.assertEqual(file.read_text() if file.exists() else None, zone)

    def chosen(self, label: str) -> str:
        start = Path(chart.CHART, "files", "start.sh").read_text("utf-8")
        function = start[start.index("choose_zone() {"):start.index("run_server() {")]
        script = (f"set -uo pipefail; run={self.folder}\n{function}"
                  "choose_zone; printenv QUORATE_NODE__ZONE || echo unset")
        return subprocess.run(["bash", "-c", script], check=True, text=True, capture_output=True,
                              env={"PATH": os.environ["PATH"], "QUORATE_NODE__ZONE": label},
                              timeout=60).stdout.strip()

    def test_the_server_gets_a_zone_only_if_there_is_one(self) -> None:
        self.assertEqual(self.chosen(""), "unset")
        (self.folder / "zone").write_text("looked-up")
        self.assertEqual(self.chosen(""), "looked-up")
        self.assertEqual(self.chosen("labelled"), "labelled")


if __name__ == "__main__":
    unittest.main()
