"""The Kafka sink's login with OAUTHBEARER."""

import json
import re

from lib.certs import Certificates
from lib.connectors import manual_example
from lib.kafka_case import KafkaCase
from lib.sink_case import server_context, tls_files
from lib.webhook import Webhook, reply

PAGE = "connectors/kafka.md"


class Tokens(KafkaCase):
    def put_example(self, example, tokens, replacements):
        """The relay, which takes these tokens."""
        certificates = Certificates(self.folder)
        relay = self.relay(tls=server_context(certificates), users=tokens)
        self.kafka.create_topic("plant")
        text = re.sub(r"kafka-1:\d+", f'"{relay.brokers[0]}"', example)
        for old, new in {"{}": json.dumps(tls_files(certificates)), **replacements}.items():
            text = text.replace(old, new)
        self.name = "lake"
        self.put(text + "    retry: {min: 20ms, max: 100ms}\n")
        return relay

    def test_the_example_with_client_credentials_replaces_a_refused_token(self):
        extensions, issued = [b"logicalCluster=lkc-1", b"identityPoolId=pool-1"], []
        provider = Webhook(lambda request: reply(200, json.dumps(
            {"access_token": issued[-1], "expires_in": 3600}).encode()) if issued else 503).start()
        self.addCleanup(provider.stop)
        relay = self.put_example(manual_example(PAGE, 2), {b"first-token": extensions}, {
            "https://login.example.com": provider.url, "kafka.secret": self.file("secret", "s\n")})
        self.publish("plant/a", "1")
        self.await_error(f"no OAuth token from {provider.url}.*503")
        issued.append("first-token")
        self.await_sent(1)
        self.assertEqual(self.ctl("test", self.name)[0], 0)
        self.assertIn(b"scope=kafka", provider.requests[-1].body)
        issued.append("second-token")
        relay.users[b"second-token"] = relay.users.pop(b"first-token")
        relay.disconnect()
        self.publish("plant/a", "2")
        self.assertEqual(self.await_values(2, "plant"), ["1", "2"])
        self.assertEqual(set(relay.logins), {"OAUTHBEARER"})

    def test_the_example_with_a_token_file_follows_the_file(self):
        relay = self.put_example(manual_example(PAGE, 3), {b"first-token": []},
                                 {"kafka.token": self.file("token", "stale-token\n")})
        self.publish("plant/a", "1")
        self.await_error(f"{relay.brokers[0]}.*SASL authentication error")
        self.file("token", "first-token\n")
        self.await_sent(1)
        relay.users[b"second-token"] = relay.users.pop(b"first-token")
        relay.disconnect()
        self.publish("plant/a", "2")
        self.await_error("topic plant.*SASL authentication error")
        self.file("token", "second-token\n")
        self.assertEqual(self.await_values(2, "plant"), ["1", "2"])
        self.assertNotRegex(self.show(self.name) + self.nodes[0].output(),
                            "(stale|first|second)-token")
