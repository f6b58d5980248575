#!/usr/bin/python3
"""deploy/quickstart.sh as a person runs it, with ports and a data directory of the test's own.

What it needs is built already (tests/run.sh does that first); tests/install/clean_root.sh proves
the way from a bare machine.
"""

import http.client
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest

from lib.ports import free_port, free_range
from lib.wait import wait_until

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
SCRIPT = os.path.join(ROOT, "deploy/quickstart.sh")
BUILD = os.path.join(ROOT, os.environ.get("QUORATE_BUILD_DIR", "build"))
DEADLINE = 120
CONNECT_311 = bytes([0x10, 13, 0, 4]) + b"MQTT" + bytes([4, 2, 0, 60, 0, 1]) + b"q"
CONNACK_311 = bytes([0x20, 2, 0, 0])


def running(pid):
    """False also for a dead process that nobody has reaped."""
    try:
        with open(f"/proc/{pid}/status", encoding="utf-8") as status:
            return "zombie" not in status.read()
    except FileNotFoundError:
        return False


class Quickstart(unittest.TestCase):
    def setUp(self):
        self.data = tempfile.mkdtemp(prefix="quorate-quickstart-")
        self.mqtt, web_socket, metrics = (free_port() for _ in range(3))
        self.environment = {**os.environ, "QUICKSTART_MQTT_PORT": str(self.mqtt),
                            "QUICKSTART_WS_PORT": str(web_socket),
                            "QUICKSTART_METRICS_PORT": str(metrics),
                            "QUICKSTART_CONSOLE_PORT": str(free_port()),
                            "QUICKSTART_DATA_DIR": self.data, "QUICKSTART_BUILD_DIR": BUILD}
        self.pid = None

    def tearDown(self):
        if self.pid and running(self.pid):
            os.kill(self.pid, signal.SIGKILL)
        shutil.rmtree(self.data, ignore_errors=True)

    def run_script(self, *arguments):
        return subprocess.run([SCRIPT, *arguments], env=self.environment, capture_output=True,
                              text=True, timeout=DEADLINE * 5, check=False)

    def need_binary(self):
        if not os.path.exists(os.path.join(BUILD, "bin/quorate")):
            self.skipTest("needs a built server")

    def connect(self):
        with socket.create_connection(("127.0.0.1", self.mqtt), timeout=10) as client:
            client.sendall(CONNECT_311)
            return client.recv(4)

    def logins(self, printed):
        """The role that each printed link logs in with, or None."""
        roles = []
        for host, token in re.findall(r"http://(127\.0\.0\.1:\d+)/#token=(\w+)", printed):
            console = http.client.HTTPConnection(host, timeout=10)
            console.request("POST", "/session", json.dumps({"token": token}),
                            {"Origin": f"http://{host}", "Content-Type": "application/json"})
            roles.append(json.load(console.getresponse()).get("role"))
            console.close()
        return roles

    def test_the_printed_link_logs_in_until_the_next_start(self):
        self.need_binary()
        printed = []
        for _ in range(2):
            if self.pid:
                os.kill(self.pid, signal.SIGTERM)
                wait_until(lambda: not running(self.pid), "the end of the broker", DEADLINE)
            done = self.run_script("--detach")
            self.pid = int(done.stdout)
            printed.append(done.stderr)
        self.assertEqual(self.logins("".join(printed)), [None, "admin"])

    def test_a_default_console_port_that_is_taken_does_not_fail_the_start(self):
        with socket.create_server(("127.0.0.1", 0)) as taken:
            ports = (taken.getsockname()[1], free_port())
            chosen = subprocess.check_output(
                ["bash", "-c", '. deploy/trial-console.sh; for p; do trial_console_port $p 0; done',
                 "-", *map(str, ports)], cwd=ROOT, text=True)
        self.assertEqual(chosen.split(), ["0", str(ports[1])])

    def test_three_nodes_serve_clients_and_stop_by_their_pids(self):
        self.need_binary()
        for name in ("MQTT", "WS", "METRICS", "LINK", "ADMIN", "CONSOLE"):
            self.environment[f"QUICKSTART_{name}_PORT"] = str(free_range(3))
        done = self.run_script("--cluster", "3", "--detach")
        self.assertEqual(done.returncode, 0, done.stderr)
        pids = [int(line) for line in done.stdout.split()]
        self.addCleanup(lambda: [os.kill(pid, signal.SIGKILL) for pid in pids if running(pid)])
        self.assertEqual(len(pids), 3)
        for node in range(3):
            self.mqtt = int(self.environment["QUICKSTART_MQTT_PORT"]) + node
            self.assertEqual(self.connect(), CONNACK_311)
        self.assertIn("mosquitto_sub", done.stderr)
        wait_until(lambda: self.logins(done.stderr) == ["admin"] * 3, "each link logs in")
        for pid in pids:
            os.kill(pid, signal.SIGTERM)
        wait_until(lambda: not any(running(pid) for pid in pids), "the end of the nodes", DEADLINE)

    def test_a_cluster_of_no_number_is_refused(self):
        for arguments in (("--cluster",), ("--cluster", "0"), ("--cluster", "many")):
            done = self.run_script(*arguments)
            self.assertEqual(done.returncode, 2)
            self.assertIn("expected --cluster and a number", done.stderr)
            self.assertEqual(done.stdout, "")

    def test_an_unknown_argument_is_refused(self):
        self.assertEqual(self.run_script("--detached").returncode, 2)

    def test_detach_prints_the_pid_of_a_broker_that_serves_clients(self):
        self.need_binary()
        done = self.run_script("--detach")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.pid = int(done.stdout)
        self.assertTrue(running(self.pid))
        self.assertEqual(self.connect(), CONNACK_311)
        self.assertIn("mosquitto_sub", done.stderr)
        os.kill(self.pid, signal.SIGTERM)
        wait_until(lambda: not running(self.pid), "the end of the broker", DEADLINE)

    @unittest.skipUnless(shutil.which("mosquitto_sub"), "mosquitto-clients are not installed")
    def test_messages_for_who_was_away_come_once_after_a_kill_and_another_start(self):
        self.need_binary()

        def subscriber(*arguments):
            """What mosquitto_sub printed as `me`, whose session outlives its connection."""
            done = subprocess.run(["mosquitto_sub", "-p", str(self.mqtt), "-i", "me", "-c", "-q",
                                   "2", "-t", "hello/#", *arguments], stdout=subprocess.PIPE,
                                  text=True, timeout=DEADLINE, check=False)
            return done.stdout.splitlines()
        self.pid = int(self.run_script("--detach").stdout)
        self.assertEqual(subscriber("-E"), [])
        sent = [f"message {n}" for n in range(50)]
        subprocess.run(["mosquitto_pub", "-p", str(self.mqtt), "-q", "2", "-t", "hello/world",
                        "-l"], input="\n".join(sent) + "\n", text=True, timeout=DEADLINE,
                       check=True)
        os.kill(self.pid, signal.SIGKILL)
        wait_until(lambda: not running(self.pid), "the end of the broker", DEADLINE)
        self.pid = int(self.run_script("--detach").stdout)
        # What came twice would be among the first, or left for the next.
        self.assertEqual(subscriber("-C", str(len(sent)), "-W", "60"), sent)
        self.assertEqual(subscriber("-W", "1"), [])

    def test_a_second_broker_on_the_same_data_is_refused_with_its_exit_code(self):
        self.need_binary()
        self.pid = int(self.run_script("--detach").stdout)
        ports = (free_port() for _ in range(4))
        for name, port in zip(("MQTT", "WS", "METRICS", "CONSOLE"), ports):
            self.environment[f"QUICKSTART_{name}_PORT"] = str(port)
        done = self.run_script("--detach")
        self.assertEqual(done.returncode, 3, done.stderr)
        self.assertEqual(self.connect(), CONNACK_311)

    def test_a_signal_stops_the_foreground_broker_in_good_order(self):
        self.need_binary()
        # A shell that starts the tests in the background has them ignore SIGINT, and the script
        # with them.
        with subprocess.Popen([SCRIPT], env=self.environment, stdout=subprocess.PIPE, text=True,
                              stderr=subprocess.STDOUT, start_new_session=True,
                              preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)
                              ) as script:
            for line in script.stdout:
                if "quorate is ready" in line:
                    self.pid = int(line.split("pid ")[1].split(")")[0])
                    break
            os.killpg(script.pid, signal.SIGINT)
            script.communicate(timeout=DEADLINE)
        self.assertEqual(script.returncode, 0)
        self.assertFalse(running(self.pid))


if __name__ == "__main__":
    unittest.main()
