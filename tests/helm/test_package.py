#!/usr/bin/python3
"""The Debian package: made by cpack, installed into a copy of this system, and its service runs.

tests/install/clean_root.sh does the same in bare systems, and under systemd.
"""

import glob
import os
import re
import shutil
import subprocess
import tempfile
import unittest

from chart import ROOT
from lib.broker import BINARY

BUILD = os.path.dirname(os.path.dirname(os.path.abspath(BINARY)))
SERVICE = os.path.join(ROOT, "deploy", "debian", "quorate.service")
# In a namespace of its own: a system with a layer above it that is thrown away.
INSTALL = """
set -e
mount -t tmpfs layers "$1"
mkdir "$1"/upper "$1"/work "$1"/root
mount -t overlay root -o "lowerdir=$3,upperdir=$1/upper,workdir=$1/work" "$1/root"
cd "$1/root"
mount -t proc proc proc
mount --rbind /dev dev
ip link set lo up
cp "$2" package.deb
cat >try.sh
exec chroot . bash -e try.sh
"""
TRY = """
export DEBIAN_FRONTEND=noninteractive
rm -rf /run/systemd/system
dpkg -i package.deb
quorate --config /etc/quorate/quorate.yaml --check-config
test "$(ldd /usr/bin/quorate /usr/bin/quoratectl | grep -c -e build-tools -e 'not found')" = 0
test -L /etc/systemd/system/multi-user.target.wants/quorate.service
sed -i '/^#log:/,+1s/^#//' /etc/quorate/quorate.yaml
install -d -o quorate -g quorate /run/quorate
await() { timeout 60 grep -q -m 1 "$1" <(tail -n +1 -F "$2" 2>/dev/null); }
setpriv --reuid=quorate --regid=quorate --clear-groups --no-new-privs --bounding-set=-all \
    $(sed -n 's/^ExecStart=//p' /lib/systemd/system/quorate.service) >log 2>&1 &
broker=$!
await "quorate ready" log
quoratectl publish hello world --retain
echo "$(quoratectl subscribe hello --count 1 --raw)"
logrotate --force /etc/logrotate.d/quorate
await reloaded /var/log/quorate/quorate.log
grep -q starting /var/log/quorate/quorate.log.1
dpkg -L quorate | grep man1/quoratectl.1.gz
quoratectl --server unix:/run/quorate/admin.sock node list
kill $broker
wait $broker
echo "# kept" >>/etc/quorate/quorate.yaml
dpkg -r quorate
test -e /etc/quorate/quorate.yaml -a -d /var/lib/quorate
dpkg -P quorate
test ! -e /etc/quorate/quorate.yaml -a -s /var/lib/quorate/FORMAT -a ! -e /var/log/quorate
echo "all of it"
"""


class Package(unittest.TestCase):
    def make(self, folder):
        config = os.path.join(BUILD, "CPackConfig.cmake")
        if not os.path.exists(config) or not shutil.which("dpkg-shlibdeps"):
            self.skipTest("needs a build directory and dpkg-dev")
        done = subprocess.run(["cpack", "--config", config, "-B", folder], cwd=BUILD,
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return glob.glob(os.path.join(folder, "*.deb"))[0]

    @unittest.skipUnless(shutil.which("logrotate"), "logrotate is not installed")
    @unittest.skipUnless(os.geteuid() == 0, "needs root for namespaces")
    def test_it_installs_serves_rotates_its_log_and_leaves_what_it_should(self):
        with tempfile.TemporaryDirectory() as folder:
            package = self.make(folder)
            layers = os.path.join(folder, "layers")
            os.makedirs(layers)
            done = subprocess.run(
                ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "bash", "-c",
                 INSTALL, "install", layers, package, "/"], input=TRY, capture_output=True,
                text=True, timeout=300, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("\nworld\n", done.stdout)
        self.assertIn("all of it", done.stdout)
        self.assertIn("kept the data in /var/lib/quorate", done.stderr)

    @unittest.skipUnless(shutil.which("systemd-analyze"), "systemd-analyze is not installed")
    def test_its_service_is_understood_and_confined(self):
        done = subprocess.run(["systemd-analyze", "security", "--offline=yes", SERVICE],
                              capture_output=True, text=True, check=False)
        exposure = re.search(r"Overall exposure level for .*: ([0-9.]+)", done.stdout)
        self.assertTrue(exposure, done.stdout + done.stderr)
        self.assertLess(float(exposure.group(1)), 2.0, done.stdout)


if __name__ == "__main__":
    unittest.main()
