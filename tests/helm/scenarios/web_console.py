"""The web console: through a forwarded port, and with a certificate through its Service."""

import http.client
import json
import re
import ssl
import subprocess
import tempfile

from installs import give_certificate
from lib.certs import make_authority, make_leaf
from release import NAME, poll


def nodes_shown(connection, origin, token):
    """Logs in as a browser does, and returns the number of nodes that answered for the overview."""
    headers = {"Host": origin.split("//")[1], "Origin": origin, "Content-Type": "application/json"}
    try:
        connection.request("POST", "/session", json.dumps({"token": token}), headers)
        login = connection.getresponse()
        if login.status != 200:
            return 0
        headers |= {"Cookie": login.headers["Set-Cookie"].split(";")[0],
                    "X-CSRF-Token": json.load(login)["csrf"]}
        connection.request("POST", "/api/Overview/ClusterOverview", "{}", headers)
        return sum(node["answered"] for node in json.load(connection.getresponse())["nodes"])
    except OSError:
        return 0
    finally:
        connection.close()


def console(testbed):
    release = testbed.fresh()
    assert f"port-forward {NAME}-0 9643" in release.install("console.enabled=true")
    release.await_settled()
    token = release.ctl("token", "issue", "test", "--role", "read")[1].strip()
    with subprocess.Popen(["kubectl", "--namespace", release.namespace, "port-forward",
                           f"{NAME}-0", ":9643"], stdout=subprocess.PIPE, text=True) as forward:
        try:
            host = "localhost:" + re.search(r":(\d+) ->", forward.stdout.readline())[1]
            poll(lambda: nodes_shown(http.client.HTTPConnection(host, timeout=10),
                                     f"http://{host}", token) == 3, "the forwarded console")
        finally:
            forward.terminate()

    with tempfile.TemporaryDirectory() as folder:
        authority = make_authority(folder)
        give_certificate(release, "console", authority,
                         make_leaf(folder, "console", authority, "DNS:console.example.org"))
        trust = ssl.create_default_context(cafile=authority[0])
    trust.check_hostname = False  # the lab has no DNS record for that name
    release.upgrade("console.tlsSecret=console", "networkPolicy.console[0].ipBlock.cidr=0.0.0.0/0")
    release.kubectl("rollout", "status", f"statefulset/{NAME}", "--timeout=5m")
    address = release.get(f"services/{NAME}-console")["spec"]["clusterIP"]
    poll(lambda: nodes_shown(http.client.HTTPSConnection(address, timeout=10, context=trust),
                             "https://console.example.org", token) == 3, "the console's Service")
