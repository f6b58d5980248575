"""The workload through a release's Service."""

import os

from lib.workload.driver import Workload
from lib.workload.site import Site
from lib.workload.specs import Source, single

PATIENCE = 120


class Service(Site):
    # A pod that is killed may close no connection.
    connect_seconds, silence_seconds = 5, 4
    back_off, keep_alive, may_refuse_subscriptions = (0.2, 0.2), 60, True

    def __init__(self, release):
        super().__init__([release])
        self.credentials = release.credentials


class Load(Workload):
    """Four publishers at QoS 1 and 2, and one subscriber; all with durable sessions."""

    def __init__(self, release):
        super().__init__(Service(release), PATIENCE)

    def start(self):
        name = "load-" + os.urandom(4).hex()
        self.expect_faults()
        self.subscribe(single(name, name))
        self.publish(*(Source(f"{name}-{n}", name, qos=1 + n % 2, first_topic=n, rate=10)
                       for n in range(4)))
        self.await_progress()

    def finish(self):
        """Stops the load. Fails if the checker finds anything; returns a summary."""
        self.await_progress()
        self.drain(PATIENCE, still=0.5)
        findings = self.findings()
        assert not findings, "\n".join(findings)
        return (f"{self.acknowledged()} acknowledged, 0 lost, "
                f"longest wait {max(each.longest_wait() for each in self.publishers):.1f} s")
