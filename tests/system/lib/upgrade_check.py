"""What `quoratectl upgrade check` must find in a cluster at the level of the previous release."""

import json
import subprocess
from typing import Any

from lib.broker import Broker
from lib.fixture_connector import put_definitions
from lib.fixture_state import ask
from lib.wait import wait_until

ACTION_NEEDED = 8
FINDINGS = {("will_refuse", "queue calm"), ("will_refuse", "connector idle"),
            ("keeps_old_policy", "queue behind"), ("keeps_old_policy", "connector slow"),
            ("dead_letters_filling", "connector named"), ("default_count", "queue large"),
            ("publisher_denied", "client meter"), ("publishes_refused", "access rules")}


def rule(topic: str, **queue: Any) -> dict[str, Any]:
    """A connector that needs no remote system."""
    return {"from": [topic], "queue": {"bytes": "1MiB", "messages": 10, **queue},
            "republish": {"topic": f"copied/{topic}"}}


def upgrade_check(ctl: str, node: Broker, *flags: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([ctl, "--server", f"127.0.0.1:{node.admin_port}", *flags, "upgrade",
                           "check"], capture_output=True, text=True, timeout=120, check=False)


def fill(ctl: str, node: Broker) -> None:
    """Of the queues and connectors, `behind` and `slow` end up over half full."""
    for name, *flags in (("calm",), ("behind",), ("strict", "--full", "reject")):
        ask(ctl, node, "queue", "create", name, name, "--max-messages", "10", *flags)
    ask(ctl, node, "queue", "create", "large", "large", "--max-bytes", "2GiB", "--max-messages",
        "1000000", "--full", "reject")
    put_definitions(ctl, node, {
        "idle": rule("idle"), "slow": rule("behind"),
        "named": {**rule("strict", full="reject"), "dead_letter_queue": {"messages": 5}},
        "past": {"from": ["behind"], "history": {"age": "1h", "bytes": "1MiB"}}})
    for name in "slow", "named":
        ask(ctl, node, "connector", "pause", name)
    with node.client() as writer:
        writer.connect()
        for topic in ["calm"] * 5 + ["behind", "strict"] * 6:
            if code := writer.publish(topic, b"x", qos=1).code:
                raise AssertionError(f"a message to {topic} was refused with {code}")
    ask(ctl, node, "connector", "skip", "named", "--count", "3")


def check_findings(ctl: str, node: Broker, more_rules: list[dict[str, Any]],
                   more_findings: set[tuple[str, str]]) -> None:
    """Gives the cluster something for each check to find, and something for it to pass over."""
    fill(ctl, node)
    ask(ctl, node, "acl", "put", "rules", given=json.dumps(
        {"rules": [{"deny": "publish", "topic": "closed"}, *more_rules, {"allow": "all"}]}))

    def found() -> set[tuple[str, str]]:
        done = upgrade_check(ctl, node, "-o", "json")
        if done.returncode != ACTION_NEEDED:
            raise AssertionError(f"upgrade check: exit code {done.returncode}: {done.stderr}")
        report = json.loads(done.stdout)
        return {(each["code"], each["subject"]) for each in report["findings"]} | {
            ("unchecked", each) for each in report["unchecked"]}
    with node.client(4) as old, node.client(5) as new:
        for client, name in (old, "meter"), (new, "modern"):
            client.connect(name)
            client.publish("closed", b"x", qos=0)
        wait_until(lambda: found() == FINDINGS | more_findings,
                   lambda: f"these findings differ: {found() ^ (FINDINGS | more_findings)}")
