"""Pods of a running release are deleted and replaced."""

import time
import urllib.error
import urllib.request

from lib.wait import wait_until
from release import NAME, PATIENCE, poll
from testbed import check_start, say

RESTART_OPTION = "config.mqtt.max_inflight"


def http_status(host, path):
    """Of the metrics port; None if it does not answer."""
    url = f"http://{f'[{host}]' if ':' in host else host}:9641{path}"
    try:
        with urllib.request.urlopen(url, timeout=5) as answer:
            return answer.status
    except urllib.error.HTTPError as error:
        return error.code
    except OSError:
        return None


def helm_test(testbed):
    release = testbed.shared()
    with testbed.load():
        pod = release.passes_test()
    wait_until(lambda: pod.logged("retained at QoS 2, MQTT 5: kept"), lambda: pod.lines)


def replace(release, ordinal, flags=()):
    started = time.monotonic()
    old = release.delete_pods(ordinal, flags=flags)[0]
    release.await_ready()
    say(f"{old.name} is ready again after {time.monotonic() - started:.1f} s")
    assert release.pod(ordinal).addresses != old.addresses, "the lab gave the same address again"
    release.await_settled()


def pod_deletion(testbed):
    release = testbed.shared()
    with testbed.load():
        for ordinal in (0, 2):
            replace(release, ordinal)


def forced_deletion(testbed):
    release = testbed.shared()
    with testbed.load(), testbed.fault():
        for ordinal in (1, 0):
            replace(release, ordinal, ("--force", "--grace-period=0"))


def rollout(testbed):
    release = testbed.shared()
    before = release.uids()
    with testbed.load():
        release.kubectl("rollout", "restart", f"statefulset/{NAME}")
        release.await_settled()
    assert not set(before) & set(release.uids()), "a pod was not replaced"


def all_deleted(testbed):
    release = testbed.shared()
    identities = [each["id"] for each in release.members()]
    with testbed.load() as load, testbed.fault():
        started = time.monotonic()
        old = release.delete_pods(0, 1, 2)
        wait_until(lambda: all(each.deleted for each in old), "the pods' end", PATIENCE)
        release.await_ready()
        load.await_progress()
        check_start(release.pods(), started, "serves again")
        release.await_settled()
    assert [each["id"] for each in release.members()] == identities


def no_majority(testbed):
    """The last pods do not wait for each other. A node that starts alone is alive and not ready."""
    release = testbed.shared()
    with testbed.load(), testbed.fault():
        release.take_down(1)
        # Each of the two is needed for the quorum, but no pod stays for which to keep it.
        # The successor waits for both: with the slower one, it would have a quorum.
        host = release.pod(0).host
        release.take_down(0, 2)
        release.kubectl("uncordon", host)
        alone = wait_until(lambda: release.pod(0) and release.pod(0).addresses and release.pod(0),
                           "its successor", PATIENCE)
        poll(lambda: http_status(alone.addresses[0], "/healthz") == 200, "it is alive")
        assert http_status(alone.addresses[0], "/readyz") == 503 and not alone.ready
        release.bring_back()
        release.await_settled()


def upgrade_with_pod_down(testbed):
    release = testbed.shared()
    with testbed.load() as load, testbed.fault():
        release.take_down(0)
        others = release.pods()[-2:]

        said = release.refused(f"{RESTART_OPTION}=500")
        assert f"pod {NAME}-0 is not ready" in said and "updateStrategy=OnDelete" in said, said
        release.upgrade("config.limits.publish_rate=10000/s")  # restarts nobody
        release.upgrade(f"{RESTART_OPTION}=500", "updateStrategy=OnDelete")
        assert "is not ready" in release.refused("updateStrategy=RollingUpdate")
        load.await_progress()
        assert all(each.ready for each in others), "a second pod was taken"

        # As a rollback or Argo CD would, which the chart cannot refuse: the pod holds out.
        release.kubectl("patch", "statefulset", NAME, "--field-manager=helm", "-p",
                        '{"spec": {"updateStrategy": {"type": "RollingUpdate"}}}')
        held = others[-1]
        wait_until(lambda: held.logged("preStop: waiting"), lambda: held.lines[-5:], PATIENCE)
        # For longer than an ordinary stop takes.
        for _ in range(40):
            load.await_progress()
        assert not held.deleted and http_status(held.addresses[0], "/readyz") == 200
        release.bring_back()
        release.await_settled()
        assert held.logged("the other nodes have a quorum without this one")
        release.upgrade("updateStrategy=RollingUpdate")
