#!/usr/bin/env bash
# usage: usable.sh DIR
# Whether this machine can run the lab. If not, prints why and ends with 77.
# shellcheck source-path=SCRIPTDIR source=lib.sh
. "$(dirname "$0")/lib.sh"

unusable() {
    echo "$*"
    exit 77
}

[ "$(id -u)" -eq 0 ] || unusable "kubelets need root"
[ "$(stat -f -c %T /sys/fs/cgroup)" != cgroup2fs ] ||
    unusable "this machine has cgroup v2, and the lab separates kubelets only under v1;" \
        "boot a test machine with systemd.unified_cgroup_hierarchy=0"
for controller in cpu cpuacct cpuset memory devices freezer pids; do
    [ -w "/sys/fs/cgroup/$controller/tasks" ] ||
        unusable "the cgroup controller $controller is not writable"
done
[ -e /proc/sys/net/ipv6 ] || unusable "the kernel has no IPv6"
for program in kube-apiserver kubelet kubectl helm coredns etcd containerd runc \
    iptables conntrack ip pgrep; do
    command -v "$program" >/dev/null ||
        unusable "$program is missing; deploy/install-deps.sh --tests needs micromamba to bring it"
done
[ -x /usr/lib/cni/ptp ] || unusable "the package containernetworking-plugins is missing"
why=$(unshare --net --mount --uts --ipc --pid --fork --mount-proc bash -ec '
    ip link add br0 type bridge
    ip link add one type veth peer name two
    iptables -t nat -A POSTROUTING -j MASQUERADE' 2>&1) ||
    unusable "no namespaces with a bridge and NAT: $why"
