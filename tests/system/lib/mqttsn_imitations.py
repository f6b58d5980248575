"""MQTT-SN clients that imitate the habits of deployed ones, as their sources show them."""

from lib.mqttsn import INVALID_TOPIC_ID, NOT_SUPPORTED, SnClient, sn
from lib.wait import DEADLINE


class SnTools(SnClient):
    """mqtt-sn-tools: it cannot receive more than 255 bytes, and does not answer PINGREQ."""

    def receive(self, timeout=DEADLINE):
        while (packet := super().receive(timeout)).len > 255 or packet.type == sn.PINGREQ:
            pass
        return packet


class Emcute(SnClient):
    """RIOT's emcute: it ignores REGISTER, and rejects DUP and the IDs that it does not know."""

    def serve(self, packet):
        if packet.type != sn.REGISTER:
            super().serve(packet)

    def accept(self, packet):
        if packet.dup or packet.tid not in self.topics:
            code = NOT_SUPPORTED if packet.dup else INVALID_TOPIC_ID
            self.send(sn.MQTTSNPuback(tid=packet.tid, mid=packet.mid, return_code=code))
        else:
            super().accept(packet)


class Zephyr(SnClient):
    """Zephyr's library: each REGISTER takes a new slot, and a message with an unknown ID is
    acknowledged. It then has the topic None."""

    slots = 0

    def serve(self, packet):
        self.slots += packet.type == sn.REGISTER
        super().serve(packet)

    def accept(self, packet):
        self.topics.setdefault(packet.tid, None)
        super().accept(packet)
