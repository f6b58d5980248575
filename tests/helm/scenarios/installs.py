"""First installs: with the defaults, and in other surroundings."""

import collections
import shutil
import socket
import ssl
import tempfile
import time

import yaml

import chart
import images
from lib.certs import make_authority, make_leaf
from lib.client import Client
from lib.prometheus import for_pods
from lib.transport import WebSocket, open_tls
from lib.wait import wait_until
from release import HELM, NAME, SERVER_NAME, poll, run, settings
from restarts import http_status, replace
from testbed import Skipped, check_start


def install(testbed):
    release = testbed.fresh()
    started = time.monotonic()
    notes = release.install()
    release.await_ready()
    check_start(release.pods(), started, "ready")
    assert f"mqtt://{NAME}.{release.namespace}.svc:1883" in notes, notes
    assert len({each.host for each in release.pods()}) == 3, "two pods share a host"
    assert len(release.credentials["password"]) >= 20
    with testbed.load():
        release.await_settled()
        with testbed.fault(), release.login("anybody") as anonymous:
            assert anonymous.connack.code == 0x87, anonymous.connack
            wait_until(lambda: any(each.logged("event=client_not_authorized")
                                   for each in release.pods()), "the refusal is logged")
    testbed.share()


def rendered(release, *values):
    """The objects of a release as a tool without access to the cluster makes them."""
    text = run([HELM, "template", "mqtt", chart.CHART, "--namespace", release.namespace,
                "--kube-version", "1.34.0", *settings(values)])[1]
    return [each for each in yaml.safe_load_all(text) if each]


def prometheus(testbed):
    """The targets are those that the operator would derive from the chart's ServiceMonitor."""
    if not shutil.which("prometheus"):
        raise Skipped("prometheus is not installed")
    release = testbed.shared()
    objects = rendered(release, "monitoring.rules.enabled=true",
                       "monitoring.serviceMonitor.enabled=true")
    monitor = chart.one(objects, "ServiceMonitor")["spec"]
    selector = ",".join(f"{key}={value}"
                        for key, value in monitor["selector"]["matchLabels"].items())
    targets = {endpoint["targetRef"]["name"]: f"{endpoint['addresses'][0]}:{port['port']}"
               for each in release.get(f"endpointslices?labelSelector={selector}",
                                       "apis/discovery.k8s.io/v1")["items"]
               for port in each["ports"] if port["name"] == monitor["endpoints"][0]["port"]
               for endpoint in each["endpoints"]}
    with testbed.load(), tempfile.TemporaryDirectory() as folder:
        server = for_pods(folder, release.namespace, targets,
                          chart.one(objects, "PrometheusRule")["spec"])
        try:
            server.await_value("sum(quorate_ready)", 3)
            server.await_value('sum(quorate_raft_groups{role="leader"})', 64 + 2)
            server.await_value("count(count_over_time(up[1m]) > 5)", 3)
            assert server.value('count(ALERTS{alertname="QuorateNodeDown"})') is None
            assert not server.firing(), server.firing()
            with testbed.fault():
                release.take_down(2)
                server.await_value('count(ALERTS{alertname="QuorateNodeDown"})', 1)
                release.bring_back()
                release.await_settled()
        finally:
            server.stop()


def tainted_control_plane(testbed):
    release = testbed.fresh()
    taint = "node-role.kubernetes.io/control-plane:NoSchedule"
    release.kubectl("taint", "node", "node1", taint)
    try:
        release.install()
        release.await_settled()
        with testbed.load():
            hosts = collections.Counter(each.host for each in release.pods())
            assert hosts.keys() == {"node2", "node3"}, hosts
    finally:
        release.kubectl("taint", "node", "node1", taint + "-")


def zones(testbed):
    """The init container reads the zone from the pod's host."""
    release = testbed.fresh()
    label, hosts = "topology.kubernetes.io/zone", ("node1", "node2", "node3")
    try:
        for host in hosts:
            release.kubectl("label", "node", host, f"{label}=zone-{host}")
        release.install("zoneLookup.enabled=true", f"zoneLookup.image={images.CURL}")
        release.await_settled()
        found = {each["name"]: each.get("zone") for each in release.nodes()}
        assert found == {f"{NAME}-{n}": f"zone-{release.pod(n).host}" for n in range(3)}, found
        assert "any one zone may fail" in release.ctl("check", "quorum")[1]
    finally:
        release.kubectl("label", "node", *hosts, label + "-")


def dual_stack(testbed):
    """The lab's pods have IPv4 first, so that is where the kubelet probes."""
    release = testbed.fresh()
    release.install("ipv6=true")
    release.await_settled()
    with testbed.load():
        pod = release.pod(1).addresses
        service = release.get(f"services/{NAME}")["spec"]["clusterIPs"]
        assert [":" in each for each in pod + service] == [False, True] * 2, pod + service
        for host in pod + service:
            with release.client("either", host) as client:
                assert client.publish("family", host, 1).code < 0x80
        for host in pod:
            assert http_status(host, "/metrics") == http_status(host, "/readyz") == 200, host


def give_certificate(release, name, authority, leaf):
    data = {}
    for key, path in (("ca.crt", authority[0]), ("tls.crt", leaf[0]), ("tls.key", leaf[1])):
        with open(path, encoding="ascii") as text:
            data[key] = text.read()
    release.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name},
                   "stringData": data})


def tls(testbed):
    release = testbed.fresh()
    with tempfile.TemporaryDirectory() as folder:
        authority = make_authority(folder)
        links = make_leaf(folder, "links", authority,
                          ",".join(f"URI:quorate:///name/{NAME}-{n}" for n in range(3)))
        first, second = (make_leaf(folder, name, authority, f"DNS:{SERVER_NAME}")
                         for name in ("first", "second"))
        give_certificate(release, "links", authority, links)
        give_certificate(release, "listeners", authority, first)
        release.tls = ssl.create_default_context(cafile=authority[0])
        # The root signed the certificate directly. Without that root, the pods cannot tell this
        # from a missing intermediate certificate, and they warn.
        release.install("cluster.tls.secretName=links", "tls.secretName=listeners",
                        "tls.caSecret=listeners", "listeners.mqtts.enabled=true",
                        "listeners.wss.enabled=true", "listeners.mqtt.enabled=false")
        release.await_settled()
        with testbed.load():
            host = release.pod(0).addresses[0]
            peer = ssl.create_default_context(cafile=authority[0])
            peer.check_hostname = False
            peer.load_cert_chain(*links)
            peer.set_alpn_protocols(["h2"])
            assert common_name(peer.wrap_socket(socket.create_connection((host, 7400)))) == "links"
            with Client(WebSocket(open_tls(host, 8084, release.tls,
                                           server_name=SERVER_NAME))) as browser:
                assert browser.connect("browser", **release.credentials).code == 0
            release.passes_test()
            replace(release, 1)
            with release.client("stays", host) as client:
                give_certificate(release, "listeners", authority, second)
                release.refresh_volumes()
                poll(lambda: common_name(release.stream(host).sock) == "second",
                     "the renewed certificate")
                client.ping()
        turn_link_tls_off(testbed, release)


def turn_link_tls_off(testbed, release):
    assert "updateStrategy=OnDelete" in release.refused("cluster.tls.secretName=")
    with testbed.load(), testbed.fault():
        release.upgrade("cluster.tls.secretName=", "cluster.linkSecurity=plaintext",
                        "updateStrategy=OnDelete")
        release.delete_pods(0, 1, 2)
        release.await_settled()
    release.upgrade("updateStrategy=RollingUpdate")


def strict_acl(testbed):
    """An ACL that denies the test's topics is no fault of the cluster."""
    release = testbed.fresh()
    release.install("replicas=1", "auth.acl=topic read news/#")
    release.await_ready(1)
    pod = release.passes_test()
    wait_until(lambda: pod.logged("the ACL denies user quorate"), lambda: pod.lines)


def common_name(connection):
    with connection:
        return connection.getpeercert()["subject"][0][0][1]
