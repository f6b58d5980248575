"""The manual's YAML, SQL and single commands; test_cluster_manual.py follows its walk-throughs.

The file restarts itself with no network but its own loopback, and a read-only root file system.
So the examples keep their hosts and ports, and reach nothing but the test's servers.
"""

import json
import os
import re
import shlex
import sys
import unittest
from pathlib import Path

import yaml

from lib import bacnet_device as bacnet
from lib import manual
from lib import mosquitto_db as db
from lib.build_options import has_opcua
from lib.case import quorate_only
from lib.certs import Certificates
from lib.connectors import Standalone, manual_example
from lib.manual import Terminal, example, examples
from lib.modbus_device import ModbusDevice, Watcher
from lib.opcua import OpcuaServer
from lib.postgres import Postgres
from lib.wait import DEADLINE, wait_until
from lib.webhook import Webhook, reply

CONFINE = ("ip link set lo up && ip address add 10.0.1.1 dev lo && mount -t tmpfs none /run && "
           'mount -o remount,bind,ro / && TMPDIR=/run exec "$@"')
POSTGRES = "docs/connectors/postgresql.md"
USAGE, DENIED = 2, 0x87
USERS = {"auth.cluster_users": True, "auth.allow_anonymous": True}
DYNAMIC_SECURITY = json.dumps({
    "clients": [{"username": "ann", "roles": [{"rolename": "r"}]}],
    "roles": [{"rolename": "r",
               "acls": [{"acltype": "publishClientSend", "topic": "a", "allow": True}]}]})


def setUpModule():
    if os.environ.get("TMPDIR") == "/run":
        return
    if reason := manual.why_not():
        raise unittest.SkipTest(reason)
    os.execvp("unshare", manual.isolated(
        "sh", "-c", CONFINE, "sh", sys.executable, *sys.orig_argv[1:],
        user=("--map-current-user", "--keep-caps")))  # PostgreSQL does not run as root


def of_kind(*kinds):
    found = [block for block in manual.all_blocks() if block.kind in kinds and not block.not_run]
    assert found, kinds
    return found


@quorate_only
class Scene(unittest.TestCase):
    """A terminal in the working directory of a node that has the default ports."""

    def setUp(self):
        self.node = Standalone(1, {})
        self.addCleanup(self.node.stop)
        self.node.ports["tcp"], self.node.admin_port, self.node.metrics_port = 1883, 7401, 9641
        self.terminal = Terminal({"QUORATE_CLUSTER__SHARDS": "4"}, network=False)
        self.addCleanup(self.terminal.close)
        self.sh(f"PATH=$PWD/build/bin:$PATH; cd {self.node.home}")

    def start(self, options=None):
        self.node.options = options or {}
        self.node.start()

    def write(self, name, text):
        path = Path(self.node.home, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(text.encode() if isinstance(text, str) else text)

    def sh(self, *steps):
        return self.terminal.follow(steps)

    def follow(self, *blocks):
        return self.sh(*(command for block in blocks for command in block.commands()))

    def load(self, block, reader):
        """The command `reader` takes it as example.yaml."""
        self.write("example.yaml", block.replace("/var/lib/", ""))
        return self.sh(block.edited(reader))

    def watch(self, command, text, stimulus=":"):
        """For a command that runs until it is interrupted: it prints `text`."""
        self.sh(f"stdbuf -oL {command.split('  #')[0]} >watch.log 2>&1 & watched=$!")
        self.terminal.wait_for(f"{stimulus}; grep -qsF '{text}' watch.log", DEADLINE)
        printed = self.sh("kill $watched; wait $watched; cat watch.log; rm watch.log")
        manual.check(command, manual.Result(0, printed, ""))

    def client(self, client_id="", user=None, *flags, **options):
        """With `user`, it is stored first with these flags."""
        if user:
            made = self.sh(f"echo {user} | quoratectl user generate -o tsv {' '.join(flags)}")
            options.update(username=user, password=made.split()[1].encode())
        client = self.enterContext(self.node.client())
        client.connect(client_id, **options)
        self.assertEqual(client.connack.code, 0)
        return client

    def assert_passes(self, sender, topic, reader, topic_filter, seen_as=None):
        self.assertEqual(reader.subscribe(topic_filter, qos=1).codes, [1])
        self.assertEqual(sender.publish(topic, b"1", qos=1).code, 0)
        self.assertEqual(reader.message().topic, seen_as or topic)


class Files(Scene):
    def setUp(self):
        super().setUp()
        Certificates(self.node.home)
        self.write("fleet.proto", 'syntax = "proto3"; package fleet.v1; message Report {}')
        self.write("acl.yaml", "rules: [{allow: all}]")
        self.write("state.json", '{"type": "object"}')
        self.write("hook.headers", "Authorization: Bearer x")
        self.sh("protoc -ofleet.pb fleet.proto", "tee devices.crt <ca.crt >>server.crt",
                "echo 'node: {data_dir: old}' | tee n1.yaml >quorate.yaml",
                "for n in console web; do cp server.crt $n.crt; cp server.key $n.key; done",
                "echo s3cret | quorate --hash-password ann | tee users >plant.users")

    def test_quorate_takes_each_configuration_and_rule_file(self):
        for block in of_kind("configuration", "queue_rules", "content_rules"):
            how = "--config " if block.kind == "configuration" else f"--set mqtt.{block.kind}="
            with self.subTest(block.place):
                self.load(block, f"quorate {how}example.yaml --check-config")
        self.follow(example("docs/configuration.md", "--check-config"))

    def test_a_node_takes_each_definition(self):
        self.start({"events.clients": True})
        for block in of_kind("tenants") + of_kind("queues"):
            with self.subTest(block.place):
                self.load(block, "quoratectl apply -f example.yaml")
        for block in of_kind("acl", "connectors"):
            noun = "acl put list" if block.kind == "acl" else "connector put"
            if has_opcua() or "opcua:" not in block:
                with self.subTest(block.place):
                    self.load(block, f"quoratectl {noun} -f example.yaml --dry-run")

    def test_no_example_of_the_reference_is_a_wrong_usage(self):
        """Many name clients or nodes that do not exist, and some run until they are interrupted."""
        self.start(USERS)
        self.write("connectors.yaml", manual_example("connectors.md"))
        self.write("rules.yaml", manual_example("connectors/rules.md"))
        self.write("overrides.yaml", "log: {level: debug}")
        self.write("request.json", "{}")
        self.write("dynamic-security.json", DYNAMIC_SECURITY)
        self.sh("echo alice | tee {devices,leaked,password}.txt ops.token {image,sample}.bin",
                "mkdir acme cluster; tee acme/users cluster/users <users >users.txt")
        page = "".join(manual.blocks("docs/reference/quoratectl.md"))
        for command in page.replace("cancel 7-", "cancel 3-").splitlines():  # it has four shards
            noun = command.split()[1]
            # `bench` makes load, `check` exits with 2 for CRITICAL, and `browse` needs a device.
            if noun in ("bench", "check") or "connector browse" in command:
                continue
            given = ("users" if "user put" in command else
                     "connectors.yaml" if noun == "connector" else "devices.txt")
            # `cluster init` saves a context, which would lead the others away from this node.
            contexts = "contexts" if noun == "context" else "$(mktemp -u)"
            result = self.terminal.run(f"QUORATECTL_CONFIG={contexts} timeout 1 "
                                       f"bash -c {shlex.quote(command)} <{given}")
            with self.subTest(command):
                self.assertNotEqual(result.status, USAGE, result.errors)

    def test_commands_that_are_not_run_have_valid_arguments(self):
        """No node answers them."""
        calls = [(block.place, call) for block in manual.all_blocks() if block.not_run
                 for call in re.findall(r"\bquoratectl [^<>|#\n]*", block)]
        self.assertTrue(calls)
        self.sh("USER=ann", "echo x >mqtt.token", "cp ca.crt mqtt-ca.crt")
        for place, call in calls:
            here = re.sub(r"/[\w/]+/quorate\b(?!\.)", ".", call)
            result = self.terminal.run(f"{here} --timeout 1ms")
            with self.subTest(place):
                self.assertNotEqual(result.status, USAGE, f"{call}: {result.errors}")


class Acls(Scene):
    def put(self, block, **options):
        self.start({**USERS, **options})
        self.load(block, "quoratectl acl put example -f example.yaml")

    def test_devices_and_staff(self):
        rules = example("docs/access-control.md", "user: admin")
        self.put(rules)
        self.write("rules.yaml", rules)
        self.write("quorate.yaml", "auth: {acl: rules.yaml}")
        self.follow(example("docs/access-control.md", "--check-acl"))
        device, staff = self.client("d1", "d1"), self.client("", "ann", "--groups staff")
        self.assert_passes(device, "devices/d1/state", staff, "devices/+/state")
        self.assert_passes(self.client("", "admin"), "news/today", staff, "news/#")
        self.assertEqual(device.publish("devices/d1/config", qos=1, retain=True).code, DENIED)

    def test_a_command_and_its_receipt(self):
        self.put(example("docs/commands.md", "target:"))
        pump, backend = self.client("pump-7", "pump", "--groups pumps"), self.client("", "backend")
        self.assertEqual(backend.subscribe("receipts/#", qos=1).codes, [1])
        self.assertEqual(backend.publish("$command/pumps/stop", b"now", qos=1, props={
            "user_property": [("quorate-target", "pump-7"),
                              ("quorate-receipt-topic", "receipts/1")]}).code, 0)
        self.assertEqual(pump.message().payload, b"now")
        self.assertEqual(json.loads(backend.message().payload)["outcome"], "delivered")

    def test_only_the_operator_sets_a_point(self):
        self.put(example("docs/connectors/gateways.md", "user: operator"))
        guest, topic = self.client(), "plant/press/speed/set"
        self.assert_passes(self.client("", "operator"), topic, guest, topic)
        self.assertEqual(guest.publish(topic, qos=1).code, DENIED)

    def test_only_the_monitor_reads_events(self):
        self.put(example("docs/events.md", "user: monitor"), **{"events.clients": True})
        monitor = self.client("", "monitor")
        monitor.subscribe("$events/client/pump-7", qos=1)
        self.assertEqual(self.client("pump-7").subscribe("$events/#").codes, [DENIED])
        self.assertEqual(json.loads(monitor.message().payload)["event"], "connected")

    def test_rights_from_a_login(self):
        rules = json.loads(example("docs/access-control.md", '"permission"'))
        answers = {"a": json.dumps({"allowed": True, "access": rules}),
                   "pump": example("docs/auth-hook.md", '"allowed"')}
        hook = Webhook(lambda asked: reply(
            200, answers[json.loads(asked.body)["username"]].encode())).start()
        self.addCleanup(hook.stop)
        self.start({"auth.hook.url": hook.url, "auth.allow_anonymous": True})
        site, pump = (self.client(username=name, password=b"x") for name in answers)
        self.assert_passes(site, "site/a/state", site, "site/a/state")
        self.assertEqual(site.publish("site/a/config", qos=1).code, DENIED)
        self.assert_passes(pump, "up/pump-7/t", self.client(), "up/#")

    def test_a_back_end_serves_every_tenant(self):
        self.start(USERS)
        self.sh("quoratectl tenant create acme --open", "quoratectl tenant create bolt")
        self.load(example("docs/tenants.md", "cross_tenant"),
                  "quoratectl acl put example -f example.yaml")
        backend = self.client("", "backend")
        for tenant in "acme", "bolt":
            pump = self.client("pump-7", f"{tenant}-pump", "--tenant", tenant)
            up, down = f"devices/{tenant}-pump/up", f"devices/{tenant}-pump/down"
            self.assert_passes(pump, up, backend, "tenants/+/+/+/up", f"tenants/{tenant}/{up}")
            self.assert_passes(backend, f"tenants/{tenant}/{down}", pump, down, down)


class Connectors(Scene):
    """The other definitions get their messages in test_connector_*.py."""

    def database(self):
        database = Postgres()
        self.addCleanup(database.close)
        self.write("pg.dsn", database.dsn())
        return database

    def await_row(self, database, query, row):
        wait_until(lambda: database.sql(query) == row, lambda: self.sh("quoratectl connector list"))

    def test_postgresql_takes_the_sql_of_each_page(self):
        database, page = self.database(), None
        for block in of_kind("sql"):
            if page != (page := block.place.split(":")[0]):
                database.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
            done = database.psql(block)
            self.assertEqual((done.returncode, done.stderr), (0, ""), block.place)

    def test_rows_arrive_and_are_replayed(self):
        database = self.database()
        self.start()
        database.sql(example(POSTGRES, "CREATE TABLE readings") +
                     "CREATE TABLE alarms (LIKE readings); GRANT INSERT ON alarms TO quorate")
        self.write("connectors.yaml", manual_example("connectors/postgresql.md"))
        self.follow(example(POSTGRES, "connector put"))
        self.write("more.yaml", manual_example("connectors/templates.md") +
                   '  plant: {from: "plant/#", history: {age: 1d, bytes: 1GiB}}')
        self.sh("quoratectl connector put more.yaml",
                """mosquitto_pub -q 1 -t plant/oven/state -m '{"t": 21}'""")
        self.await_row(database, "SELECT device, value FROM alarms", "oven|21")
        replay = example(POSTGRES, "history replay")
        self.follow(replay.replace("2027-03-02T05", "2020-03-02T05")
                    .replace("2027-03-02T06", "2100-03-02T06"))
        self.await_row(database, "SELECT sum(value) FROM readings", "42")

        values = yaml.safe_load(example("docs/kubernetes.md", "connectorSecrets").replace(
            "/etc/quorate-connectors/db/dsn", "pg.dsn"))
        self.write("chart.json", json.dumps({"connectors": values["connectors"]}))
        self.sh("quoratectl connector put chart.json",
                """mosquitto_pub -q 1 -t plant/oven/state -m '{"t": 7}'""")
        self.await_row(database, "SELECT value FROM readings WHERE state IS NULL", "7")

    def test_a_message_is_skipped_and_redriven(self):
        hook = Webhook(lambda request: 503 if b"90" in request.body else 200)
        hook.port = 8080
        self.addCleanup(hook.start().stop)
        self.start()
        self.write("connectors.yaml", manual_example("connectors.md"))
        self.follow(example("docs/connectors.md", "connector test"))
        self.sh("""mosquitto_pub -q 1 -t plant/oven/state -m '{"t": 90}'""")
        wait_until(lambda: any(each.body.count(b"90") for each in hook.requests), "it is tried")
        self.follow(example("docs/connectors.md", "connector skip"))
        hook.answer, hook.accepted = lambda request: 200, []
        self.terminal.wait_for("id=$(quoratectl connector dead-letters list alarms -o name | "
                               "grep .)", DEADLINE)
        self.follow(example("docs/connectors.md", "redrive").replace("0-17", "$id"))
        self.assertEqual(hook.await_records(1)[0]["payload"], {"t": 90})

    def test_a_rule_is_tried_and_publishes(self):
        self.start()
        self.write("rules.yaml", manual_example("connectors/rules.md"))
        self.assertIn("alarms/press", self.follow(example("docs/connectors/rules.md", " try ")))
        self.sh("quoratectl connector put rules.yaml")
        client = self.client()
        client.subscribe("alarms/#", qos=1)
        client.publish("plant/press/state", b'{"f":212}', qos=1)
        self.assertEqual(json.loads(client.message().payload), {"device": "press", "celsius": 100})

    def drive(self, block, prefix):
        """A reader sends the first command when the device is online."""
        watcher, steps = Watcher(self.client(), prefix), block.commands()
        self.sh(*steps[:3])
        watcher.next_with("status", state="online")
        self.sh(*steps[3:])

    def test_modbus(self):
        device = ModbusDevice({100: 0, 101: 0, 102: 0}, inputs={7: 0}, discrete={0: 1})
        self.addCleanup(device.close)
        self.start()
        self.write("connectors.yaml", manual_example("connectors/modbus.md").replace(
            "127.0.0.1:5020", device.address))
        self.drive(example("docs/connectors/modbus.md", "connector put"), "plant/press")
        wait_until(lambda: device.tables.writes == [(6, 102, [900])], "the speed is set")

    def test_bacnet(self):
        supply, setpoint = (bacnet.ANALOG_INPUT, 1), (bacnet.ANALOG_VALUE, 3)
        device = bacnet.Device(1001, {supply: bacnet.analog(18),
                                      setpoint: bacnet.analog(21, commandable=True)})
        station = bacnet.Station(device, {(2001, b"\x0c"): bacnet.Device(
            2012, {supply: bacnet.analog(22)})})
        self.addCleanup(station.close)
        self.start()
        self.write("floor3.yaml", re.sub(r"127.0.0.1:478\d+", station.address,
                                         manual_example("connectors/bacnet.md")))
        self.assertIn("analog-value:3", self.follow(example("docs/connectors/bacnet.md", "browse")))
        self.drive(example("docs/connectors/bacnet.md", "connector put"), "building/floor3/ahu1")
        wait_until(lambda: [value for _, value, _ in device.writes] ==
                   [bacnet.real(22.5), bacnet.NULL], "the setpoint is set and released")

    def test_opcua(self):
        server = OpcuaServer()
        self.addCleanup(server.close)
        server.port = 4840
        self.start()
        self.write("press.password", "s3cret")
        # This server has no numeric IDs.
        self.write("press.yaml", manual_example("connectors/opcua.md").replace("i=1002", "s=Speed"))
        certify, *steps = example("docs/connectors/opcua.md", "browse").commands()
        self.sh(certify)
        server.start({"Force": ("Double", 12.5), "Speed": ("Int32", 0)},
                     certificate=server.certificate(f"{self.node.home}/press"),
                     policies=["Basic256Sha256_SignAndEncrypt"], users={"quorate": "s3cret"},
                     trusts=f"{self.node.home}/quorate.crt")
        watcher = Watcher(self.client(), "plant/press")
        self.sh(*steps)
        watcher.next_with("force", value=12.5)
        self.assertEqual(watcher.command("speed", 900)["result"], "written")


class Commands(Scene):
    def with_secret(self, block):
        """SECRET is what `user generate` has printed."""
        printed = secret = ""
        for command in block.commands():
            printed += self.sh(command.edited(re.sub("SECRET", secret, command)))
            if "user generate" in command:
                secret = f"'{printed.split()[-1]}'"
        return printed

    def test_users_and_tenants(self):
        self.write("bans", example("docs/authentication.md", "user guest"))
        self.start({"auth.cluster_users": True, "auth.ban_file": "bans"})
        self.write("devices.txt", "d1\nd2\n")
        self.follow(example("docs/authentication.md", "--no-password"),
                    example("docs/authentication.md", "secrets.csv"),
                    example("docs/authentication.md", "session delete"),
                    example("docs/console.md", "token issue"))
        for command in example("docs/authentication.md", "--hash-password").commands():
            self.sh(command.edited(f"echo s3cret | {command}"))
        self.sh("mosquitto_pub -u alice -P s3cret -t a -n",
                "mosquitto_pub -u alice -P s3cret -t a -n -i pump-7  # exits with 5")
        self.with_secret(example("docs/tenants.md", "tenant create"))

    def test_apply(self):
        self.start(USERS)
        self.write("acme/acl.yaml", "rules: [{allow: all}]")
        self.write("dynamic-security.json", DYNAMIC_SECURITY)
        self.follow(example("docs/apply.md", "--prune"),
                    example("docs/mosquitto-conf.md", "dynamic-security.json"))
        self.assertEqual(self.sh("quoratectl acl list -o name"), "acl\ndynamic-security\n")

    def test_looking_at_clients_and_messages(self):
        self.start({"events.clients": True, "events.online": True})
        self.client("pump-173")
        self.sh("mosquitto_sub -i billing -c -q 1 -t 'plant/#' -E",
                "seq 1000 | mosquitto_pub -q 1 -t plant/8/alarms -l",
                "mosquitto_pub -q 1 -t plant/8/state -m on -r")
        self.follow(*examples("docs/queues.md", "quoratectl queue"),
                    example("docs/runbook.md", "debug bundle"))
        *lookups, top = example("docs/monitoring.md", "pump-173").commands()
        self.sh(*lookups)
        self.watch(top, "pump-173")
        noise = "mosquitto_pub -i sensor-9 -t plant/7/noise -m 42"
        for block in (example("docs/monitoring.md", "trace tail"),
                      example("docs/troubleshooting.md", "trace tail"),
                      example("docs/events.md", "mosquitto_sub")):
            for command in block.commands():
                self.watch(command, "connected" if "$events" in command else "plant/7/noise", noise)

    def test_from_emqx(self):
        self.start(yaml.safe_load(example("docs/migration.md", "delayed_publish")))
        self.assertIn("first\n", self.with_secret(example("docs/migration.md", "--emqx")))

    def test_from_mosquitto(self):
        self.write("mosquitto.conf", "listener 1883 127.0.0.1\nallow_anonymous true\nuser root\n"
                                     f"persistence true\npersistence_location {self.node.home}\n")
        run, *others = example("docs/mosquitto-conf.md", "--convert-config").replace(
            "/etc/mosquitto/", "").commands()
        self.sh(*map(str, others))  # they are meant to warn
        self.write("mosquitto.db", db.join([db.settings(), db.message(1, "a", retain=True),
                                            db.retained(1)]))
        self.follow(example("docs/migration.md", "--import-mosquitto").replace(
            "/var/lib/mosquitto/", ""))
        self.watch(run, "imported", "mosquitto_sub -t a -C 1 -W 5 && echo imported >>watch.log")

    def test_a_small_broker(self):
        self.watch(example("docs/sizing.md", "quorate --set").commands()[0], "quorate ready")

    def test_the_files_of_a_fourth_node(self):
        self.follow(example("docs/three-nodes.md", "b.example.com c."),
                    example("docs/three-nodes.md", "d.example.com"))
        self.sh("sed -i 's/a.example.com/d.example.com/;s|/var/lib/||' d.example.com/quorate.yaml",
                "quorate --config d.example.com/quorate.yaml --check-config")


if __name__ == "__main__":
    unittest.main()
