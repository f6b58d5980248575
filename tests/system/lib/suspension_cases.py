"""A mistake in rights costs a durable session no message: the cases for one node and for three."""

import json

from lib import mqtt_wire as wire
from lib.connectors import ConnectorCase
from lib.go_auth import DURABLE, READ, UserStore, log_in
from lib.wait import let_pass, wait_until
from lib.waiting_cases import DROPPED, WaitingCase


def numbers(count, first=0):
    return [str(number) for number in range(first, first + count)]


def send_all(writer, topic, payloads):
    """Publishes at QoS 1 without waiting for each answer."""
    for at in range(0, len(payloads), 20):
        batch = payloads[at:at + 20]
        for payload in batch:
            writer.send(wire.publish(topic, payload, qos=1, packet_id=writer.take_id()))
        codes = [writer.expect(wire.PUBACK).code for _ in batch]
        assert codes == [0] * len(batch), codes


def texts(packets):
    return [each.payload.decode() for each in packets]


def logged(nodes, *parts):
    return any(all(part in line for part in parts) for node in nodes for line in node.lines)


class SuspensionCase(WaitingCase):
    """The reader subscribes to NAME/# and to NAME-other, which is never denied."""

    def reader(self, **options):
        return self.durable(None, self.name, node=-1, **options)

    def subscribed(self, qos=1):
        reader = self.reader()
        reader.subscribe(f"{self.name}/#", f"{self.name}-other", qos=qos)
        return reader

    def deny(self):
        self.put_acl({"deny": "subscribe", "topic": f"{self.name}/#"})

    def allow(self):
        self.put_acl()

    def send(self, payloads, topic="a"):
        send_all(self.client(None), f"{self.name}/{topic}", payloads)

    def assert_only_others_pass(self, reader):
        self.client(None).publish(f"{self.name}-other", "other", qos=1)
        self.assertEqual(reader.until("other"), [])

    def queued(self):
        return int(self.read("client", "show", self.name)["client"]["queued"])


class RuleCases:
    """Mix it into a SuspensionCase."""

    def test_a_backlog_outlasts_a_typo_and_arrives_in_order(self):
        self.subscribed().disconnect()
        self.send(numbers(500))
        self.deny()
        reader = self.reader()
        self.assertEqual(reader.subscribe(f"{self.name}/#", qos=1).codes, [0x87])
        self.send(numbers(50, 500))
        self.assert_only_others_pass(reader)
        wait_until(lambda: logged(self.nodes, "event=subscription_suspended", f"{self.name}/#"),
                   "it is logged")
        wait_until(lambda: self.queued() == 550, "the session counts them")
        self.allow()
        self.send(numbers(50, 550))
        self.assertEqual(texts(reader.messages(600)), numbers(600))
        self.assert_only_others_pass(reader)
        self.assertEqual(self.total(DROPPED, reason="denied"), 0)

    def test_qos_2_that_was_under_way_keeps_its_packet_id(self):
        reader, writer = self.subscribed(qos=2), self.client(None)
        writer.publish(f"{self.name}/a", "0", qos=2)
        first = reader.next_publish()
        reader.disconnect()
        writer.publish(f"{self.name}/a", "1", qos=2)
        self.deny()
        reader = self.reader()
        self.assert_only_others_pass(reader)
        self.allow()
        again, second = reader.messages(2)
        self.assertEqual((again.payload, again.packet_id, again.dup), (b"0", first.packet_id, True))
        self.assertEqual((second.payload, second.dup), (b"1", False))
        self.assert_only_others_pass(reader)

    def test_a_narrower_subscription_gets_its_part_of_the_backlog(self):
        reader = self.subscribed()
        self.put_acl({"deny": "subscribe", "topic": f"{self.name}/closed"})
        wait_until(lambda: logged(self.nodes, "subscription_suspended", f"{self.name}/#"),
                   "it is suspended")
        self.send(["secret"], "closed")
        self.send(numbers(5))
        self.assert_only_others_pass(reader)
        self.assertEqual(reader.subscribe(f"{self.name}/a", qos=1).codes, [1])
        self.send(numbers(5, 5))
        self.assertEqual(texts(reader.messages(10)), numbers(10))
        self.assert_only_others_pass(reader)

    def test_a_purge_takes_suspended_messages_too(self):
        reader = self.subscribed()
        self.deny()
        self.send(numbers(10))
        self.assert_only_others_pass(reader)
        self.told("queue", "purge", self.name, "--yes")
        self.allow()
        self.send(["new"])
        self.assertEqual(reader.until("new"), [])

    def test_a_group_keeps_its_backlog_for_a_suspended_member(self):
        reader = self.reader()
        reader.subscribe(self.share, f"{self.name}-other", qos=1)
        reader.disconnect()
        self.send(numbers(100))
        self.deny()
        reader = self.reader()
        self.send(numbers(20, 100))
        self.assert_only_others_pass(reader)
        self.allow()
        self.assertCountEqual(texts(reader.messages(120)), numbers(120))

    def test_a_command_waits_for_the_right_and_has_one_receipt(self):
        receipts = self.listener(f"{self.name}-receipts")
        self.subscribed().disconnect()
        self.assertEqual(self.command(self.name, receipt_topic=f"{self.name}-receipts")[0], 200)
        self.put_acl({"deny": "subscribe", "topic": "pumps/#"})
        reader = self.reader()
        self.assert_only_others_pass(reader)
        receipts.publish(f"{self.name}-receipts", "none yet", qos=1)
        self.assertEqual(receipts.until("none yet"), [])
        self.allow()
        self.assertEqual(reader.message().payload, b"now")
        self.assertEqual(json.loads(receipts.message().payload)["outcome"], "delivered")

    def test_delayed_messages_wait_for_their_right_and_hold_up_no_others(self):
        reader, writer = self.listener(f"{self.name}/#"), self.client(None)
        for payload in numbers(5):
            writer.publish(f"$delayed/3/{self.name}/a", payload, qos=1)
        self.put_acl({"deny": "publish", "topic": f"{self.name}/a"})
        writer.publish(f"$delayed/5/{self.name}/b", "other", qos=1)
        self.assertEqual(reader.until("other", 30), [])
        wait_until(lambda: logged(self.nodes, "event=delayed_message_suspended"), "it is logged")
        self.allow()
        self.assertEqual(texts(reader.messages(5)), numbers(5))


class LapseCases:
    """Mix it into a SuspensionCase."""

    options = {"auth.suspend_for": "5s"}

    def test_a_second_mistake_after_a_long_absence_gets_time_of_its_own(self):
        reader = self.subscribed()
        self.deny()
        self.assert_only_others_pass(reader)
        reader.disconnect()
        self.allow()
        self.send(numbers(20))
        let_pass(6)
        self.deny()
        reader = self.reader()
        self.assert_only_others_pass(reader)
        self.allow()
        self.assertEqual(texts(reader.messages(20)), numbers(20))

    def test_a_right_that_does_not_return_ends_in_counted_drops(self):
        self.subscribed().disconnect()
        self.send(numbers(30))
        self.client(None).publish(f"$delayed/5/{self.name}/a", "late", qos=1)
        self.put_acl({"deny": "all", "topic": f"{self.name}/#"})
        self.assertEqual(self.reader().wait_closed().code, 0x87)
        wait_until(lambda: self.total(DROPPED, reason="denied") == 31, "they are counted", 30)
        wait_until(lambda: logged(self.nodes, "event=subscription_lapsed"), "it is logged")
        self.allow()
        reader = self.reader()
        self.client(None).publish(f"{self.name}/a", "unsubscribed", qos=1)
        self.assert_only_others_pass(reader)


class Proxied(UserStore):
    """While `status` is set, it answers every ACL request. `refusal` is the status of a denial."""

    status, refusal = None, 403

    def decide(self, request):
        if self.status and request.path != "/user":
            return self.status
        answer = super().decide(request)
        return self.refusal if answer == 403 else answer


class HookCase(ConnectorCase):
    @classmethod
    def setUpClass(cls):
        cls.store = Proxied().start()
        cls.addClassCleanup(cls.store.stop)
        super().setUpClass()

    @classmethod
    def prepare(cls, node):
        node.options.update({**cls.store.options(), "auth.hook.acl_remember": "1s"})

    def setUp(self):
        super().setUp()
        self.store.status, self.store.refusal = None, 403
        self.name = self.id().rpartition(".")[2]
        self.writer = log_in(self, self.nodes[0], self.name + "-writer", "root")
        self.denied_before = self.denied()

    def reader(self):
        return log_in(self, self.nodes[-1], self.name, **DURABLE)

    def denied(self):
        return sum(node.metric(DROPPED, reason="denied") for node in self.nodes)

    def leave_backlog(self):
        reader = self.reader()
        reader.subscribe(f"{self.name}/#", qos=1)
        reader.disconnect()
        send_all(self.writer, f"{self.name}/a", numbers(100))


class HookCases:
    """Mix it into a HookCase."""

    def test_a_spell_of_403_costs_no_backlog(self):
        self.leave_backlog()
        self.store.status = 403
        reader = self.reader()
        wait_until(lambda: logged(self.nodes, "subscription_suspended", self.name), "it is logged")
        self.store.status = None
        self.assertEqual(texts(reader.messages(100)), numbers(100))

    def test_a_404_of_a_proxy_denies_nothing(self):
        self.leave_backlog()
        self.store.status = 404
        reader = self.reader()
        wait_until(lambda: logged(self.nodes, "auth_hook_acl_failing", self.name), "it is logged")
        self.store.status = None
        self.assertEqual(texts(reader.messages(100)), numbers(100))
        self.assertFalse(logged(self.nodes, "subscription_suspended", self.name))

    def test_an_endpoint_may_deny_by_404(self):
        self.store.refusal = 404
        self.assertEqual(self.reader().subscribe("yes", "no/no-4", qos=1).codes, [1, 0x87])

    def test_a_part_that_is_steadily_denied_is_dropped_at_once(self):
        reader = self.reader()
        reader.subscribe(f"{self.name}/#", qos=1)
        for _ in range(2):
            send_all(self.writer, f"{self.name}/no-{READ}", numbers(20))
            send_all(self.writer, f"{self.name}/a", ["open"])
            self.assertEqual(reader.until("open"), [])
        wait_until(lambda: self.denied() - self.denied_before == 40, "all are counted")

    def test_a_quiet_topic_that_was_allowed_earlier_is_suspended(self):
        reader, topic = self.reader(), f"{self.name}/a"
        reader.subscribe(f"{self.name}/#", qos=1)
        send_all(self.writer, topic, ["first"])
        self.assertEqual(reader.until("first"), [])
        let_pass(1.5)
        self.store.denied.add((READ, topic))
        send_all(self.writer, topic, numbers(20))
        send_all(self.writer, f"{self.name}/b", ["other"])
        self.assertEqual(reader.until("other"), [])
        self.store.denied.clear()
        self.assertEqual(texts(reader.messages(20)), numbers(20))

    def test_a_declared_queue_offers_its_denied_jobs_again(self):
        self.assertEqual(self.nodes[0].ctl("queue", "create", "jobs", f"{self.name}/#")[0], 0)
        worker, topic = self.reader(), f"{self.name}/a"
        worker.subscribe(f"$share/jobs/{self.name}/#", qos=1)
        self.store.denied.add((READ, topic))
        send_all(self.writer, topic, numbers(20))
        send_all(self.writer, f"{self.name}/b", ["other"])
        self.assertEqual(worker.until("other"), [])
        self.store.denied.clear()
        worker.deadline = 30
        self.assertCountEqual(texts(worker.messages(20)), numbers(20))

    def test_a_subscription_whose_only_topic_is_denied_is_suspended(self):
        reader, topic = self.reader(), f"{self.name}/a"
        reader.subscribe(topic, f"{self.name}/b/#", qos=1)
        self.store.denied.add((READ, topic))
        send_all(self.writer, topic, numbers(20))
        send_all(self.writer, f"{self.name}/b", ["other"])
        self.assertEqual(reader.until("other"), [])
        self.store.denied.clear()
        self.assertEqual(texts(reader.messages(20)), numbers(20))
