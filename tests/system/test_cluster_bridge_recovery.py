"""The MQTT bridge recovers from a wrong ACL, a bad message and an outage, on three nodes."""

from lib.bridge_cases import needs_mosquitto
from lib.bridge_connector import Case, Recovery, bridge, url_of


@needs_mosquitto
class ThreeNodes(Recovery, Case):
    count = 3


@needs_mosquitto
class FailOver(Case):
    count = 3
    own = True

    def test_the_next_holder_sends_what_was_retained_during_the_outage(self):
        other = self.mosquitto(f"persistence true\npersistence_location {self.folder}/\n")
        self.put({"home": bridge(url_of(other), "home/#")})
        self.await_state("home")
        other.shut_down()
        holder = self.await_state("home", "retrying")
        here = self.client_of(self.nodes.others(holder)[0])
        here.publish("home/door", b"open", retain=True)
        self.await_count("dropped", "home")
        self.await_count("retries", "home", self.metric("retries_total", "home") + 10)
        holder.kill()
        self.failed_node = holder
        other.start()
        self.assertEqual(self.client_of(other, "home/door").message().payload, b"open")
