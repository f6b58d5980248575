#!/usr/bin/python3
"""Tenants on one node, and the mount point of a listener."""

import glob
import json
import pathlib
import subprocess
import tempfile
import unittest

from lib import transport
from lib.broker import Broker
from lib.case import quorate_only
from lib.client import Client
from lib.mosquitto import Mosquitto
from lib.ports import free_port
from lib.tenant_cases import (DENIED, OVER_QUOTA, IsolationCases, ManagementCases, QuotaCases,
                              TenantCase, hook_answer)
from lib.tenants import USERS, TenantClients, add_users, create_tenant, told
from lib.users import ctl
from lib.webhook import Webhook, reply


class OneNode(IsolationCases, QuotaCases, ManagementCases, TenantCase):
    pass


@quorate_only
class OwnBroker(TenantClients, unittest.TestCase):
    def start(self, options=None, **more):
        broker = Broker({**USERS, **(options or {})}, **more)
        self.addCleanup(broker.stop)
        self.nodes = [broker.start()]
        return broker

    def test_a_restart_and_a_backup_keep_tenants_and_what_they_use(self):
        broker, folder = self.start(), self.enterContext(tempfile.TemporaryDirectory())
        create_tenant(self.nodes, "acme", "--max-retained", "1", "--max-sessions", "1")
        self.durable("acme", "pump").publish("kept", b"x", qos=1, retain=True)
        told(broker, "backup", "create", "--to", folder)
        broker.restart_after_kill()
        self.assert_at_quotas()
        restored = Broker(USERS)
        self.addCleanup(restored.stop)
        subprocess.run([*restored.command(), "--restore", glob.glob(folder + "/*")[0]],
                       cwd=restored.home, capture_output=True, check=True)
        self.nodes = [restored.start()]
        self.assert_at_quotas()

    def assert_at_quotas(self):
        self.assertEqual(self.attempt("acme", "other").connack.code, OVER_QUOTA)
        pump = self.durable("acme", "pump")
        self.assertTrue(pump.connack.session_present)
        self.assertEqual(pump.publish("more", b"x", qos=1, retain=True).code, OVER_QUOTA)
        pump.subscribe("#")
        self.assertEqual(pump.message().topic, "kept")

    def test_limits_and_hash_levels_count_a_tenants_own_topic(self):
        broker = self.start({"cluster.topic_hash_levels": 2, "mqtt.max_topic_bytes": 16,
                             "mqtt.max_topic_levels": 2})
        self.assertIn("lie in one shard", ctl(broker, "tenant", "create", "narrow")[2])
        self.assertEqual(ctl(broker, "tenant", "create", "acme", "--prefix", "acme")[2], "")
        add_users(self.nodes, "acme", "acme")
        client, topic = self.client("acme"), "a/" + "b" * 14
        client.subscribe(topic)
        client.publish(topic)
        self.assertEqual(client.message().topic, topic)
        self.assertGreaterEqual(client.subscribe(topic + "b").codes[0], 0x80)

    def test_a_listener_takes_nobody_until_its_tenant_exists(self):
        self.start(listener={"tcp": {"tenant": "acme"}})
        self.assertEqual(self.attempt(None).connack.code, DENIED)
        create_tenant(self.nodes, "acme", users=())
        self.client(None)

    def test_the_hook_is_asked_about_a_tenants_own_names(self):
        def answer(request):
            if request.path == "/acl":
                return 204
            attributes = json.loads(hook_answer(request).partition(b"\r\n\r\n")[2])["attrs"]
            return reply(200, json.dumps({"result": "allow", "client_attrs": attributes}).encode())
        hook = Webhook(answer).start()
        self.addCleanup(hook.stop)
        self.start({"auth.hook.url": hook.url, "auth.hook.format": "emqx",
                    "auth.hook.acl_url": hook.url.rstrip("/") + "/acl",
                    "auth.hook.acl_body": json.dumps(json.dumps(
                        {"asked": "${tenant} ${mountpoint} ${clientid} ${topic}"})),
                    "auth.hook.tenant_member": "client_attrs.tns"})
        create_tenant(self.nodes, "acme", users=())
        self.assertLess(self.client("hooked-acme", "pump").publish("a/b", qos=1).code, 0x80)
        self.assertEqual(json.loads(hook.requests[-1].body),
                         {"asked": "acme tenants/acme/ pump a/b"})
        # An open tenant leaves the decision to the hook.
        self.assertEqual(ctl(self.nodes[0], "tenant", "set", "acme", "--open")[0], 0)
        self.assertEqual(ctl(self.nodes[0], "acl", "put", "a", given="rules: [{allow: all}]")[0], 0)
        self.assertLess(self.client("hooked-acme", "fan").publish("c", qos=1).code, 0x80)
        self.assertEqual(json.loads(hook.requests[-1].body), {"asked": "acme tenants/acme/ fan c"})

    def test_an_id_is_bound_to_the_users_name_with_or_without_a_suffix(self):
        broker = self.start({"auth.client_ids": '"${username}[:*]"'})
        add_users(self.nodes, None, "pump-7")
        self.assertEqual([self.attempt("pump-7", each).connack.code for each in
                          ("pump-7", "pump-7:ota", "pump-77", "pump-7:", "pump-8")],
                         [0, 0, 0x85, 0x85, 0x85])
        self.assertEqual(ctl(broker, "acl", "put", "x",
                             given="rules: [{allow: all, topic: 'd/${clientid}'}]")[2], "")


@quorate_only
class MountPoint(unittest.TestCase):
    @staticmethod
    def seen(plain, mounted):
        """What a client of each listener gets, and whether they share their IDs."""
        def connect(port, client_id, **options):
            client = Client(transport.open_tcp("127.0.0.1", port))
            client.connect(client_id, **options)
            return client
        with connect(plain, "outer") as outer, connect(mounted, "inner") as inner:
            outer.publish("site/kept", b"x", qos=1, retain=True)
            outer.subscribe("+/+", qos=1)
            inner.subscribe("+", qos=1)
            for client, topic in (inner, "up"), (outer, "site/down"):
                client.publish(topic, qos=1)
            outer.publish("other/x", qos=1)
            connect(mounted, "lost", will={"topic": "will", "payload": b"x"}).abort()
            topics = (sorted(each.topic for each in outer.messages(5)),
                      sorted(each.topic for each in inner.messages(4)))
            with connect(mounted, "outer"):
                outer.wait_closed()
        return topics

    def test_it_works_as_in_mosquitto(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        mounted = free_port()
        peer = Mosquitto(folder, f"listener {mounted} 127.0.0.1\nmount_point site/\n")
        self.addCleanup(peer.stop)
        outer, inner = self.seen(peer.port, mounted)
        # Version 2.0.11 leaves the prefix on outgoing topics, a bug that 2.0.12 has fixed.
        expected = outer, [each.removeprefix("site/") for each in inner]
        peer.stop()
        broker = Broker(arguments=["-c", str(pathlib.Path(folder, "mosquitto.conf"))])
        self.addCleanup(broker.stop)
        options = broker.all_options()
        del options["listeners"]
        broker.all_options = lambda: options
        broker.start()
        self.assertEqual(self.seen(peer.port, mounted), expected)
        self.assertEqual(expected[1], ["down", "kept", "up", "will"])


if __name__ == "__main__":
    unittest.main()
