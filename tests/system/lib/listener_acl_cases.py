"""An ACL file per listener: the same cases for one node and for three."""

import signal

from lib.users import ctl
from lib.wait import wait_until

# The tcp listener has no ACL.
TRANSPORTS = ("tcp", "ws", "unix")
LISTENERS = {"ws": {"auth": {"acl": "ws.acl"}}, "unix": {"auth": {"acl": "unix.yaml"}}}
FILES = {"ws.acl": "topic readwrite ws/#\n",
         "unix.yaml": 'rules: [{allow: all, topic: "unix/#"}]\n'}
DURABLE = {"clean": False, "props": {"session_expiry": 600}}


def write_files(node, files):
    for name, text in files.items():
        node.write_file(name, text)


def listener_url(node, transport):
    url = node.listeners()[TRANSPORTS.index(transport)]["url"]
    return url + "/mqtt" if transport == "ws" else url


class ListenerAclCases:
    """For a TestCase whose `nodes` run with TRANSPORTS, LISTENERS and FILES."""

    nodes = ()

    def client(self, transport, client_id, node=0, **options):
        client = self.nodes[node % len(self.nodes)].client(5, transport)
        self.addCleanup(client.close)
        client.connect(client_id, **options)
        self.assertEqual(client.connack.code, 0, client.connack)
        return client

    def reload(self, files, result="ok"):
        for node in self.nodes:
            def count(at=node):
                return at.metric("quorate_config_reload_total", result=result)
            before = count()
            write_files(node, files)
            node.process.send_signal(signal.SIGHUP)
            wait_until(lambda was=before, now=count: now() > was, node.output)

    def writable(self, transport):
        client = self.client(transport, "writer-" + transport, 1)
        return [top for top in ("ws", "unix", "list")
                if client.publish(top + "/probe", b"x", qos=1).code < 0x80]

    def test_each_listener_has_its_own_rules(self):
        self.assertEqual([self.writable(each) for each in TRANSPORTS],
                         [["ws", "unix", "list"], ["ws"], ["unix"]])
        for transport, code in (("tcp", 1), ("ws", 1), ("unix", 0x87)):
            client = self.client(transport, "asks-" + transport)
            self.assertEqual(client.subscribe("other/#", qos=1).codes, [code])
        node = self.nodes[0]
        codes = [ctl(node, "acl", "test", "publish", "ws/a", "listener=" + listener_url(node, each))
                 for each in TRANSPORTS]
        self.assertEqual([each[0] for each in codes], [0, 0, 1], codes)

    def test_only_readable_messages_are_delivered(self):
        writer = self.client("tcp", "source", 1)
        for topic in ("unix/kept", "ws/kept"):
            writer.publish(topic, b"x", qos=1, retain=True)
        free, bound = self.client("tcp", "free"), self.client("ws", "bound", 2)
        for reader, topics in ((free, ["unix/kept", "ws/kept"]), (bound, ["ws/kept"])):
            reader.subscribe("+/kept", qos=1)
            self.assertEqual(sorted(each.topic for each in reader.messages(len(topics))), topics)
        for topic in ("unix/kept", "ws/kept"):
            writer.publish(topic, b"live", qos=1)
        self.assertEqual([each.payload for each in free.messages(2)], [b"live"] * 2)
        message = bound.message()
        self.assertEqual((message.topic, message.payload), ("ws/kept", b"live"))

    def test_a_session_obeys_the_listener_that_resumes_it(self):
        writer = self.client("tcp", "feeder", 1)
        for transport, other in (("ws", "unix"), ("unix", "ws")):
            reader = self.client("tcp", "moves-" + transport, **DURABLE)
            reader.subscribe("ws/queued", "unix/queued", qos=1)
            reader.disconnect()
            for top in (other, transport):
                writer.publish(top + "/queued", b"x", qos=1)
            reader = self.client(transport, "moves-" + transport, 2, **DURABLE)
            self.assertTrue(reader.connack.session_present)
            self.assertEqual(reader.message().topic, transport + "/queued")

    def test_a_will_is_judged_by_its_authors_listener(self):
        self.addCleanup(self.reload, FILES)
        # So many that on three nodes some are due on another node than their author's.
        authors = [(each, f"{each}{n}") for each in ("ws", "tcp") for n in range(6)]
        for transport, name in authors:
            will = {"topic": "ws/will/" + name, "payload": b"x", "qos": 1,
                    "props": {"will_delay": 600}}
            self.client(transport, name, will=will, **DURABLE).disconnect(0x04)
        self.reload({"ws.acl": "topic readwrite ws/will/ws0\n"})
        self.between_will_and_due()
        reader = self.client("tcp", "mourner")
        reader.subscribe("ws/will/#", qos=1)
        for _, name in authors:
            self.client("tcp", name, 1)  # a clean start makes the will due
        self.assertEqual(sorted(each.topic.rpartition("/")[2] for each in reader.messages(7)),
                         [f"tcp{n}" for n in range(6)] + ["ws0"])
        wait_until(lambda: sum(node.metric("quorate_acl_total", action="will", result="denied")
                               for node in self.nodes) == 5, "the other wills are denied")

    def between_will_and_due(self):
        """What happens to the nodes while wills wait."""

    def test_a_reload_changes_one_listener_and_a_bad_file_none(self):
        self.addCleanup(self.reload, FILES)
        reader = self.client("unix", "revoked")
        reader.subscribe("unix/a")
        changed = {"unix.yaml": 'rules: [{allow: all, topic: "ws/#"}]\n'}
        self.reload({**changed, "ws.acl": ""}, "failed")
        self.assertEqual([self.writable("ws"), self.writable("unix")], [["ws"], ["unix"]])
        self.reload({**FILES, **changed})
        self.assertEqual([self.writable("ws"), self.writable("unix")], [["ws"], ["ws"]])
        self.assertEqual(reader.wait_closed().code, 0x87)

    def test_the_lists_of_the_cluster_follow_each_file(self):
        node, rules = self.nodes[0], 'rules: [{allow: all, topic: "list/#"}]\n'
        for transport in TRANSPORTS:
            self.client(transport, "trial-" + transport, 2).subscribe("unix/trial")
        code, out, err = ctl(node, "acl", "put", "more", "--dry-run", given=rules)
        self.assertEqual((code, [each for each in TRANSPORTS if "trial-" + each in out]),
                         (0, ["tcp"]), err)
        self.addCleanup(ctl, node, "acl", "remove", "more", "--open", "--yes")
        self.assertEqual(ctl(node, "acl", "put", "more", given=rules)[0], 0)
        self.assertEqual([self.writable(each) for each in TRANSPORTS],
                         [["list"], ["ws", "list"], ["unix", "list"]])
