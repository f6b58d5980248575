"""What happens to a node while the backlog exists. Each event leaves every node serving."""

import contextlib
import pathlib
import shutil
import signal
import subprocess
import time

from lib.login_fleet import fast_line
from lib.neighbours import send_all, sink
from lib.nodes import FORM_DEADLINE
from lib.sick_disks import flip_bit
from lib.wait import let_pass, wait_until
from lib.workload.connectors import put_connectors
from lib.workload.history import NEVER
from plan import EDITED, REUSED_IDS

TRANSFERS = 12
USAGE = 2  # an exit code of quoratectl
EDITS = 12  # of each connector
UNREADABLE_SECONDS = 4


def name(node):
    return f"n{node.number}"


def drain(site, node, _dice):
    with site.outage(node):
        site.ctl(site.after(node), "node", "drain", name(node), "--wait")
        site.ctl(site.after(node), "node", "undrain", name(node))


def transfer(site, node, dice):
    """Gives the node some groups. The balancer may be moving one, so single refusals pass."""
    own = node.listed()[name(node)]["id"]
    groups = [each["name"] for each in site.groups()
              if own in each["voters"] and each["leader"] != own]
    results = [node.ctl("raft", "transfer-leader", group, name(node))
               for group in dice.sample(groups, min(TRANSFERS, len(groups)))]
    if results and all(code for code, _, _ in results):
        raise AssertionError(f"no leader moved: {results[0]}")


def rebalance(site, node, _dice):
    """It may be refused or stop early, since the clients choose their nodes."""
    with site.outage():
        code, _, errors = node.ctl("cluster", "rebalance", "--timeout", "10s")
        if code == USAGE:
            raise AssertionError(errors)
        node.ctl("cluster", "rebalance", "--stop")


def expect_clean_exit(site, node, status):
    site.history.counters_died = time.monotonic()
    if status:
        raise AssertionError(f"{name(node)} exited with {status}")


def restart(site, node, _dice):
    with site.outage(node):
        expect_clean_exit(site, node, node.terminate())
        node.launch()


def reload(_site, node, _dice):
    before = node.output().count("config_reloaded")
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: node.output().count("config_reloaded") > before, "the reload")


def resize(site, node, _dice):
    """Adds a new node, and then removes this one."""
    new = site.make()
    new.seeds = node.seeds
    site.nodes.append(new.launch())
    site.await_health()
    site.read_counters()
    with site.outage(node):
        site.ctl(new, "node", "remove", name(node), "--wait", "--yes")
        site.nodes.remove(node)
        expect_clean_exit(site, node, node.process.wait(FORM_DEADLINE))


def kill(site, node, dice):
    # A moment between the publishers' write and its commit.
    let_pass(dice.uniform(0, 0.01))
    with site.outage(node) as outage:
        node.kill()
        site.history.counters_died = outage.began
        if site.size > 1 and dice.chance(0.5):
            site.after(node).await_down(name(node))
        node.launch()


def pause(_site, node, dice):
    """Too short for the node to be fenced."""
    node.process.send_signal(signal.SIGSTOP)
    let_pass(dice.uniform(0.2, 1.2))
    node.process.send_signal(signal.SIGCONT)


def fill(site, node, dice):
    """Another program takes the rest of the volume for a while, and the node may be killed."""
    def state():
        return node.metric("quorate_disk_state")
    with site.outage(node):
        node.volume.fill()
        # It takes what the node reclaims, too.
        wait_until(lambda: state() or node.volume.fill(), f"{name(node)} notices its full disk")
        let_pass(dice.uniform(0.5, 2))
        killed = dice.chance(0.5)
        if killed:
            node.kill()
            site.history.counters_died = time.monotonic()
        node.volume.unfill()
        if killed:
            node.launch()
            site.await_ready()
        wait_until(lambda: not state(), f"{name(node)} takes new data again")


def fence(site, node, silence, revive):
    before = site.rejoins(node)

    def rejoined():
        site.read_counters([node])
        return site.rejoins(node) > before
    with site.outage(node):
        silence()
        site.after(node).await_down(name(node))
        revive()
        wait_until(rejoined, f"{name(node)} rejoins", FORM_DEADLINE)


def freeze(site, node, _dice):
    fence(site, node, lambda: node.process.send_signal(signal.SIGSTOP),
          lambda: node.process.send_signal(signal.SIGCONT))


def partition(site, node, _dice):
    fence(site, node, lambda: site.partition.isolate(node), site.partition.heal)


def damage(site, node, dice):
    """A bit flips in a table file of the running node, and a scan is started."""
    def repairs():
        return node.output().count("storage_repair_completed")

    def found():
        site.ctl(node, "raft", "snapshot", "--node", name(node))
        path = dice.choice(sorted(pathlib.Path(node.data_dir).glob("*/*.sst")))
        with contextlib.suppress(FileNotFoundError, IndexError):  # a compaction is at work
            flip_bit(path, dice.randrange(path.stat().st_size // 2 + 1))
        node.ctl("node", "scrub", "--node", name(node))
        return node.output().count("storage_damaged") > damaged and path
    before, damaged = repairs(), node.output().count("storage_damaged")
    site.read_counters([node])
    with site.outage(node):
        path = wait_until(found, f"{name(node)} finds the damage", FORM_DEADLINE)
        wait_until(lambda: repairs() > before or not (
            path.exists() or pathlib.Path(node.data_dir, "damaged").exists()),
            f"{name(node)} is repaired", FORM_DEADLINE)
        site.history.counters_died = time.monotonic()


def unreadable(site, node, _dice):
    """Reads of the table files fail for a while on this node and on the next, at the same time."""
    nodes = {node, site.after(node) if site.size > 1 else node}

    def repairs():
        return [each.output().count(event) for each in site.nodes
                for event in ("storage_repairing", "replica_damaged")]
    site.ctl(node, "raft", "snapshot")
    before = repairs()
    with site.outage(node):
        for each in nodes:
            each.fail_reads("*/*.sst")
        node.ctl("node", "scrub")
        let_pass(UNREADABLE_SECONDS)
        for each in nodes:
            each.heal_reads()
    if not node.failed_reads() or repairs() != before:
        raise AssertionError(f"{node.failed_reads()} reads failed; repairs: {before}, {repairs()}")


def await_load(site, flow, count):
    """Until each publisher of the flow, which has one topic, has so many new acknowledgements."""
    topics = [site.history.topics[f"{flow}/{each.first_topic}"]
              for each in site.plan.sources if each.flow == flow]
    marks = [len(each) for each in topics]
    wait_until(lambda: all(sum(each.acknowledged for each in messages[mark:]) >= count
                           for messages, mark in zip(topics, marks)),
               f"the flow {flow} goes on", FORM_DEADLINE)


def edit(site, node, dice):
    """Switches `from` between a topic and wildcards, whose routes are in different groups."""
    for number in range(EDITS):
        level = dice.choice(("+", "#", "0/#")) if number % 2 else "0"
        put_connectors(site, node, {each: {**site.connectors[each], "from": [f"edited/{level}"]}
                                    for each in EDITED})
        await_load(site, "edited", 3)


def servers(site, _node, dice):
    """The servers of the sinks change in every way. Each sink has to go on by itself."""
    changes = [(each, change) for each in site.changing_sinks for change in each.changes]
    for each, change in dice.sample(changes, len(changes)):
        getattr(each, change)()
        since = time.monotonic()
        wait_until(lambda: any(delivery.message.sent > since
                               for delivery in each.stay.deliveries[-1:]),
                   f"{each.name} goes on after {change}", FORM_DEADLINE)


def neighbours(site, node, _dice):
    """Sinks that are down for the rest of the run, with more backlog than a node has for them."""
    put_connectors(site, node, {f"down{number}": sink(site.broken_sink.url, "neighbour")
                                for number in range(20)})
    with contextlib.closing(node.client()) as client:
        client.connect("neighbour")
        send_all(client, "neighbour", range(250), 20_000, window=5)


def provision(site, node, _dice):
    """A fleet of users, and then other ACL lists that allow as much. Later events carry them."""
    folder = pathlib.Path(node.home, "wanted")
    folder.mkdir()
    for group in "ab":
        lines = (fast_line(f"d{number}", groups=group) for number in range(12_000))
        (folder / "fleet.users").write_text("".join(lines), "utf-8")
        (folder / f"{group}.yaml").write_text("rules: [{allow: all}]\n", "utf-8")
        site.ctl(node, "apply", "-f", str(folder), "--prune")
        (folder / f"{group}.yaml").unlink()


def restore(site, node, _dice):
    """A backup under load. Then all nodes lose their data, and this one gets the backup."""
    history = site.history
    history.backed_up = time.monotonic()
    backup = site.ctl(node, "-o", "name", "backup", "create", "--to", node.home).strip()
    await_load(site, "restored", REUSED_IDS)
    with site.outage():
        for each in site.nodes:
            each.kill()
        for each in site.nodes:
            shutil.rmtree(each.data_dir)
        subprocess.run([*node.command(), "--restore", backup, "--resume-connectors"],
                       cwd=node.home, check=True, stdout=subprocess.DEVNULL, timeout=FORM_DEADLINE)
        wait_until(lambda: all(stays[-1].ended != NEVER for stays in history.connections.values()),
                   "every client has read the last answers of the old nodes")
        history.restored = history.counters_died = time.monotonic()
        site.await_ready([node.launch()])
        for each in site.others(node):
            each.launch()
    await_load(site, "restored", 2 * REUSED_IDS)


EVENTS = {each.__name__: each for each in (drain, transfer, restart, reload, resize, kill, pause,
                                           fill, freeze, partition, edit, restore, neighbours,
                                           damage, unreadable, provision, rebalance, servers)}
