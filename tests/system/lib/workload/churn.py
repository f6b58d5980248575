"""Clients that come and go: with wills, expiring sessions, takeovers and new subscriptions."""

import dataclasses
import random
import time

from lib.workload.actor import Actor, MqttActor
from lib.workload.barriers import BarrierProbe, Resubscriber
from lib.workload.history import NEVER, Message
from lib.workload.publishers import Publisher
from lib.workload.readers import MqttReader
from lib.workload.registers import RegisterReader
from lib.workload.specs import Reader, Source, single

SHORT_SESSION_SECONDS = 5


class Mortal(MqttActor):
    """Connects with a will, and soon vanishes or disconnects. A durable one vanishes, returns
    within the will's delay, and disconnects."""

    def __init__(self, spec, site, delay=0):
        super().__init__(spec, site)
        self.delay, self.wills, self.returning = delay, 0, False

    def turn(self):
        self.wills += 1
        if not self.returning:
            self.client_id = f"{self.name}x{self.wills}"
        self.has_session = False  # the checker knows when it may have expired
        self.connect(Message(self.name, self.wills, f"wills/{self.name}", 2, time.monotonic()),
                     self.delay, session_expiry=60 if self.delay else 0)
        polite = self.returning if self.spec.durable else random.random() < 0.3
        self.returning = self.spec.durable and not self.returning
        self.serve_for(random.uniform(0.3, 1.5))
        if polite:
            self.disconnect()
        else:
            self.hang_up(reset=random.random() < 0.5)
        self.rest(random.uniform(0.05, 0.25))
        self.stopping |= self.stage.ending and not self.returning


class Absentee(MqttActor):
    """Returns before its session expires, or long after."""

    def turn(self):
        self.has_session = False
        self.connect(session_expiry=SHORT_SESSION_SECONDS)
        self.serve_for(0.3)
        self.hang_up(reset=False)
        self.rest(random.choice((2, SHORT_SESSION_SECONDS + 12)))
        self.stopping |= self.stage.ending


class Napper(MqttReader):
    """Reads for a second and then is away for one or for ten, so that messages can expire."""

    def serve(self):
        super().serve()
        if time.monotonic() > self.stay.subscribed + 1 and not self.stage.ending:
            self.hang_up(reset=False)
            self.rest(random.choice((1, 10)))


class Rival(Publisher):
    """Publishes until it is told of its successor, and never returns."""

    def hang_up(self, cause="", reset=True):
        self.stopping |= bool(self.stay) and self.stay.accepted != NEVER
        super().hang_up(cause, reset)


class Contest(Actor):
    """Starts one rival after the other with the same client ID."""

    def __init__(self, spec, site):
        super().__init__(spec, site)
        self.rivals = []

    def step(self):
        rival = Rival(dataclasses.replace(self.spec, name=f"{self.name}#{len(self.rivals)}",
                                          node=random.randint(1, len(self.site.nodes))), self.site)
        rival.client_id, rival.trickling = self.name, True
        self.rivals.append(rival)
        rival.start()
        self.rest(random.uniform(1.5, 3))
        self.stopping |= self.stage.ending

    def close(self):
        for each in self.rivals:
            each.stop()
        for each in self.rivals:
            each.join()


def add_churn(workload, lasting):
    """`lasting`: the numbers of the nodes that will serve at the end."""
    site = workload.site
    numbers = range(1, len(site.nodes) + 1)
    workload.subscribe(single("wills", "wills", "+", node=random.choice(numbers)),
                       single("contests", "contests", version=4, node=random.choice(numbers)))
    probes = [BarrierProbe(Source(f"barrier{n}", "", durable=False, node=n, homes=(n,)), site)
              for n in numbers]
    workload.add(*probes, Mortal(Reader("mortal0"), site),
                 Mortal(Reader("mortal1", version=4), site), Mortal(Reader("mortal2"), site, 1),
                 Mortal(Reader("mortal3", durable=True), site, 20))
    for n, durable in enumerate((False, True)):
        node = random.choice(numbers)
        writer = Publisher(Source(f"retainer{n}", "registers", durable=False, node=node, topics=2,
                                  rate=2, retained=1), site)
        writer.trickling, writer.goal = True, 2
        workload.add(
            writer, Absentee(Reader(f"absentee{n}", durable=True, node=node), site),
            Contest(Source(f"rival{n}", "contests", durable, window=4, first_topic=n, rate=30),
                    site),
            Resubscriber(single(f"gate{n}", f"gate{n}", durable=durable, node=node), site, probes))
    workload.add(*(RegisterReader(Reader(f"register{n}", node=n, homes=(n,) * (n in lasting)), site,
                                  ["registers/0", "registers/1"]) for n in numbers))
