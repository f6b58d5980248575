"""Releases that are rendered without access to the cluster."""

import chart
from installs import rendered
from release import HELM, NAME, poll, run, settings
from state import await_login, set_password

TYPO = "auth.acl=rules:\n- alow: all"


def await_job(release, name):
    """Whether it succeeded."""
    def outcome():
        status = release.get(f"jobs/{name}", "apis/batch/v1")["status"]
        return {each["type"] for each in status.get("conditions", ())} & {"Complete", "Failed"}
    return poll(outcome, f"the end of {name}") == {"Complete"}


def note(item, key, default=""):
    return item["metadata"].get("annotations", {}).get(key, default)


def sync(release, *values):
    """As Argo CD: hooks are made anew in their phase, by weight, and a failure ends the sync."""
    objects = rendered(release, "scaleIn.job=always", *values)
    objects.sort(key=lambda each: int(note(each, "helm.sh/hook-weight", "0")))
    for phase in ("PreSync", "Sync", "PostSync"):
        if phase == "Sync":
            release.apply(*(each for each in objects if not note(each, "argocd.argoproj.io/hook")))
        for hook in objects:
            if phase in note(hook, "argocd.argoproj.io/hook").split(","):
                kind, name = hook["kind"], hook["metadata"]["name"]
                release.kubectl("delete", kind, name, "--ignore-not-found")
                release.apply(hook)
                if kind == "Job" and not await_job(release, name):
                    return False
    return True


def add_user(release):
    """Returns the Secrets as they are then."""
    release.read_credentials()
    set_password(release, "second", "added")
    return release.secrets()


def argo_sync(testbed):
    release = testbed.fresh()
    assert sync(release, "replicas=4")
    release.await_settled(4)
    secrets = add_user(release)
    with testbed.load():
        assert not sync(release, "replicas=3", TYPO)
        assert not sync(release, "replicas=3", "cluster.linkSecurity=plaintext")
        assert len(release.members()) == 4, "a node left although the sync failed"
        assert sync(release, "replicas=3")
        release.await_settled(3)
    assert release.secrets() == secrets


def apply(release, *values, flags=()):
    """`helm template | kubectl apply`. Returns whether each of its Jobs succeeded."""
    text = run([HELM, "template", "mqtt", chart.CHART, "--namespace", release.namespace,
                *settings(("replicas=1", *values)), *flags])[1]
    names = release.kubectl("apply", "-f", "-", "-o", "name", given=text.encode()).split()
    return [await_job(release, each.split("/")[1]) for each in names if each.startswith("job")]


def kubectl_apply(testbed):
    release = testbed.fresh()
    assert apply(release, flags=["--no-hooks"]) == [True]
    release.await_settled(1)
    secrets, pods = add_user(release), release.uids()
    with testbed.load():
        assert apply(release) == [True, True]
        # Both Jobs differ from those that are there, so they run again.
        assert apply(release, "jobs.podLabels.run=again") == [True, True]
        assert apply(release, TYPO, flags=["--show-only", "templates/validate.yaml"]) == [False]
        await_login(release, "second", "added")
    assert (release.secrets(), release.uids()) == (secrets, pods)
    account = f"--as=system:serviceaccount:{release.namespace}:{NAME}-secrets"
    allowed = [verb for verb in ("create", "get", "list", "update", "patch", "delete")
               if "yes" in release.kubectl("auth", "can-i", verb, "secrets", account, check=False)]
    assert allowed == ["create"], allowed
