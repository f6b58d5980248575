"""The calls that admin.py measures: at least one for each admin method and each REST route.

A request is the same at both sizes, and concerns as little as the method allows. "<n>" in it is
the number of the call. The cases of a chain run in order, and leave as much as they found.
"""

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace

import lib.mqtt_wire as wire
from admin_site import Site, rule
from console_client import Json
from flow_clients import Connection
from tenants import HASH

# Runs before the measurement. Returns further fields of the request.
Prepare = Callable[[Site, int], Mapping[str, object]]


@dataclass(frozen=True)
class Case:
    method: str
    route: str = ""  # empty: REST calls it below rpc/
    request: Mapping[str, object] = field(default_factory=dict)
    changes: bool = False  # it is called once in each run, and background work is awaited
    variant: str = ""
    prepare: Prepare | None = None
    scans: str = ""  # why its cost may grow with the data, although its answer does not
    note: str = ""  # why it is not simply called
    refused: bool = False  # a refusal counts as its answer

    @property
    def name(self) -> str:
        return f"{self.method} ({self.variant})" if self.variant else self.method

    def request_for(self, site: Site, number: int) -> Json:
        request: Json = json.loads(json.dumps(self.request).replace("<n>", str(number)))
        return {**request, **(self.prepare(site, number) if self.prepare else {})}

    def of(self, variant: str) -> "Case":
        return replace(self, variant=variant)

    def after(self, prepare: Prepare) -> "Case":
        return replace(self, prepare=prepare)

    def scanning(self, why: str) -> "Case":
        return replace(self, scans=why)

    def noting(self, note: str, refused: bool = False) -> "Case":
        return replace(self, note=note, refused=refused)


def read(method: str, route: str = "", /, **request: object) -> Case:
    return Case(method, route, request)


def change(method: str, route: str = "", /, **request: object) -> Case:
    return Case(method, route, request, changes=True)


def dry(method: str, why: str, /, **request: object) -> Case:
    return read(method, dry_run=True, **request).noting(f"dry run: {why}", refused=True)


def begun(site: Site, _: int) -> Json:
    return {"stage": site.api.call("Apply/ApplyBegin")["stage"]}


def staged(site: Site, number: int) -> Json:
    users = {"lines": [{"text": f"applied-{number}:{HASH}"}]}
    return {"stage": site.api.call("Apply/ApplyStage", users=users, **begun(site, 0))["stage"]}


def last_queued(site: Site, _: int) -> Json:
    reply = site.api.call("Shards/QueueShow", client_id="slow", newest_first=True, limit=1)
    return {"number": reply["messages"][0]["number"]}


def first_shared(site: Site, _: int) -> Json:
    reply = site.api.call("Shards/QueueShow", group=JOBS, limit=1)
    return {"number": reply["messages"][0]["number"]}


def first_delayed(site: Site, _: int) -> Json:
    return {"id": site.api.call("Queues/DelayedList", limit=1)["messages"][0]["id"]}


def spare_command(site: Site, _: int) -> Json:
    site.publish(["$command/spare/device-0"], target=True)
    listed = site.api.call("Queues/CommandList", topic="spare/#", limit=1)
    return {"id": listed["messages"][0]["id"]}


def waiting_job(site: Site, _: int) -> Json:
    site.publish(["jobs/0"])
    return {}


def first_letter(site: Site, _: int) -> Json:
    reply = site.api.call("Connectors/DeadLetterList", name="failing", limit=1)
    return {"ids": [reply["dead_letters"][0]["id"]]}


def first_unconfirmed(site: Site, _: int) -> Json:
    reply = site.api.call("Connectors/ConnectorSkip", name="paused", dry_run=True)
    return {"through": reply["through"]}


def rejected_job(site: Site, _: int) -> Json:
    """Leaves one dead letter in queue-0, and no job."""
    def queue() -> Json:
        return dict(site.api.call("Queues/DeclaredQueueShow", name="queue-0")["queue"])
    if "queued" not in queue():
        site.publish(["jobs/0"])
    with Connection(site.mqtt[0], "worker", durable=False) as worker:
        worker.socket.sendall(wire.subscribe(1, [("$share/queue-0/jobs/0", 1)]))
        while not (jobs := [body for kind, body in worker.read() if kind == wire.PUBLISH]):
            continue
        number = int.from_bytes(jobs[0][2 + len("jobs/0"):][:2], "big")
        worker.socket.sendall(wire.acknowledge(wire.PUBACK, number, 0x80))
        site.until(lambda: "dead_letters" in queue(), "the dead letter")
        worker.disconnect()
    return {}


def short_history(site: Site, _: int) -> Json:
    site.publish(["short"] * 5)
    return {}


def away(site: Site, number: int) -> Json:
    site.until(lambda: "away_seconds" in site.api.call(
        "Shards/SessionShow", name=f"spare-away-{number}"), "a second to pass")
    return {}


def removed(site: Site, number: int) -> Json:
    """A removal that takes long goes on after its answer."""
    site.until(lambda: "tenants" in site.api.call(
        "Tenants/TenantList", removed=True, text=f"new-{number}"), "the tenant's removal")
    return {}


def gateway(site: Site, _: int) -> Json:
    return {"text": json.dumps({"connectors": {"floor": {"to": "floor", "bacnet": {"devices": [
        {"name": "d", "address": site.station.address, "instance": 1}]}}}})}


PAGE = 100
JOBS = "$share/queue-1/jobs/1"
ACL = "rules: [{deny: all, user: nobody-<n>}]"
ENDLESS = "until its first reply"
BY_TEXT = "any part of any name can match"
COUNTS_MATCHES = "it ranks and counts all matches"

NODES = [
    read("Admin/ClusterStatus"), read("Admin/NodeList"), read("Admin/GroupList"),
    read("Admin/NodeFiguresList"), read("Admin/DebugBundle"), read("Admin/BackupCreate"),
    dry("Admin/NodeDrain", "it would end the connections", node="n1"),
    dry("Admin/NodeUndrain", "no node is drained", node="n1"),
    dry("Admin/NodeDecommission", "a node leaves only once", node="n1", force=True),
    dry("Admin/NodeForget", "no node has left", node="n1"),
    read("Nodes/ClusterHealth"), read("Nodes/ClusterTopology"), read("Nodes/NodeShow"),
    read("Nodes/ListenerList"), read("Nodes/CertificateList"), read("Nodes/ReplicaList"),
    read("Nodes/StateHash"),
    change("Nodes/CertificateReload").scanning("any client's certificate may now be revoked"),
    change("Nodes/ConfigReload").scanning("the files may change the rights of any client"),
    dry("Nodes/LeaderTransfer", "it would unbalance the leaders", group="shard-0", node="n1"),
    read("Upkeep/RestartCheck", node="n1").noting("a single node refuses", refused=True),
    read("Upkeep/LogTail", lines=10), read("Upkeep/AuditTail", lines=10),
    read("Upkeep/OptionList"), read("Upkeep/OptionExplain", name="log.level"),
    read("Upkeep/MetricList"), read("Upkeep/ThreadList"), read("Upkeep/RoleShow"),
    change("Upkeep/OptionSet", set=["log.level=error"]),
    change("Upkeep/ListenerSwitch", listener="tcp", enabled=True),
    change("Upkeep/Snapshot").scanning("it writes the state to disk"),
    read("Upkeep/Scrub").noting("its status: a scrub reads every file, at a set rate"),
    dry("Upkeep/RebalanceStart", "it would move the clients"),
    read("Upkeep/RebalanceStatus"), read("Upkeep/RebalanceStop"),
    read("Overview/ClusterOverview"), read("Overview/ClusterHistory"),
]

CLIENTS = [
    read("Admin/ClientList", "GET clients", limit=PAGE),
    read("Admin/ClientList", only={"client_id": "live-1"}).of("one ID"),
    read("Admin/ClientShow", "GET clients/{client_id}", client_id="live-1"),
    read("Admin/ClientShow", "GET clients/{client_id}", client_id="slow").of("offline"),
    change("Admin/ClientDisconnect", "DELETE clients/{client_id}", client_id="spare-live-<n>"),
    read("Clients/ClientSearch").scanning(COUNTS_MATCHES),
    read("Clients/ClientSearch", text="device-1", sort="queued").of("text").scanning(BY_TEXT),
    read("Clients/ClientSearch", tenant="tenant-0").of("tenant"),
    read("Clients/ClientHistory", client_id="live-1"),
    read("Clients/DeliveryExplain", client_id="live-1", topic="live/1/command"),
    read("Clients/DeliveryExplain", client_id="slow", topic="backlog").of("offline"),
    change("Admin/TraceTail", only={"client_id": "live-1"}).noting(ENDLESS),
    read("Shards/SessionList", "GET sessions", limit=PAGE),
    read("Shards/SessionList", "GET sessions", client_id="device-1").of("one ID"),
    read("Shards/SessionList", "GET queues", limit=PAGE, queued_min=1).of("with queues"),
    read("Shards/SessionList", "GET sessions", tenant="tenant-0").of("tenant"),
    read("Shards/SessionShow", "GET sessions/{name}", name="slow"),
    change("Shards/SessionDelete", "DELETE sessions/{name}", name="spare-session-<n>"),
    change("Shards/SessionDeleteAway", client_id="spare-away-<n>", away_seconds=1).after(away),
    read("Shards/SubscriptionList", limit=PAGE),
    read("Shards/SubscriptionList", topic="devices/1/command").of("match"),
    read("Shards/SubscriptionList", client_id="device-1").of("one ID"),
]

TOPICS = [
    read("Admin/TopicExplain", topic="devices/1/command"),
    read("Shards/RetainedList", "GET retained", limit=PAGE),
    read("Shards/RetainedList", "GET retained", topic="devices/1/#").of("filter"),
    read("Shards/RetainedGet", "GET retained/{name}", name="devices/1/state"),
    change("Shards/RetainedDelete", "DELETE retained/{name}", name="spare/one/<n>"),
    change("Shards/RetainedDeleteMatching", filter="spare/matching/<n>/#"),
    read("Shards/TopicTree"),
    read("Shards/TopicTree", prefix="devices", limit=PAGE).of("wide level"),
    change("Shards/TopicWatch", prefix="devices").noting(ENDLESS),
    read("Messages/TopicSearch", text="devices/1/#"),
    read("Messages/TopicSearch", text="s/1/st").of("text").scanning(BY_TEXT),
    change("Messages/TopicPublish", topic="devices/1/command", payload="Z28=", qos=1),
]

QUEUES = [
    read("Shards/SharedQueueList", "GET shared-queues", limit=PAGE),
    read("Shards/QueueShow", "GET queues/{client_id}/messages", client_id="slow", limit=PAGE),
    read("Shards/QueueShow", "GET queues/{client_id}/messages", client_id="slow", limit=PAGE,
         newest_first=True).of("newest"),
    read("Shards/QueueShow", "GET shared-queues/{group}/messages", group="$share/slow/backlog",
         limit=PAGE).of("group"),
    read("Shards/QueuePeek", "GET queues/{client_id}/messages/{number}",
         client_id="slow").after(last_queued),
    read("Shards/QueuePeek", "GET shared-queues/{group}/messages/{number}",
         group=JOBS).of("group").after(first_shared),
    change("Shards/QueuePurge", "DELETE queues/{name}/messages", name="spare-queue-<n>"),
    read("Queues/DeclaredQueueList", "GET declared-queues", limit=PAGE),
    read("Queues/DeclaredQueueShow", "GET declared-queues/{name}", name="queue-1"),
    change("Queues/DeclaredQueueRedrive", "POST declared-queues/{name}/redrive",
           name="queue-0").after(rejected_job),
    change("Queues/DeclaredQueuePurgeDead", "DELETE declared-queues/{name}/dead-letters",
           name="queue-0").after(rejected_job),
    change("Queues/DeclaredQueuePurge", "DELETE declared-queues/{name}/messages",
           name="queue-0").after(waiting_job),
    read("Queues/DelayedList", "GET delayed-messages", limit=PAGE),
    change("Queues/DelayedCancel", "DELETE delayed-messages/{id}").after(first_delayed),
    read("Queues/CommandList", "GET commands", limit=PAGE),
    change("Queues/CommandCancel", "DELETE commands/{id}").after(spare_command),
]

ACCESS = [
    read("Admin/UserList", "GET users", limit=PAGE),
    read("Admin/UserList", "GET users", text="member-0").of("text").scanning(BY_TEXT),
    read("Admin/UserShow", "GET users/{name}", name="user-1"),
    read("Admin/RemovedUserList", "GET removed-users", limit=PAGE),
    change("Admin/UserImport", lines=[{"text": f"imported-<n>:{HASH}"}]),
    read("Admin/AclList", "GET acls"), read("Admin/AclGet", "GET acls/{name}", name="list-1"),
    read("Admin/AclTest", words=["publish", "devices/1/state", "user=user-1"]),
    read("Admin/AclPut", "PUT acls/{name}", name="new", text=ACL, dry_run=True).of("impact"),
    read("Admin/AclPut", "PUT acls/{name}", name="new", text="rules: [{deny: all, topic: unused}]",
         dry_run=True).of("impact on all").scanning("a rule without a user concerns every client"),
    change("Admin/AclApply", put={"applied": ACL}),
    read("Nodes/BanList"), read("Nodes/BanPage", "GET bans/clients", limit=PAGE),
    read("Nodes/BanPage", "GET bans/users", limit=PAGE).of("users"),
    read("Nodes/BanPage", "GET bans/clients/{start}", start="banned-1").of("from a client"),
    read("Nodes/BanPage", "GET bans/users/{start}", start="banned-1").of("from a user"),
    read("Upkeep/TokenList"),
    read("Tenants/TenantList", "GET tenants", limit=PAGE),
    read("Tenants/TenantShow", "GET tenants/{name}", name="tenant-0"),
    change("Apply/ApplyBegin"),
    change("Apply/ApplyStage", users={"lines": [{"text": f"staged:{HASH}"}]}).after(begun),
    change("Apply/ApplySwitch").after(staged),
]

CONNECTORS = [
    read("Connectors/ConnectorList", "GET connectors"),
    read("Connectors/ConnectorShow", "GET connectors/{name}", name="paused"),
    read("Connectors/ConnectorTest", name="rule-0"),
    read("Connectors/ConnectorTry", name="rule-0", topic="rules/0", payload="Z28="),
    read("Connectors/ConnectorBrowse").after(gateway),
    change("Connectors/ConnectorSkip", name="paused").after(first_unconfirmed),
    read("Connectors/DeadLetterList", name="failing", limit=PAGE),
    read("Connectors/DeadLetterShow", name="failing"),
    change("Connectors/DeadLetterRedrive", name="failing").after(first_letter),
    change("Connectors/DeadLetterPurge", name="failing").after(first_letter),
    read("Histories/HistoryList"),
    read("Histories/HistoryRead", name="history", limit=PAGE),
    read("Histories/HistoryRead", name="history", range={"topic": "recorded/0"}).of("one topic"),
    change("Histories/HistoryReplay", name="history", to_client="reader", limit=10),
    change("Histories/HistoryPurge", name="short-history").after(short_history),
]

CHAINS = [[case] for case in NODES + CLIENTS + TOPICS + QUEUES + ACCESS + CONNECTORS] + [
    [change("Admin/UserPut", "PUT users/{name}", name="new-<n>", no_password=True, groups="new"),
     change("Admin/UserSetPassword", "PUT users/{name}/password", name="new-<n>",
            password="correct horse", hash_as="scram-sha-256"),
     change("Admin/UserRemove", "DELETE users/{name}", name="new-<n>"),
     change("Admin/UserForget", "DELETE removed-users/{name}", name="new-<n>")],
    [change("Admin/AclPut", "PUT acls/{name}", name="new", text=ACL),
     change("Admin/AclRemove", "DELETE acls/{name}", name="new")],
    [change("Nodes/ClientBan", "PUT bans/clients/{client_id}", client_id="new"),
     change("Nodes/ClientUnban", "DELETE bans/clients/{client_id}", client_id="new")],
    [change("Nodes/UserBan", "PUT bans/users/{user}", user="new"),
     change("Nodes/UserUnban", "DELETE bans/users/{user}", user="new")],
    [change("Upkeep/TokenIssue", name="new", role="read"),
     change("Upkeep/TokenRevoke", name="new")],
    [change("Upkeep/TraceStart", name="new", only={"client_id": "live-1"}, seconds=60),
     change("Upkeep/TraceStop", name="new")],
    [change("Tenants/TenantCreate", "POST tenants", name="new-<n>"),
     change("Tenants/TenantUpdate", "PUT tenants/{name}", name="new-<n>", quotas={"sessions": 9}),
     change("Tenants/TenantRemove", "DELETE tenants/{name}", name="new-<n>"),
     change("Tenants/TenantPurge", "POST tenants/{name}/purge", name="new-<n>").after(removed),
     change("Tenants/TenantForget", "DELETE tenants/{name}/tombstone", name="new-<n>")],
    [change("Queues/DeclaredQueueCreate", "POST declared-queues", name="new", filter="new"),
     change("Queues/DeclaredQueueUpdate", "PUT declared-queues/{name}", name="new",
            settings={"max_messages": 9}),
     change("Queues/DeclaredQueueDelete", "DELETE declared-queues/{name}", name="new")],
    [change("Connectors/ConnectorPut", "POST connectors",
            text=json.dumps({"connectors": {"new": rule("new")}})),
     change("Connectors/ConnectorPause", "POST connectors/{name}/pause", name="new"),
     change("Connectors/ConnectorResume", "POST connectors/{name}/resume", name="new"),
     change("Connectors/ConnectorRemove", "DELETE connectors/{name}", name="new")],
]
