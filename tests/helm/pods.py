"""Pods without Kubernetes: what the chart renders, run as the kubelet would run it.

Each pod has a network, processes and a read-only root of its own, the user and the missing rights
of its security context, its volumes, environment and hooks. Only the image is missing: the root is
this machine's /usr with the binaries under test in front. Names come from a shared /etc/hosts.
"""

import base64
import ctypes
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request

from chart import ROOT
from lib.broker import BINARY
from lib.wait import wait_until

sys.path.append(os.path.join(ROOT, "tests", "chaos"))
# pylint: disable=wrong-import-position
from lab.network import Network, address, why_not  # noqa: F401, E402

USER = 10001
CLONE_NEWNS, CLONE_NEWNET = 0x00020000, 0x40000000
# Its arguments: the folder that becomes the root, then "SOURCE:TARGET:ro|rw" up to "--", then the
# command.
MAKE_ROOT = """
set -e
cd "$1"; shift
mount -t tmpfs -o mode=755 pod . && cd "$PWD"
mkdir -p usr proc dev tmp etc
for each in bin sbin lib lib64; do cp -P "/$each" .; done
cp -r /etc/alternatives /etc/ld.so.cache /etc/nsswitch.conf etc/
mount --bind /usr usr && mount -o remount,bind,ro usr
mount --rbind /dev dev
mount -t proc proc proc
while [ "$1" != -- ]; do
    IFS=: read -r source target mode <<<"$1"; shift
    if [ -d "$source" ]; then mkdir -p "./$target"; else touch "./$target"; fi
    mount --bind "$source" "./$target"
    mount -o "remount,bind,$mode" "./$target"
done
shift
mount -o remount,ro .
exec chroot . "$@"
"""


def enter_own_world():
    """Gives this process a network and mounts of its own."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(CLONE_NEWNET | CLONE_NEWNS):
        raise OSError(ctypes.get_errno(), "unshare")
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)


def child_of(pid):
    """Its only one; None before it is there."""
    with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as children:
        return next(map(int, children.read().split()), None)


class Keeper:
    """A process whose pipe ends with this program, however that ends, and that takes all pods with
    it then, because they live in its namespace of processes."""

    def __init__(self):
        self.process = subprocess.Popen(["unshare", "--pid", "--fork", "cat"],
                                        stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
        self.first = wait_until(lambda: child_of(self.process.pid), "the keeper runs")

    def stop(self):
        self.process.stdin.close()
        self.process.wait(30)


def unprivileged(environment, command):
    """The command as the security context of the chart has it run."""
    return ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups", "--no-new-privs",
            "--inh-caps=-all", "--bounding-set=-all", "env", "-i",
            *(f"{key}={value}" for key, value in environment.items()), *command]


class Pod:
    """One container of a pod; `spec` is the pod's specification, `number` its address."""

    def __init__(self, machine, name, spec, number):
        self.machine, self.name, self.spec, self.number = machine, name, spec, number
        self.container = spec["containers"][0]
        self.home = tempfile.mkdtemp(prefix=name + "-", dir=machine.home)
        self.log = os.path.join(self.home, "log")
        self.process, self.wanted = None, True

    def environment(self):
        out = {"PATH": "/image/bin"}
        for each in self.container["env"]:
            value = each.get("value", self.name)  # from the only field that is asked for
            out[each["name"]] = re.sub(r"\$\((\w+)\)", lambda m: out[m.group(1)], value)
        return out

    def folder(self, volume):
        """Where the content of a volume is on this machine."""
        if volume == "data":
            return self.machine.disk(self.name)
        return self.machine.own_folder(os.path.join(self.home, volume))

    def write_volumes(self):
        """Configuration and secrets as they are now; the kubelet does this about once a minute."""
        for volume in self.spec.get("volumes", ()):
            sources = volume.get("projected", {}).get("sources", [volume])
            for source in sources:
                kind = "secret" if "secret" in source else "configMap"
                if kind in source:
                    self.machine.write(self.folder(volume["name"]), kind, source[kind])

    def mounts(self):
        shared = [f"{self.machine.hosts}:/etc/hosts:ro", f"{self.machine.binaries}:/image/bin:ro"]
        return shared + [f"{self.folder(each['name'])}:{each['mountPath']}:"
                         + ("ro" if each.get("readOnly") else "rw")
                         for each in self.container["volumeMounts"]]

    def start(self):
        self.write_volumes()
        root = os.path.join(self.home, "root")
        os.makedirs(root, exist_ok=True)
        command = unprivileged(self.environment(),
                               self.container["command"] + self.container.get("args", []))
        with open(self.log, "ab") as log:
            os.chown(self.log, USER, USER)  # the hooks write there as well
            self.process = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/n{self.number}",
                 f"--pid=/proc/{self.machine.keeper.first}/ns/pid",
                 "unshare", "--mount", "--pid", "--fork", "--propagation", "private",
                 "bash", "-c", MAKE_ROOT, "pod", root, *self.mounts(), "--", *command],
                stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)
        return self

    def restart_if_ended(self):
        """As the kubelet does with a container of a pod that nobody has deleted."""
        if self.wanted and not self.is_running():
            self.start()

    def kill(self):
        """As when its host dies."""
        self.wanted = False
        if self.is_running():
            os.kill(self.first_process(), signal.SIGKILL)
        self.process.wait(30)

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def first_process(self):
        """The pod's process 1, by its id outside: below nsenter and unshare."""
        return child_of(child_of(self.process.pid))

    def run(self, command, timeout=120):
        """(exit code, output) of `kubectl exec`."""
        done = subprocess.run(
            ["nsenter", f"--target={self.first_process()}", "--mount", "--pid", "--net", "--root",
             "--wd", *unprivileged(self.environment(), command)],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            timeout=timeout, text=True, check=False)
        return done.returncode, done.stdout

    def delete(self, timeout=120):
        """The hook, then SIGTERM; the exit code of the container."""
        self.wanted = False
        hook = self.container.get("lifecycle", {}).get("preStop")
        if hook and self.is_running():
            self.run(hook["exec"]["command"], timeout)
        if self.is_running():
            os.kill(self.first_process(), signal.SIGTERM)
        return self.process.wait(timeout)

    def output(self):
        with open(self.log, encoding="utf-8", errors="replace") as log:
            return log.read()

    def get(self, path, port="metrics"):
        """The page at one of the container's ports."""
        ports = {each["name"]: each["containerPort"] for each in self.container["ports"]}
        url = f"http://{address(self.number)}:{ports[port]}{path}"
        with urllib.request.urlopen(url, timeout=3) as answer:
            return answer.read().decode().strip()

    def probe(self, name):
        """Whether a probe of the container succeeds, and what it was told."""
        asked = self.container[name]["httpGet"]
        try:
            return True, self.get(asked["path"], asked["port"])
        except urllib.error.HTTPError as error:
            with error:
                return False, error.read().decode().strip()
        except OSError as error:
            return False, str(error)


class Machine:
    """Hosts, disks and names for the pods of one namespace; `objects` are those of the cluster."""

    def __init__(self, pods_max):
        enter_own_world()
        self.keeper = Keeper()
        self.home = tempfile.mkdtemp(prefix="quorate-pods-")
        os.chmod(self.home, 0o755)
        self.network = Network(pods_max)
        # Scripts find no other programs than those of the image.
        subprocess.run([os.path.join(ROOT, "deploy", "image-root.sh"),
                        os.path.dirname(os.path.abspath(BINARY)), f"{self.home}/image"], check=True)
        self.binaries = f"{self.home}/image/usr/bin"
        self.hosts = os.path.join(self.home, "hosts")
        with open(self.hosts, "w", encoding="ascii") as hosts:
            hosts.write("127.0.0.1 localhost\n")
        self.objects, self.pods, self.launched = {}, {}, 0

    def close(self):
        for pod in self.pods.values():
            pod.kill()
        self.keeper.stop()
        shutil.rmtree(self.home, ignore_errors=True)

    def own_folder(self, path):
        if not os.path.isdir(path):
            os.makedirs(path)
            os.chown(path, 0, USER)
            os.chmod(path, 0o2775)
        return path

    def disk(self, pod):
        """Outlives the pod."""
        return self.own_folder(os.path.join(self.home, "disks", pod))

    def apply(self, objects):
        for each in objects:
            self.objects[each["kind"], each["metadata"]["name"]] = each

    def write(self, folder, kind, source):
        """A ConfigMap or a secret as files."""
        name = source.get("name") or source.get("secretName")
        found = self.objects["Secret" if kind == "secret" else "ConfigMap", name]
        content = {key: value.encode() for key, value in found.get("data", {}).items()}
        if kind == "secret":
            content = {key: base64.b64decode(value) for key, value in content.items()}
        paths = source.get("items") or [{"key": key, "path": key} for key in content]
        for each in paths:
            path = os.path.join(folder, each["path"])
            self.own_folder(os.path.dirname(path))
            with open(path + "~", "wb") as out:
                out.write(content[each["key"]])
            os.chown(path + "~", 0, USER)
            os.chmod(path + "~", 0o440)
            os.replace(path + "~", path)

    def launch(self, name, spec, service=None):
        """A pod at an address that nobody had before, with a name if a headless service gives it
        one."""
        self.launched += 1
        number = self.launched
        if service:
            host = f"{name}.{service}.mqtt.svc"
            with open(self.hosts, "r+", encoding="ascii") as hosts:  # mounted: it stays this file
                others = [line for line in hosts if not line.endswith(f" {host}\n")]
                hosts.seek(0)
                hosts.writelines([*others, f"{address(number)} {host}\n"])
                hosts.truncate()
        self.pods[name] = Pod(self, name, spec, number).start()
        return self.pods[name]

    def launch_nodes(self, first=0):
        """The pods of the StatefulSet from the first ordinal on."""
        nodes = next(each for (kind, _), each in self.objects.items() if kind == "StatefulSet")
        spec = nodes["spec"]
        return [self.launch(f"{nodes['metadata']['name']}-{ordinal}", spec["template"]["spec"],
                            spec["serviceName"])
                for ordinal in range(first, spec["replicas"])]

    def await_ready(self, pods, timeout=120):
        def all_ready():
            for pod in pods:
                pod.restart_if_ended()
            return all(pod.probe("readinessProbe")[0] for pod in pods)
        wait_until(all_ready, lambda: "\n".join(
            f"{pod.name} is ready: {pod.probe('readinessProbe')[1]}; {pod.output()[-1000:]}"
            for pod in pods), timeout)
