"""A seeded property: removing or misspelling one record gives no login a right that it lacked.

Rights are measured by real logins with every method. A change may add rights only if it takes away
a deny rule or a membership in a denied group, and then its answer has to say what it opens.
"""

import copy
import dataclasses
import json
import os
import pathlib
import random
import ssl
import tempfile
import time

from lib.certs import Certificates, make_leaf
from lib.connectors import ConnectorCase
from lib.tenants import PASSWORD, USERS, told, user_line
from lib.tokens import jwt, key_set
from lib.users import ctl
from lib.webhook import Webhook, reply

SEED = int(os.environ.get("QUORATE_SEED", "1"))
SECRET, HOOKED = b"0123456789abcdef0123456789abcdef", b"known to the hook"
NAMES, GROUPS, TOPICS = ("ann", "bob", "cy"), ("staff", "guests"), ("a/1", "b/1")
METHODS = ("password", "certificate", "jwt", "hook")


@dataclasses.dataclass
class World:
    tenants: dict  # whether each is open
    users: dict
    lists: dict

    def files(self):
        found = {f"{name}.yaml": {"rules": rules} for name, rules in self.lists.items()}
        if self.tenants:
            found["tenants.yaml"] = {"tenants": [{"name": name, "open": is_open}
                                                 for name, is_open in self.tenants.items()]}
        texts = {name: json.dumps(each) for name, each in found.items()}
        return {**texts, "all.users": "".join(map(self.line, self.users)) + user_line("spare")}

    def line(self, name):
        user = self.users[name]
        place = user.get("place", [f"$tenant:{user['tenant']}" if user["tenant"] else "$no-tenant"])
        groups = ",".join([*user["groups"], *(f"$login:{each}" for each in user["logins"]), *place])
        return user_line(name, groups) if user["password"] else f"{name}:!:{groups}\n"

    def denies(self):
        return [rule for rules in self.lists.values() for rule in rules if "deny" in rule]


def draw_rule(draw, tenants):
    verdict = draw.choice(("allow", "allow", "deny"))
    rule = {verdict: draw.choice(("all", "publish", "subscribe"))}
    choices = {"user": NAMES, "group": GROUPS, "topic": ("a/#", "b/#"), "tenant": (*tenants, "*")}
    for key, values in choices.items():
        if draw.random() < 0.35:
            rule[key] = draw.choice(values)
    if verdict == "allow" and "tenant" not in rule and draw.random() < 0.3:
        rule.update(topic="tenants/#", cross_tenant=draw.choice((*tenants, "*")))
    return rule


def draw_world(draw, tenants, with_lists):
    users = {name: {"tenant": draw.choice((*tenants, None)), "password": draw.random() < 0.6,
                    "groups": draw.sample(GROUPS, draw.randint(1, 2)),
                    "logins": draw.sample(METHODS[1:], draw.randint(0, 3))} for name in NAMES}
    lists = {f"list{n}": [draw_rule(draw, tenants) for _ in range(draw.randint(2, 4))]
             for n in range(draw.randint(1, 2) if with_lists else 0)}
    return World({name: draw.random() < 0.3 for name in tenants}, users, lists)


def slips(world):
    """Each removal and misspelling: its text, the world after it, and whether it lifts a deny."""
    def slip(text, lifts=False):
        found.append((text, copy.deepcopy(world), lifts))
        return found[-1][1]
    found, denied = [], {rule.get("group") for rule in world.denies()}
    for name in world.tenants:
        after = slip(f"remove the tenant {name}")
        del after.tenants[name]
        after.users = {key: user for key, user in after.users.items() if user["tenant"] != name}
    for name, user in world.users.items():
        del slip(f"remove the user {name}").users[name]
        after = slip(f"misspell the user {name}")
        after.users[name + "x"] = after.users.pop(name)
        if user["tenant"]:
            slip(f"misspell the tenant of {name}").users[name]["tenant"] += "x"
            slip(f"drop the tenant group of {name}").users[name]["place"] = []
            slip(f"empty the tenant group of {name}").users[name]["place"] = ["$tenant:"]
        for at, group in enumerate(user["groups"]):
            del slip(f"take {name} out of {group}", group in denied).users[name]["groups"][at]
            slip(f"misspell {group} of {name}", group in denied).users[name]["groups"][at] += "x"
    for name, rules in world.lists.items():
        del slip(f"remove {name}", any("deny" in rule for rule in rules)).lists[name]
        for at, rule in enumerate(rules):
            if len(rules) > 1:
                del slip(f"remove {rule}", "deny" in rule).lists[name][at]
            for key in rule.keys() - {"allow", "deny"}:
                changed = slip(f"misspell the {key} in {rule}", "deny" in rule).lists[name][at]
                changed[key] = "x" + changed[key]
                changed = slip(f"misspell the key {key} in {rule}").lists[name][at]
                changed[key[:-1]] = changed.pop(key)
    return sorted(found, key=lambda each: each[0])


def hook_answer(request):
    allowed = json.loads(request.body).get("password") == HOOKED.decode()
    return reply(200, json.dumps({"allowed": allowed}).encode())


class MissingRightsCase(ConnectorCase):
    worlds, steps = 8, 7

    @classmethod
    def setUpClass(cls):
        hook = Webhook(hook_answer).start()
        cls.addClassCleanup(hook.stop)
        cls.folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.files, cls.contexts = Certificates(cls.folder), {}
        for name in NAMES:
            cls.contexts[name] = ssl.create_default_context(cafile=cls.files.authority[0])
            cls.contexts[name].load_cert_chain(*make_leaf(cls.folder, name, cls.files.authority))
        cls.options = {**USERS, "auth.jwt.keys": "keys.json", "auth.hook.url": hook.url,
                       "auth.certificate_name": "common_name", "limits.auth_failure_rate": "off"}
        super().setUpClass()

    @classmethod
    def prepare(cls, node):
        node.transports, node.certificates = ("tcp", "tls"), cls.files
        node.listener_extra = {"tls_options": {"verify_client": "require"}}
        node.write_file("keys.json", key_set(SECRET))

    def log_in(self, name, method):
        node = self.nodes[0]
        password = {"password": PASSWORD, "hook": HOOKED,
                    "jwt": jwt(SECRET, sub=name, exp=int(time.time()) + 600).encode()}.get(method)
        client = (node.client(5, "tls", context=self.contexts[name]) if method == "certificate"
                  else node.client(5))
        client.connect(f"{name}-{method}", username=name if password else None, password=password)
        return client

    def rights(self, tenants):
        """What each login may do. Its stored client ID tells in which tenant."""
        topics = [*TOPICS, *(f"tenants/{tenant}/{TOPICS[0]}" for tenant in tenants)]
        logins = [("nobody", "anonymous"), *((name, each) for name in NAMES for each in METHODS)]
        clients = {"-".join(each): self.log_in(*each) for each in logins}
        listed = json.loads(told(self.nodes[0], "client", "list", "-o", "json"))["clients"]
        stored = {each["client_id"].rpartition("/")[2]: each["client_id"] for each in listed}
        found = set()
        for login, client in clients.items():
            with client:
                if client.connack.code:
                    continue
                found.add((stored[login], "log in"))
                found |= {(stored[login], "publish", topic) for topic in topics
                          if client.publish(topic, qos=1).code < 0x80}
                found |= {(stored[login], "subscribe", topic) for topic, code
                          in zip(topics, client.subscribe(*topics).codes) if code < 0x80}
                client.disconnect()
        return found

    def by_apply(self, _, after):
        with tempfile.TemporaryDirectory() as folder:
            for name, text in after.files().items():
                pathlib.Path(folder, name).write_text(text, "utf-8")
            return [ctl(self.nodes[0], "apply", "-f", folder, "--prune", "--force",
                        "--delete-data")]

    def by_commands(self, before, after):
        def run(*arguments, given=""):
            return ctl(self.nodes[0], *arguments, given=given)
        return [
            *(run("tenant", "create", name, *["--open"] * is_open)
              for name, is_open in after.tenants.items() if name not in before.tenants),
            *(run("acl", "remove", name, "--yes") for name in before.lists.keys() - after.lists),
            *(run("tenant", "remove", name, "--delete-data", "--yes")
              for name in before.tenants.keys() - after.tenants),
            *(run("user", "remove", name) for name in before.users.keys() - after.users
              if before.users[name]["tenant"] in (None, *after.tenants)),
            *(run("user", "put", given=after.line(name)) for name, user in after.users.items()
              if user != before.users.get(name)),
            *(run("acl", "put", name, given=json.dumps({"rules": rules}))
              for name, rules in after.lists.items() if rules != before.lists.get(name))]

    def try_world(self, number, seen):
        draw = random.Random(f"{SEED}/{number}")
        change = self.by_apply if number % 2 else self.by_commands
        tenants = (f"acme{number}", f"bolt{number}")
        # A cluster that has had a list stays closed, so the worlds without one come first.
        world = first = draw_world(draw, tenants, with_lists=number >= 2)
        for code, out, err in change(World({}, {}, {}), world):
            self.assertEqual(code, 0, f"{world}: {err}{out}")
        rights = self.rights(tenants)
        for _ in range(self.steps):
            if not (choices := slips(world)):
                break
            text, after, lifts = draw.choice(choices)
            answers = change(world, after)
            now = self.rights(tenants)
            story = f"QUORATE_SEED={SEED}, world {number}: {text} in {world}; answers: {answers}"
            self.assertNotIn("Usage:", str(answers), "the test has called quoratectl wrongly")
            if gained := now - rights:
                self.assertTrue(lifts, f"gained {gained}. {story}")
                self.assertRegex("".join(out + err for _, out, err in answers), "(?m)^opens: ",
                                 f"gained {gained} in silence. {story}")
            seen["lost"] += len(rights - now)
            rights = now
            if not any(code for code, _, _ in answers):
                world = after
        # `apply` prunes only the kinds that its files still have, so more may be left.
        self.by_commands(World(first.tenants, {**first.users, **world.users}, first.lists),
                         World({}, {}, {}))

    def test_no_removal_or_misspelling_gives_a_right(self):
        seen = {"lost": 0}
        for number in range(self.worlds):
            self.try_world(number, seen)
        self.assertGreater(seen["lost"], 0, "the changes had no effect that the logins could see")
