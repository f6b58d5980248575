"""When nobody can log in, the overview and the metrics say so, and the node stays ready."""

import contextlib
import json
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.certs import revoke
from lib.overview_case import OverviewCase, codes
from lib.users import ctl
from lib.wait import wait_until
from lib.webhook import Webhook, reply


@quorate_only
class LoginHealth(OverviewCase):
    def test_a_revocation_list_that_will_expire_and_one_that_has(self):
        broker = Broker({}, ("tls",))
        self.addCleanup(broker.stop)
        made = broker.certificates
        broker.listener_extra = {"tls_options": {"verify_client": "require",
                                                 "crl": revoke(made.folder, made.authority)}}
        broker.start()
        for seconds, expected, status in ((600, ["crl_ends"], 1), (1, ["crl_expired"], 2),
                                          (86400, [], 0)):
            revoke(made.folder, made.authority, seconds=seconds)
            self.await_reply(broker, "overview", lambda told, wanted=expected: wanted == [
                each for each in codes(told) if each.startswith("crl")])
            code, out, _ = ctl(broker, "cluster", "health")
            self.assertEqual((code, "revocation list" in out), (0, bool(status)), out)
            self.assertEqual(json.loads(ctl(broker, "-o", "json", "cluster", "health")[1]),
                             {"healthy": True, "problems": []})
            code, out, _ = ctl(broker, "check", "cert", "--warn", "0", "--crit", "0")
            self.assertEqual((code, "revocation list" in out), (status, bool(status)), out)
            self.assertEqual(broker.metric("quorate_tls_crl_ending"), min(status, 1))
            self.assertGreater(broker.metric("quorate_tls_crl_expiry_timestamp_seconds"), 0)
            self.assertEqual(broker.http("/readyz")[0], 200)

    def test_a_dead_hook_and_one_that_refuses_everybody(self):
        hook = Webhook(lambda _: 403)
        broker = Broker({"auth.hook.url": hook.url})
        self.addCleanup(broker.stop)
        broker.start()
        names = (f"user{number}" for number in range(10 ** 6))

        def reports(*expected):
            with broker.client() as client:
                client.connect("", username=next(names), password=b"p")
            found = codes(self.ask(broker, "cluster", "overview"))
            return set(found) - {"logins_fail"} == set(expected)
        wait_until(lambda: reports("auth_hook_failing", "logins_blocked"), "the hook is named")
        self.assertEqual(broker.metric("quorate_logins_blocked"), 1)
        self.assertEqual(broker.http("/readyz")[0], 200)
        self.addCleanup(hook.start().stop)
        wait_until(lambda: reports("logins_blocked"), "only the outcome is left")
        hook.answer = lambda _: reply(200, b'{"allowed": true}')
        wait_until(reports, "logins work")

    def test_a_listener_that_is_full_or_out_of_descriptors(self):
        for code, text, more in (
                ("listener_full", "is at max_connections",
                 {"listener": {"tcp": {"max_connections": 2}}}),
                ("out_of_descriptors", "out of file descriptors", {"file_limit": 400})):
            broker = Broker({"cluster.shards": 4}, **more)
            self.addCleanup(broker.stop)
            broker.start()
            with contextlib.ExitStack() as sockets:
                for _ in range(250):
                    sockets.callback(broker.stream().close)
                self.await_overview(broker, [code])
                status, out, _ = ctl(broker, "cluster", "health")
                self.assertEqual((status, text in out), (1, True), out)
            self.await_overview(broker, [])
            self.assertEqual(ctl(broker, "cluster", "health")[0], 0)


if __name__ == "__main__":
    unittest.main()
