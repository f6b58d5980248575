"""Draws what a seed does. The seed fixes the plan, but not the timing of a run."""

import dataclasses
import random

from lib.tenants import USERS
from lib.workload.specs import (DEFAULT_WINDOW, FIRMWARE_BYTES, Reader, Source, Subscription,
                                shared, single)

FLOOD = 110_000  # more than a shard's outbox holds
JOBS = 8000  # the backlog of a back end
MIB = 1 << 20
MEMORY_LIMIT = 1024 * MIB  # of the chart's default pod
SQL_INPUT_BYTES = 256 << 10
HOARDED_BYTES = 100_000  # of each message for a session that is away
EDITED = {"edited-rule": "rule", "edited-history": "history", "edited-sink": "connector"}
SERVERS = ("postgres", "kafka")
TENANTS = ("acme", "bolt")
TIGHT_TENANT = "tight"
REUSED_IDS = 40  # so few that new messages meet the packet identifiers in a backup

# Each table has the weights of its choices.
RECEIVERS = {"clean": 2, "durable": 3, "shared-clean": 4, "shared-durable": 2, "shared-mixed": 4,
             "connector": 1, "sleeper": 1}
HABITS = {"fast": 2, "slow": 8, "hung": 2, "skipping": 2, "away": 2, "leaving": 1, "returning": 1}
WINDOWS = {1: 1, 2: 1, 10: 3, 20: 5, 100: 3, 300: 1, DEFAULT_WINDOW: 2}
SOURCE_WINDOWS = {1: 1, 20: 2, 300: 2, DEFAULT_WINDOW: 4}
VOLUMES = {0: 6, 256 * MIB: 2, 400 * MIB: 1}  # 0: the file system of the temporary folder
QOS = {0: 1, 1: 6, 2: 6}
THREADS = (1, 2, 3, 8, 32)
OPTIONS = {"cluster.shards": (1, 2, 7, 64, 256, 512), "cluster.topic_hash_levels": (0, 1, 2),
           "node.loops": THREADS, "node.workers": THREADS,
           "shared.strategy": ("round_robin", "random", "hash_clientid", "hash_topic", "sticky")}
STANDALONE_EVENTS = {"kill": 4, "restart": 2, "reload": 1, "pause": 1}
CLUSTER_EVENTS = {"drain": 3, "transfer": 2, "restart": 3, "reload": 1, "resize": 1, "kill": 4,
                  "pause": 1, "freeze": 1, "partition": 2}


@dataclasses.dataclass(frozen=True)
class Event:
    kind: str
    nodes: tuple[int, ...]  # one after the other


@dataclasses.dataclass(frozen=True)
class Plan:
    seed: int
    nodes: int
    bystanders: int
    subscriptions: tuple[Subscription, ...]
    sources: tuple[Source, ...]
    events: tuple[Event, ...]
    volume: int = 0  # bytes of each node's file system; 0 for no limit
    memory: int = 0  # bytes of each node's memory cgroup; 0 for none
    presence: bool = False  # client events are on
    operator: Reader | None = None  # of a gateway; None for no gateway
    churn: bool = False
    options: dict[str, int | str] = dataclasses.field(default_factory=dict)  # of every node
    tenants: tuple[str, ...] = ()
    foreman: Reader | None = None  # of a declared queue, commands and delayed messages
    clerk: Reader | None = None  # who keeps small queues full

    def __str__(self):
        lines = [f"seed {self.seed}: {self.nodes} nodes, {self.bystanders} bystanders, "
                 f"volume {self.volume // MIB} MiB, memory {self.memory // MIB} MiB, "
                 f"client events {'on' if self.presence else 'off'}, "
                 f"{'a' if self.operator else 'no'} gateway, churn {'on' if self.churn else 'off'}",
                 f"options: {self.options or 'the defaults'}"]
        lines += [f"{each}" for each in (self.foreman, self.clerk) if each]
        for each in self.subscriptions:
            lines += [f"{each.name}: {each.kind}", *(f"  {reader}" for reader in each.readers)]
        return "\n  ".join([*lines, *map(str, self.sources), *map(str, self.events)])


class Dice(random.Random):
    def weighted(self, table, without=()):
        choices = [each for each in table if each not in without]
        return self.choices(choices, [table[each] for each in choices])[0]

    def chance(self, probability):
        return self.random() < probability


def draw_reader(dice, name, kind, durable, qos, homes, flood):
    habit, version = dice.weighted(HABITS), dice.choice((4, 5, 5))
    window = dice.weighted(WINDOWS) if version == 5 and not flood else DEFAULT_WINDOW
    if kind == "connector":
        habit, qos = dice.choice(("fast", "slow", "hung")), 1
    elif kind == "sleeper":
        habit, window = dice.choice(("slow", "away")), 1
    elif kind == "shared-mixed" and durable and dice.chance(0.4):
        habit = "away"
    return Reader(name, durable, habit, qos, version, window, dice.choice(homes),
                  dice.choice((0.05, 0.3, 1.0)))


def draw_subscription(dice, name, flow, homes, flood):
    kind = dice.weighted(RECEIVERS, ("sleeper", "connector") if flood else ())
    durable = [not kind.endswith("clean")]
    if kind == "shared-mixed":
        durable += [False] * dice.randint(1, 2)
    elif kind.startswith("shared"):
        durable *= dice.randint(1, 3)
    qos = dice.weighted(QOS)
    uneven = qos > 0 and dice.chance(0.2)
    readers = [draw_reader(dice, f"{name}r{number}", kind, each,
                           dice.randint(1, 2) if uneven else qos, homes, flood)
               for number, each in enumerate(durable)]
    if dice.chance(0.5):
        # The workers of a back end are often alike.
        readers = [dataclasses.replace(readers[-1], name=each.name, node=each.node)
                   if each.durable == durable[-1] else each for each in readers]
    return Subscription(name, flow, kind, tuple(readers))


def draw_source(dice, name, flow, nodes, burst):
    version = dice.choice((4, 5, 5))
    source = Source(
        name, flow, durable=dice.chance(0.7), qos=dice.weighted(QOS), version=version,
        window=dice.weighted(SOURCE_WINDOWS), node=dice.randint(1, nodes),
        topics=dice.choice((1, 12, 12)), burst=burst, retained=2 * dice.chance(0.4),
        expiry=dice.choice((0, 0, 1, 3, 3600)) if version == 5 else 0,
        large=dice.choice((0, 0, 0, 0, 70_000, 1_000_000)), will=dice.chance(0.5))
    if burst >= JOBS:
        return dataclasses.replace(source, qos=1, window=DEFAULT_WINDOW, surge=100, retained=0,
                                   expiry=0)
    burst = min(burst, 30 * source.window)
    if source.retained and source.qos == 2 and nodes > 1:
        burst = min(burst, 300)  # these wait for commits one by one
    return dataclasses.replace(source, burst=burst, surge=min(400, burst // 3))


def draw_flow(dice, flow, nodes, homes, flood):
    """(subscriptions, sources) of one tree of topics."""
    subscriptions = [draw_subscription(dice, f"{flow}s{number}", flow, homes, flood)
                     for number in range(1 if flood else dice.randint(1, 2))]
    # A window costs a round trip, so the narrowest one decides how long the backlog takes.
    narrowest = min(reader.window for each in subscriptions for reader in each.readers)
    burst = FLOOD if flood else min(dice.choice((600, 1500, 3000)), 150 * narrowest)
    if flood and subscriptions[0].kind == "shared-clean":
        burst //= 3  # a group in memory paces its publishers above 50,000
    count = 1 if flood else dice.randint(1, 2)
    return subscriptions, [draw_source(dice, f"{flow}p{number}", flow, nodes, burst // count)
                           for number in range(count)]


def draw_back_end(dice, flow, nodes, homes):
    """Groups of equal workers that acknowledge all the time and still fall far behind."""
    durable = dice.chance(0.25)
    worker = Reader("", durable, "slow", dice.randint(1, 2), 5,
                    dice.choice((20, 100, DEFAULT_WINDOW)), job_seconds=0.01)
    groups = [Subscription(name, flow, "shared-durable" if durable else "shared-clean", tuple(
        dataclasses.replace(worker, name=f"{name}r{number}", node=dice.choice(homes))
        for number in range(2))) for name in (f"{flow}s{number}" for number in range(3))]
    return groups, [draw_source(dice, f"{flow}p0", flow, nodes, JOBS)]


def draw_spread_group(dice, nodes, homes):
    """A group that is busy enough to spread, with members of any habit."""
    kind = dice.choice(("shared-durable", "shared-clean", "shared-mixed"))
    qos, readers = dice.randint(1, 2), []
    for number in range(dice.randint(3, 5)):
        durable = kind == "shared-durable" or (kind == "shared-mixed" and number % 2 == 0)
        reader = draw_reader(dice, f"spreadr{number}", kind, durable, qos, homes, flood=False)
        # A group of clean members needs one that stays, and a narrow window would take minutes.
        habit = "slow" if number == 1 and not durable else reader.habit
        readers.append(dataclasses.replace(reader, habit=habit, window=max(reader.window, 10)))
    busy = dataclasses.replace(draw_source(dice, "spreadp0", "spread", nodes, JOBS), burst=1500,
                               surge=400, spreads=True)
    return [Subscription("spread", "spread", kind, tuple(readers))], [
        busy, draw_source(dice, "spreadp1", "spread", nodes, 600)]


def draw_events(dice, nodes, victims):
    table = STANDALONE_EVENTS if nodes == 1 else CLUSTER_EVENTS
    kinds = [dice.weighted(table) for _ in range(dice.randint(1, 2))]
    if "partition" in kinds:
        # Its relay knows only the first nodes, and would take bytes for one that stands still.
        kinds = [each for each in kinds if each not in ("resize", "pause", "freeze")]
    # No event may name a node that has been removed.
    kinds = [each for each in kinds if each != "resize"] + ["resize"] * ("resize" in kinds)
    return tuple(Event(kind, tuple(dice.sample(
        victims, min(3, len(victims)) if kind in ("drain", "restart", "reload") else 1)))
        for kind in kinds)


def draw_hoard(dice, nodes, homes, volume):
    """A session that is away is sent more than the volume holds."""
    reader = Reader("hoarder", durable=True, habit="away", qos=1, node=dice.choice(homes))
    return Subscription("hoard", "hoard", "hoard", (reader,)), Source(
        "hoardp0", "hoard", durable=True, qos=1, version=5, window=dice.choice((1, 20)),
        node=dice.randint(1, nodes), topics=1, burst=volume // HOARDED_BYTES, surge=200,
        size=HOARDED_BYTES)


def draw_broadcast(dice, nodes, homes):
    """One large message for a fleet that reads slowly, before the events or during the first."""
    reader = Reader("fleet", durable=True, habit="slow", qos=1, node=dice.choice(homes),
                    job_seconds=0.02)
    return Subscription("fleet", "firmware", "fleet", (reader,)), Source(
        "firmwarep0", "firmware", durable=True, qos=1, version=5, window=20,
        node=dice.randint(1, nodes), topics=1, burst=dice.choice((1, 2)), surge=2,
        large=FIRMWARE_BYTES)


def with_limits(plan, dice, homes, victims):
    """Gives the nodes small volumes or a memory limit, and a flow that presses against each."""
    volume = dice.weighted(VOLUMES)
    memory = MEMORY_LIMIT * dice.chance(1 / 3)
    flows = [draw_hoard(dice, plan.nodes, homes, volume)] if volume else []
    # Stored once in each shard, the message would exceed the queue budget of a small volume.
    flows += [draw_broadcast(dice, plan.nodes, homes)] if memory and not volume else []
    fills = (Event("fill", (dice.choice(victims),)),) if volume and dice.chance(0.5) else ()
    events = sorted(plan.events + fills, key=lambda each: each.kind == "resize")
    return dataclasses.replace(
        plan, volume=volume, memory=memory, events=tuple(events),
        subscriptions=plan.subscriptions + tuple(each for each, _ in flows),
        sources=plan.sources + tuple(each for _, each in flows))


def with_rule_and_history(plan, dice, homes):
    """Each takes a flow that has other readers too. The first flow may be a flood."""
    flows = sorted({each.flow for each in plan.sources if each.flow in ("f1", "f2", "f3")})
    added = []
    # The hoard pays for a small volume. When another file fills it, a history does too.
    filled = any(each.kind == "fill" for each in plan.events)
    for kind in ("rule",) if filled else ("rule", "history"):
        flow = dice.choice(flows)
        reader = Reader(f"{kind}r0", True, dice.weighted(HABITS), 2 if kind == "rule" else 1, 5,
                        dice.choice((100, DEFAULT_WINDOW)), dice.choice(homes), 0.05)
        small = all(each.large < SQL_INPUT_BYTES for each in plan.sources if each.flow == flow)
        if dice.chance(0.5):
            added.append(Subscription(kind, flow, kind, (reader,), sql=kind == "rule" and small))
    return dataclasses.replace(plan, subscriptions=plan.subscriptions + tuple(added))


def with_dead_letters_and_copies(plan, dice, homes):
    """Both take a flow that has other readers too."""
    flow = dice.choice(sorted({each.flow for each in plan.sources} & {"f1", "f2", "f3"}))
    added = [Subscription(kind, flow, kind, (Reader(
        f"{kind}r0", True, dice.weighted(HABITS), qos, 5, dice.choice((100, DEFAULT_WINDOW)),
        dice.choice(homes), 0.05),), sql=dice.chance(0.5))
        for kind, qos in (("dead-letters", 1), ("copies", dice.randint(1, 2)))]
    return dataclasses.replace(with_flow(plan, added, ()),
                               options=plan.options | {"mqtt.copy_per_identifier": "true"})


def with_flow(plan, subscriptions, sources):
    return dataclasses.replace(plan, subscriptions=(*plan.subscriptions, *subscriptions),
                               sources=(*plan.sources, *sources))


def with_event(plan, dice, kind):
    """Anywhere before a resize."""
    at = dice.randint(0, sum(each.kind != "resize" for each in plan.events))
    event = Event(kind, (dice.randint(1, plan.nodes),))
    return dataclasses.replace(plan, events=(*plan.events[:at], event, *plan.events[at:]))


def with_edits(plan, dice, homes):
    """A flow that is dense enough to show a hole of milliseconds."""
    connectors = [Subscription(name, "edited", kind, (Reader(
        name, True, qos=2 if kind == "rule" else 1, node=dice.choice(homes)),))
        for name, kind in EDITED.items()]
    return with_flow(with_event(plan, dice, "edit"), connectors, [Source(
        "editedp0", "edited", qos=dice.randint(1, 2), node=dice.randint(1, plan.nodes), rate=500)])


def with_servers(plan, dice, homes):
    sinks = [Subscription(kind, "stored", kind, (Reader(kind, True, node=dice.choice(homes)),))
             for kind in SERVERS]
    return with_flow(with_event(plan, dice, "servers"), sinks, [Source(
        "storedp0", "stored", qos=dice.randint(1, 2), window=20, node=dice.randint(1, plan.nodes),
        topics=4, rate=100, burst=1000, surge=200)])


def with_rights(plan, dice, homes):
    """Each subset of the members has a topic that only it may read. Nobody may read rights/0."""
    count, qos, durables = dice.randint(2, 3), dice.randint(1, 2), dice.choice((0, 1, 3, 3))
    members = [Reader(
        f"rightsr{number}", number < durables,
        dice.choice(("fast", "fast", "slow", "slow", "returning", "leaving")), qos, 5,
        dice.choice((10, 100, DEFAULT_WINDOW)), dice.choice(homes), 0.005,
        denied=tuple(f"rights/{each}" for each in range(1 << count) if not each >> number & 1))
        for number in range(count)]
    return with_flow(plan, [shared("rights", "rights", members)], [
        Source(f"rightsp{each}", "rights", qos=each, window=dice.choice((20, 300)),
               node=dice.randint(1, plan.nodes), topics=1 << count, burst=200, surge=100)
        for each in (1, 2)])


def with_restore(plan, dice, homes):
    """The rules of churn, client events and the gateway know of no return to an earlier state."""
    plan = dataclasses.replace(plan, churn=False, presence=False, operator=None)
    reader = single("restored", "restored", node=dice.choice(homes))
    return with_flow(with_event(plan, dice, "restore"), [reader], [
        Source(f"restoredp{each}", "restored", qos=2, version=dice.choice((4, 5)), window=10,
               node=dice.randint(1, plan.nodes), first_topic=each, rate=50, surge=400,
               packet_ids=REUSED_IDS) for each in range(3)])


def with_tenants(plan, dice, homes):
    """One flow of MQTT clients runs in each tenant and outside, with the same topics, client IDs
    and groups. Two readers subscribe to the tenants' prefixes, one with a grant for the first."""
    def flow_in(scope):
        subscriptions, sources = draw_flow(Dice(shape), scope + "same", plan.nodes, homes, False)
        return subscriptions, [dataclasses.replace(each, burst=min(each.burst, 400))
                               for each in sources]
    shape = dice.random()
    while not all(each.direct for each in flow_in("")[0]):
        shape = dice.random()
    for scope in ("", *(f"{each}~" for each in TENANTS)):
        plan = with_flow(plan, *flow_in(scope))
    outsider = single("outsider", "tenants", durable=dice.chance(0.5), node=dice.choice(homes))
    back_end = Subscription("back-end", f"{TENANTS[0]}~same", "back-end",
                            (Reader("back-end", durable=True, node=dice.choice(homes)),))
    return dataclasses.replace(with_flow(plan, [outsider, back_end], ()), tenants=TENANTS,
                               options=plan.options | USERS)


def with_overflow(plan, dice):
    """Beside other tenants, the small queues belong to one that has a quota too."""
    scope = f"{TIGHT_TENANT}~" * bool(plan.tenants)
    return dataclasses.replace(
        plan, clerk=Reader(f"{scope}clerk", durable=True, node=dice.randint(1, plan.nodes)),
        options=plan.options | {"mqtt.delayed_publish": "true"})


def draw_options(plan, dice):
    options = {name: dice.choice(values) for name, values in OPTIONS.items()}
    # With fewer than three replicas, a shard stops with one of its nodes.
    gentle = all(each.kind in ("transfer", "reload", "pause") for each in plan.events)
    if plan.nodes > 1:
        options["cluster.replication_factor"] = dice.choice(range(1 if gentle else 3,
                                                                  plan.nodes + 1, 2))
    if any(each.spreads for each in plan.sources):
        # Its members need shards of their own, and other strategies do not spread a backlog.
        options["cluster.shards"] = max(options["cluster.shards"], 64)
        options["shared.strategy"] = dice.choice(("round_robin", "random"))
    return options


def draw(seed, nodes=None):
    """Each part has dice of its own, so that a new choice in one leaves the others as they are."""
    nodes = nodes or (1, 3, 5)[seed % 3]
    dice = Dice(f"{seed} shape")
    homes = victims = list(range(1, nodes + 1))
    if dice.chance(0.5) and nodes > 1:
        # Clean sessions are owed the most on a node that no event touches.
        homes = [dice.choice(homes)]
        victims = [each for each in victims if each not in homes]
    flood = dice.chance(0.2 if nodes == 1 else 0.02)
    subscriptions = [Subscription("watcher", "bystanders", "durable",
                                  (Reader("watcher", durable=True, node=homes[0]),))]
    sources = []
    flows = [draw_flow(Dice(f"{seed} flow {number}"), f"f{number}", nodes, homes,
                       flood and number == 0) for number in range(dice.randint(3, 4))]
    if dice.chance(0.2) and not flood:
        flows[1:] = [draw_back_end(Dice(f"{seed} back end"), "f1", nodes, homes)]
    if nodes > 1 and (spread_dice := Dice(f"{seed} spreading")).chance(0.5):
        flows.append(draw_spread_group(spread_dice, nodes, homes))
    for drawn in flows:
        subscriptions += drawn[0]
        sources += drawn[1]
    # A flood fills one shard of 64, in which some bystander has to be.
    plan = Plan(seed, nodes, 250 if flood else 30, tuple(subscriptions), tuple(sources),
                draw_events(Dice(f"{seed} events"), nodes, victims),
                presence=Dice(f"{seed} presence").chance(2 / 3))
    if (gateway_dice := Dice(f"{seed} gateway")).chance(0.5):
        plan = dataclasses.replace(plan, operator=Reader(
            "operator", durable=True, node=gateway_dice.randint(1, nodes)))
    plan = with_limits(plan, Dice(f"{seed} limits"), homes, victims)
    # A full disk refuses its sessions, and a fleet or a flood would starve its threads.
    if not (plan.volume or plan.memory or flood):
        plan = dataclasses.replace(plan, churn=Dice(f"{seed} churn").chance(2 / 3))
        if (options_dice := Dice(f"{seed} options")).chance(2 / 3):
            plan = dataclasses.replace(plan, options=draw_options(plan, options_dice))
        for part, add in (("edit", with_edits), ("rights", with_rights), ("restore", with_restore),
                          ("servers", with_servers)):
            if (part_dice := Dice(f"{seed} {part}")).chance(1 / 3):
                plan = add(plan, part_dice, homes)
    if not (plan.volume or flood) and (neighbour_dice := Dice(f"{seed} neighbours")).chance(1 / 3):
        plan = with_event(plan, neighbour_dice, "neighbours")
    replicas = min(nodes, int(plan.options.get("cluster.replication_factor", 3)))
    if replicas >= 3 and (damage_dice := Dice(f"{seed} damage")).chance(1 / 3):
        plan = with_event(plan, damage_dice, "damage")
    if (unreadable_dice := Dice(f"{seed} unreadable")).chance(1 / 4):
        plan = with_event(plan, unreadable_dice, "unreadable")
    # A rebalance may disconnect the clients of any node, also of one that is to stay untouched.
    if len(homes) > 1 and (rebalance_dice := Dice(f"{seed} rebalance")).chance(1 / 2):
        plan = with_event(plan, rebalance_dice, "rebalance")
    # Its ACL lists allow everything, so the endpoint of a restricted group would not be asked.
    restricted = any(each.restricted for each in plan.subscriptions)
    if not (plan.volume or restricted) and (users_dice := Dice(f"{seed} provision")).chance(1 / 4):
        plan = dataclasses.replace(with_event(plan, users_dice, "provision"),
                                   options=plan.options | USERS)
    # The outsider's denials would spoil the count of a restricted group.
    elif not (plan.volume or plan.memory or flood or restricted):
        if (tenant_dice := Dice(f"{seed} tenants")).chance(1 / 2):
            plan = with_tenants(plan, tenant_dice, homes)
    # It needs its own ACL list, and its rules know of no return to an earlier state.
    other_acl = restricted or any(each.kind in ("provision", "restore") for each in plan.events)
    waiting_dice = Dice(f"{seed} waiting")
    if not (plan.volume or flood or other_acl) and waiting_dice.chance(2 / 3):
        plan = dataclasses.replace(
            plan, foreman=Reader("foreman", durable=True, node=waiting_dice.randint(1, nodes)),
            options=plan.options | {"mqtt.delayed_publish": "true"})
    # A restore would take back what its queues have accepted.
    restores = any(each.kind == "restore" for each in plan.events)
    overflow_dice = Dice(f"{seed} overflow")
    if not (plan.volume or flood or restores) and overflow_dice.chance(2 / 3):
        plan = with_overflow(plan, overflow_dice)
    if (pipeline_dice := Dice(f"{seed} pipelines")).chance(1 / 4):
        plan = with_dead_letters_and_copies(plan, pipeline_dice, homes)
    return with_rule_and_history(plan, Dice(f"{seed} connectors"), homes)
