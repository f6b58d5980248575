"""The tenants of the stored fixtures from feature level 17 on. Each part has two, whose clients use
the same client IDs and topics.

The fixtures of earlier releases hold these values, so add to them and do not change them.
"""

from typing import Any

from lib import fixture_state as state
from lib.broker import Broker
from lib.client import Client
from lib.fixture_case import END, receive_until
from lib.fixture_gateways import GatewayChecks
from lib.fixture_state import PARTS, PartWriter, ask
from lib.login_fleet import fast_line
from lib.nodes import CTL
from lib.wait import wait_until

PREFIXES = {"acme": "tenants/{}/", "bolt": "customers/{}/"}
QUOTAS = {"connections": 50, "sessions": 60, "retained": 70, "retained_bytes": 80_000,
          "queued_bytes": 9_000_000, "publish_rate": 1000}
MESSAGES = 4


def tenants(part: str) -> dict[str, str]:
    """The prefix of each tenant, by name. A tenant has one user, of its own name."""
    return {f"{part}-{name}": prefix.format(f"{part}-{name}") for name, prefix in PREFIXES.items()}


def queued(tenant: str) -> list[tuple[str, bytes, int]]:
    return [(f"orders/{n}", f"{tenant} order {n}".encode(), 1 + n % 2) for n in range(MESSAGES)]


def login(node: Broker, user: str, client_id: str, durable: bool = True, **options: Any) -> Client:
    """Connects with exactly this client ID, which `fixture_state.login` would prefix."""
    client = node.client()
    answer = client.connect(client_id, keep_alive=3600, username=user, clean=not durable,
                            password=state.password(user).encode(), **options,
                            props={"session_expiry": state.SESSION_EXPIRY if durable else 0})
    if answer.code:
        client.close()
        raise AssertionError(f"{client_id} of {user} was refused: {answer}")
    return client


def put_user(ctl: str, nodes: list[Broker], user: str, *flags: str) -> None:
    """Every node knows the user when this returns."""
    ask(ctl, nodes[0], "user", "put", *flags, given=fast_line(user, state.password(user)))
    wait_until(lambda: all(ask(ctl, node, "user", "list", "--search", user)["users"]
                           for node in nodes), f"all nodes know the user {user}")


def write(writer: PartWriter) -> None:
    marks = ask(writer.ctl, writer.nodes[0], "cluster", "status")["feature_level"] >= 18
    for tenant, prefix in tenants(writer.part).items():
        flags = [f"--{'' if name == 'publish_rate' else 'max-'}{name.replace('_', '-')}={value}"
                 for name, value in QUOTAS.items()] + ["--open"] * marks
        ask(writer.ctl, writer.nodes[0], "tenant", "create", tenant, "--prefix", prefix, *flags)
        put_user(writer.ctl, writer.nodes, tenant, "--tenant", tenant)
        write_clients(writer, tenant)


def write_clients(writer: PartWriter, tenant: str) -> None:
    """`pump` is offline with a queue and a will that waits. `valve` stays connected."""
    def will(name: str, **props: int) -> dict[str, Any]:
        return {"topic": f"will/{name}", "payload": tenant, "qos": 1, "props": props}
    first, last = writer.nodes[0], writer.nodes[-1]
    watcher = login(first, tenant, "watcher")
    watcher.subscribe("will/+", qos=1)
    watcher.disconnect()
    pump = login(last, tenant, "pump", will=will("pump", will_delay=state.WILL_DELAY))
    pump.subscribe("orders/#", qos=2)
    pump.abort()
    wait_until(lambda: not any(
        ask(writer.ctl, first, "session", "show", name, "--tenant", tenant)["node"]
        for name in ("watcher", "pump")), "both sessions are offline")
    valve = login(last, tenant, "valve", will=will("valve"))
    writer.clients.append(valve)
    for topic, payload, qos in queued(tenant):
        valve.publish(topic, payload, qos, props=state.PROPERTIES)
    valve.publish("status", tenant, 1, True, state.PROPERTIES)


class TenantChecks:
    """Mix it into a FixtureCase of level 17 or later, before GatewayChecks."""

    more_retained = (*GatewayChecks.more_retained,
                     *(f"{prefix}status" for part in PARTS for prefix in tenants(part).values()))
    tenant_names = tuple(tenant for part in PARTS for tenant in tenants(part))

    @classmethod
    def setUpClass(cls: Any) -> None:
        super().setUpClass()  # type: ignore[misc]
        wait_until(lambda: not ask(CTL, cls.nodes[0], "retained", "list", "--topic",
                                   "$tenant/#")["retained"],
                   "the online values of the tenants' stored connections are deleted")

    def connect_to(self: Any, tenant: str, client_id: str, durable: bool = True) -> Client:
        self.connections += 1
        client = login(self.nodes[self.connections % len(self.nodes)], tenant, client_id, durable)
        self.addCleanup(client.close)
        self.assertEqual(client.connack.session_present, durable, f"{client_id} of {tenant}")
        return client

    def test_tenants_have_their_prefixes_quotas_and_retained_messages(self: Any) -> None:
        listed = {each["name"]: each for each in self.ask("tenant", "list")["tenants"]}
        for part in PARTS:
            for tenant, prefix in tenants(part).items():
                self.assertEqual(listed[tenant]["prefix"], prefix)
                self.assertEqual({name: int(listed[tenant]["quotas"][name]) for name in QUOTAS},
                                 QUOTAS)
                reader = self.connect_to(tenant, "reader", durable=False)
                reader.subscribe("#", qos=1)
                found = reader.message()
                self.assertEqual((found.topic, found.payload.decode(), found.retain),
                                 ("status", tenant, True))
                self.assert_properties(found)

    def test_tenants_have_their_own_queues_and_wills_under_the_same_names(self: Any) -> None:
        for tenant in self.tenant_names:
            watcher = self.connect_to(tenant, "watcher")
            will = watcher.message()
            self.assertEqual((will.topic, will.payload.decode()), ("will/valve", tenant))
            self.assertTrue(self.ask("session", "show", "pump", "--tenant", tenant)["will"])
            if tenant.endswith("acme"):
                pump = self.connect_to(tenant, "pump")
                watcher.publish("orders/end", END, 2)
                self.assertEqual([(each.topic, each.payload, each.qos)
                                  for each in receive_until(pump, END)], queued(tenant))
                pump.disconnect()
            else:
                # Resuming the session would cancel its will, so this queue is only counted.
                self.assertEqual(self.ask("session", "show", "pump", "--tenant", tenant)["queued"],
                                 MESSAGES)
                self.ask("session", "delete", "pump", "--tenant", tenant, "--yes")
                will = watcher.message()
                self.assertEqual((will.topic, will.payload.decode()), ("will/pump", tenant))
            watcher.publish("will/end", END, 1)
            self.assertEqual(receive_until(watcher, END), [])
