"""What the pages in broker/console/web call when they are opened, and how often afterwards."""

from console_client import Call

QUEUED_TOPIC = "fleet/update"
SORT_KEYS = ("client_id", "user", "address", "node", "connected_at", "subscriptions", "queued",
             "dropped", "rate")
FRAME = Call("Overview/ClusterOverview", every=3)  # around every page
HISTORY = Call("Overview/ClusterHistory", every=5)
CLIENTS = Call("Clients/ClientSearch", {"limit": 50}, every=10)
TREE = Call("Shards/TopicTree", {"limit": 100, "payloads": True}, every=5)
WIDE_LEVEL = Call(TREE.method, {**TREE.request, "prefix": "devices/"}, TREE.every)
WATCH = Call("Shards/TopicWatch", {"may_sample": True})
# The overview, the clients and the topics together, although a tab shows only one of them.
POLLED = (FRAME, HISTORY, CLIENTS, TREE, WIDE_LEVEL)


def client_page(client_id: str) -> list[Call]:
    return [Call("Shards/SessionShow", {"name": client_id}),
            Call("Admin/ClientShow", {"client_id": client_id}),
            Call("Shards/QueueShow", {"client_id": client_id, "limit": 10}),
            Call("Clients/ClientHistory", {"client_id": client_id}), Call("Nodes/BanList")]


def pages() -> dict[str, list[Call]]:
    own = {
        "overview": [HISTORY],
        "clients": [CLIENTS],
        "one client": client_page("slow-0"),
        "one offline session": client_page("offline-0"),
        "why a client gets a topic": [Call("Clients/DeliveryExplain",
                                           {"client_id": "slow-0", "topic": QUEUED_TOPIC})],
        "bans": [Call("Nodes/BanList")],
        "topics": [TREE],
        "topics, the widest level": [WIDE_LEVEL, TREE],
        "one topic": [Call(TREE.method, {"prefix": "devices/0/state", "limit": 1}),
                      Call("Shards/RetainedGet", {"name": "devices/0/state"}),
                      Call("Admin/TopicExplain", {"topic": QUEUED_TOPIC})],
        "nodes": [Call("Admin/NodeList"), Call("Admin/GroupList"), Call("Nodes/ReplicaList")],
        "connectors": [Call("Connectors/ConnectorList")],
        "users": [Call("Admin/UserList"), Call("Upkeep/RoleShow"),
                  Call("Upkeep/OptionList", {"name": "auth.cluster_users"})],
        "ACL rules": [Call("Admin/AclList")],
        "audit log": [Call("Upkeep/AuditTail")],
    }
    return {f"page: {name}": [*calls, FRAME] for name, calls in own.items()}


def searches(retained: int) -> dict[str, list[Call]]:
    clients: dict[str, dict[str, object]] = {
        "common text": {"text": "127.0.0"}, "rare text": {"text": "SLOW-0"},
        "no match": {"text": "nobody"}, "online": {"state": "online"},
        "offline": {"state": "offline"},
        **{f"by {key}, descending": {"sort": key, "descending": True} for key in SORT_KEYS}}
    topics = {"common text": "STATE", "rare text": f"/{retained - 1}/", "no match": "nothing",
              "filter with a prefix": "devices/0/#", "filter with no match": "+/+/nothing"}
    return {**{f"clients: {name}": [Call(CLIENTS.method, {**CLIENTS.request, **request})]
               for name, request in clients.items()},
            **{f"topics: {name}": [Call("Messages/TopicSearch", {"text": text})]
               for name, text in topics.items()}}
