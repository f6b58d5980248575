"""What every scenario is held to: nothing acknowledged is lost, no container restarts, and no
warning is logged outside the faults that the scenario causes."""

import contextlib
import os
import time

from images import LOGS
from kube import Api
from load import Load
from release import Release, run

# The aim is 15 s, and the time is printed. This bound holds on a busy machine too, and still
# fails if anything waits for the 30 s of the DNS cache.
SECONDS_TO_SERVE_MAX = 26
WARNINGS_SHOWN = 12


class Skipped(Exception):
    """The scenario cannot run on this machine."""


def say(text):
    print(f"  {text}", flush=True)


def check_start(pods, since, what):
    """Reports a start of all pods, which has just ended."""
    now = time.monotonic()
    own = now - min(each.started_at for each in pods)
    say(f"{what} after {now - since:.1f} s, {own:.1f} s after the first container started")
    assert own < SECONDS_TO_SERVE_MAX, f"{what} only {own:.0f} s after the first container started"


class Testbed:
    """Holds one release at a time, so that scenarios in a row can share it."""

    def __init__(self, lab):
        self.lab, self.api = lab, Api()
        self.release, self.is_shared = None, False
        self.warnings = []

    def fresh(self):
        """An empty namespace."""
        self.close()
        self.release = Release(self.api, "test-" + os.urandom(3).hex())
        return self.release

    def share(self):
        """The present release has default values and may serve the next scenario."""
        self.is_shared = True

    def shared(self, replicas=3):
        """A settled release with default values; with replicas=None, of any size."""
        if not self.is_shared:
            self.fresh().install()
            self.release.await_settled()
            self.share()
        if replicas not in (None, len(self.release.pods())):
            self.release.scale(replicas)
        return self.release

    @contextlib.contextmanager
    def load(self):
        """Durable load during the block, and markers on all shards before and after it."""
        release = self.release
        load = Load(release)
        try:
            if release.marker is None:
                release.write_markers()
            load.start()
            yield load
            say(load.finish())
        finally:
            load.stop()
        release.check_markers()
        release.write_markers()

    @contextlib.contextmanager
    def fault(self):
        """Warnings are in order during the block."""
        self.warnings += self.release.watch.take_warnings()
        yield
        self.release.watch.take_warnings()

    def run(self, scenario):
        self.warnings = []
        try:
            scenario(self)
        except Skipped:
            raise
        except Exception:
            self.is_shared = False
            if self.release:
                print(self.release.kubectl("get", "pods,jobs", "-o", "wide", check=False))
                self.save_logs()
                self.release.bring_back()
            raise
        restarts = self.release.watch.take_restarts()
        warnings = self.warnings + self.release.watch.take_warnings()
        if restarts or warnings:
            self.save_logs()
            raise AssertionError("\n".join([
                f"{len(restarts)} pods with container restarts, {len(warnings)} warnings",
                *restarts, *warnings[:WARNINGS_SHOWN]]))

    def volume(self, claim):
        """The directory behind a volume claim."""
        name = self.release.get(f"persistentvolumeclaims/{claim}")["spec"]["volumeName"]
        return os.path.join(self.lab, "state", "volumes", name)

    def save_logs(self):
        folder = os.path.join(LOGS, self.release.namespace)
        self.release.watch.save(folder)
        say(f"the pods' logs are in {folder}")

    def close(self):
        release, self.release, self.is_shared = self.release, None, False
        if release:
            release.watch.save(os.path.join(LOGS, release.namespace))
            run(["kubectl", "delete", "namespace", release.namespace, "--wait=false"])
            # Not waiting for clean stops keeps the suite short.
            release.kubectl("delete", "statefulsets,pods", "--all", "--grace-period=0", "--force",
                            "--wait=false", check=False)
