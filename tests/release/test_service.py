"""The package and the tarball under systemd, on a system that runs the package of 0.6.0."""

import shutil
import unittest

from artifacts import FOLDER, PACKAGE, ROOT, TARBALL, VERSION, attempt, example, new_folder, run

START = """#!/bin/bash
exec >/srv/log 2>&1
set -eux
trap 'journalctl -u quorate -n 30 --no-pager; cat /srv/service.log' ERR
cd /srv
export DEBIAN_FRONTEND=noninteractive
echo 'APT::Get::Assume-Yes true; APT::Install-Recommends false;' >/etc/apt/apt.conf.d/offline
await() { timeout 60 grep -q -m 1 "$1" <("${@:2}"); }
await 'quorate ready' journalctl -u quorate -f -n all
"""
BEFORE_UPGRADE = """
test "$(quorate --version)" = 'quorate 0.6.0'
mosquitto_sub -i me -c -q 2 -t orders -E
mosquitto_pub -q 2 -t orders -m 'sent to 0.6.0'
sed -i '/^#log:/,+1s/^#//' /etc/quorate/quorate.yaml
"""
AFTER_UPGRADE = f"""
log=/var/log/quorate/quorate.log
await server_ready tail -n +1 -F $log
grep version={VERSION} $log
test "$(mosquitto_sub -i me -c -q 2 -t orders -C 1 -W 30)" = 'sent to 0.6.0'
logrotate --force /etc/logrotate.d/quorate
await reloaded tail -n +1 -F $log
dpkg --purge quorate
test ! -e /usr/lib/quorate -a ! -L /usr/bin/quorate -a -s /var/lib/quorate/FORMAT
"""
REMOVE_PREVIOUS = """
apt-get purge --autoremove quorate
userdel quorate
rm -r /var/lib/quorate
"""
SERVICE = "PATH=$PATH:/opt/quorate/bin /srv/service.sh\n"


class Service(unittest.TestCase):
    def boot(self, script):
        root = new_folder()
        run("mount", "-t", "overlay", "root", root, "-o",
            f"lowerdir={FOLDER}-system,upperdir={new_folder()},workdir={new_folder()}")
        for file in PACKAGE, TARBALL, ROOT / "tests/install/service.sh":
            shutil.copy(file, root / "srv")
        (root / "srv/check").write_text(f"{START}{script}touch passed\n")
        (root / "srv/check").chmod(0o755)
        done = attempt(
            "systemd-nspawn", "--quiet", "--register=no", "--keep-unit", "--private-network",
            "--boot", "--console=pipe", "--directory", root, "systemd.unit=multi-user.target",
            "systemd.wants=kernel-command-line.service", "systemd.run=/srv/check",
            "systemd.run_success_action=poweroff", "systemd.run_failure_action=poweroff", input="")
        self.assertTrue((root / "srv/log").exists(), done.stdout + done.stderr)
        self.assertTrue((root / "srv/passed").exists(), (root / "srv/log").read_text())

    def test_the_package_upgrades_0_6_0_with_its_messages_and_configuration(self):
        self.boot(BEFORE_UPGRADE + example("docs/install.md", "_*_*.deb") + AFTER_UPGRADE)

    def test_the_package_starts_its_service_on_a_system_without_the_libraries(self):
        self.boot(REMOVE_PREVIOUS + example("docs/install.md", "_*_*.deb") + SERVICE)

    def test_the_unit_of_the_tarball_runs_as_the_manual_installs_it(self):
        self.boot(REMOVE_PREVIOUS + example("docs/install.md", "-C /opt/quorate") + SERVICE)
