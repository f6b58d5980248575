"""Revisions and conditional writes of all five kinds, through gRPC and REST."""

import concurrent.futures
import json
import select
import socket
import subprocess
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.console_http import ConsoleClient
from lib.feature_level import FLOOR_LEVEL
from lib.nodes import CTL, Nodes
from lib.users import ctl
from lib.wait import wait_until

NOT_FOUND, UNAVAILABLE, CONFLICT = 3, 5, 6


def acl(number, more=""):
    return f"rules: [{{allow: all, topic: t{number}{more}}}]"


def sink(name, number):
    return json.dumps({"connectors": {name: {"from": [f"t{number}"], "queue": {"bytes": "1MiB"},
                                             "http": {"url": "http://127.0.0.1:1/"}}}})


# For each collection: the methods that create and update, and the body of version `n`.
KINDS = {
    "users": ("Admin.UserPut", "Admin.UserPut",
              lambda name, n: {"name": name, "no_password": True, "groups": f"g{n}"}),
    "acls": ("Admin.AclPut", "Admin.AclPut", lambda name, n: {"name": name, "text": acl(n)}),
    "connectors": ("Connectors.ConnectorPut", "Connectors.ConnectorPut",
                   lambda name, n: {"text": sink(name, n)}),
    "tenants": ("Tenants.TenantCreate", "Tenants.TenantUpdate",
                lambda name, n: {"name": name, "quotas": {"sessions": n}, "reuse": True}),
    "declared-queues": ("Queues.DeclaredQueueCreate", "Queues.DeclaredQueueUpdate",
                        lambda name, n: {"name": name, "filter": "jobs",
                                         "settings": {"max_deliveries": n}}),
}


def revision_in(reply):
    inner = reply.get("tenant") or reply.get("queue") or reply.get("connector")
    return int((inner or reply.get("connectors", [reply])[0])["revision"])


class RevisionCase(unittest.TestCase):
    count, options = 1, {}

    @classmethod
    def setUpClass(cls):
        options = {"console.listen": "127.0.0.1:0", "console.rest": True, "node.loops": 1,
                   "auth.cluster_users": True, "auth.allow_anonymous": True, **cls.options}
        nodes = Broker(options) if cls.count == 1 else Nodes(cls.count, options)
        cls.addClassCleanup(nodes.stop)
        nodes.start()
        cls.nodes = [nodes] if cls.count == 1 else list(nodes)
        cls.token = json.loads(cls.grpc("Upkeep.TokenIssue", {"name": "ci", "role": "admin"})[1])[
            "token"]

    @classmethod
    def grpc(cls, method, body):
        return ctl(cls.nodes[0], "-o", "json", "api", "call", method, "--data", json.dumps(body))

    def rest(self, line, body=None, node=-1):
        return ConsoleClient(self.nodes[node % len(self.nodes)].console_port).request(
            *line.replace(" ", " /v1/", 1).split(), body,
            {"Authorization": f"Bearer {self.token}", "Origin": None})

    def rpc(self, method, body, node=-1):
        return self.rest(f"POST rpc/{method.replace('.', '/')}", body, node)

    def written(self, method, body):
        code, out, err = self.grpc(method, body)
        self.assertEqual(code, 0, err)
        return revision_in(json.loads(out))

    def apply(self, dry_run, *parts):
        """Returns the answer to the switch, or to the part that is refused."""
        answer = self.rpc("Apply.ApplyBegin", {"dry_run": dry_run})
        for method, part in [*(("Stage", each) for each in parts), ("Switch", {})]:
            if answer.status == 200:
                answer = self.rpc(f"Apply.Apply{method}", {"stage": answer.body["stage"], **part})
        return answer


@quorate_only
class OneNode(RevisionCase):
    def assert_conflict(self, answer, text):
        self.assertEqual((answer.status, answer.body["code"]), (409, "ABORTED"), answer.body)
        self.assertIn(text, answer.body["message"])

    def test_every_kind_is_written_only_at_the_revision_that_the_request_names(self):
        for path, (create, update, body) in KINDS.items():
            with self.subTest(path):
                self.assert_conflict(self.rpc(update, {**body("x", 1), "if_revision": 9}),
                                     "does not exist")
                first = self.written(create, {**body("x", 1), "if_revision": 0})
                self.assert_conflict(self.rpc(create, {**body("x", 1), "if_revision": 0}),
                                     f"has revision {first},")
                self.assertEqual(self.written(update, body("x", 1)), first)
                second = self.written(update, {**body("x", 2), "if_revision": first})
                late = {**body("x", 3), "if_revision": first}
                code, _, err = self.grpc(update, late)
                self.assertEqual((code, f"has revision {second}," in err), (CONFLICT, True), err)
                for answer in (self.rpc(update, {**late, "dry_run": True}),
                               self.rest(f"DELETE {path}/x?if_revision={first}&dry_run"),
                               self.rest(f"DELETE {path}/x?if_revision={first}")):
                    self.assert_conflict(answer, f"has revision {second},")
                self.assertEqual(revision_in(self.rest(f"GET {path}/x").body), second)
                self.assertIn(("x", str(second)), [(each["name"], each["revision"]) for each
                                                   in self.rest(f"GET {path}").body["items"]])
                self.assertIn(self.rest(f"DELETE {path}/x?if_revision={second}").status, (200, 204))
                wait_until(lambda path=path: self.rest(f"GET {path}/x").status == 404, "it is gone")
                self.assertGreater(self.written(create, {**body("x", 1), "if_revision": 0}), second)

    def test_a_password_a_pause_and_a_batch_take_conditions(self):
        user = self.written("Admin.UserPut", KINDS["users"][2]("y", 1))
        change = {"name": "y", "password": "a long secret", "if_revision": user}
        self.assertEqual(self.written("Admin.UserSetPassword", change), user + 1)
        self.assert_conflict(self.rpc("Admin.UserSetPassword", change), f"revision {user + 1},")
        self.assert_conflict(self.rpc("Admin.UserImport", {
            "lines": [{"text": "z:!"}], "remove": ["y"], "if_revisions": {"y": user}}), '"y"')
        self.assertEqual(self.rest("GET users/z").status, 404)
        first = self.written("Connectors.ConnectorPut", {"text": sink("y", 1)})
        self.assertEqual(self.rest(f"POST connectors/y/pause?if_revision={first}", {}).status, 200)
        self.assert_conflict(self.rest(f"POST connectors/y/resume?if_revision={first}", {}),
                             f"revision {first + 1},")

    def test_of_writers_at_once_one_meets_a_condition_and_none_loses_a_change(self):
        first = self.written("Tenants.TenantCreate", {"name": "race"})
        quotas = ["connections", "sessions", "retained", "publish_rate"]

        def update(value, **more):
            with concurrent.futures.ThreadPoolExecutor(len(quotas)) as pool:
                return sorted(pool.map(lambda at: self.rest(
                    "PUT tenants/race", {"quotas": {quotas[at]: value}, **more}, at).status,
                    range(len(quotas))))
        self.assertEqual(update(5, if_revision=first), [200, 409, 409, 409])
        self.assertEqual(update(7), [200] * 4)
        stored = self.rest("GET tenants/race").body["tenant"]["quotas"]
        self.assertEqual([stored[each] for each in quotas], ["7"] * 4)

    def test_the_dry_run_of_an_apply_refuses_what_its_switch_would(self):
        member = {"users": {"lines": [{"text": "member:!:$tenant:later"}]}}
        tenant = {"tenants": [{"name": "later"}]}
        many = [{"lists": {"put": {f"{part}{n}": acl(n) for n in range(33)}}} for part in "ab"]
        for parts, status, cause in (
                ([member], 400, 'tenant "later" does not exist'),
                ([{"lists": {"put": {"l": acl(1, ", tenant: later")}}}], 400, "no tenant"),
                ([tenant, {"tenants": [{"name": "twin", "prefix": "tenants/later/a"}]}], 409,
                 "overlaps"),
                ([tenant, {"queues": [{"name": "inside", "filter": "tenants/later/#"}]}], 400,
                 "would store nothing"),
                (many, 409, "limit of 64 ACL lists"),
                ([{"tenants": [{"name": "later", "if_revision": 4}]}], 409, "revision conflict")):
            dry, real = self.apply(True, *parts), self.apply(False, *parts)
            self.assertEqual((dry.status, dry.body), (real.status, real.body))
            self.assertEqual((real.status, cause in real.body["message"]), (status, True), real)
        for dry_run, status in (True, 404), (False, 200):
            self.assertEqual(self.apply(dry_run, member, tenant).status, 200)
            self.assertEqual(self.rest("GET users/member").status, status)


class ThreeNodes(OneNode):
    count, options = 3, {"cluster.shards": 2}


@quorate_only
class FailedWrites(RevisionCase):
    def test_a_write_whose_answer_is_lost_is_not_reported_as_a_conflict(self):
        node = ("127.0.0.1", self.nodes[0].admin_port)
        relay = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        relay.settimeout(60)
        servers = f"127.0.0.1:{relay.getsockname()[1]},127.0.0.1:{node[1]}"
        first = self.written("Admin.UserPut", {"name": "unanswered", "no_password": True})
        writer = self.enterContext(subprocess.Popen(
            [CTL, "--server", servers, "user", "set-groups", "unanswered", "late", "--if-revision",
             str(first)], stderr=subprocess.PIPE, text=True))
        with relay.accept()[0] as near, socket.create_connection(node) as far:
            asked = b""
            while b"unanswered" not in asked:
                source = select.select([near, far], [], [], 60)[0][0]
                piece = source.recv(65536)
                self.assertTrue(piece)
                (far if source is near else near).sendall(piece)
                asked += piece if source is near else b""
            wait_until(lambda: self.rest("GET users/unanswered").body.get("groups"), "it is stored")
        self.assertIn("may have made this change", writer.communicate(timeout=60)[1])
        self.assertEqual(writer.returncode, UNAVAILABLE)

    def test_a_removal_that_conflicts_does_not_note_that_the_topics_are_open(self):
        def noted():
            return b"#acl removed" in subprocess.run(
                [CTL, "--server", f"127.0.0.1:{self.nodes[0].admin_port}", "backup", "create",
                 "--to", "-"], capture_output=True, check=True, timeout=60).stdout
        first = self.written("Admin.AclPut", {"name": "last", "text": acl(1)})
        remove = "DELETE acls/last?open&if_revision="
        self.assertEqual((self.rest(f"{remove}{first + 1}").status, noted()), (409, False))
        self.assertEqual((self.rest(f"{remove}{first}").status, noted()), (200, True))


@quorate_only
class WithoutQuorum(RevisionCase):
    count, options = 3, {"cluster.shards": 1}

    def test_a_node_does_not_say_that_what_it_lacks_is_gone(self):
        def removals():
            with concurrent.futures.ThreadPoolExecutor() as pool:
                return list(pool.map(lambda kind: ctl(self.nodes[0], kind, "remove", "x")[0],
                                     ["user", "acl"]))
        self.assertEqual(removals(), [NOT_FOUND] * 2)
        for node in self.nodes[1:]:
            node.kill()
        self.assertEqual(removals(), [UNAVAILABLE] * 2)


@quorate_only
class BelowLevel18(RevisionCase):
    options = {"cluster.feature_level": FLOOR_LEVEL}

    def test_a_condition_is_refused_until_the_level_rises_and_then_holds(self):
        for create, update, body in KINDS.values():
            answer = self.rpc(create, {**body("x", 1), "if_revision": 0})
            self.assertEqual((answer.status, "feature level 18" in str(answer.body)), (409, True))
            self.assertEqual([self.rpc(create, body("x", 1)).status,
                              self.rpc(update, body("x", 2)).status], [200, 200])
        self.assertIn("feature level 18", str(self.apply(False, {"users": {
            "lines": [{"text": "y:!"}], "if_revisions": {"y": 0}}}).body))
        self.assertEqual(revision_in(self.rest("GET users/x").body), 0)
        node = self.nodes[0]
        node.terminate()
        del node.options["cluster.feature_level"]
        node.start()
        wait_until(lambda: self.rest("GET tenants/x").body.get("tenant", {}).get("access"), "marks")
        for path, (_, update, body) in KINDS.items():
            present = revision_in(self.rest(f"GET {path}/x").body)
            self.assertEqual(self.written(update, {**body("x", 3), "if_revision": present}),
                             present + 1)
