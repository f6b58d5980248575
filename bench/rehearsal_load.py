"""The clients of the dress rehearsal: devices, workers, tenants, and what reads the three
connectors."""

import time
from typing import Any

from lib.wait import let_pass
from lib.workload.actor import TICK, Pace
from lib.workload.checker import some
from lib.workload.connectors import HistoryReader, RuleReader, put_connectors
from lib.workload.driver import Workload
from lib.workload.history import NEVER
from lib.workload.meters import Census, Meters
from lib.workload.readers import MqttReader
from lib.workload.receivers import StandingReader
from lib.workload.specs import Reader, Source, Subscription, shared, single
from rehearsal_plant import BACKEND, PATIENCE, TENANTS, Plant, await_condition

FLOW, PERIOD, WORKERS = "devices", 60, 6
BILLING, BILLING_WORKERS = "billing", 2
QUEUE = {"bytes": "256MiB"}


def of_states(name: str, kind: str) -> Subscription:
    return Subscription(name, FLOW, kind, (Reader(name, durable=True, qos=1),), levels=("+/state",))


class Rule(RuleReader):
    def definition(self) -> dict[str, Any]:
        return {"queue": QUEUE, "partitions": 3,
                "sql": "SELECT payload FROM message WHERE level(3) = 'state'",
                "republish": {"topic": self.prefix + "${topic}"}}


class History(HistoryReader):
    def definition(self) -> dict[str, Any]:
        """Short enough to level off within a run."""
        return {"history": {"age": "10m", "bytes": "1GiB", "readers": {"users": [BACKEND]}}}


class Table(StandingReader):
    """A PostgreSQL connector. Its rows are read when the load has ended."""

    def __init__(self, spec: Reader, subscription: Subscription, plant: Plant) -> None:
        super().__init__(spec, subscription, plant)
        self.database, self.pace = plant.database, Pace(5)
        self.recorded: set[str] = set()

    def step(self) -> None:
        if not self.settled():
            self.database.sql("CREATE TABLE readings (id bigint GENERATED ALWAYS AS IDENTITY, "
                              "topic text, state text); GRANT INSERT ON readings TO quorate")
            put_connectors(self.site, self.node, {self.name: {
                "from": [self.filter], "queue": QUEUE, "partitions": 3,
                "postgres": {"dsn_file": "pg.dsn", "table": "readings",
                             "columns": {"topic": "${topic}", "state": "${payload}"}}}})
            self.stay.subscribed = time.monotonic()
        elif self.stage.ending and self.pace.due() and len(self.recorded) != int(
                self.database.sql("SELECT count(*) FROM readings")):
            for row in self.database.sql("SELECT * FROM readings ORDER BY id").splitlines():
                number, topic, state = row.split("|")
                if number not in self.recorded:
                    self.recorded.add(number)
                    self.record(topic, state.encode(), 1)
        let_pass(10 * TICK)

    def close(self) -> None:
        pass


class Load(Workload):
    def __init__(self, plant: Plant) -> None:
        super().__init__(plant, PATIENCE)
        # As in a Deployment, the workers of each release have client IDs of their own.
        self.pool = shared("workers", FLOW, [
            Reader(f"worker-{release}-{number}", durable=True, qos=1, window=32, node=number + 1)
            for release in "ab" for number in range(WORKERS)])
        # These have clean sessions, so only the declared queue keeps their backlog.
        self.billing = Subscription(BILLING, FLOW, "shared-declared", tuple(
            Reader(f"billing-{release}-{number}", qos=1, window=32, node=number + 1)
            for release in "ab" for number in range(BILLING_WORKERS)), levels=("+/state",))
        self.history.subscriptions += [self.pool, self.billing]
        self.history.strict_order = False
        self.workers: list[MqttReader] = []
        self.release = ""  # of the workers that run

    def start(self, devices: list[str]) -> None:
        self.site.run("queue", "create", BILLING, *self.billing.filters)
        self.start_workers("a")
        for tenant in TENANTS:
            self.start_tenant(f"{tenant}~", devices[0])
        self.subscribe(of_states("ruled", "rule"), kind=Rule)
        self.subscribe(of_states("recent", "history"), kind=History)
        self.subscribe(of_states("readings", "connector"), kind=Table)
        self.fleet = Meters(Source("fleet", FLOW), self.site, devices, PERIOD)
        self.add(self.fleet)
        self.await_fleet()

    def start_tenant(self, scope: str, device: str) -> None:
        """Its client IDs, topics and group have the names that the others use too."""
        flow, worker = scope + FLOW, scope + self.pool.readers[0].name
        self.subscribe(single(f"{scope}archive", flow, qos=1, node=2),
                       shared(scope + self.pool.name, flow, [Reader(worker, True, qos=1, node=3)]))
        self.publish(Source(scope + device, flow, topics=8, retained=4))

    def start_workers(self, release: str) -> None:
        self.release = release
        self.workers = self.add(*(MqttReader(each, group, self.site)
                                  for group in (self.pool, self.billing)
                                  for each in group.readers if f"-{release}-" in each.name))
        self.await_all(self.workers, MqttReader.settled, "subscribe")

    def stop_workers(self) -> None:
        """They neither unsubscribe nor disconnect."""
        for worker in self.workers:
            worker.stop()
            worker.join()
            self.actors.remove(worker)

    def await_fleet(self) -> None:
        """Until all devices and readers are connected."""
        def connected() -> bool:
            if self.history.faults:
                raise AssertionError("\n".join(self.history.faults))
            return self.fleet.online == len(self.fleet.meters) and all(
                each.settled() for each in self.readers + self.workers) and all(
                each.stay and each.stay.accepted != NEVER for each in self.publishers)
        await_condition(connected, "all clients are connected")

    def read_states(self, name: str) -> None:
        """The ledger judges the values, but during an outage it would excuse a missing one."""
        census = Census(Reader(name), self.site, self.fleet)
        self.add(census)
        census.join()
        if census.unread:
            raise AssertionError(f"{len(census.unread)} devices have no retained state")

    def unrestored_history(self) -> list[str]:
        """Its reader had these messages before the restore, which satisfies the ledger."""
        history = self.history
        again = {each.message for stay in history.stays["recent"] for each in stay.deliveries
                 if each.at > history.restored}
        lost = [each for each in self.fleet.acknowledged if each not in again
                and history.backed_up - 2 * PERIOD < each.answered < history.backed_up]
        return [f"lost: the restored history lacks {len(lost)}: {some(lost)}"] if lost else []

    def finish(self) -> list[str]:
        """Ends the load; the findings of the ledger."""
        self.drain(PATIENCE, still=10)
        self.read_states("census")
        return [*self.findings(), *self.unrestored_history()]
