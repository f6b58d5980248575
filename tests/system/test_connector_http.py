"""The HTTP sink, against a scripted server and InfluxDB."""

import base64
import datetime
import itertools
import json
import time
import unittest

from lib import influxdb
from lib.certs import Certificates, make_authority
from lib.connectors import manual_example
from lib.http_cases import HttpBlameCase, HttpBlameRules
from lib.sink_case import SinkCase, server_context, tls_files, user_properties, utf16_tls_files
from lib.wait import wait_until
from lib.webhook import reply, webhook_for

PAGE = "connectors/http.md"


class HttpCase(SinkCase):
    kind = "http"


class Formats(HttpCase):
    def test_the_webhook_of_the_manual(self):
        server = webhook_for(self)
        self.put(manual_example(PAGE).replace("https://hooks.example.com", server.url)
                 .replace("hook.token", self.file("hook.token", "s3cret\n")))
        began = time.time()
        hostile = 'plant/"},{"topic":"\\/alarm'
        self.publish("plant/a/alarm", b'{"n": 12345678901234567890123}', b'"},{"x":\n', b"\xff\0")
        self.publish(hostile, b"")
        records = server.await_records(4)
        self.assertEqual([(each["payload_encoding"], each["payload"]) for each in records],
                         [("json", {"n": 12345678901234567890123}), ("text", '"},{"x":\n'),
                          ("base64", "/wA="), ("text", "")])
        self.assertEqual([each["topic"] for each in records], ["plant/a/alarm"] * 3 + [hostile])
        self.assertEqual(len({each["id"] for each in records}), 4)
        self.assertEqual(records[0]["client_id"], "sensor")
        received = datetime.datetime.fromisoformat(records[0]["received_at"]).timestamp()
        self.assertTrue(began - 5 < received < time.time() + 5, records[0])
        request = server.accepted[0]
        self.assertEqual((request.method, request.path, request.headers["Content-Type"],
                          request.headers["Authorization"]),
                         ("POST", "/alarms", "application/json", "Bearer s3cret"))

    def test_values_stay_values_in_the_url_and_headers(self):
        server = webhook_for(self)
        dead = self.subscriber("dead")
        self.define({"url": server.url + "/d/${topic[2]}?v=${payload}", "format": "raw",
                     "method": "PUT", "headers": {"X-Value": "v=${payload}"}})
        self.publish("in/..", b"up")
        self.publish("in/a b?c", b"1&x=/\r\nEvil: 1")
        request, = server.await_accepted(1)
        self.assertEqual((request.method, request.path, request.body),
                         ("PUT", "/d/a%20b%3Fc?v=1%26x%3D%2F%0D%0AEvil%3A%201",
                          b"1&x=/\r\nEvil: 1"))
        self.assertEqual([request.headers[name] for name in ("X-Value", "Quorate-Topic", "Evil")],
                         ["v=1&x=/%0D%0AEvil:%201", "in/a%20b?c", None])
        self.assertEqual(dead.message().payload, b"up")

    def test_a_retry_does_not_repeat_the_confirmed_requests_of_a_batch(self):
        statuses = itertools.chain([200, 503], itertools.repeat(200))
        server = webhook_for(self, lambda request: next(statuses))
        self.define({"url": server.url + "/${topic[2]}", "fields": {"n": "${json:}"}},
                    batch={"messages": 3, "delay": "60s"})
        self.publish("in/a", b"1", b"2")
        self.publish("in/b", b"3")
        self.await_sent(3)
        self.assertEqual([(each.path, each.body) for each in server.requests],
                         [("/a", b'[{"n":1},{"n":2}]'), *[("/b", b'[{"n":3}]')] * 2])

    def test_the_inference_service_of_the_manual(self):
        def infer(request):
            body = b"x" * (2 << 20) if request.body == b"huge" else request.body.upper()
            return reply(200, body, Content_Type="text/plain")
        server = webhook_for(self, infer)
        self.put(manual_example(PAGE, 1).replace("http://model.example.com:8000", server.url))
        results, dead = self.subscriber("result/#"), self.subscriber("dead/inspect")
        self.publish("camera/7/frame", b"huge", b"")
        self.publish("camera/7/frame", b"cat", b"dog", props={"correlation_data": b"\0id"})
        cat, dog = results.messages(2)
        self.assertEqual((cat.topic, cat.payload, dog.payload), ("result/7", b"CAT", b"DOG"))
        self.assertEqual((cat.props["correlation_data"], cat.props["content_type"]),
                         (b"\0id", "text/plain"))
        self.assertEqual(user_properties(cat), {
            "quorate-id": server.accepted[2].headers["Quorate-Id"],
            "quorate-topic": "camera/7/frame"})
        self.assertIn("max_size", user_properties(dead.message())["quorate-error"])

    def test_the_response_to_a_batch_names_its_first_and_last_message(self):
        server = webhook_for(self, lambda request: reply(200, b"[true, false]"))
        results = self.subscriber("result")
        self.define({"url": server.url, "response": {"topic": "result"}},
                    batch={"messages": 2, "delay": "60s"})
        self.publish("in/a", b"1", b"2")
        first, last = server.await_records(2)
        self.assertEqual(user_properties(results.message()),
                         {"quorate-id": first["id"], "quorate-last-id": last["id"]})

    def test_the_object_and_the_body_of_the_manual(self):
        server = webhook_for(self)
        url = self.file("chat.url", server.url + "/chat\n")
        self.put(manual_example(PAGE, 5).replace("chat.url", url))
        self.put(manual_example(PAGE, 6).replace("https://tickets.example.com", server.url))
        self.publish('plant/a"b/alarm', b'{"t": 81, "note": "\\"},\\n"}', b'{"t": 82}')
        bodies = {"/chat": [], "/new": []}
        for request in server.await_accepted(4):
            self.assertEqual(request.headers["Content-Type"], "application/json")
            bodies[request.path].append(json.loads(request.body))
        self.assertEqual(bodies, {
            "/chat": [{"text": f'a"b is at {t}', "details": {"t": t, "labels": ["plant", 'a"b']}}
                      for t in (81, 82)],
            "/new": [{"title": 'a"b: "},\n', "t": 81, "urgent": True},
                     {"title": 'a"b: ', "t": 82, "urgent": True}]})


class Blame(HttpBlameRules, HttpBlameCase):
    pass


class Answers(HttpCase):
    def test_rejected_messages_become_dead_letters_and_the_rest_keeps_its_order(self):
        def judge(request):
            numbers = [each["payload"] for each in json.loads(request.body)]
            return next((reply(each, b"not this") for each in numbers if each > 99), 200)
        server = webhook_for(self, judge)
        dead = self.subscriber("dead")
        self.define({"url": server.url, "reject_statuses": [409]},
                    batch={"messages": 9, "delay": "300ms"})
        self.publish("in/a", *"1 400 2 3 413 422 4 409 5".split())
        self.assertEqual([each["payload"] for each in server.await_records(5)], [1, 2, 3, 4, 5])
        self.assertEqual([user_properties(each)["quorate-error"] for each in dead.messages(4)],
                         [f"HTTP status {each}: not this ({server.url})"
                          for each in (400, 413, 422, 409)])

    def test_a_lone_message_is_retried_with_the_same_id_after_any_failure(self):
        elsewhere = webhook_for(self)
        endless_headers = itertools.chain([b"HTTP/1.1 200 OK\r\n"],
                                          itertools.repeat(b"A: " + b"b" * 999 + b"\r\n"))
        answers = [401, 404, 500, reply(307, Location=elsewhere.url), b"\0nonsense\r\n\r\n", None,
                   endless_headers, iter([b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nshort"])]
        script = itertools.chain(answers, itertools.repeat(200))
        server = webhook_for(self, lambda request: next(script))
        self.define({"url": server.url, "timeout": "300ms"})
        self.publish("in/a", b"1")
        self.await_sent(1)
        self.assertGreater(len(server.requests), len(answers))
        self.assertEqual(len({each.body for each in server.requests}), 1)
        self.assertEqual(elsewhere.requests, [])

    def test_an_endless_body_is_cut_off(self):
        server = webhook_for(self, lambda request: itertools.chain(
            [b"HTTP/1.1 200 OK\r\n\r\n"], itertools.repeat(b"x" * 4096)))
        self.define({"url": server.url})
        self.publish("in/a", b"1")
        self.await_sent(1)
        self.assertEqual(len(server.requests), 1)

    def test_retry_after_is_obeyed(self):
        times = []

        def busy_once(_):
            times.append(time.monotonic())
            return reply(429, Retry_After=1) if len(times) == 1 else 200
        self.define({"url": webhook_for(self, busy_once).url})
        self.publish("in/a", b"1")
        self.await_sent(1)
        self.assertGreater(times[1] - times[0], 0.99)

    def test_a_silent_server_does_not_hold_up_a_new_definition(self):
        silent, working = webhook_for(self, lambda request: None), webhook_for(self)
        self.define({"url": silent.url, "timeout": "10m"})
        self.publish("in/a", b"1")
        wait_until(lambda: silent.requests, "the request arrives")
        self.define({"url": working.url})
        self.assertEqual(working.await_accepted(1)[0].body, silent.requests[0].body)


class Security(HttpCase):
    def test_a_changed_password_is_read_again_and_never_shown(self):
        right = "Basic " + base64.b64encode(b"ann:new-word").decode()

        def check(request):
            given = request.headers["Authorization"]
            quoted = f"refused {given} old-word {request.headers['X-Key']}"
            return 200 if given == right else reply(401, quoted.encode())
        server = webhook_for(self, check)
        self.define({"url": server.url, "username": "ann",
                     "password_file": self.file("password", "old-word\n"),
                     "header_files": {"X-Key": self.file("key", "key-word\n")}})
        self.publish("in/a", b"1")
        self.await_error(r"HTTP status 401: refused Basic \*+ \*+ \*+")
        self.assertNotRegex(self.show(self.name) + self.nodes[0].output(), "old-word|key-word")
        self.file("password", "new-word\n")
        self.assertEqual(server.await_accepted(1)[0].headers["X-Key"], "key-word")

    def test_a_url_in_a_file_is_read_again_and_never_shown(self):
        def check(request):
            quoted = f"Cannot POST {request.path}, {json.dumps(request.path.split('/'))}"
            return 200 if "new" in request.path else reply(404, quoted.encode())
        server = webhook_for(self, check)
        code, text = self.try_out({"url_file": self.file("url", "hooks/WORDOFPATH\n")})
        self.assertEqual(code, 1)
        self.assertIn("url must begin with", text)
        self.file("url", server.url + "/hooks/WORDOFPATH?key=WORDOFQUERY\n")
        self.publish("in/a", b"1")
        self.await_error(r"HTTP status 404: Cannot POST \*+")
        self.assertNotIn("WORDOF", text + self.show(self.name) + self.ctl("list")[1]
                         + "".join(self.ctl("test", self.name)[1:]) + self.nodes[0].output())
        self.file("url", server.url + "/new/${topic[2]}\n")
        self.assertEqual(server.await_accepted(1)[0].path, "/new/a")

    def test_the_test_command_finds_a_missing_client_certificate(self):
        certificates = Certificates(self.folder)
        server = webhook_for(self, tls=server_context(certificates))
        files = tls_files(certificates)
        self.assertEqual(self.try_out({"url": server.url, "tls": files})[0], 0)
        self.define({"url": server.url, "tls": {"ca": files["ca"]}})
        wait_until(lambda: "client certificate" in self.ctl("test", self.name)[1], "a refusal")
        self.assertEqual(server.requests, [])

    def test_the_test_command_tells_an_empty_write_from_a_wrong_one(self):
        answers = {"/2.0": reply(400, b'{"message": "writing requires points"}'),
                   "/3": reply(400, b"incoming write was empty"),
                   "/org": reply(400, b'{"message": "Please provide either orgID or org"}'),
                   "/token": reply(401), "/page": reply(200, b"<html>", Content_Type="text/html")}
        server = webhook_for(self, lambda request: answers[request.path])
        codes = [self.try_out({"url": server.url + path, "format": "influx", "measurement": "m",
                               "fields": {"v": "1"}})[0] for path in answers]
        self.assertEqual(codes, [0, 0, 1, 1, 1])
        self.assertEqual({each.body for each in server.requests}, {b""})

    def test_tls_checks_both_sides(self):
        certificates = Certificates(self.folder)
        server = webhook_for(self, tls=server_context(certificates))
        files = tls_files(certificates)
        stranger = make_authority(self.folder, "stranger")[0]
        self.define({"url": server.url, "tls": {**files, "ca": stranger}})
        self.publish("in/a", b"1")
        self.await_error("certificate")
        self.assertEqual(server.requests, [])
        self.define({"url": server.url, "tls": files})
        self.assertEqual(server.await_records(1)[0]["payload"], 1)

    def test_utf16_tls_files_work_and_bad_ones_are_named(self):
        certificates = Certificates(self.folder)
        server = webhook_for(self, tls=server_context(certificates))
        files = utf16_tls_files(certificates)
        self.assert_bad_tls_files_are_named({"url": server.url}, files)
        self.define({"url": server.url, "tls": files})
        self.publish("in/a", b"1")
        self.assertEqual(server.await_records(1)[0]["payload"], 1)

    def test_the_test_command_sends_nothing(self):
        server = webhook_for(self)
        code, text = self.try_out({"url": server.url + "/hook"})
        self.assertEqual((code, server.requests), (0, []), text)
        self.assertIn(f"connected to {server.url}", text)
        self.assertIn("not checked: the path and query of the URL, credentials", text)
        server.stop()
        self.assertNotEqual(self.ctl("test", self.name)[0], 0)


@unittest.skipUnless(influxdb.PROGRAM, "influxdb is not installed")
class Influx(HttpCase):
    @classmethod
    def setUpClass(cls):
        cls.influx = influxdb.InfluxDb()
        cls.addClassCleanup(cls.influx.close)
        super().setUpClass()
        cls.influx.await_ready()
        cls.influx.query("CREATE DATABASE plant")

    def section(self, **keys):
        return {"url": self.influx.url + "/write?db=plant", "format": "influx", **keys}

    def await_rows(self, source, count):
        def rows():
            found = self.influx.query(f"SELECT * FROM {source}", "plant")
            return len(found) >= count and found
        return wait_until(rows, lambda: f"{count} rows: {self.show(self.name)}")

    def test_the_database_of_the_manual(self):
        self.put(manual_example(PAGE, 2).replace("http://db.example.com:8086", self.influx.url))
        self.name = "trends"
        self.publish("plant/oven/state", b'{"t": 20, "cycles": 9007199254740993, "mode": "on"}',
                     b'{"t": 20.5}', b'{"t": 1e21}')
        self.assertEqual([(row["device"], row["t"], row["cycles"], row["mode"])
                          for row in self.await_rows("state", 3)],
                         [("oven", 20, 9007199254740993, "on"), ("oven", 20.5, None, None),
                          ("oven", 1e21, None, None)])

    def test_hostile_text_is_stored_as_it_is_or_rejected(self):
        stored = ["a b,c=d", 'q"uo\'te', "back\\slash", "ü#", " x=1 1", '"', "=", ","]
        rejected = ["a\nforged v=1", "end\\", "a\\,b", "a\\ b"]
        dead = self.subscriber("dead")
        self.define(self.section(measurement="h${json:/s}", tags={"k =,": "${json:/s}"},
                                 fields={"f =,": "${json:/s}\\"}, types={"f =,": "string"}))
        self.publish("in/a", *(json.dumps({"s": text}) for text in rejected + stored))
        self.assertCountEqual([(row["measurement"], row["k =,"], row["f =,"])
                               for row in self.await_rows("/^h/", len(stored))],
                              [("h" + text, text, text + "\\") for text in stored])
        self.assertEqual([json.loads(each.payload)["s"] for each in dead.messages(4)], rejected)

    def test_a_line_that_the_database_rejects_duplicates_no_other(self):
        self.influx.opener.open(self.influx.url + "/write?db=plant", b'mixed_text v="a"').close()
        dead = self.subscriber("dead")
        self.define(self.section(measurement="mixed_${topic[2]}", fields={"v": "${payload}"}),
                    batch={"messages": 4, "delay": "60s"})
        for topic, payload in [("number", "1"), ("number", "2"), ("text", "3"), ("number", "4")]:
            self.publish(f"in/{topic}", payload)
        self.assertIn("400: partial write: field type conflict",
                      user_properties(dead.message())["quorate-error"])
        self.assertCountEqual([row["v"] for row in self.await_rows("mixed_number", 3)], [1, 2, 4])

    def test_the_time_can_come_from_the_payload(self):
        self.define(self.section(measurement="timed", fields={"v": "1"}, time="${json:/at}",
                                 time_unit="s"))
        self.publish("in/a", b'{"at": 1700000000.1}')
        self.publish("in/a", b'{"at": "1700000001"}', b'{"at": "2023-11-14T23:13:22+01:00"}')
        self.assertEqual([row["time"] for row in self.await_rows("timed", 3)],
                         [1700000000_100000000, 1700000001_000000000, 1700000002_000000000])

    def test_a_field_can_be_named_by_the_topic(self):
        self.define(self.section(measurement="named", fields={"${topic[2]}": "${payload}"},
                                 types={"${topic[2]}": "boolean"}))
        self.publish("in/door", b"ON", b"0")
        self.assertEqual([row["door"] for row in self.await_rows("named", 2)], [True, False])

    def test_the_test_command_finds_a_missing_database(self):
        section = self.section(measurement="m", fields={"v": "1"})
        self.assertEqual(self.try_out(section)[0], 0)
        code, text = self.try_out({**section, "url": self.influx.url + "/write?db=none"})
        self.assertNotEqual(code, 0)
        self.assertIn("database not found", text)
        code, text = self.try_out({**section, "url": self.influx.url + "/write"})
        self.assertNotEqual(code, 0)
        self.assertIn("database is required", text)
