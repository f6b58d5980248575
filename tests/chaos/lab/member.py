"""A node of the cluster under test: in its network namespace, on a file system of its own."""

import errno
import json
import os
import shutil
import signal
import subprocess
import urllib.error
import urllib.request

from lab import dns
from lib import broker, network, volatile
from lib.nodes import Node
from lib.wait import wait_until

MQTT, LINK, METRICS = 1883, 7400, 9641
VOLUME_BYTES = 256 << 20
# Each node's clocks count from another moment: nothing may compare those of two nodes.
CLOCK_OFFSETS = (0, 86400, 30 * 86400, 3600, 7)


class Member(Node):
    """`setting` is the fault of the run, which says what kind of nodes it needs."""

    def __init__(self, net, number, options, setting):
        super().__init__(number, options)
        self.net, self.setting = net, setting
        self.address = self.link_address = network.address(number)
        self.faults = os.path.join(self.home, "faults")
        os.mkfifo(self.faults)
        os.mkdir(self.data_dir)
        network.run("mount", "-t", "tmpfs", "-o", f"size={VOLUME_BYTES},mode=0700", "tmpfs",
                    self.data_dir)
        self.expected = set()  # exit statuses that the fault explains
        self.failures = []  # ends that nothing explains

    def command(self):
        binary = volatile.BINARY if self.setting.on_volatile else broker.BINARY
        command = [binary, *super(Node, self).command()[1:]]
        if self.setting.on_volatile:
            command = ["env", f"QUORATE_FAULTS={self.faults}", *command]
        offset = str(CLOCK_OFFSETS[(self.number - 1) % len(CLOCK_OFFSETS)])
        shifted = ["unshare", "--time", "--monotonic", offset, "--boottime", offset]
        return self.net.inside(self.number, [*shifted, *command])

    def all_options(self):
        return {**super().all_options(),
                "listeners": [{"url": f"tcp://{self.address}:{MQTT}"}],
                "metrics.listen": f"{self.address}:{METRICS}",
                "cluster.listen": f"{self.link_address}:{LINK}", "cluster.advertise": self.seed(),
                "cluster.seeds": self.seeds, "cluster.allow_plaintext": True,
                "auth.allow_anonymous": True, **self.options}

    def seed(self):
        """How other nodes reach it."""
        if self.setting.relayed:
            return f"{network.HUB}:{LINK + self.number}"
        return f"{dns.host(self.number) if self.setting.named else self.link_address}:{LINK}"

    def move(self):
        """From its next start on its links have another address. Clients find it as before."""
        self.link_address = self.net.move(self.number, LINK)

    def said(self, text):
        """Whether its present start has logged that."""
        return any(text in line for line in self.lines[self.mark:])

    def ctl_command(self):
        return self.net.inside(self.number, super().ctl_command())

    def order(self, *arguments):
        """What quoratectl prints; it has to succeed."""
        return network.run(*self.ctl_command(), *arguments)

    def http(self, path, timeout=2):
        try:
            with urllib.request.urlopen(f"http://{self.address}:{METRICS}{path}",
                                        timeout=timeout) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.read().decode()

    def view(self):
        """The nodes and groups of the cluster, as this one knows them."""
        return json.loads(self.http("/status.json", 5)[1])["cluster"]

    def leaders(self):
        """Group -> number of the node that leads it as far as this one knows; 0: none."""
        view = self.view()
        numbers = {each["id"]: int(each["name"][1:]) for each in view["nodes"]}
        return {each["name"]: numbers.get(each["leader"], 0) for each in view["groups"]}

    def send_signal(self, number):
        self.process.send_signal(number)

    def pause(self):
        self.send_signal(signal.SIGSTOP)

    def resume(self):
        self.send_signal(signal.SIGCONT)

    def fault(self, line):
        """A fault of the volatile server; returns when it holds."""
        mark = len(self.lines)
        with open(self.faults, "w", encoding="ascii") as out:
            out.write(line + "\n")
        wait_until(lambda: any(f"injected: {line}" in each for each in self.lines[mark:]),
                   f"the fault '{line}'", 20)

    def note_end(self, *planned):
        """The process has ended: by a fault, as it should after one, or by a failure."""
        self.join()
        status = self.process.returncode
        explained = status in planned or status in self.expected
        if not explained:
            self.failures.append(f"node {self.number} ended with {status}: " +
                                 " | ".join(self.lines[-4:]))
        return status, explained

    def fill(self, percent):
        """Ballast until the volume is that full."""
        path = os.path.join(self.data_dir, "ballast")
        state = os.statvfs(self.data_dir)
        used = (state.f_blocks - state.f_bfree) * state.f_frsize
        wanted = state.f_blocks * state.f_frsize * percent // 100 - used
        if wanted <= 0:
            raise network.NotInjected(f"the volume of node {self.number} was full already")
        with open(path, "ab", buffering=0) as out:
            # The node writes meanwhile: the last of the room is taken for as long as there is some.
            last = min(wanted - 1, 8 << 20)
            os.posix_fallocate(out.fileno(), out.tell(), wanted - last)
            try:
                out.write(bytes(last))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise

    def free(self):
        os.remove(os.path.join(self.data_dir, "ballast"))

    def wipe(self):
        """Its volume is empty."""
        for each in os.scandir(self.data_dir):
            (shutil.rmtree if each.is_dir() else os.remove)(each.path)

    def used_percent(self):
        state = os.statvfs(self.data_dir)
        return 100 * (state.f_blocks - state.f_bfree) // state.f_blocks

    def stop(self):
        if self.is_running():
            self.resume()
        self.kill()
        subprocess.run(["umount", "-l", self.data_dir], check=False, capture_output=True)
        super().stop()
