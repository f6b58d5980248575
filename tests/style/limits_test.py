#!/usr/bin/python3
"""Checks docs/sizing.md and docs/limits.md against the bounds and defaults in the sources, and
the console's lists of connector kinds against the server's."""

import ast
import math
import operator
import re
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
UNITS = {"": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30}
OPERATORS = {ast.LShift: operator.lshift, ast.Mult: operator.mul, ast.Div: operator.floordiv}
CONFIG = "broker/config/config.h"
META = "cluster/meta/meta_state.h"
RECORDS = "cluster/meta/meta_records.h"
API_CONNECTION = "broker/edge/publish/api_connection.cpp"
API_GATEWAY = "broker/edge/publish/gateway.cpp"
BIRTHS = "broker/frontend/sparkplug/birth_cache.cpp"
LOG = "proto/base/log.cpp"
SHARD = "cluster/shard/shard_state.h"


def read(path):
    return (ROOT / path).read_text(encoding="utf-8")


def find(path, pattern):
    found = re.search(pattern, read(path), re.DOTALL)
    if not found:
        raise LookupError(f"{path} has no {pattern}")
    return found[1]


def expression(path, pattern, **known):
    """The value of what `pattern` captures in a C++ file. `known` has the names that it uses."""
    def value(node):
        if isinstance(node, ast.BinOp):
            return OPERATORS[type(node.op)](value(node.left), value(node.right))
        return known[node.id] if isinstance(node, ast.Name) else node.value

    text = find(path, pattern)
    text = re.sub(r"\w+::|\w+\{|[}']|(?<=\d)[UL]+", "", text).replace("mib", "(1 << 20) * ")
    return value(ast.parse(text, mode="eval").body)


def constant(path, name, **known):
    """The first initializer of `name` in a C++ file."""
    return expression(path, rf"\b{name} =\s+([^;]+);", **known)


def expressions(path, *patterns):
    return [expression(path, pattern) for pattern in patterns]


def constants(path, *names):
    return [constant(path, name) for name in names]


def highest(option):
    return int(find("broker/config/option_list.cpp", rf"OPTION\({option}, \d+, (\d+),"))


def numbers(cell):
    return [float(digits.replace(",", "")) * UNITS[unit]
            for digits, unit in re.findall(r"(\d+(?:[,.]\d+)*) ?([KMG]iB)?", cell)]


def rows(page, column):
    """The rows of all tables that have this column, as dictionaries."""
    found = []
    for table in re.findall(r"(?:^\|.*\n)+", page, re.MULTILINE):
        head, _, *body = ([cell.strip() for cell in line.split("|")[1:-1]]
                          for line in table.splitlines())
        if column in head:
            found += [dict(zip(head, cells, strict=True)) for cells in body]
    if not found:
        raise LookupError(f"no table has the column {column}")
    return found


OUTBOX = [constant(CONFIG, "max_outbox_messages"), constant(SHARD, "outbox_bytes_max")]
MATCH_STEPS = constant("cluster/routes/directory_table.h", "kMatchStepsMax")
UNREAD = constants("cluster/runtime/cluster.h", "unread_bytes_max")
LIMITS = {
    "Shards": [highest("cluster.shards")],
    "Event loops of a node": [highest("node.loops")],
    "Founding nodes": constants("cluster/control/bootstrap_messages.h", "kFoundersMax"),
    "Nodes": constants(META, "kNodesMax"),
    "Users stored in the cluster": constants(RECORDS, "kUsersMax"),
    "Tenants, with their tombstones": constants("proto/mqtt/tenant_record.h", "kTenantsMax"),
    "Tenants that one session's `cross_tenant` rules name":
        constants("proto/mqtt/tenant_grant.h", "kTenantsMax"),
    "Clients whose rights a dry run lists, and the filters of each":
        [constant("broker/admin/rules_impact.cpp", "kEndedListedMax"),
         constant("broker/access/rights_change.cpp", "kChangesListedMax")],
    "Lines of `opens` in one answer":
        constants("broker/access/lifted_denies.cpp", "kLiftedLinesMax"),
    "Client IDs that the publish API waits to check":
        constants("broker/inspect/client_id_lookup.h", "kWaitingMax"),
    "A name, an address, a note or a user's record": constants(RECORDS, "kMetaTextMax"),
    "A user's groups in the web console or `user set-groups`":
        constants("broker/auth/user_form.cpp", "kFormGroupsMax", "kFormGroupBytesMax"),
    "ACL lists, and the size of each": constants(RECORDS, "kAclListsMax", "kAclListBytesMax"),
    "Admin changes pending on a node": constants("cluster/node/meta_asker.h", "kAsksMax"),
    "Admin requests pending for other nodes":
        constants("cluster/link/link.h", "question_bytes_max"),
    "Records that a salvage skips in one shard because they depend on damaged ones":
        constants("cluster/backup/damaged_state.cpp", "kLoadsMax"),
    "Connections of a listener": constants(CONFIG, "max_connections"),
    "Accepted sockets that wait for their turn": constants("broker/net/listener.h", "waiting_max"),
    "Bytes of a PROXY header": constants("broker/net/stages/proxy_protocol.h", "kHeaderBytesMax"),
    "MQTT-SN and QUIC errors sent to peers without a connection":
        constants("broker/edge/udp/udp_limits.h", "kAnswersPerAddress", "kAnswersPerLoop"),
    "Body of a publish API request": [
        *expressions(API_GATEWAY, r"max_packet_size} / \d+ \* (\d+)", r"max_packet_size} / (\d+)",
                     r"max_packet_size}[^+]+\+ ([^,]+),"),
        constant(API_GATEWAY, "kBodyBytesMax")],
    # Bytes a millisecond are KB a second.
    "Time to send a publish API request": [1, constant(API_CONNECTION, "kBodyBytesPerMs")],
    "Idle time after a publish API request":
        [expression(API_CONNECTION, r"kIdleTimeout\{([^}]+)\}") / 1000],
    "Sessions of a shard": constants(SHARD, "sessions_max"),
    "Wills that a shard has yet to publish": OUTBOX,
    "Unanswered commands of an event loop for one shard":
        constants("cluster/exchange/lane_client.h", "commands_max", "bytes_max"),
    "Client events that a shard has yet to publish":
        constants(SHARD, "events_pending_max", "events_bytes_max"),
    "A packet": constants(CONFIG, "max_packet_size"),
    "A queue": constants(CONFIG, "max_queued_messages", "max_queued_bytes"),
    "Retained messages": constants(CONFIG, "retained_max"),
    "Steps of one [match](architecture.md#cost-of-matching)":
        [MATCH_STEPS, math.log2(MATCH_STEPS) - 1],  # each level can double the steps
    "QoS 2 that a shard has yet to forward": OUTBOX,
    "Wills and client events beyond the limit of a queue that refuses": OUTBOX,
    "Backlog of a worker for one shard": [
        constant("cluster/worker/worker_nodes.cpp", "kWaitingMax",
                 kOpenMax=constant("cluster/stream/owner_gate.h", "kOpenMax")),
        constant("cluster/worker/worker_mode.h", "kWaitingBytesMax")],
    "Backlog of a shard for one node's clean sessions": [
        constant("cluster/exchange/fan_out_limits.h", "copies_max"),
        constant("cluster/worker/publish/copy_desk.cpp", "kCopyBytesMax")],
    "Messages in a durable queue, whatever the options say":
        constants("cluster/shard/shard_flow.cpp", "kQueueMessagesMax"),
    "Live messages held behind a durable session's retained ones":
        constants("cluster/shard/shard_replay.cpp", "kHeldMax"),
    "Names of the topics that are [suspended](access-control.md#suspended-subscriptions) for one "
    "session": constants("cluster/sessions/suspensions.h", "kBytesMax"),
    "Members that may not read a shared group's message":
        constants("cluster/sessions/denials.h", "kMembersMax"),
    "A worker's record of where unfinished QoS 1 and 2 went": [UNREAD[0] // 2],
    "QoS 0 that a thread has not read": UNREAD,
    "QoS 0 that waits behind a worker's retained writes": UNREAD,  # WorkerMode gives it to Owner
    "QoS 0 that waits for a shard's leader to be confirmed":
        constants("cluster/worker/publish/stream_desk.h", "kQos0BytesMax"),
    "QoS 0 for the offline sessions of a shard": constants(SHARD, "kept_qos0_bytes_max"),
    "Log lines that wait for a slow output":
        [expression(LOG, r"< left \+ ([^)]+)\)", kQueuedLines=constant(LOG, "kQueuedLines"))],
    "Log lines that wait for their topics": constants("broker/frontend/log_topics.h", "kBytesMax"),
    "Connectors": constants(META, "kConnectorsMax"),
    "Definitions of all connectors":
        constants("broker/connector/definition/definition.h", "kAllDefinitionsBytesMax"),
    "Definitions in one `connector put` or `test`; in the web console": [
        constant("broker/ctl/commands/connector.cpp", "kDefinitionsBytesMax"),
        constant("broker/console/http.h", "kBodyBytesMax")],
    "Points of a gateway": constants("broker/connector/gateway/keys.h", "kPointsMax"),
    "Partitions of a connector":
        constants("broker/connector/definition/definition.h", "kPartitionsMax"),
    "QoS 0 that a shard has yet to store for connectors": constants(SHARD, "promoted_bytes_max"),
    "QoS 0 that a bridge has yet to send; if retained": constants(
        "broker/connector/bridge/core/outbound.cpp", "kLiveBytesMax", "kLiveRetainedBytesMax"),
    "Retained topics of a two-way bridge that are watched for crossing changes; their values":
        constants("broker/connector/bridge/core/crossings.cpp", "kCrossingTopicsMax",
                  "kWinnerBytesMax"),
    "SCRAM iterations that PostgreSQL asks for":
        constants("broker/connector/postgres/scram_limit.h", "kIterationsMax"),
    "Timelines of a connector's queue or a history": constants("proto/base/timelines.h", "kMax"),
    "History subscriptions of a connection":
        constants("broker/frontend/history_replayer.h", "kPerClientMax"),
    "Sparkplug births kept for a connection, and for an event loop":
        constants("broker/frontend/sparkplug/birth_cache.h", "kConnectionBytesMax", "kBytesMax"),
    "Sparkplug names stored with one message":
        expressions(BIRTHS, r"(\d+) \+ \d+ \* payload.size", r"(\d+) \* payload.size",
                    r"\* payload.size\(\), ([^)]+)\)"),
    "A Sparkplug payload to decode; its JSON":
        constants("proto/sparkplug/decoding.h", "kPayloadBytesMax", "kDecodedBytesMax"),
    "Sparkplug metrics shown for one topic":
        constants("broker/admin/tree/values.h", "kValueMetricsMax", "kValueMetricBytesMax"),
}


def buffer_bytes(cores):
    """The most that a MemoryPlan adds up without passwords, with a worker for two cores."""
    write, cache, strangers = constants(CONFIG, "write_buffer", "block_cache",
                                        "max_unauthenticated_bytes")
    pool, reading = constants("broker/net/event_loop.h", "chunk_pool_bytes_max",
                              "read_buffer_bytes")
    unread = LIMITS["QoS 0 that a thread has not read"][0]
    return 6 * write + cache + strangers + cores * (1.5 * unread + pool + 2 * reading)


def demands(row, settings, terms):
    """Yields what a row of the sizing table needs with one node down: (name, need, bound)."""
    devices, rate, nodes, shards = (
        numbers(row[key])[0] for key in ("Devices", "Messages/s", "Nodes", "Shards"))
    cores, memory = numbers(row["Each node"])
    clients = devices + 2 * nodes
    connections = math.ceil(clients / (nodes - 1))

    def setting(column, default):
        return default if settings[column] == "default" else numbers(settings[column])[0]

    admitted = setting("`max_connections`", LIMITS["Connections of a listener"][0])
    yield "max_connections", connections, admitted
    chart = int(find("helm/quorate/values.yaml", r"mqtts: .*?maxConnections: (\d+)"))
    yield "maxConnections", connections, setting("`max_connections`", chart)
    most = find("broker/config/yaml_loader.cpp", r"&out.max_connections, ([\d']+)")
    yield "highest max_connections", admitted, int(most.replace("'", ""))
    files = int(find("deploy/debian/quorate.service", r"LimitNOFILE=(\d+)"))
    yield "open files", admitted + constant(CONFIG, "fd_reserve"), setting("Open files", files)
    yield "retained", devices, setting("`mqtt.retained_max`", LIMITS["Retained messages"][0])
    yield "sessions", clients, constant(CONFIG, "max_sessions") or math.inf
    yield "shards", shards, setting("`cluster.shards`", constant(CONFIG, "shards"))
    yield "groups", shards + 2, constant(META, "kGroupsMax")
    yield "links", nodes, constant("cluster/link/link.h", "members_max")
    yield "neighbours", nodes, constant("cluster/link/wire/handshake.cpp", "kNeighboursMax")
    for name, need in {
        "Shards": shards,
        "Nodes": nodes,
        "Founding nodes": numbers(settings["Founding nodes"])[0],
        "Event loops of a node": cores,
        "Sessions of a shard": clients / shards,
        "Wills that a shard has yet to publish": connections / shards,
        "Client events that a shard has yet to publish": 2 * connections / shards,
        "Members that may not read a shared group's message": 2 * nodes,
        "Admin requests pending for other nodes": nodes * UNITS["KiB"] * int(
            find("cluster/link/link.cpp", r"cost = bytes.size\(\) \+ \((\d+)U << 10U")),
        # A second of the load, all for one destination that does not answer.
        "Backlog of a worker for one shard": rate / (nodes - 1),
        "Backlog of a shard for one node's clean sessions": rate / shards,
    }.items():
        yield name, need, LIMITS[name][0]
    used = (terms["base"] + connections * terms["connection"]
            + constant(CONFIG, "replication_factor") * devices / nodes * terms["replica"])
    yield "stated memory", abs(used / numbers(row["Memory used per node"])[0] - 1), 0.1
    yield "stated rate", abs(devices / 60 / rate - 1), 0.05
    # The default high water is 75 % of the memory, and publishers pause at 70 % of that.
    yield "memory", used, 0.7 * 0.75 * memory
    yield "buffers", buffer_bytes(cores), 0.75 * memory
    yield "cores", numbers(row["Cores used per node"])[0], cores / 2


def exceeded(page):
    settings = {row["Devices"]: row for row in rows(page, "Open files")}
    terms = {row["Term"]: numbers(row["Value"])[0] for row in rows(page, "Term")}
    return [f"{row['Devices']} devices, {name}: {need} is above {bound}"
            for row in rows(page, "Each node")
            for name, need, bound in demands(row, settings[row["Devices"]], terms) if need > bound]


class Sizing(unittest.TestCase):
    def test_every_row_fits_the_bounds_and_its_settings(self):
        self.assertEqual(exceeded(read("docs/sizing.md")), [])

    def test_a_row_that_does_not_fit_is_noticed(self):
        for old, new, name in (("| 600,000 |", "| default |", "max_connections"),
                               ("| 12,000,000 |", "| default |", "retained"),
                               ("96 GiB | 512 |", "96 GiB | 1,024 |", "Shards"),
                               ("8 cores, 48 GiB", "8 cores, 16 GiB", "memory")):
            with self.subTest(name):
                found = exceeded(read("docs/sizing.md").replace(old, new))
                self.assertIn(f", {name}:", "\n".join(found))


class Limits(unittest.TestCase):
    maxDiff = None
    listed = rows(read("docs/limits.md"), "Limit")

    def test_values_are_those_of_the_code(self):
        self.assertEqual({row["Limit"]: numbers(row["Value"]) for row in self.listed}, LIMITS)

    def test_events_and_errors_are_those_of_the_code(self):
        code = "".join(read(path) for folder in ("broker", "cluster", "proto")
                       for path in (ROOT / folder).rglob("*") if path.suffix in (".h", ".cpp"))
        cells = " ".join(row["Log or error"] for row in self.listed)
        texts = [f'"{event}"' for event in re.findall("`(.+?)`", cells)]
        texts += re.findall('"(.+?)"', cells)
        self.assertEqual([text for text in texts if text not in code], [])

    def test_the_error_of_the_metadata_states_its_bounds(self):
        text = find("cluster/meta/meta_command.cpp", r"metadata is exceeded(.*?);")
        self.assertEqual(numbers(text), constants(META, "kNodesMax") + constants(
            RECORDS, "kUsersMax", "kOtherNamesMax", "kAclListsMax", "kAclListBytesMax",
            "kMetaTextMax"))


class ConnectorKinds(unittest.TestCase):
    def test_the_console_knows_every_kind_and_those_that_can_be_browsed(self):
        kinds = dict(re.findall(r'Kind\{"(\w+)"(.*?)\}', read("broker/connector/kinds/kinds.cpp"),
                                re.DOTALL))
        page = "broker/console/web/pages/connector_parts.js"
        self.assertCountEqual(re.findall(r'\["(\w+)"', find(page, r"const KINDS = (.*?);")), kinds)
        self.assertCountEqual(re.findall(r"\w+", find(page, r"BROWSED_KINDS = (.*?);")),
                              [key for key, row in kinds.items() if "BrowsableGateway" in row])


if __name__ == "__main__":
    unittest.main()
