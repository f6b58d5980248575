"""Carries out one plan: a backlog, the events, and then the delivery of all that is queued."""

import json
import time
import traceback

from deployment import Deployment
from events import EVENTS
from lib.nodes import CTL
from lib.shared_group import group_status, queued_in_parts
from lib.tenants import create_tenant, told
from lib.wait import DEADLINE, wait_until, wait_until_still
from lib.workload import bystanders, databases, receivers
from lib.workload.checker import Checker, forbidden_drops
from lib.workload.churn import add_churn
from lib.workload.driver import Workload
from lib.workload.editors import Editors
from lib.workload.gateway import Operator
from lib.workload.overflow import Clerk
from lib.workload.presence import PresenceCheck
from lib.workload.publishers import Publisher
from lib.workload.readers import MqttReader
from lib.workload.waiting import Foreman
from plan import TIGHT_TENANT, Dice

KINDS = receivers.KINDS | databases.KINDS
PHASE_DEADLINE = 300  # ends a phase in which messages flow for ever
LULL_SECONDS = 0.4
ANSWER_SLACK_SECONDS = 5  # for the broker's timer and the client's thread
SPREAD_RATE = 1000  # messages a second, twice shared.spread_rate
SPREAD_DEADLINE = 60
SPREAD_FILTER = "$share/spread/spread/#"


class Trial(Workload):
    """`patience`: the seconds without a delivery after which nothing more is expected."""

    def __init__(self, plan, patience):
        super().__init__(Deployment(plan), patience)
        self.plan, self.presence = plan, PresenceCheck(self.site)
        self.operators = [Operator(plan.operator, self.site)] if plan.operator else []
        self.foremen = [kind(plan.foreman, self.site) for kind in (Foreman, Editors)
                        if plan.foreman]
        self.foremen += [Clerk(plan.clerk, self.site)] if plan.clerk else []
        self.churners = []
        self.in_parts = None  # messages in the parts of the spread group, before the events

    def run(self):
        """The findings."""
        try:
            self.build_backlog()
            self.disturb()
            self.deliver()
            findings = self.findings()
            for each in self.operators + self.foremen:
                findings += each.findings(self.patience)
            self.site.read_counters()
            findings += forbidden_drops(self.history.dropped, hoards=bool(self.plan.volume))
            if self.plan.presence:
                findings += self.presence.findings(self.patience)
            return list(dict.fromkeys(self.faults() + findings))
        except Exception:
            return self.faults() + [f"aborted: {traceback.format_exc()}"]
        finally:
            self.note("end")
            for each in self.actors:
                each.stop()
            self.presence.monitor.stop()
            self.site.stop()
            self.stop()
            for each in self.operators:
                each.station.close()

    def faults(self):
        return self.history.faults + self.site.out_of_memory()

    def note(self, text):
        self.history.steps.append(
            (time.monotonic(), f"{text}, after {self.history.deliveries()} deliveries"))

    def build_backlog(self):
        self.note("start")
        self.site.start().await_health()
        for each in self.plan.tenants:
            create_tenant(self.site, each, "--open")
        if self.plan.tenants:
            grant = {"allow": "subscribe", "client_id": "back-end", "topic": "tenants/#",
                     "cross_tenant": self.plan.tenants[0]}
            told(self.site[0], "acl", "put", "back-end",
                 given=json.dumps({"rules": [grant, {"allow": "all"}]}))
        if self.plan.clerk and self.plan.tenants:
            create_tenant(self.site, TIGHT_TENANT, "--open", "--max-queued-bytes", "16KiB")
        if self.plan.presence:
            self.presence.monitor.begin()
        for each in self.plan.subscriptions:
            self.start_readers(each, KINDS.get(each.kind, MqttReader))
        self.await_readers()
        for each in self.operators + self.foremen:
            each.begin(self)
        self.publish(*self.plan.sources, trickling=False)
        spreading = next((each for each in self.publishers if each.spec.spreads), None)
        if spreading:
            self.spread_group(spreading)
        self.note("burst")
        for each in self.publishers:
            each.goal += each.spec.burst
        self.await_publishers(Publisher.idle)
        if spreading:
            self.in_parts = sum(queued_in_parts(CTL, self.site[0], SPREAD_FILTER))
        self.visit("before")
        if groups := [each for each in self.plan.subscriptions if each.restricted]:
            self.judge_early(Checker(self.history, only=groups))

    def judge_early(self, checker):
        """The counters are exact only before the events."""
        def done():
            self.site.read_counters()
            return checker.all_is_accounted_for(time.monotonic())
        self.while_moving(lambda: self.history.dropped["denied"], done, self.patience)
        self.site.read_counters()
        if findings := checker.findings(time.monotonic()):
            self.history.faults += findings
            raise AssertionError("before any event")

    def visit(self, name):
        if self.plan.volume:
            # The hoard comes faster than its trimmed messages give their space back, and a full
            # disk refuses new sessions. It has to recover by itself.
            self.await_publishers(lambda each: not each.spec.size or each.completed() >= each.goal)
            wait_until(self.site.has_room, "every disk takes new data")
        bystanders.visit(self.site, name, self.plan.bystanders)

    def spread_group(self, publisher):
        self.note("spread")
        began = time.monotonic()

        def spread():
            publisher.goal = int(SPREAD_RATE * (time.monotonic() - began))
            return group_status(CTL, self.site[0], SPREAD_FILTER)["parts"]
        wait_until(spread, "the group is spread", SPREAD_DEADLINE)

    def disturb(self):
        dice = Dice(f"{self.plan.seed} details")
        if self.plan.churn:
            before = len(self.actors)
            add_churn(self, lasting=range(1, self.plan.nodes + 1))
            self.churners = self.actors[before:]
        for each in self.publishers:
            each.trickling = True
        for event in self.plan.events:
            for node in map(self.site.node, event.nodes):
                self.site.read_counters()
                self.note(f"{event.kind} n{node.number}")
                self.stage.events += 1
                for each in self.publishers:
                    each.surge()
                local = [each for each in self.publishers if each.node is node]
                dice.choice(local or self.publishers).surging.wait(DEADLINE)
                EVENTS[event.kind](self.site, node, dice)
                self.site.await_ready()
                self.await_readers()
        self.site.read_counters()
        self.visit("after")

    def deliver(self):
        self.note("slow readers hurry")
        self.stage.ending = True
        for each in self.publishers:
            each.finishing = True
        self.await_publishers(lambda each: each.stopping)
        self.await_all(self.churners, lambda each: each.settled(), "settle")
        self.await_deliveries(self.checker.healthy_are_served)
        self.note("all readers recover")
        self.history.released = time.monotonic()
        self.stage.released = True
        self.await_readers()
        self.await_deliveries(self.checker.all_is_accounted_for)
        self.site.await_ready()
        self.site.read_counters()

    def await_readers(self):
        def late():
            return [each.name for each in self.readers if not each.settled()]
        self.while_moving(lambda: self.history.devices_subscribed, lambda: not late(), DEADLINE)
        if late():
            raise AssertionError(f"these readers do not connect: {late()}")

    def await_publishers(self, done):
        def late():
            return {each.name: len(each.open) for each in self.publishers if not done(each)}
        patience = max(DEADLINE, *(each.answer_seconds_max() + ANSWER_SLACK_SECONDS
                                   for each in self.publishers))
        self.while_moving(lambda: sum(each.completed() for each in self.publishers),
                          lambda: not late(), patience)
        if late():
            raise AssertionError(f"these publishers wait for so many answers: {late()}")

    def await_deliveries(self, done):
        def judge():
            # Judging is too costly to do while messages flow.
            wait_until_still(self.history.deliveries, "a lull", LULL_SECONDS, PHASE_DEADLINE)
            self.site.read_counters()
            return done(time.monotonic())
        self.while_moving(self.history.deliveries, judge, self.patience)

    def while_moving(self, reading, done, patience):
        """Until `done`, or until `reading` has stood still for too long."""
        first_seen = {}

        def over():
            if done() or self.history.faults:
                return True
            now = time.monotonic()
            return now - first_seen.setdefault(reading(), now) > patience
        wait_until(over, "the phase ends", PHASE_DEADLINE)
