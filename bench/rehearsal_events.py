"""The events of the dress rehearsal. Each uses the manual's commands, and ends when the cluster is
whole again."""

import contextlib
import dataclasses
import json
import shutil
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from lib.login_fleet import fast_line
from lib.sick_disks import flip_bit
from lib.wait import let_pass, wait_until
from rehearsal_load import Load
from rehearsal_plant import PATIENCE, Plant, await_condition
from rehearsal_record import Fault, Record

SLOW_WRITES_PER_SECOND = 20
UNREADABLE_SECONDS = 15  # After 30 s, a file would count as damaged.
MOVES_PER_SECOND, SHARE_TOLERANCE = 200, 0.1
STAGED_USERS = 200_000


@dataclasses.dataclass
class Scene:
    plant: Plant
    load: Load
    record: Record
    haste: float  # what a fault's duration is divided by

    def last(self, seconds: float) -> None:
        let_pass(seconds / self.haste)

    @contextlib.contextmanager
    def fault(self, *codes: str) -> Iterator[None]:
        """While it lasts, the overview has to show the first code, and always one of them."""
        began = self.record.now()
        yield
        self.record.faults.append(Fault(list(codes), began, self.record.now()))

    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        """Only within one may a client be refused or disconnected."""
        outage = self.load.expect_faults()
        yield
        self.load.await_fleet()
        outage.ended = time.monotonic()


def node_killed(scene: Scene) -> None:
    host = scene.plant.hosts[1]
    with scene.outage():
        host.kill()
        with scene.fault("node_down", "node_unreachable"):
            scene.last(45)
        host.start()
        scene.plant.await_cluster("healthy")


def devices_return(scene: Scene) -> None:
    fleet = scene.load.fleet
    with scene.outage():
        fleet.powered = False
        await_condition(lambda: not fleet.online, "all devices are off")
        scene.last(15)
        fleet.powered = True


def workers_redeployed(scene: Scene) -> None:
    scene.load.stop_workers()
    scene.last(20)
    scene.load.start_workers("b")


def database_down(scene: Scene) -> None:
    plant = scene.plant
    plant.database.stop()
    with scene.fault("connector_retrying"):
        scene.last(300)
    plant.database.start()
    plant.await_end_of("connector_retrying")


def slow_disk(scene: Scene) -> None:
    host = scene.plant.hosts[0]
    host.disk.throttle(host.volume.path, SLOW_WRITES_PER_SECOND)
    try:
        with scene.fault("disk_slow"):
            scene.last(60)
    finally:
        host.disk.throttle(host.volume.path, 0)
    scene.plant.await_end_of("disk_slow")


def read_errors(scene: Scene) -> None:
    """No byte is damaged, so no node may start a repair or disconnect a client."""
    plant = scene.plant
    repairs = [host.times_logged("storage_repair") for host in plant.nodes]
    try:
        for host in plant.nodes:
            host.fail_reads("*.sst")
        flush = plant.launch("raft", "snapshot", "--timeout", f"{PATIENCE}s")
        await_condition(lambda: all(host.failed_reads() for host in plant.nodes), "reads fail")
        scene.last(UNREADABLE_SECONDS)
    finally:
        for host in plant.nodes:
            host.heal_reads()
    flush.wait(PATIENCE)  # It may have given up on a node, so only the next one has to succeed.
    plant.run("raft", "snapshot", "--timeout", f"{PATIENCE}s")
    plant.await_cluster("healthy")
    if repairs != [host.times_logged("storage_repair") for host in plant.nodes]:
        raise AssertionError("a node has repaired a store that was not damaged")


def cancelled_apply(scene: Scene) -> None:
    """Its ACL list would lock out the fleet, so the ledger would notice even a part of it."""
    plant = scene.plant
    folder = plant.home / "apply"
    folder.mkdir()
    (folder / "plant.yaml").write_text("rules: [{deny: all}]\n")
    (folder / "new.users").write_text("".join(fast_line(f"new{n}") for n in range(STAGED_USERS)))

    def has_user(name: str) -> bool:
        request = json.dumps({"name": name})
        return not plant.attempt("api", "call", "Admin.UserShow", "--data", request)[0]

    def rights() -> tuple[object, ...]:
        return (json.loads(plant.run("-o", "json", "acl", "list"))["lists"],
                has_user("new0"), has_user(f"new{STAGED_USERS - 1}"))
    before, staged = rights(), plant.admin_calls("ApplyStage")
    command = plant.launch("apply", "-f", str(folder), "--owner", "ci")
    wait_until(lambda: plant.admin_calls("ApplyStage") > staged + 2, "parts are staged", PATIENCE)
    command.terminate()
    command.wait(PATIENCE)
    if rights() != before:
        raise AssertionError("the cancelled apply has changed users or ACL lists")
    # The abandoned stage must not block the next run.
    (folder / "plant.yaml").unlink()
    (folder / "new.users").write_text(fast_line("new0"))
    plant.run("apply", "-f", str(folder), "--owner", "ci")
    await_condition(lambda: has_user("new0"), "the next apply has added its user")


def flipped_bit(scene: Scene) -> None:
    plant, host = scene.plant, scene.plant.hosts[2]
    table = max(Path(host.volume.data_dir).glob("**/*.sst"), key=lambda each: each.stat().st_size)
    starts = host.times_logged("server_ready")
    with scene.outage():
        flip_bit(table, table.stat().st_size // 2)
        code, out, errors = plant.attempt("node", "scrub", "--node", host.name, "--timeout", "5m")
        if code != 1:
            raise AssertionError(f"the scrub of {table} exited with {code}: {out}{errors}")
        with scene.fault("storage_damaged", "groups_under_replicated", "node_not_ready",
                         "node_unreachable", "node_unresponsive", "node_down"):
            await_condition(lambda: host.times_logged("server_ready") > starts, "it serves again")
        await_condition(lambda: host.times_logged("storage_repair_completed"), "the repair")
        plant.await_cluster("settled")


def fourth_node(scene: Scene) -> None:
    plant, first, host = scene.plant, scene.plant.hosts[0], scene.plant.hosts[3]
    shutil.copytree(first.home, host.home)
    host.configure(first.config)
    plant.certify(host)
    host.start()
    plant.await_cluster("members=4", "settled")
    plant.nodes = plant.hosts
    plant.list_targets()
    fleet = scene.load.fleet
    fleet.least_connections = True
    with scene.outage():
        plant.run("cluster", "rebalance", "--rate", str(MOVES_PER_SECOND))
    if abs(fleet.connections[host] * 4 / len(fleet.meters) - 1) > SHARE_TOLERANCE:
        raise AssertionError(f"the rebalance has left {fleet.connections[host]} devices on n4")
    scene.last(30)
    with scene.outage():
        plant.nodes = plant.hosts[:3]
        plant.run("node", "remove", host.name, "--wait", "--yes")
        host.await_exit()
        plant.list_targets()
        plant.await_cluster("settled")
    fleet.least_connections = False


def certificates_renewed(scene: Scene) -> None:
    for host in scene.plant.nodes:
        scene.plant.certify(host)
        renewed = (host.home / "node.crt").read_text()
        await_condition(lambda: host.certificate() in renewed, f"{host.name} has its certificate")
    scene.plant.run("check", "cert")


def rolling_restart(scene: Scene) -> None:
    with scene.outage():
        for host in scene.plant.nodes:
            scene.plant.run("node", "restart-safe", host.name, "--wait",
                            "--timeout", f"{PATIENCE}s")
            host.terminate()
            host.await_exit()
            host.start()
            scene.plant.await_cluster("healthy")


def backup_and_restore(scene: Scene) -> None:
    """Workers and devices stay away, so that only the backup can hold their queue and states."""
    plant, load, (first, *others) = scene.plant, scene.load, scene.plant.nodes
    load.stop_workers()
    scene.last(20)
    plant.history.backed_up = time.monotonic()
    backup = plant.run("-o", "name", "backup", "create", "--to", ".").strip()
    plant.run("backup", "verify", backup)
    with scene.outage():
        for host in plant.nodes:
            host.terminate()
        for host in plant.nodes:
            host.await_exit()
            shutil.rmtree(host.volume.data_dir)
        # A PUBACK that a device reads after this moment counts as one of the restored cluster.
        await_condition(lambda: not load.fleet.online, "all devices have read to the end")
        load.fleet.powered = False
        plant.history.restored = time.monotonic()
        plant.run("backup", "restore", "--config", str(first.config), "--resume-connectors", backup)
        first.start()
        plant.await_cluster("healthy")
        for host in others:
            host.start()
        plant.await_cluster("members=3", "settled")
        load.read_states("census-restored")
        load.start_workers(load.release)
        load.fleet.powered = True


@dataclasses.dataclass(frozen=True)
class Event:
    label: str
    act: Callable[[Scene], None]
    reports: tuple[str, ...] = ()  # alerts that say for a while afterwards that it happened
    restarts_all: bool = False


EVENTS = {
    "kill": Event("node killed", node_killed),
    "return": Event("devices return", devices_return),
    "workers": Event("workers redeployed", workers_redeployed),
    "database": Event("database down", database_down),
    "disk": Event("slow disk", slow_disk),
    "reads": Event("read errors", read_errors, ("QuorateStorageErrors",)),
    "apply": Event("apply cancelled", cancelled_apply),
    "bit": Event("flipped bit", flipped_bit, ("QuorateStorageRepaired", "QuorateErrorsLogged")),
    "fourth": Event("fourth node, rebalance", fourth_node),
    "certificates": Event("certificates renewed", certificates_renewed),
    "rolling": Event("rolling restart", rolling_restart, restarts_all=True),
    # It is the third start of the node that was killed.
    "restore": Event("backup and restore", backup_and_restore, ("QuorateRestarts",),
                     restarts_all=True),
}
