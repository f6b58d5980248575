"""Users and data outlast rollbacks, uninstalls, lost volumes and new versions."""

import glob
import os
import re
import shutil
import tempfile
from pathlib import Path

import images
from chart import CHART
from lib.wait import wait_until
from release import NAME, PATIENCE, poll
from scaling import helm_major
from testbed import Skipped

QUEUED = 100
DURABLE = {"clean": False, "props": {"session_expiry": 3600}}


def set_password(release, user, password):
    release.kubectl("patch", "secret", f"{NAME}-users", "-p",
                    f'{{"stringData": {{"{user}": "{password}"}}}}')
    release.refresh_volumes()


def await_login(release, user, password):
    """Until every pod takes this password."""
    def taken(pod):
        with release.login("probe", pod.addresses[0], username=user,
                           password=password.encode()) as client:
            return client.connack.code == 0
    for pod in release.pods():
        poll(lambda pod=pod: release.kubectl("exec", pod.name, "--", "cat",
                                             f"/etc/quorate-users/{user}",
                                             check=False) == password, f"{pod.name} has {user}")
        # Ten wrong passwords in a minute block the address.
        poll(lambda pod=pod: taken(pod), f"{pod.name} takes {user}", interval=4)


def passwords(testbed):
    release = testbed.shared()
    pods, admin = release.uids(), release.secret("admin")
    with testbed.load():
        set_password(release, "second", "earlier")
        release.upgrade("config.limits.publish_rate=20000/s")
        release.refresh_volumes()
        await_login(release, "second", "earlier")
        poll(lambda: "20000/s" in release.ctl("node", "config", f"{NAME}-0")[1], "the new option")
        earlier = release.revision()

        with release.login("mine", username="second", password=b"earlier") as client:
            set_password(release, "second", "later")
            assert client.wait_closed(PATIENCE).code == 0x87
        release.upgrade("config.limits.publish_rate=30000/s")
        for revision in (earlier, earlier - 1):
            release.helm("rollback", str(revision))
            assert release.secret("users") == {"quorate": release.credentials["password"],
                                               "second": b"later"}
        await_login(release, "second", "later")
    assert release.uids() == pods, "a change of a live option restarted a pod"
    assert release.secret("admin") == admin


def queue_messages(release):
    with release.client("away", **DURABLE) as away:
        away.subscribe("queued", qos=1)
        away.disconnect()
    # Exactly once: QoS 1 may be repeated while a young cluster balances its leaders.
    with release.client("queue-writer", **DURABLE) as writer:
        for number in range(QUEUED):
            assert writer.publish("queued", str(number), 2).code == 0


def check_queue(release):
    with release.client("away", **DURABLE) as back:
        assert back.connack.session_present, "the session was lost"
        received = [int(back.message().payload) for _ in range(QUEUED)]
        assert received == list(range(QUEUED)), received
    release.client("away").disconnect()


def reinstall(testbed):
    release = testbed.shared()
    set_password(release, "third", "kept")
    users = release.secret("users")
    queue_messages(release)
    with testbed.load(), testbed.fault():
        release.helm("uninstall")
        wait_until(lambda: not release.pods(), "the pods' end", 90)
        assert not release.get("jobs", "apis/batch/v1")["items"], "a job outlived the release"
        release.install()
        release.await_settled()
    assert release.secret("users") == users
    await_login(release, "third", "kept")
    check_queue(release)


def make_backup(testbed, release):
    """The bytes of a backup that the chart's CronJob has made."""
    release.claim("backups")
    release.upgrade("backup.schedule=0 3 29 2 *", "backup.volumeClaim=backups")
    release.kubectl("create", "job", "now", f"--from=cronjob/{NAME}-backup")
    release.kubectl("wait", "job/now", "--for=condition=Complete", f"--timeout={PATIENCE}s")
    made, = glob.glob(os.path.join(testbed.volume("backups"), "*.backup"))
    with open(made, "rb") as file:
        return file.read()


def restore(testbed):
    old = testbed.shared()
    queue_messages(old)
    with testbed.load():
        marker, backup = old.marker, make_backup(testbed, old)

    release = testbed.fresh()
    with testbed.fault():
        typed = re.search(r"sh -c '(.*)' <FILE", release.install("backup.awaitRestore=true"))[1]
        first = wait_until(lambda: release.pod(0), "the first pod", PATIENCE)
        for words, content in ((f"{NAME}-0: waiting for the backup", backup[:-9]),
                               ("restore failed; upload another backup", backup)):
            wait_until(lambda words=words: first.logged(words), lambda: first.lines, PATIENCE)
            poll(lambda: "restore.backup" not in release.kubectl(
                "exec", first.name, "--", "find", "/var/lib/quorate", "-maxdepth", "1"), "room")
            release.kubectl("exec", "-i", first.name, "--", "sh", "-c", typed, given=content)
        release.await_settled()
    release.upgrade("backup.awaitRestore=false")
    release.marker = marker
    release.check_markers()

    lost = release.members()[0]["id"]
    with testbed.load(), testbed.fault():
        release.kubectl("delete", "pvc", f"data-{NAME}-0", "--wait=false")
        release.delete_pods(0)
        release.await_settled()
        assert release.members()[0]["id"] != lost, "the volume was not lost"
        release.passes_test()
    check_queue(release)


def previous_chart():
    if not os.path.exists(images.PREVIOUS.tree):
        raise Skipped(f"this clone lacks the commit {images.PREVIOUS.commit}")
    return os.path.join(images.PREVIOUS.tree, "helm", "quorate")


def await_chart(release, pod, chart):
    """Until the pod has the files of that chart."""
    release.refresh_volumes()
    wanted = Path(chart, "files", "start.sh").read_text("utf-8").split()
    poll(lambda: wanted == release.kubectl(
        "exec", pod.name, "--", "cat", "/etc/quorate/start.sh").split(), "the other chart's files")


def restart_container(release, pod):
    release.kubectl("exec", pod.name, "--", "bash", "-c", 'kill "$(</run/quorate/pid)"')
    wait_until(lambda: pod.restarts and pod.ready, "the container's restart", PATIENCE)
    assert release.watch.take_restarts() == [f"{pod.name}: 1 restarts"]


def upgrade_from_previous(testbed):
    """From 0.6.0, back to it, and forward again with the new chart's defaults."""
    release = testbed.fresh()
    with testbed.fault():
        release.install("config.cluster.feature_level=17", chart=previous_chart())
        release.await_settled()
    set_password(release, "second", "earlier")
    secrets, identities = release.secrets(), [each["id"] for each in release.members()]
    queue_messages(release)
    pods = release.uids()
    assert "Set cluster.linkSecurity=plaintext" in release.refused()
    assert "updateStrategy=OnDelete" in release.refused("cluster.linkSecurity=tls")
    assert release.uids() == pods
    kept = "--set=cluster.linkSecurity=plaintext"
    for command, image in ((("upgrade", CHART, "--reuse-values", kept), images.default_name()),
                           (("rollback",), images.PREVIOUS.image),
                           (("upgrade", CHART, "--reset-values", kept), images.default_name())):
        with testbed.load(), testbed.fault():
            last = release.pod(0)
            release.helm(*command)
            await_chart(release, last, CHART if command[0] == "upgrade" else previous_chart())
            release.await_settled()
        assert not last.logged("reload_failed") and not last.logged("not_authorized"), last.lines
        assert {each.item["spec"]["containers"][0]["image"] for each in release.pods()} == {image}
        assert release.secrets() == secrets
    assert [each["id"] for each in release.members()] == identities
    await_login(release, "second", "earlier")
    check_queue(release)
    release.passes_test()


def previous_server(testbed):
    """One node of 0.6.0 under this chart: in its old pod, then by image.tag; then its upgrade."""
    release = testbed.fresh()
    with testbed.fault():
        release.install("replicas=1", "image.tag=0.6.0", chart=previous_chart())
        release.await_settled(1)
    with testbed.load() as load, testbed.fault():
        release.upgrade("updateStrategy=OnDelete", "cluster.linkSecurity=plaintext")
        await_chart(release, release.pod(0), CHART)
        restart_container(release, release.pod(0))
        load.await_progress()
        release.upgrade("updateStrategy=RollingUpdate")
        release.await_settled(1)
        set_password(release, "second", "added")
        await_login(release, "second", "added")
        secrets = release.secrets()
        release.upgrade("image.tag=")
        release.await_settled(1)
    assert release.secrets() == secrets


def stopped_upgrade(testbed):
    """From below level 17, and with the users in the manifest, where the first charts put them."""
    release = testbed.fresh()
    with tempfile.TemporaryDirectory() as folder, testbed.fault():
        chart = shutil.copytree(previous_chart(), Path(folder, "quorate"))
        template = chart / "templates" / "users-secret.yaml"
        template.write_text(re.sub(r".*helm.sh/hook.*\n", "", template.read_text("utf-8")), "utf-8")
        release.install("config.cluster.feature_level=16", chart=str(chart))
        release.await_settled()
        set_password(release, "second", "earlier")
        users, before = release.secret("users"), release.uids()
        identities = [each["id"] for each in release.members()]
        queue_messages(release)
    assert "must be 0, or at least 17" in release.refused("updateStrategy=OnDelete",
                                                          "cluster.linkSecurity=tls")
    assert "delete all pods at once" in release.refused("config.cluster.feature_level=0",
                                                        "cluster.linkSecurity=plaintext")
    assert release.uids() == before
    with testbed.load(), testbed.fault():
        release.upgrade("updateStrategy=OnDelete", "image.tag=", "config.cluster.feature_level=0",
                        "cluster.linkSecurity=tls")
        release.delete_pods(0, 1, 2)
        release.await_settled()
        release.upgrade("updateStrategy=RollingUpdate")
    assert [each["id"] for each in release.members()] == identities
    assert release.secret("users") == users
    check_queue(release)
    release.passes_test()
    if helm_major() >= 4:
        set_password(release, "second", "later")
        release.upgrade("config.limits.publish_rate=10000/s")
        release.helm("rollback")
        assert release.secret("users")["second"] == b"later"
    release.helm("uninstall")
    assert "second" in release.secret("users")
