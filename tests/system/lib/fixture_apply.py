"""The state of the stored fixtures from feature level 17 on: for each part one record of every kind
that `apply` has written with an owner, a stage that was left, and a user without a password.

The fixtures of earlier releases hold these values, so add to them and do not change them.
"""

import contextlib
import json
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from lib import fixture_tenants
from lib.broker import Broker
from lib.fixture_case import BAD_CREDENTIALS
from lib.fixture_state import PARTS, PartWriter, ask, password
from lib.fixture_waiting import MOVER
from lib.login_fleet import fast_line
from lib.nodes import CTL
from lib.users import ctl as run_ctl

CONFLICT = 6
KINDS = ("user", "acl", "connector", "tenant", "queue")


@contextlib.contextmanager
def folder_of(part: str, changed: bool = False) -> Iterator[str]:
    """The files of the owner `part`. With `changed`, each record differs from the stored one."""
    name, size = f"{part}-applied", 2 if changed else 1
    # The other clients of a fixture need all that they may do without rules.
    rules = [{"allow": "command", "user": part, "topic": f"{part}/#"}, {"allow": "all"},
             {"allow": "subscribe", "topic": "$events/#"}] * size
    files = {
        "fleet.users": fast_line(name, password(name), f"group{size}"),
        f"{name}.json": json.dumps({"rules": rules}),
        "connectors.json": json.dumps({"connectors": {name: {
            "from": [f"{part}/applied/in"], "queue": {"bytes": f"{size}MiB"},
            "republish": {"topic": f"{part}/applied/out"}}}}),
        "tenants.json": json.dumps({"tenants": [{"name": name, "max_sessions": size}]}),
        "queues.json": json.dumps({"queues": [
            {"name": name, "filter": f"{part}/applied/jobs", "max_age": f"{size}d"}]})}
    with tempfile.TemporaryDirectory() as folder:
        for file, text in files.items():
            Path(folder, file).write_text(text, encoding="ascii")
        yield folder


def call(ctl: str, node: Broker, method: str, request: dict[str, Any]) -> Any:
    return ask(ctl, node, "api", "call", f"Apply.{method}", "--data", json.dumps(request))["stage"]


def write(writer: PartWriter) -> None:
    """The logged apply ends the flushed stage. A stage is kept with the packet identifiers."""
    ctl, node, part = writer.ctl, writer.nodes[0], writer.part
    ask(ctl, node, "user", "put", f"{part}-keyed", "--no-password", "--groups", "fleet",
        "--login", "certificate")
    with folder_of(part) as folder:
        ask(ctl, node, "apply", "-f", folder, "--owner", part)
    name = f"{part}-staged"
    stage = call(ctl, node, "ApplyStage", {
        "stage": call(ctl, node, "ApplyBegin", {"owner": name}),
        "users": {"lines": [{"text": fast_line(name, password(name)).strip()}]}})
    writer.packet_ids["stage"] = [int(stage[key]) for key in ("id", "base", "parts")]


class ApplyChecks:
    """Mix it into a FixtureCase of level 17 or later."""

    more_users = (MOVER, f"{PARTS[-1]}-staged", *fixture_tenants.TenantChecks.tenant_names,
                  *(f"{part}-{name}" for part in PARTS for name in ("applied", "keyed")))

    @classmethod
    def setUpClass(cls: Any) -> None:
        """Switches the stages at once, because the cluster drops them after two minutes."""
        super().setUpClass()  # type: ignore[misc]
        cls.staged_users = ask(CTL, cls.nodes[0], "user", "list", "--search", "staged")["users"]
        cls.switches = []
        for part in PARTS:
            stage = dict(zip(("id", "base", "parts"), map(str, cls.packet_ids[part]["stage"])))
            request = {"stage": {**stage, "options": {"owner": f"{part}-staged"}}}
            cls.switches.append(run_ctl(cls.nodes[0], "api", "call", "Apply.ApplySwitch", "--data",
                                        json.dumps(request)))

    def login_code(self: Any, user: str, given: str) -> Any:
        with self.nodes[-1].client() as client:
            return client.connect("", username=user, password=given.encode()).code

    def test_a_stage_has_no_effect_until_it_is_switched_and_an_ended_one_never(self: Any) -> None:
        self.assertEqual(self.staged_users, [])
        self.assertEqual([each[0] for each in self.switches], [CONFLICT, 0], self.switches)
        self.assertEqual([self.login_code(f"{part}-staged", password(f"{part}-staged"))
                          for part in PARTS], [BAD_CREDENTIALS, 0])

    def test_applied_records_are_unchanged_and_belong_to_their_owners(self: Any) -> None:
        def dry_run(folder: str, owner: str, *flags: str) -> Any:
            return run_ctl(self.nodes[0], "apply", "-f", folder, "--owner", owner, "--dry-run",
                           *flags)
        for part in PARTS:
            self.assertEqual(self.login_code(f"{part}-applied", password(f"{part}-applied")), 0)
            with folder_of(part) as same, folder_of(part, changed=True) as changed:
                self.assertEqual(dry_run(same, part, "--prune", "--exit-code")[:2],
                                 (0, "no changes\n"))
                # A fingerprint that no longer fits its record would make this a conflict.
                done = dry_run(changed, part)
                self.assertEqual(done[0], 0, done)
                done = dry_run(changed, "stranger")
                self.assertEqual(done[0], CONFLICT, done)
                for kind in KINDS:
                    self.assertRegex(done[1] + done[2],
                                     f"{kind} {part}-applied: .*belongs to the owner {part}")

    def test_a_user_without_a_password_has_its_groups_and_passes_no_password(self: Any) -> None:
        for part in PARTS:
            user, = self.ask("user", "list", "--search", f"{part}-keyed")["users"]
            self.assertCountEqual(user["groups"].split(","), ["fleet", "$login:certificate"])
            for given in ("", "!"):
                self.assertEqual(self.login_code(user["name"], given), BAD_CREDENTIALS)
