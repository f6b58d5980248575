"""The commands of the README and the manual run as written, on the default ports."""

import importlib.util
import sys
import unittest
from pathlib import Path

from lib.case import quorate_only
from lib.manual import Terminal, commands, example, why_not, write_examples

QUICKSTART = "./deploy/quickstart.sh"
THREE_NODES = "docs/three-nodes.md"
FIRST_MESSAGE = "Add users and send a message"
SET_PATH = "PATH=$PWD/build/bin:$PATH"
FASTER = {"QUORATE_CLUSTER__SHARDS": "4"}


@quorate_only
class Manual(unittest.TestCase):
    def setUp(self):
        if reason := why_not():
            self.skipTest(reason)
        self.terminal = Terminal(FASTER)
        self.addCleanup(self.terminal.close)
        self.follow = self.terminal.follow
        self.follow(["ip link set lo up"])

    def assert_no_broker_is_left(self):
        self.follow(["grep -x quorate /proc/[0-9]*/comm  # exits with 1"])

    def test_readme_and_install(self):
        start, tests = example("README.md", "./tests/run.sh").commands()
        # The first stays in the foreground, and the second is what runs this test.
        self.assertEqual([each.split("#")[0].strip() for each in (start, tests)],
                         [QUICKSTART, "./tests/run.sh"])
        self.follow([f"{QUICKSTART} >quickstart.out 2>&1 & foreground=$!"])
        self.terminal.wait_for("grep -q 'quorate is ready' quickstart.out")
        self.follow(commands("README.md", "A first message"))
        self.follow(["curl -fsS http://127.0.0.1:9641/", "kill $foreground; wait $foreground"])
        self.follow(commands("docs/install.md"))
        self.assert_no_broker_is_left()

    def test_the_readmes_message_survives_the_loss_of_a_node(self):
        steps = commands("README.md", "A message survives the loss of a node")
        self.assertEqual(len(steps), 5)
        self.follow([*steps, "kill ${nodes[1]} ${nodes[2]}"])

    def test_messages_that_wait(self):
        self.follow([SET_PATH, f"QUORATE_MQTT__DELAYED_PUBLISH=true {QUICKSTART} >out.log 2>&1 &"])
        self.terminal.wait_for("grep -q 'quorate is ready' out.log")
        self.follow(commands("docs/declared-queues.md") + commands("docs/commands.md")
                    + commands("docs/delayed-messages.md"))

    def test_a_first_history(self):
        self.follow(commands("docs/history.md"))

    def test_cluster(self):
        self.follow(commands("docs/cluster.md"))
        self.assert_no_broker_is_left()

    def test_three_nodes(self):
        steps = commands(THREE_NODES)
        stop = next(at for at, command in enumerate(steps) if command.startswith("kill "))
        self.assertLessEqual(steps.index(commands(THREE_NODES, FIRST_MESSAGE)[-1]) + 1, 8)
        self.follow([SET_PATH, *steps[:stop]])
        if importlib.util.find_spec("paho"):
            self.run_client_examples()
        self.replace_ca_with_connected_clients()
        self.follow(steps[stop:])
        self.assert_no_broker_is_left()

    def run_client_examples(self):
        write_examples(Path(self.terminal.home, "secure"))
        self.follow(each.replace("python3", sys.executable) for each in commands("docs/client.md"))
        # Without its rule, the publisher keeps its file, and the operator is told why.
        self.follow(["quoratectl acl remove orders", "echo lost >outbox/2.msg",
                     f"{sys.executable} publisher.py $nodes & publisher=$!"])
        self.terminal.wait_for("quoratectl client history till-1 | grep -c 0x87")
        self.follow(["quoratectl client show till-1  # output contains: no rule allows it",
                     "kill $publisher", "test -s outbox/2.msg"])

    def walk_through_on(self, *hosts):
        """Each host is a network namespace, with its own /var/lib and only its own files."""
        self.follow([
            SET_PATH, "mount -t tmpfs none /run",
            "printf '192.0.2.%s %s.test\\n' 1 a 2 b >hosts && mount --bind hosts /etc/hosts",
            "ip link add lan up type bridge && ip address add 192.0.2.9/24 dev lan",
            f"quoratectl cluster init {' '.join(hosts)} && cd secure"])
        for n, host in enumerate(hosts, 1):
            self.follow([
                f"ip netns add h{n} && ip link add v{n} up master lan type veth peer e netns h{n}",
                f"ip -n h{n} address add 192.0.2.{n}/24 dev e && ip -n h{n} link set e up && "
                f"ip -n h{n} link set lo up && mv {host} ~/etc{n} && mkdir ~/lib{n}",
                f"ip netns exec h{n} sh -c 'mount --bind ~/lib{n} /var/lib && cd / && "
                f"exec quorate --config ~/etc{n}/quorate.yaml' >n{n}.log 2>&1 &"])
        self.follow(step.replace("127.0.0.1", hosts[0]).replace("127.0.0.2", hosts[-1])
                    for step in commands(THREE_NODES, FIRST_MESSAGE))
        self.follow([f"quoratectl node list -o name | wc -l  # prints: {len(hosts)}",
                     "quoratectl context test", "test -d ~/lib1/quorate",
                     f"QUORATECTL_CONFIG=none quoratectl --server {hosts[0]}:7401 "
                     "--cacert ca/nodes/ca.crt node list  # exits with 4"])

    def test_one_production_node(self):
        self.walk_through_on("a.test")

    def test_three_nodes_on_separate_machines(self):
        self.walk_through_on("a.test", "b.test", "192.0.2.3")

    def replace_ca_with_connected_clients(self):
        """A publisher on n1 and a subscriber on n2 stay connected. After each reload, n3 restarts
        or a new client connects to it."""
        device = '-p 8883 --cafile ca/nodes/ca.crt -q 1 -u pump-7 -P "$(cat pump-7.password)"'
        self.follow([
            "cp ca/nodes/ca.crt old-ca.crt; mkfifo lines",
            "stdbuf -oL mosquitto_sub -d -h 127.0.0.2 -p 8883 --cafile ca/nodes/ca.crt -q 1 "
            "-u dashboard -P \"$(cat dashboard.password)\" -t devices/pump-7/n >sub.log & sub=$!",
            f"stdbuf -oL mosquitto_pub -d -h 127.0.0.1 {device} -t devices/pump-7/n -l "
            "<lines >pub.log & pub=$!", "exec 7>lines"])
        self.terminal.wait_for("grep -q SUBACK sub.log")
        for number, command in enumerate(commands("docs/certificates.md")):
            self.follow([command, f"echo step-{number} >&7"])
            self.terminal.wait_for(f"grep -qx step-{number} sub.log")
            if "tls reload" not in command:
                continue
            if "admin.tls" not in command:
                self.follow(["kill ${pid[3]}; wait ${pid[3]}",
                             "quorate --config n3/quorate.yaml >>n3.log 2>&1 7>&- & pid[3]=$!"])
                self.terminal.wait_for("curl -fs http://127.0.0.3:9641/readyz")
                self.follow(["quoratectl cluster wait --for healthy --timeout 60s"])
            self.follow([f"mosquitto_pub -h 127.0.0.3 {device} -t devices/pump-7/new -m hello"])
        self.follow(["exec 7>&-; kill $sub $pub; wait $sub $pub; true",
                     "grep -c CONNACK sub.log pub.log | xargs  # prints: sub.log:1 pub.log:1",
                     "grep -E 'certificate_(reload_failed|invalid)' n?.log  # exits with 1",
                     "quoratectl --cacert old-ca.crt node list 2>&1 | grep 'is not trusted' >out"
                     "; test -s out"])

    def test_mqtt_sn(self):
        self.follow(commands("docs/mqtt-sn.md"))
        self.assert_no_broker_is_left()

    def test_pages_that_use_the_cluster(self):
        self.follow(commands("docs/cluster.md", "Start three nodes"))
        self.follow(commands("docs/troubleshooting.md") + commands("docs/quoratectl.md")
                    + example("docs/upgrading.md", "restart-safe n1").commands()
                    + commands("docs/monitoring.md") + commands("docs/backup.md"))
        self.assert_no_broker_is_left()

    def test_disaster_recovery(self):
        self.follow(commands("docs/cluster.md", "Start three nodes"))
        self.follow(commands("docs/disaster-recovery.md"))
        self.assert_no_broker_is_left()


if __name__ == "__main__":
    unittest.main()
