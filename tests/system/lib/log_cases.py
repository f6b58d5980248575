"""What the tests of the log share, on one node and on several."""

import shlex

from lib.json_log import log_entries
from lib.overview_case import OverviewCase
from lib.users import ctl
from lib.wait import let_pass, wait_until

FIRST_START_LINES_MAX = 14
# Longer than link failures, a lost quorum or a summary are held back.
HELD_BACK_SECONDS = 7
JSON_LOG = {"log.format": "json"}
OFFLINE = "offline_sessions_queueing"


def logged(node, event):
    return [each for each in log_entries(node) if each["event"] == event]


def await_logged(node, event):
    return wait_until(lambda: logged(node, event), lambda: f"{event} in\n{node.output()[-3000:]}")


class LogCase(OverviewCase):
    def assert_quiet_start(self, nodes):
        let_pass(HELD_BACK_SECONDS)
        for node in nodes:
            # On a busy machine, a start can be short of processors.
            lines = [each for each in node.lines if "event=linger_" not in each]
            self.assertLessEqual(len(lines), FIRST_START_LINES_MAX, node.output())
            self.assertNotRegex(node.output(), "event=(link_|quorum_|startup_still_waiting)")

    def check_offline_queues(self, nodes):
        """Requires: mqtt.offline_queue_warning is 2s."""
        first, gone = nodes[0], [f"random-{number}" for number in range(6)]
        for name in gone:
            self.leave_session(first, name, "telemetry")
        self.leave_session(first, "sleeper", "orders")
        publisher = self.connect(first, "publisher")
        self.publish_many(publisher, "orders", 5)
        self.publish_many(publisher, "telemetry", 1000)

        def problems(overview):
            return [each for each in overview["problems"] if each["code"] == OFFLINE]

        def counted(overview):
            return sum(int(each["text"].split(" session")[0].split()[-1])
                       for each in problems(overview))
        found = problems(self.await_reply(first, "overview", lambda reply: counted(reply) == 6))
        for problem in found:
            self.assertIn(problem["client_id"], gone)
            self.assertRegex(problem["advice"], r"session delete --away-for \d+[sm] --dry-run")

        warned = wait_until(lambda: [node for node in nodes if logged(node, OFFLINE)], "a warning")
        let_pass(3)  # another scan
        warning, = logged(warned[0], OFFLINE)
        self.assertEqual((warning["level"], warning["messages"]),
                         ("warn", 1000 * warning["sessions"]))
        self.assertRegex(warning["largest"], r"^random-\d \(1000 messages\)")
        self.assertNotIn("sleeper", warning["largest"])

        program, *words, dry_run = shlex.split(warning["command"])
        self.assertEqual((program, dry_run), ("quoratectl", "--dry-run"))
        code, out, err = ctl(first, *words, dry_run)
        self.assertEqual(code, 0, err)
        self.assertIn(warning["largest"].split()[0], out)
        # All have been offline for as long by now.
        self.assertEqual(ctl(first, *words, "--client", "random-*", "--yes")[0], 0)
        self.await_reply(first, "overview", lambda reply: not problems(reply))
        left = self.ask(first, "session", "list", "--away")["sessions"]
        self.assertEqual([each["client_id"] for each in left], ["sleeper"])
