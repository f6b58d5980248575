"""A network of its own for a run: a bridge, and a namespace for each node.

The whole run lives in namespaces of its own (`apart`), so that whatever it makes, addresses, rules,
mounts and processes, is gone when it ends, in whatever way it ends, and two runs never meet.
"""

import os
import shutil
import subprocess

SUBNET = "198.18.0"  # RFC 2544: for tests of networks
HUB = f"{SUBNET}.254"
COMMANDS = ("ip", "nft", "unshare", "nsenter", "mount")
ANY = "any"


class NotInjected(Exception):
    """A planned fault did not take effect: the run proves nothing and has failed."""


def run(*command, text=None):
    done = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
    if done.returncode:
        raise NotInjected(f"{' '.join(command)}: {done.stderr.strip()}")
    return done.stdout


def why_not():
    """Why a run is not possible on this machine; None if it is."""
    if os.geteuid() != 0:
        return "needs root for network namespaces"
    missing = [name for name in COMMANDS if shutil.which(name) is None]
    if missing:
        return f"needs {' '.join(missing)}"
    probe = ("ip link add probe type bridge && nft add table inet probe && "
             "unshare --time --monotonic 5 --boottime 5 true")
    done = subprocess.run([*apart(), "sh", "-c", probe], capture_output=True, text=True,
                          check=False)
    return f"no namespaces here: {done.stderr.strip()}" if done.returncode else None


def apart():
    """The command that gives a process, and what it starts, a world of its own."""
    return ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
            "--propagation", "private"]


def address(number):
    return f"{SUBNET}.{number}"


class Network:
    """Nodes 1 to `count`, each alone in its namespace; clients and relays at the hub."""

    def __init__(self, count):
        self.count = count
        os.makedirs("/run/netns", exist_ok=True)
        run("mount", "-t", "tmpfs", "tmpfs", "/run/netns")
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "hub", "type", "bridge")
        run("ip", "address", "add", f"{HUB}/24", "dev", "hub")
        run("ip", "link", "set", "hub", "up")
        for number in range(1, count + 1):
            self.add(number)

    def add(self, number):
        name = f"n{number}"
        run("ip", "netns", "add", name)
        run("ip", "link", "add", f"v{number}", "type", "veth", "peer", "name", "eth0", "netns",
            name)
        run("ip", "link", "set", f"v{number}", "master", "hub", "up")
        run("ip", "-n", name, "address", "add", f"{address(number)}/24", "dev", "eth0")
        run("ip", "-n", name, "link", "set", "eth0", "up")
        run("ip", "-n", name, "link", "set", "lo", "up")
        self.rules(number, "add table inet chaos\n" + "".join(
            f"add chain inet chaos {chain} {{ type filter hook {hook} priority 0; }}\n"
            for chain, hook in (("in", "input"), ("out", "output"))))

    def inside(self, number, command):
        """The command as one of a process in the node's namespace."""
        return ["nsenter", f"--net=/run/netns/n{number}", *command]

    def rules(self, number, text):
        return run(*self.inside(number, ["nft", "-f", "-"]), text=text)

    # cuts

    def cut(self, number, peers, inward=True, outward=True, reset=False):
        """Node `number` hears and reaches `peers` (numbers, or ANY) no more."""
        who = "" if peers == ANY else "{ " + ", ".join(address(each) for each in peers) + " }"
        verdict = "reject with tcp reset" if reset else "drop"
        kind = "meta l4proto tcp" if reset else ""
        lines = []
        if inward:
            lines.append(f"add rule inet chaos in iifname eth0 {who and 'ip saddr ' + who} {kind} "
                         f"counter {verdict}")
        if outward:
            lines.append(f"add rule inet chaos out oifname eth0 {who and 'ip daddr ' + who} {kind} "
                         f"counter {verdict}")
        self.rules(number, "\n".join(lines))

    def lose(self, number, peer, percent):
        """So much of what `peer` sends does not arrive. At the receiver, because TCP is told of
        what its own side drops."""
        self.rules(number, f"add rule inet chaos in ip saddr {address(peer)} "
                           f"numgen random mod 100 < {percent} counter drop")

    def move(self, number, port):
        """A further address for the node; at the old one that port is silent for good."""
        moved = address(100 + number)
        run("ip", "-n", f"n{number}", "address", "add", f"{moved}/24", "dev", "eth0")
        run("ip", "-n", f"n{number}", "route", "replace", f"{SUBNET}.0/24", "dev", "eth0", "src",
            moved)
        self.rules(number, "add chain inet chaos left { type filter hook input priority 0; }\n"
                           f"add rule inet chaos left ip daddr {address(number)} "
                           f"tcp dport {port} drop")
        return moved

    def cut_clients(self, number):
        """Whoever is at the hub reaches the node no more; its links are whole."""
        self.rules(number, f"add rule inet chaos in ip saddr {HUB} counter drop\n"
                           f"add rule inet chaos out ip daddr {HUB} counter drop")

    def dropped(self, number):
        """Packets that rules of this node have stopped so far."""
        text = run(*self.inside(number, ["nft", "list", "table", "inet", "chaos"]))
        words = text.split()
        return sum(int(words[at + 1]) for at, word in enumerate(words) if word == "packets")

    def heal(self, number):
        self.rules(number, "flush chain inet chaos in\nflush chain inet chaos out")

    def heal_all(self):
        """Fails if a rule was never met: then nothing was cut."""
        counts = {number: self.dropped(number) for number in range(1, self.count + 1)}
        for number in counts:
            self.heal(number)
        if not any(counts.values()):
            raise NotInjected(f"no packet met a rule: {counts}")
        return counts
