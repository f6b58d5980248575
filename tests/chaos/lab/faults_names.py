"""Faults of names and addresses. Names are looked up when links begin, so each has a restart."""

from lab import dns
from lab.faults import fault, pull_the_plug
from lab.network import NotInjected
from lib.wait import wait_until


def await_line(nodes, text):
    wait_until(lambda: any(node.said(text) for node in nodes), f"a log says '{text}'")


def await_count(nodes, metric, **labels):
    wait_until(lambda: any(node.metric(metric, **labels) for node in nodes),
               f"{metric} counts {labels}")


@fault("new-address", "a node comes back with another address, which no seed names")
def new_address(scene):
    node, = scene.victims
    scene.begin()
    pull_the_plug(node)
    node.move()
    scene.hold(2.0)
    node.launch()
    await_line(scene.rest, f"direction=out address={node.link_address}:")
    scene.end()


@fault("dns-empty", "no name exists for 10 s, and a node restarts", named=True)
def dns_empty(scene):
    node, = scene.victims
    scene.begin()
    true, scene.dns.records = scene.dns.records, {}
    pull_the_plug(node)
    node.launch()
    await_line([node], "no address of a member is known")
    await_count([node], "quorate_link_reset_total", reason="unreachable")
    scene.hold(10.0)
    scene.dns.records = true
    scene.end()


@fault("dns-silent", "the name server does not answer for 10 s, and a node restarts", named=True)
def dns_silent(scene):
    node, = scene.victims
    scene.begin()
    scene.dns.silent, asked = True, scene.dns.asked
    pull_the_plug(node)
    node.launch()
    scene.hold(10.0)
    if scene.dns.asked == asked:
        raise NotInjected("nobody asked the name server")
    scene.dns.silent = False
    scene.end()


@fault("dns-stale", "a node comes back with another address, its name follows 8 s later",
       named=True)
def dns_stale(scene):
    node, = scene.victims
    scene.begin()
    pull_the_plug(node)
    node.move()
    node.launch()
    scene.hold(8.0)
    await_line(scene.rest, "cannot open a link")
    scene.dns.records[dns.host(node.number)] = node.link_address
    scene.end()


@fault("dns-member", "the name of a node that restarts leads to another member", named=True)
def dns_member(scene):
    lied_about(scene, scene.rest[0], "unknown_node", "was dialed")


@fault("dns-foreign", "the name of a node that restarts leads to another cluster", named=True)
def dns_foreign(scene):
    with scene.members.foreigner() as foreigner:
        lied_about(scene, foreigner, "cluster_id", "this one is of cluster")
        await_line(scene.victims, "a seed is passed over")
        if len(foreigner.listed()) != 1:
            raise AssertionError(f"somebody joined the other cluster: {foreigner.listed()}")


def lied_about(scene, reached, reason, text):
    """Who is `reached` instead refuses for that reason, and those who dialed say so."""
    node, = scene.victims
    scene.begin()
    scene.dns.records[dns.host(node.number)] = reached.link_address
    pull_the_plug(node)
    await_line(scene.rest, text)
    await_count([reached], "quorate_link_refused_total", reason=reason)
    await_count(scene.rest, "quorate_link_refused_by_peer_total", reason=reason)
    node.launch()
    scene.hold(6.0)
    scene.dns.records[dns.host(node.number)] = node.link_address
    scene.end()
