"""Faults of names and addresses. Names are looked up when links begin, so each has a restart."""

import re

from lab import dns
from lab.faults import fault, pull_the_plug
from lib.network import NotInjected
from lib.wait import wait_until

MOVE_SECONDS = 5.0  # from the start at another address to being ready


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
    scene.await_service(node, MOVE_SECONDS)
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
    # A lookup that hangs does not hold up a stop.
    node.terminate(timeout=8)
    node.note_end(0)
    node.launch()
    scene.dns.silent = False
    scene.end()


@fault("dns-stale", "a node comes back with another address, its name keeps the old one",
       named=True)
def dns_stale(scene):
    scene.begin()
    pull_the_plug(scene.victims[0])
    come_back_elsewhere(scene, scene.victims[0])
    scene.end()


@fault("dns-rolling", "each node in turn restarts at another address, no name follows", hits=3,
       named=True, roaming=True)
def dns_rolling(scene):
    scene.begin()
    for node in scene.victims:
        node.terminate()
        node.note_end(0)
        come_back_elsewhere(scene, node)
    scene.end()
    # Each start warns that this cluster has client events without ACL rules.
    warnings = [line for node in scene.members for line in node.lines
                if re.search(r"Z warn +(link|node|broker):|no quorum", line)
                and "event=client_events_unprotected" not in line]
    if warnings:
        raise AssertionError(f"an ordinary restart logs warnings: {warnings[:3]}")


def come_back_elsewhere(scene, node):
    node.move()
    node.launch()
    scene.await_service(node, MOVE_SECONDS)
    scene.hold(4.0)  # it would be fenced after 2.7 s
    if node.metric("quorate_node_rejoins_total"):
        raise AssertionError(f"node {node.number} was fenced")


@fault("dns-member", "the name of a node that restarts leads to another member", named=True)
def dns_member(scene):
    lied_about(scene, scene.rest[0], "unknown_node", "at this address, but node")


@fault("dns-foreign", "the name of a node that restarts leads to another cluster", named=True)
def dns_foreign(scene):
    with scene.members.foreigner() as foreigner:
        lied_about(scene, foreigner, "cluster_id", "cluster ID mismatch")
        await_line(scene.victims, "event=seed_ignored")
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
